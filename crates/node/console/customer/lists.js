// Lists the things of one kind.

/** @import { Office, Thing } from "./types.js" */
import { badge, button, h, note } from "../dom.js";
import { numbersOf, titleOf, worded } from "./destinations.js";
import { askToRemove, edit, usersOf } from "./editor.js";
import { formOf } from "./forms.js";
import { all, fresh } from "./office.js";
import { listen, soundRoute } from "./sounds.js";
import { ofOffice, toggle, togglesOf } from "./switches.js";
import { canClose, waysOf } from "./ways.js";

/** Things of these kinds have no effect until something names them, or they have a number. */
const NEED_USE = ["schedule", "menu", "group", "prompt", "switch"];

/** @type {(office: Office, kind: string) => HTMLElement} */
export function heading(office, kind) {
  const { title, one, about } = formOf(kind);
  const add = one && button(`Add ${one}`, () => edit(office, fresh(kind)), "primary");
  return h("div", { class: "heading" }, h("h1", {}, title), add, note(about));
}

/** @type {(office: Office, thing: Thing) => HTMLElement} */
export function actions(office, thing) {
  if (thing.source === "file") return badge("", "Only your provider can change this");
  const isSound = thing.kind === "prompt";
  return h(
    "div",
    { class: "buttons" },
    isSound && listen(soundRoute(office, thing.name)),
    button(isSound ? "Replace" : "Change", () => edit(office, thing)),
    thing.kind !== "tenant" && button("Remove", () => askToRemove(office, thing)),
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
  const lines = [
    numbers.length > 0 && `Reached at ${numbers.join(", ")}`,
    ...formOf(thing.kind).summary(thing, office),
    ...waysOf(office, thing).map(({ when, to }) => `${when} → ${worded(office, to)}`),
    usage(office, thing),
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
    thing.kind === "user" && togglesOf(office, thing),
    thing.kind === "switch" && toggle(office, thing.name, thing.fields.on ? "On" : "Off"),
  );
}

/** @type {(office: Office, kind: string) => HTMLElement[]} */
export function list(office, kind) {
  const things = kind === "switch" ? ofOffice(office) : all(office, kind);
  // Whoever looks for opening hours cannot know that a menu has them.
  if (kind === "schedule") things.push(...all(office, "menu").filter(canClose));
  const cards = things.map((it) => entry(office, it, it.kind === kind ? it.name : titleOf(it)));
  const none = h("p", { class: "card note" }, "You have none yet.");
  return [heading(office, kind), cards.length > 0 ? h("div", { class: "things" }, cards) : none];
}
