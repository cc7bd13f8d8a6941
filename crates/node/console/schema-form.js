// Makes a form from the JSON Schema of a kind, so that a new field or kind needs no code here.

/** @import { Fields, Schema } from "./types.js" */
import { choice, field, h } from "./dom.js";

/** @typedef {{ input: HTMLElement, read: () => unknown }} Control An empty one reads undefined. */

const PLAIN = { autocapitalize: "off", spellcheck: "false" };
/** An empty input removes its field, so an empty text is written like this. */
const EMPTY_TEXT = '""';

/** @type {(old: unknown) => Control} */
function text(old) {
  const input = h("input", { ...PLAIN, value: old === "" ? EMPTY_TEXT : String(old ?? "") });
  return { input, read: () => (input.value === EMPTY_TEXT ? "" : input.value.trim() || undefined) };
}

/** @type {(schema: Schema, old: unknown) => Control} */
function integer({ minimum, maximum }, old) {
  const bounds = { min: minimum ?? false, max: maximum ?? false };
  const input = h("input", { type: "number", ...bounds, value: String(old ?? "") });
  return { input, read: () => (input.value === "" ? undefined : input.valueAsNumber) };
}

/** @type {(values: unknown[], old: unknown) => Control} */
function oneOf(values, old) {
  /** @type {[string, string][]} */
  const options = values.map((it) => [String(it), String(it)]);
  const input = choice([["", "default"], ...options], String(old ?? ""));
  return { input, read: () => values[input.selectedIndex - 1] };
}

/** @type {(lines: string[], placeholder: string, join: (lines: string[]) => unknown) => Control} */
function area(lines, placeholder, join) {
  const rows = Math.min(Math.max(lines.length + 1, 2), 8);
  const input = h("textarea", { ...PLAIN, rows, placeholder }, lines.join("\n"));
  const read = () => (input.value.trim() ? join(input.value.trim().split(/\s*\n\s*/)) : undefined);
  return { input, read };
}

/** @type {(schema: Schema, old: unknown) => Control} */
function list(schema, old) {
  const lines = [old ?? []].flat().map((it) => (typeof it === "string" ? it : JSON.stringify(it)));
  const hint = schema.items?.properties ? "one JSON object a line" : "one a line";
  return area(lines, hint, (written) => {
    if (schema.items?.type === "integer") return written.map(Number);
    const items = written.map((line) => (line.startsWith("{") ? JSON.parse(line) : line));
    // A field that takes a text or a list gets a single line as a text.
    return schema.anyOf && items.length === 1 && typeof items[0] === "string" ? items[0] : items;
  });
}

/** @type {(old: unknown) => Control} */
function pairs(old) {
  const lines = Object.entries(old ?? {}).map((pair) => pair.join(" = "));
  const pair = (/** @type {string} */ line) => {
    const parts = line.match(/^(.+?)\s*=\s*(.*)$/);
    if (!parts) throw new Error(`Write "${line}" as key = value.`);
    return parts.slice(1);
  };
  return area(lines, "key = value, one a line", (written) => Object.fromEntries(written.map(pair)));
}

/** @type {(schema: Schema, old: unknown) => Control} */
function control(schema, old) {
  if (schema.enum) return oneOf(schema.enum, old);
  if (schema.type === "boolean") return oneOf([true, false], old);
  if (schema.type === "integer") return integer(schema, old);
  if (schema.type === "string") return text(old);
  return schema.type === "object" ? pairs(old) : list(schema, old);
}

/**
 * The examples have the quotes of a file, which nobody should type into a form.
 * @param {string} example
 */
const unquoted = (example) => example.replace(/^\[?"([^"]+)"\]?$/, "$1");

/** @param {Schema} schema */
function meaning(schema) {
  const usual = schema.default === undefined ? "" : ` Default: \`${schema.default}\`.`;
  const parts = `${schema.description ?? ""}${usual}`.split("`");
  return h(
    "small",
    {},
    parts.map((part, at) => (at % 2 === 1 ? h("code", {}, unquoted(part)) : part)),
  );
}

/** @type {(name: string, schema: Schema, isSet: boolean) => Control} */
function secret(name, schema, isSet) {
  const placeholder = isSet ? "stays as it is" : "";
  const typed = h("input", { name, type: "password", autocomplete: "new-password", placeholder });
  const removal = h("input", { type: "checkbox" });
  const offer = isSet && h("label", { class: "tick" }, removal, `Remove ${name}`);
  const input = h("div", {}, field(name, typed), meaning(schema), offer);
  return { input, read: () => (removal.checked ? null : typed.value || undefined) };
}

/** @type {(name: string, schema: Schema, old: unknown, isRequired: boolean) => Control} */
function labelled(name, schema, old, isRequired) {
  const { input, read } = control(schema, old);
  input.setAttribute("name", name);
  input.toggleAttribute("required", isRequired);
  return { input: h("div", {}, field(name, input), meaning(schema)), read };
}

/** @type {(name: string, schema: Schema, old: unknown) => Control} */
function section(name, schema, old) {
  const inner = schemaForm(schema, /** @type {Fields} */ (old ?? {}), [], `${name}.`);
  const content = [h("summary", {}, name), meaning(schema), inner.input];
  const read = () => (Object.keys(inner.read()).length > 0 ? inner.read() : undefined);
  return { input: h("details", { open: old !== undefined }, content), read };
}

/**
 * The form of an object. It reads the fields for a put.
 * @param {Schema} schema
 * @param {Fields} old
 * @param {string[]} secrets The secret fields that are set.
 * @returns {{ input: HTMLElement, read: () => Fields }}
 */
export function schemaForm(schema, old, secrets, prefix = "") {
  const required = schema.required ?? [];
  /** @type {(entry: [string, Schema]) => number} */
  const rank = ([name, its]) => {
    if (its.properties) return 3;
    if (required.includes(name)) return 0;
    return name in old ? 1 : 2;
  };
  /** @type {(name: string, its: Schema) => Control} */
  const make = (name, its) => {
    if (its.writeOnly) return secret(name, its, secrets.includes(name));
    if (its.properties) return section(prefix + name, its, old[name]);
    return labelled(prefix + name, its, old[name], required.includes(name));
  };
  const sorted = Object.entries(schema.properties ?? {}).sort((a, b) => rank(a) - rank(b));
  const controls = sorted.map(([name, its]) => {
    const made = make(name, its);
    return { name, ...made, untouched: JSON.stringify(made.read()) };
  });
  // A form cannot tell an empty list from none, so what was not touched stays as it is stored.
  const read = () => {
    const fields = { ...old };
    for (const { name, read, untouched } of controls) {
      const value = read();
      if (JSON.stringify(value) === untouched) continue;
      if (value === undefined) delete fields[name];
      else fields[name] = value;
    }
    return fields;
  };
  return {
    input: h(
      "div",
      { class: "fields wide explained" },
      controls.map((it) => it.input),
    ),
    read,
  };
}
