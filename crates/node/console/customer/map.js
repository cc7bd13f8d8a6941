// Draws where each number leads. The drawing is a nested list, so it fits any width and can be
// read aloud.

/** @import { Office, Thing } from "./types.js" */
/** @import { Way } from "./ways.js" */
import { button, card, h, note } from "../dom.js";
import { isGone, numbersOf, resolve, titleOf, worded } from "./destinations.js";
import { edit } from "./editor.js";
import { formOf } from "./forms.js";
import { actions, heading } from "./lists.js";
import { fresh, mayChange, texts } from "./office.js";
import { ofOffice } from "./switches.js";
import { toggle } from "./toggles.js";
import { waysOf } from "./ways.js";

/** A number with so many digits is no extension. */
const PUBLIC = /^\+?\d{7,}$/;

/** @type {(office: Office, thing: Thing, isRepeated: boolean) => HTMLElement} */
function box(office, thing, isRepeated) {
  const lines = isRepeated ? ["Goes on as above"] : formOf(thing.kind).summary(thing, office);
  const content = [h("b", {}, titleOf(thing)), ...lines.map((it) => it && h("small", {}, it))];
  if (!mayChange(office, thing)) return h("div", { class: "box" }, content);
  return h("button", { type: "button", class: "box", onclick: () => edit(office, thing) }, content);
}

/**
 * A thing is followed once for each number, so a loop ends.
 * @type {(office: Office, ways: Way[], seen: Set<Thing>) => HTMLElement}
 */
function branches(office, ways, seen) {
  const items = ways.map(({ when, to, isIdle }) => {
    const thing = resolve(office, to);
    const onward = thing ? waysOf(office, thing) : [];
    const isRepeated = thing !== undefined && onward.length > 0 && seen.has(thing);
    if (thing) seen.add(thing);
    const end = h("div", { class: isGone(office, to) ? "box alarm" : "box" }, worded(office, to));
    const label = when && h("span", {}, when, isIdle && " (not now)");
    return h(
      "li",
      { class: isIdle && "idle" },
      h("div", { class: "way" }, label, thing ? box(office, thing, isRepeated) : end),
      !isRepeated && branches(office, onward, seen),
    );
  });
  return h("ul", { class: "tree" }, items);
}

/** @type {(office: Office, numbers: string[], thing: Thing) => HTMLElement} */
function drawing(office, numbers, thing) {
  const title = numbers.join(", ");
  const isNumber = thing.kind === "number";
  const direct = { when: "", to: `${thing.kind}:${thing.name}`, isIdle: false };
  return h(
    "section",
    { class: "card", "aria-label": title },
    h("div", { class: "title" }, h("h2", {}, title), isNumber && actions(office, thing)),
    branches(office, isNumber ? waysOf(office, thing) : [direct], new Set()),
  );
}

/** @type {(office: Office, isWanted: (number: string, thing: Thing) => boolean) => HTMLElement[]} */
const drawings = (office, isWanted) =>
  office.things.flatMap((thing) => {
    const numbers = numbersOf(thing).filter((number) => isWanted(number, thing));
    return numbers.length > 0 ? [drawing(office, numbers, thing)] : [];
  });

/**
 * The card of a number that leads nowhere yet.
 * @type {(office: Office, number: string | undefined, title: string, text: string) => HTMLElement}
 */
function unset(office, number, title, text) {
  const choose = () => edit(office, fresh("number", number));
  const start = h("div", {}, mayChange(office) && button("Choose where calls go", choose));
  return card(title, note(text), start);
}

/** @param {Office} office */
export function map(office) {
  const switches = ofOffice(office).map(({ name }) => toggle(office, name, name));
  const outside = drawings(office, (number) => PUBLIC.test(number));
  const inside = drawings(office, (number, { kind }) => !PUBLIC.test(number) && kind !== "user");
  const [main] = texts(office.settings.number);
  if (outside.length === 0) {
    const first = main ?? texts(office.settings.numbers)[0];
    outside.push(
      unset(office, first, "Calls from outside", "No public number is set up here yet."),
    );
  } else if (main && !office.things.some((thing) => numbersOf(thing).includes(main))) {
    outside.unshift(
      unset(office, main, main, "Calls show this number, but it is not set up here."),
    );
  }
  return [
    heading(office, "number"),
    switches.length > 0 && card("Switches", h("div", { class: "toggles" }, switches)),
    ...outside,
    inside.length > 0 && h("h2", {}, "Short numbers for colleagues"),
    h("div", { class: "things" }, inside),
  ];
}
