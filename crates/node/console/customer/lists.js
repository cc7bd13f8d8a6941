// Lists the things of one kind.

/** @import { Office, Thing } from "./types.js" */
import { badge, button, h, note } from "../dom.js";
import { numbersOf, titleOf, worded } from "./destinations.js";
import { askToRemove, edit, usersOf } from "./editor.js";
import { formOf } from "./forms.js";
import { all, fresh, mayChange, OWN, separateEngines } from "./office.js";
import { phoneSettings, registrations } from "./phones.js";
import { listen, soundRoute } from "./sounds.js";
import { stoppers } from "./stopping.js";
import { ofOffice } from "./switches.js";
import { toggle, togglesOf } from "./toggles.js";
import { canClose, waysOf } from "./ways.js";

/** Things of these kinds have no effect until something names them, or they have a number. */
const NEED_USE = ["schedule", "menu", "group", "prompt", "switch"];
const USERS_MAX = 100;

/** @param {Thing["source"]} source */
export const sourceOf = (source) => badge("", source === "file" ? "In the file" : "An object");

/** @param {Thing} thing */
function captionOf({ kind, name, fields }) {
  if (kind !== "route") return fields.display_name ? `${fields.display_name} (${name})` : name;
  if ("domain" in fields) return `Calls to @${fields.domain}`;
  return "user_prefix" in fields ? `Calls to ${fields.user_prefix}…` : "All other calls";
}

/** @type {(office: Office, kind: string) => HTMLElement} */
export function heading(office, kind) {
  const { title, one, about } = formOf(kind);
  const add =
    one && mayChange(office) && button(`Add ${one}`, () => edit(office, fresh(kind)), "primary");
  return h("div", { class: "heading" }, h("h1", {}, title), add, note(about));
}

/** @type {(office: Office, thing: Thing) => HTMLElement} */
export function actions(office, thing) {
  const isOpen = mayChange(office, thing);
  if (!isOpen && !office.operator) return badge("", "Only your provider can change this");
  const isSound = thing.kind === "prompt";
  return h(
    "div",
    { class: "buttons" },
    isSound && listen(soundRoute(office, thing.name)),
    isOpen && button(isSound ? "Replace" : "Change", () => edit(office, thing)),
    stoppers(office, thing),
    isOpen && thing.kind !== "tenant" && button("Remove", () => askToRemove(office, thing)),
  );
}

/** @type {(office: Office, thing: Thing) => HTMLElement | string | false} */
function usage(office, thing) {
  if (!NEED_USE.includes(thing.kind)) return false;
  const users = usersOf(office, thing).map(titleOf);
  if (users.length > 0) return `Used by ${users.join(", ")}`;
  return numbersOf(thing).length === 0 && badge("warning", "Not used yet");
}

/** @type {(office: Office, thing: Thing, title: string) => HTMLElement} */
function entry(office, thing, title) {
  const numbers = numbersOf(thing).filter((number) => number !== thing.name);
  const isUser = thing.kind === "user";
  // Switches are objects of the office's first domain, and hand-made sites have no objects.
  const hasSwitches = !thing.name.includes("@") && separateEngines(office.operator).length < 2;
  const lines = [
    ...(isUser ? registrations(office, thing) : []),
    numbers.length > 0 && `Reached at ${numbers.join(", ")}`,
    ...formOf(thing.kind).summary(thing, office),
    ...waysOf(office, thing).map(({ when, to }) => `${when} → ${worded(office, to)}`),
    usage(office, thing),
    office.operator && thing.source === "file" && sourceOf(thing.source),
  ];
  return h(
    "section",
    { class: "card", "aria-label": titleOf(thing) },
    h("div", { class: "title" }, h("h2", {}, title), actions(office, thing)),
    h(
      "ul",
      {},
      lines.map((line) => line && h("li", {}, line)),
    ),
    isUser && hasSwitches && togglesOf(office, thing),
    isUser && phoneSettings(office, thing),
    thing.kind === "switch" && toggle(office, thing.name, thing.fields.on ? "On" : "Off"),
  );
}

/** @type {(office: Office, kind: string) => HTMLElement[]} */
export function list(office, kind) {
  if (kind === "tenant" && office.domain === OWN) {
    return [note("The settings of your own office are in the configuration file.")];
  }
  let things = kind === "switch" ? ofOffice(office) : all(office, kind);
  // Whoever looks for opening hours cannot know that a menu has them.
  if (kind === "schedule") things.push(...all(office, "menu").filter(canClose));
  let remark = things.length === 0 ? "You have none yet." : "";
  if (kind === "user") {
    things = things.filter((it) => captionOf(it).toLowerCase().includes(office.search));
    if (office.search && things.length === 0) remark = "No such user is found.";
    if (things.length > USERS_MAX) remark = `These are the first ${USERS_MAX}. Search for others.`;
    things = things.slice(0, USERS_MAX);
  }
  const cards = things.map((it) =>
    entry(office, it, it.kind === kind ? captionOf(it) : titleOf(it)),
  );
  // Routes stand in one column, because their order counts.
  const layout = h("div", { class: kind === "route" ? "stack" : "things" }, cards);
  return [heading(office, kind), layout, h("p", { class: "card note" }, remark)];
}
