// The dialogs in which a customer or the operator adds, changes and removes a thing.

/** @import { Fields } from "../types.js" */
/** @import { Office, Question, Thing } from "./types.js" */
import { Refused } from "../api.js";
import { confirm } from "../dialog.js";
import { field, h, note, problems } from "../dom.js";
import { ownNumber, PLAIN } from "./controls.js";
import { resolve, titleOf } from "./destinations.js";
import { formOf } from "./forms.js";
import { find, pathOf, texts } from "./office.js";
import { RIGHTS } from "./provider.js";
import { rareQuestions } from "./rare.js";
import { remove, save } from "./saving.js";
import { nameFrom, upload } from "./sounds.js";
import { ofUser } from "./switches.js";
import { canClose, waysOf } from "./ways.js";

const NOT_OFFERED = "Your provider has not set this up yet. Ask them for it.";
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
export function inPlainWords(error, office, thing) {
  if (!(error instanceof Refused) || error.mistakes.length === 0) return error;
  if (error.status === 412) {
    return new Error(thing.source === "new" ? `${titleOf(thing)} exists already.` : OUTDATED);
  }
  const { questions, more = [] } = formOf(thing.kind);
  const lines = error.mistakes.map(({ path, field, what, remedy }) => {
    const other = office.things.find((it) => pathOf(office, it) === path);
    const label = [...questions, ...more, ...(RIGHTS[thing.kind] ?? [])].find(
      ([name]) => name === field.split(/[.[]/)[0],
    )?.[1];
    const place = other && path !== pathOf(office, thing) ? titleOf(other) : (label ?? field);
    // A remedy that names a section of the file is of no use to a customer.
    if (!office.operator && /\[[a-z_.]+\]/.test(remedy)) return NOT_OFFERED;
    const blocks = texts(office.settings.numbers);
    // A number without its country code would have been completed if it were the office's.
    if (what.includes("no country code") && thing.kind !== "tenant" && blocks.length > 0) {
      return `${place}: this office's numbers begin with ${blocks.join(" or ")}.`;
    }
    const advice = field === "password" && thing.kind === "user" ? "press “Make one up”" : remedy;
    const refused = what.match(/`.+`/)?.[0] ?? "this";
    const why =
      error.status === 403 && !office.operator
        ? `only your provider can allow ${refused}`
        : `${what}; ${advice}`;
    return `${place || titleOf(thing)}: ${why.replaceAll("`", "").replace(/\btenant\b/g, "office")}.`;
  });
  return new Error(lines.join("\n"));
}

/** @type {(office: Office, thing: Thing, typed: string, fields: Fields) => string} */
function newName(office, { kind }, typed, fields) {
  const { naming } = formOf(kind);
  if (!naming)
    return String(fields.user_prefix ?? fields.domain ?? "default").replace(/[^\w+.*#-]/g, "");
  if (naming[0] === "Number") return ownNumber(office, typed);
  return kind === "user" ? typed.trim().replace(/\s+/g, ".") : nameFrom(typed);
}

/**
 * The inputs of some questions. `read` gives only the fields that were touched, so the others stay
 * as they are stored, which may be more than their controls can show.
 * @type {(office: Office, thing: Thing, questions: Question[]) =>
 *   { inputs: HTMLElement[], read: () => Fields }}
 */
export function questionnaire(office, thing, questions) {
  const isNew = thing.source === "new";
  const controls = questions.map(([name, label, make, hint]) => {
    const { input, read, isProposal } = make(label, thing.fields[name], office, thing);
    const untouched = isNew || isProposal ? null : JSON.stringify(read());
    // An empty tick or list in a new thing is no choice. In a rare field it was typed.
    const mayBeIdle = isNew && name !== "hours" && label !== name;
    return {
      name,
      read,
      untouched,
      mayBeIdle,
      input: h("div", {}, input, hint && h("small", {}, hint)),
    };
  });
  const read = () => {
    /** @type {Fields} */
    const fields = {};
    for (const { name, read, untouched, mayBeIdle } of controls) {
      const value = read();
      const isIdle = mayBeIdle && (value === false || texts(value).length === 0);
      if (!isIdle && JSON.stringify(value) !== untouched) fields[name] = value;
    }
    return fields;
  };
  return { inputs: controls.map((control) => control.input), read };
}

/** @type {(title: string, inputs: HTMLElement[], open: boolean) => HTMLElement | false} */
const folded = (title, inputs, open) =>
  inputs.length > 0 &&
  h("details", { open }, h("summary", {}, title), h("div", { class: "stack" }, inputs));

/** @type {(office: Office, thing: Thing) => void} */
export function edit(office, thing) {
  if (thing.kind === "prompt") return upload(office, thing.name);
  const { one, naming, questions, more = [] } = formOf(thing.kind);
  const isNew = thing.source === "new";
  const ofOperator = office.operator ? (RIGHTS[thing.kind] ?? []) : [];
  const others = rareQuestions(office, thing, [...questions, ...more, ...ofOperator]);
  const usual = questionnaire(office, thing, questions);
  const further = questionnaire(office, thing, more);
  const rights = questionnaire(office, thing, ofOperator);
  const rare = questionnaire(office, thing, others);
  const typed = h("input", { ...PLAIN, required: true, maxlength: 40, value: thing.name });
  const content = [
    isNew && naming && h("div", {}, field(naming[0], typed), h("small", {}, naming[1])),
    ...usual.inputs,
    folded("More settings", further.inputs, thing.kind === "menu" && canClose(thing)),
    folded("Rights and limits", rights.inputs, thing.kind === "tenant"),
    folded("Rare fields, as JSON", rare.inputs, false),
  ];
  confirm(isNew ? `Add ${one}` : titleOf(thing), content, "Save", async () => {
    const fields = { ...thing.fields };
    for (const part of [usual, further, rights, rare]) Object.assign(fields, part.read());
    const named = isNew ? { ...thing, name: newName(office, thing, typed.value, fields) } : thing;
    if (isNew && find(office, named.kind, named.name)) {
      throw new Error(`${titleOf(named)} exists already.`);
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
      const warnings = await remove(office, thing, belongings).finally(office.reload);
      return [`${titleOf(thing)} is removed.`, ...warnings].join(" ");
    } catch (error) {
      throw inPlainWords(error, office, thing);
    }
  });
}
