// Finds, words and picks the places to which a call can go.

/** @import { Control, Maker, Office, Thing } from "./types.js" */
import { choice, h } from "../dom.js";
import { dialled, group, PLAIN, rows } from "./controls.js";
import { all, find, texts } from "./office.js";

/** What a customer calls each kind. */
const NOUNS = new Map(
  Object.entries({
    user: "User",
    group: "Group",
    queue: "Queue",
    menu: "Menu",
    schedule: "Opening hours",
    room: "Conference room",
    voicemail: "Voicemail of",
    number: "Number",
    parking: "Parking",
    switch: "Switch",
    prompt: "Greeting",
    tenant: "Office",
    trunk: "Trunk",
    route: "Route",
    token: "Token",
  }),
);
const OFFERED = ["user", "group", "queue", "menu", "schedule", "room", "voicemail"];
/** A customer is not shown trunks, so a destination that names one cannot be looked up. */
const isKnown = (/** @type {string} */ kind) => NOUNS.has(kind) && kind !== "trunk";
const OUTSIDE = "outside number";
const KEYS = [..."1234567890*#"];

/** @param {Pick<Thing, "kind" | "name">} thing */
export const titleOf = ({ kind, name }) => `${NOUNS.get(kind)} ${name}`;

/**
 * What is dialled to reach a thing.
 * @param {Thing} thing
 */
export function numbersOf({ kind, name, fields }) {
  if (kind === "user") return [name, ...texts(fields.numbers)];
  if (["number", "queue", "room", "parking"].includes(kind)) return [name];
  return OFFERED.includes(kind) ? texts(fields.number).map(dialled) : [];
}

/**
 * The thing that a destination means. An object comes before a user with the same number.
 * @type {(office: Office, text: string) => Thing | undefined}
 */
export function resolve(office, text) {
  const local = text.replace(/^(sip|tel):/, "").replace(`@${office.phones.domain}`, "");
  const [kind = "", name] = local.split(":");
  if (name !== undefined && kind !== "user") return find(office, kind, name);
  const owners = office.things.filter((it) => numbersOf(it).includes(name ?? local));
  const user = owners.find((it) => it.kind === "user");
  return name === undefined ? (owners.find((it) => it !== user) ?? user) : user;
}

/** @type {(office: Office, text: string) => boolean} */
export function isGone(office, text) {
  const named = text.replace(/^voicemail:/, "user:");
  return named.includes(":") && isKnown(named.split(":")[0] ?? "") && !resolve(office, named);
}

/** @type {(office: Office, destination: unknown) => string} */
export function worded(office, destination) {
  const text = String(destination ?? "hang_up");
  if (text === "hang_up") return "The call ends";
  const thing = resolve(office, text);
  if (thing) return titleOf(thing);
  const [kind = "", name] = text.split(":");
  if (name === undefined || kind === "tel") return `Number ${name ?? text}`;
  if (!isKnown(kind)) return `Set up by your provider (${name})`;
  return titleOf({ kind, name }) + (isGone(office, text) ? " (does not exist)" : "");
}

/**
 * @param {string} label
 * @param {string} old
 * @param {Office} office
 * @param {string[]} kinds
 * @param {[string, string][]} first The choices before all others.
 * @returns {Control}
 */
function picker(label, old, office, kinds, first) {
  const select = choice(first, "");
  select.ariaLabel = label;
  for (const kind of kinds) {
    for (const { name } of all(office, kind === "voicemail" ? "user" : kind)) {
      select.append(h("option", { value: `${kind}:${name}` }, titleOf({ kind, name })));
    }
  }
  select.append(
    h(
      "option",
      { value: OUTSIDE },
      office.operator ? "A number, or another destination …" : "An outside number …",
    ),
  );
  const thing = resolve(office, old);
  const isOutside = !thing && /^\+?\d+$/.test(old);
  select.value = thing ? `${thing.kind}:${thing.name}` : old;
  if (isOutside) select.value = OUTSIDE;
  if (select.selectedIndex < 0) {
    select.append(h("option", { value: old, selected: true }, worded(office, old)));
  }
  const number = h("input", { ...PLAIN, type: "tel", required: true, value: isOutside && old });
  number.ariaLabel = number.placeholder = "Outside number";
  const offerNumber = () => number.toggleAttribute("disabled", select.value !== OUTSIDE);
  select.onchange = offerNumber;
  offerNumber();
  // A URI or the name of an application keeps its dots and strokes.
  const typed = () => (/[a-z]/i.test(number.value) ? number.value.trim() : dialled(number.value));
  return {
    input: h("div", { class: "picker" }, select, number),
    read: () => (select.value === OUTSIDE ? typed() : select.value) || undefined,
  };
}

/** @type {(label: string, old: string, office: Office, kinds: string[], more?: [string, string][]) => Control} */
function needed(label, old, office, kinds, more = []) {
  const control = picker(label, old, office, kinds, [["", "Choose …"], ...more]);
  control.input.firstElementChild?.setAttribute("required", "");
  return control;
}

/** @type {Maker} */
export function destination(label, old, office) {
  const { input, read } = needed(label, String(old ?? ""), office, OFFERED);
  return { input: group(label, input), read };
}

/** @type {Maker} */
export function destinationOrEnd(label, old, office, thing) {
  const absent = thing.kind === "parking" ? "It stays parked" : "The call ends";
  const stored = old === "hang_up" ? "" : String(old ?? "");
  const { input, read } = picker(label, stored, office, OFFERED, [["", absent]]);
  return { input: group(label, input), read };
}

/** @type {Maker} */
export function forwards(label, old, office) {
  const make = (text = "") => needed("Destination", text, office, OFFERED);
  const { input, read } = rows(texts(old), make, "Add a destination", true);
  return { input: group(label, input), read };
}

/** @type {Maker} */
export function members(label, old, office) {
  const make = (text = "") => needed("Member", text, office, ["user"]);
  const { input, read } = rows(texts(old ?? ""), make, "Add somebody", true);
  return { input: group(label, input), read };
}

/** @type {Maker} */
export function keys(label, old, office) {
  const taken = () => /** @type {[string, string][]} */ (list.read());
  const free = () => KEYS.find((key) => !taken().some(([other]) => other === key)) ?? "";
  /** @type {(entry?: [string, string]) => Control} */
  const make = ([value, text] = [free(), ""]) => {
    const key = h("input", { type: "tel", required: true, "aria-label": "Key", value });
    const to = needed("Goes to", text, office, OFFERED, [["hang_up", "The call ends"]]);
    const input = h("div", { class: "menu-key" }, key, to.input);
    return { input, read: () => [key.value.trim(), to.read()] };
  };
  const list = rows(Object.entries(old ?? {}), make, "Add a key");
  const read = () => {
    const table = Object.fromEntries(taken());
    if (Object.keys(table).length < taken().length) throw new Error("A key is used twice.");
    return table;
  };
  return { input: group(label, list.input), read };
}
