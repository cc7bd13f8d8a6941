// Adds, changes and removes an object of any kind. A dry run shows what would change, and the ETag
// keeps a form that was open for long from undoing a colleague's change.

/** @import { Fields, Kind, ObjectsChanged, OfficeObject } from "./types.js" */
import { ask, Refused } from "./api.js";
import { confirm } from "./dialog.js";
import { field, h, note, problems } from "./dom.js";
import { preview } from "./orders.js";
import { schemaForm } from "./schema-form.js";

/** @param {string} path */
export const route = (path) => `/v1/tenants/${path.split("/").map(encodeURIComponent).join("/")}`;

/** @param {Kind} kind */
export const singular = (kind) => String(kind.schema.title).toLowerCase();

/** @type {(value: unknown) => string} */
export function written(value) {
  if (value === undefined) return "–";
  if (Array.isArray(value)) return value.map(written).join(", ") || "none";
  if (typeof value !== "object" || value === null) return String(value) || '""';
  const pairs = Object.entries(value).map(([key, inner]) => `${key} = ${written(inner)}`);
  return `(${pairs.join("; ")})`;
}

/** @type {(before: Fields | null, after: Fields | null) => [string, string, string][]} */
export function differences(before, after) {
  return Object.keys({ ...before, ...after })
    .filter((name) => JSON.stringify(before?.[name]) !== JSON.stringify(after?.[name]))
    .map((name) => [name, written(before?.[name]), written(after?.[name])]);
}

/** @type {(edit: object, isDryRun: boolean) => Promise<ObjectsChanged>} */
const send = (edit, isDryRun) => ask(`/v1/batch?dry_run=${isDryRun}`, "POST", { edits: [edit] });

/** @type {(done: string, changed: ObjectsChanged) => string} */
const outcome = (done, changed) =>
  changed.replicated === false ? `${done} The other site does not have that yet.` : done;

/** @type {(form: HTMLElement, error: unknown) => void} */
function markMistakes(form, error) {
  const wrong = error instanceof Refused ? error.mistakes.map((it) => `${it.field}.`) : [];
  for (const input of form.querySelectorAll("[name]")) {
    const isWrong = wrong.some((it) => it.startsWith(`${input.getAttribute("name")}.`));
    input.setAttribute("aria-invalid", String(isWrong));
  }
}

/**
 * @param {Kind} kind
 * @param {string} prefix The path of a new object is this and its name.
 * @param {OfficeObject | null} old
 * @param {() => void} done
 */
export function edit(kind, prefix, old, done) {
  const name = h("input", { required: true, autocapitalize: "off" });
  const naming = !old && field(prefix ? "Name" : "Domain", name);
  const title = old ? `Change ${old.path}` : `Add a ${singular(kind)}`;
  const path = () => old?.path ?? prefix + name.value.trim();
  if (kind.name === "prompts") {
    const sound = h("input", { type: "file", required: true, accept: ".wav,.mp3,.m4a" });
    confirm(title, [naming, field("WAV, MP3 or M4A", sound)], "Upload", async () => {
      const changed = await ask(`${route(path())}/sound`, "PUT", sound.files?.[0]).finally(done);
      return outcome(`${path()} is saved.`, changed);
    });
    return;
  }
  const { input, read } = schemaForm(kind.schema, old?.fields ?? {}, old?.secrets ?? []);
  const form = confirm(title, [naming, input], "Preview", async () => {
    const fields = read();
    const put = { verb: "put", path: path(), fields, if_match: old?.etag, if_absent: !old };
    const trial = await send(put, true).catch((error) => {
      markMistakes(form, error);
      // After a colleague's change, the next form must begin with that.
      done();
      throw error;
    });
    markMistakes(form, null);
    const rows = differences(old?.fields ?? null, trial.objects[0]?.fields ?? null);
    for (const [key, value] of Object.entries(fields)) {
      const isSecret = kind.schema.properties?.[key]?.writeOnly;
      if (isSecret) rows.push([key, "not shown", value === null ? "removed" : "new"]);
    }
    if (!old) rows.unshift([singular(kind), "–", put.path]);
    confirm(`Save ${put.path}`, [preview(rows), ...problems(trial.warnings)], "Save", async () => {
      const changed = await send(put, false).finally(done);
      form.close();
      return outcome(`${put.path} is saved.`, changed);
    });
    return null;
  });
}

/** @type {(object: OfficeObject, done: () => void) => void} */
export function remove({ path, etag, fields }, done) {
  confirm(`Remove ${path}`, [preview(differences(fields, null))], "Remove", async () => {
    const changed = await send({ verb: "delete", path, if_match: etag }, false).finally(done);
    return outcome(`${path} is removed.`, changed);
  });
}

/** @type {(tenant: OfficeObject, done: () => void) => void} */
export function erase({ path, etag }, done) {
  const typed = h("input", { required: true, autocapitalize: "off" });
  const content = [
    ...problems(["Its objects, users, voicemail, recordings and CDRs go at all hosts, for good."]),
    note("To keep a copy, first run ", h("code", {}, `rehome objects export ${path} FOLDER`), "."),
    field("Type its domain", typed),
  ];
  confirm(`Erase ${path}`, content, "Erase", async () => {
    if (typed.value.trim() !== path) throw new Error(`That is not ${path}.`);
    const changed = await send({ verb: "delete", path, if_match: etag }, false);
    done();
    return outcome(`${path} is erased.`, changed);
  });
}
