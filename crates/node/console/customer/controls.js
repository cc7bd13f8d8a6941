// The plain inputs of a customer's forms.

/** @import { Child } from "../dom.js" */
/** @import { Control, Maker, Office } from "./types.js" */
import { button, choice, field, h } from "../dom.js";
import { texts } from "./office.js";

export const PLAIN = { autocapitalize: "off", autocomplete: "off", spellcheck: "false" };
/** These can be typed on a phone, and none looks like another. */
const LETTERS = "23456789abcdefghijkmnpqrstuvwxyz";

/** @type {(label: string, ...children: (Child | Child[])[]) => HTMLElement} */
export const group = (label, ...children) => h("fieldset", {}, h("legend", {}, label), ...children);

/** @type {(label: string, box: HTMLElement) => HTMLElement} */
export const ticked = (label, box) => h("label", { class: "tick" }, box, label);

/** @type {(sign: string, label: string, onclick: () => unknown) => HTMLElement} */
const signButton = (sign, label, onclick) =>
  h("button", { type: "button", class: "sign", "aria-label": label, title: label, onclick }, sign);

/**
 * A number as people write it, without its spaces and strokes.
 * @param {string} typed
 */
export const dialled = (typed) =>
  typed.replace(/^(\s*\+[\d ]+)\(0\)/, "$1").replace(/[\s()/.-]/g, "");

/**
 * The same, with its `+` if it is a number of the office. A country code has up to three digits.
 * @type {(office: Office, typed: string) => string}
 */
export function ownNumber(office, typed) {
  const number = dialled(typed);
  if (!/^\d{7,}$/.test(number)) return number;
  for (const block of texts(office.settings.numbers)) {
    const guesses = [1, 2, 3, 4].map((end) => block.slice(0, end) + number.replace(/^0+/, ""));
    const own = guesses.find((guess) => guess.startsWith(block));
    if (own) return own;
  }
  return number;
}

/** @type {(type: string) => Maker} */
export const text = (type) => (label, old) => {
  const input = h("input", { ...PLAIN, type, value: String(old ?? "") });
  return { input: field(label, input), read: () => input.value.trim() || undefined };
};

/** @type {Maker} */
export function numbers(label, old, office) {
  const input = h("input", { ...PLAIN, value: texts(old).join(", ") });
  const read = () => {
    const typed = input.value
      .split(/[,;]/)
      .map((it) => ownNumber(office, it))
      .filter(Boolean);
    return typed.length > 0 ? typed : undefined;
  };
  return { input: field(label, input), read };
}

/** @type {(placeholder: string) => Maker} */
export const whole = (placeholder) => (label, old) => {
  const input = h("input", { type: "number", min: 0, placeholder, value: String(old ?? "") });
  return {
    input: field(label, input),
    read: () => (input.value ? input.valueAsNumber : undefined),
  };
};

/** @type {Maker} */
export function yesOrNo(label, old) {
  const box = h("input", { type: "checkbox", checked: old === true });
  return { input: ticked(label, box), read: () => box.checked };
}

/**
 * A choice in which the empty value leaves the field out. A stored value is always offered.
 * @type {(label: string, old: unknown, options: [string, string][]) => Control}
 */
export function oneOf(label, old, options) {
  const value = String(old ?? options[0]?.[0]);
  const isOffered = options.some(([offered]) => offered === value);
  const input = choice(isOffered ? options : [...options, [value, value]], value);
  return { input: field(label, input), read: () => input.value || undefined };
}

/** @type {Maker} */
export function password(label, _old, _office, user) {
  const isNew = user.source === "new";
  const placeholder = isNew ? "" : "Stays as it is";
  const input = h("input", { ...PLAIN, class: "secret", placeholder, required: isNew });
  const generate = () => {
    const random = [...crypto.getRandomValues(new Uint8Array(16))];
    input.value = random.map((byte) => LETTERS[byte % LETTERS.length]).join("");
  };
  if (isNew) generate();
  const hint =
    "Write it down before you save: it cannot be shown again. The user's card then shows " +
    "what else to enter in the phone.";
  const line = h("div", { class: "row" }, field(label, input), button("Make one up", generate));
  return { input: h("div", {}, line, h("small", {}, hint)), read: () => input.value || undefined };
}

/**
 * A list whose rows can be added and removed.
 * @template T
 * @param {T[]} values
 * @param {(value?: T) => Control} make
 * @param {string} adding The text of the button that adds a row.
 */
export function rows(values, make, adding, isOrdered = false) {
  const list = h("ul", { class: "rows" });
  /** @type {WeakMap<Element, Control>} */
  const controls = new WeakMap();
  /** @param {T} [value] */
  const add = (value) => {
    const control = make(value);
    const row = h("li", { class: "row" }, control.input);
    if (isOrdered) row.append(signButton("↑", "Move up", () => row.previousSibling?.before(row)));
    row.append(signButton("×", "Take out", () => row.remove()));
    controls.set(row, control);
    list.append(row);
  };
  /** @param {T[]} next */
  const set = (next) => {
    list.replaceChildren();
    for (const value of next) add(value);
  };
  set(values);
  const more = button(`+ ${adding}`, () => add(), "quiet");
  const read = () => [...list.children].map((row) => controls.get(row)?.read()).filter(Boolean);
  return { input: h("div", { class: "list" }, list, more), read, set };
}
