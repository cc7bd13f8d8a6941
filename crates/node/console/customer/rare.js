// Lets the operator set each field that no question asks for, under its name in the reference.

/** @import { Schema } from "../types.js" */
/** @import { Office, Question, Thing } from "./types.js" */
import { field, h } from "../dom.js";
import { PLAIN } from "./controls.js";
import { plural } from "./office.js";

/** @type {(name: string, schema: Schema, typed: string) => unknown} */
function parsed(name, schema, typed) {
  if (typed === "") return undefined;
  const mayBeText = !schema.type || schema.type === "string";
  if (mayBeText && !/^["[{]|^null$/.test(typed)) return typed;
  try {
    return JSON.parse(typed);
  } catch {
    throw new Error(`${name}: write it as JSON, such as 5, true, ["a", "b"] or {"a": "b"}.`);
  }
}

/** @type {(name: string, schema: Schema) => Question} */
function questionOf(name, schema) {
  /** @type {Question[2]} */
  const make = (label, old, _office, thing) => {
    const value = JSON.stringify(old ?? undefined) ?? "";
    const isHidden = thing.secrets?.includes(name);
    const placeholder = isHidden ? "Stays as it is; null removes it" : schema.enum?.join(", ");
    const input = h("input", { ...PLAIN, class: "secret", value, placeholder: placeholder ?? "" });
    return { input: field(label, input), read: () => parsed(name, schema, input.value.trim()) };
  };
  return [name, name, make, schema.description?.replaceAll("`", "") ?? ""];
}

/** @type {(office: Office, thing: Thing, asked: Question[]) => Question[]} */
export function rareQuestions(office, thing, asked) {
  const kind = office.kinds.find(({ name }) => name === plural(thing.kind));
  const questions = [];
  for (const [name, schema] of Object.entries(kind?.schema.properties ?? {})) {
    // `/v1/users` takes no hashes, and the server makes that of a token.
    if (schema.writeOnly && (thing.source === "users" || thing.kind === "token")) continue;
    if (!asked.some(([other]) => other === name)) questions.push(questionOf(name, schema));
  }
  return questions;
}
