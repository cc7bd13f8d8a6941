// The dialogs in which a customer adds, changes and removes a thing.

/** @import { Office, Question, Thing } from "./types.js" */
import { Refused } from "../api.js";
import { confirm } from "../dialog.js";
import { field, h, note, problems } from "../dom.js";
import { ownNumber, PLAIN } from "./controls.js";
import { resolve, titleOf } from "./destinations.js";
import { formOf } from "./forms.js";
import { find, pathOf, remove, save, texts } from "./office.js";
import { nameFrom, upload } from "./sounds.js";
import { ofUser } from "./switches.js";
import { canClose, waysOf } from "./ways.js";

const OUTDATED = "Somebody else has just changed this. Cancel, and open it again.";

/**
 * The things that lead to a thing, play it or test it.
 * @type {(office: Office, thing: Thing) => Thing[]}
 */
export const usersOf = (office, thing) =>
  office.things.filter((other) => {
    const { fields } = other;
    if (thing.kind === "switch") return fields.closed_by === thing.name;
    if (thing.kind === "prompt")
      return Object.values(fields).flat().includes(`prompt:${thing.name}`);
    const targets = waysOf(office, other).map((way) => way.to.replace(/^voicemail:/, "user:"));
    targets.push(...texts(fields.members ?? fields.agents));
    return other !== thing && targets.some((to) => resolve(office, to) === thing);
  });

/**
 * A refusal with the labels of the form in place of paths and fields.
 * @type {(error: unknown, office: Office, thing: Thing) => unknown}
 */
function inPlainWords(error, office, thing) {
  if (!(error instanceof Refused) || error.mistakes.length === 0) return error;
  if (error.status === 412) return new Error(OUTDATED);
  const { questions, more = [] } = formOf(thing.kind);
  const lines = error.mistakes.map(({ path, field, what, remedy }) => {
    const other = office.things.find((it) => pathOf(office, it) === path);
    const label = [...questions, ...more].find(([name]) => name === field.split(/[.[]/)[0])?.[1];
    const place = other && path !== pathOf(office, thing) ? titleOf(other) : label;
    const advice = field === "password" ? "press “Make one up”" : remedy;
    const refused = what.match(/`.+`/)?.[0] ?? "this";
    const why =
      error.status === 403 ? `only your provider can allow ${refused}` : `${what}; ${advice}`;
    return `${place ?? titleOf(thing)}: ${why.replaceAll("`", "").replace(/\btenant\b/g, "office")}.`;
  });
  return new Error(lines.join("\n"));
}

/** @type {(office: Office, thing: Thing, typed: string) => string} */
function newName(office, { kind }, typed) {
  if (formOf(kind).naming[0] === "Number") return ownNumber(office, typed);
  return kind === "user" ? typed.trim().replace(/\s+/g, ".") : nameFrom(typed);
}

/** @type {(office: Office, thing: Thing) => void} */
export function edit(office, thing) {
  if (thing.kind === "prompt") return upload(office, thing.name);
  const { one, naming, questions, more = [] } = formOf(thing.kind);
  const isNew = thing.source === "new";
  /** @param {Question} question */
  const made = ([name, label, make, hint]) => {
    const { input, read, isProposal } = make(label, thing.fields[name], office, thing);
    const untouched = isNew || isProposal ? null : JSON.stringify(read());
    return { name, read, untouched, input: h("div", {}, input, hint && h("small", {}, hint)) };
  };
  const controls = [...questions, ...more].map(made);
  const inputs = controls.map((control) => control.input);
  const typed = h("input", { ...PLAIN, required: true, maxlength: 40, value: thing.name });
  const folded = h("div", { class: "stack" }, inputs.slice(questions.length));
  const open = thing.kind === "menu" && canClose(thing);
  const content = [
    isNew && h("div", {}, field(naming[0], typed), h("small", {}, naming[1])),
    ...inputs.slice(0, questions.length),
    more.length > 0 && h("details", { open }, h("summary", {}, "More settings"), folded),
  ];
  confirm(isNew ? `Add ${one}` : titleOf(thing), content, "Save", async () => {
    const named = isNew ? { ...thing, name: newName(office, thing, typed.value) } : thing;
    if (isNew && find(office, named.kind, named.name)) {
      throw new Error(`${titleOf(named)} exists already.`);
    }
    // What was not touched stays as it is stored, which may be more than its control can show.
    const fields = { ...thing.fields };
    for (const { name, read, untouched } of controls) {
      const value = read();
      const isIdle = isNew && (value === false || texts(value).length === 0) && name !== "hours";
      if (!isIdle && JSON.stringify(value) !== untouched) fields[name] = value;
    }
    try {
      const warnings = await save(office, named, fields).finally(office.reload);
      return [`${titleOf(named)} is saved.`, ...warnings].join(" ");
    } catch (error) {
      throw inPlainWords(error, office, named);
    }
  });
}

/** @type {(office: Office, thing: Thing) => void} */
export function askToRemove(office, thing) {
  const needing = usersOf(office, thing).map(titleOf).join(", ");
  const content = needing
    ? problems([`It is still used by: ${needing}. Change that first, or calls would fail.`])
    : [note("This cannot be undone.")];
  confirm(`Remove ${titleOf(thing)}?`, content, "Remove", async () => {
    try {
      const belongings = thing.kind === "user" ? ofUser(office, thing) : [];
      await remove(office, thing, belongings).finally(office.reload);
      return `${titleOf(thing)} is removed.`;
    } catch (error) {
      throw inPlainWords(error, office, thing);
    }
  });
}
