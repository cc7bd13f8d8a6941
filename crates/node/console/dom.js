// Builds and updates elements, and words numbers. A string always becomes text, never markup.

/** @typedef {Node | string | number | false | null | undefined} Child */
/** @typedef {Record<string, string | number | boolean | ((event: Event) => unknown)>} Attributes */

/**
 * @template {Element} E
 * @param {E} element
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
function filled(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") Reflect.set(element, name, value);
    else if (value !== false) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...nodes(children));
  return element;
}

/**
 * A caller's name must not turn the rest of its line around.
 * @param {string} text
 */
const plainText = (text) => new Text(text.replace(/\p{Bidi_Control}/gu, " "));

/** @param {(Child | Child[])[]} children */
function nodes(children) {
  return children
    .flat()
    .filter((child) => child || child === 0)
    .map((child) => (child instanceof Node ? child : plainText(String(child))));
}

/**
 * @template {keyof HTMLElementTagNameMap} K
 * @param {K} tag
 * @param {Attributes} attributes
 * @param {(Child | Child[])[]} children
 */
export const h = (tag, attributes = {}, ...children) =>
  filled(document.createElement(tag), attributes, children);

/** @type {(tag: string, attributes: Attributes, ...children: (Child | Child[])[]) => SVGElement} */
export const svg = (tag, attributes, ...children) =>
  filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);

/**
 * Gives `parent` these children, and keeps the elements that it has. So focus, selection and open
 * menus survive each new overview.
 * @param {Element} parent
 * @param {(Child | Child[])[]} children
 */
export function show(parent, ...children) {
  const wanted = nodes(children);
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
  wanted.forEach((next, place) => {
    const old = parent.childNodes[place];
    if (!old) parent.append(next);
    else if (old.nodeName !== next.nodeName || isOtherButton(old, next)) old.replaceWith(next);
    else if (old instanceof Element && next instanceof Element) update(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  });
}

/**
 * A button that has the focus, or is being pressed, must not turn into another order.
 * @type {(old: Node, next: Node) => boolean}
 */
const isOtherButton = (old, next) =>
  old.nodeName === "BUTTON" && old.textContent !== next.textContent;

/** @type {(old: Element, next: Element) => void} */
function update(old, next) {
  for (const name of old.getAttributeNames()) {
    if (name !== "open" && !next.hasAttribute(name)) old.removeAttribute(name);
  }
  for (const { name, value } of next.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  if (old instanceof HTMLElement && next instanceof HTMLElement) old.onclick = next.onclick;
  show(old, [...next.childNodes]);
}

/** @type {(text: string, onclick: () => unknown, kind?: string) => HTMLElement} */
export const button = (text, onclick, kind = "") =>
  h("button", { type: "button", class: kind, onclick }, text);

/** @type {(level: string, text: string) => HTMLElement} */
export const badge = (level, text) => h("span", { class: `badge ${level}` }, text);

/** @type {(...children: (Child | Child[])[]) => HTMLElement} */
export const note = (...children) => h("p", { class: "note" }, ...children);

/** @type {(texts: string[]) => HTMLElement[]} */
export const problems = (texts) => texts.map((text) => h("p", { class: "strip warning" }, text));

/** @type {(title: string, ...children: (Child | Child[])[]) => HTMLElement} */
export const card = (title, ...children) =>
  h("section", { class: "card", "aria-label": title }, h("h2", {}, title), ...children);

/**
 * A table. On a narrow screen each row becomes a block, and each cell shows its column's name.
 * @type {(columns: string[], rows: (Child | Child[])[][], empty?: string) => HTMLElement}
 */
export function table(columns, rows, empty = "None.") {
  if (rows.length === 0) return note(empty);
  const heads = columns.map((name) => h("th", { scope: "col" }, name));
  const lines = rows.map((row) => {
    const cells = row.map((it, at) =>
      h("td", { "data-name": columns[at] ?? "" }, h("div", {}, it)),
    );
    return h("tr", {}, cells);
  });
  return h("table", {}, h("thead", {}, h("tr", {}, heads)), h("tbody", {}, lines));
}

/** @type {(label: string, input: HTMLElement) => HTMLElement} */
export const field = (label, input) => h("label", {}, h("span", {}, label), input);

/** @type {(options: [string, string][], chosen: string) => HTMLSelectElement} */
export function choice(options, chosen) {
  const all = options.map(([value, text]) =>
    h("option", { value, selected: value === chosen }, text),
  );
  return h("select", {}, all);
}

/** @type {(kind: string, submit: () => unknown, ...all: (Child | Child[])[]) => HTMLElement} */
export function form(kind, submit, ...children) {
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    submit();
  };
  return h("form", { class: kind, onsubmit }, ...children);
}

/** @param {number | null | undefined} value */
export const count = (value) => value?.toLocaleString("en") ?? "–";

/** @type {(value: number, one: string, many?: string) => string} */
export const counted = (value, one, many = `${one}s`) =>
  `${count(value)} ${value === 1 ? one : many}`;

/** @param {number} ms */
export function span(ms) {
  if (ms > 0 && ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${Math.floor(ms / 1000)} s`;
  if (ms < 7_200_000) return `${Math.floor(ms / 60_000)} min`;
  if (ms < 172_800_000) return `${Math.floor(ms / 3_600_000)} h`;
  return `${Math.floor(ms / 86_400_000)} days`;
}

/** @param {string} selector */
export const part = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/** @param {unknown} error */
export const reason = (error) => (error instanceof Error ? error.message : String(error));
