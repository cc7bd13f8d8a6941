// Writes a thing where it is kept: in an object, in the file, or in a file or database of users.

/** @import { Fields, ObjectsChanged } from "../types.js" */
/** @import { Office, Thing } from "./types.js" */
import { absent, ask, askAll, isRefusal, Refused, write } from "../api.js";
import { agree, inform } from "../dialog.js";
import { h, note, problems } from "../dom.js";
import { addressOf, get, OWN, pathOf, separateEngines } from "./office.js";

/**
 * `/v1/users` keeps these settings if they are left out, and removes them for these values.
 * @type {Fields}
 */
const CLEARED = {
  display_name: "",
  email: "",
  login: "",
  numbers: [],
  outside_minutes_per_day: null,
};

/**
 * Sends a request once, or to each engine of hand-made sites.
 * @type {<T>(office: Office, send: (prefix: string) => Promise<T>, success?: string) =>
 *   Promise<T[]>}
 */
async function everywhere(office, send, success = "has made the change") {
  const engines = separateEngines(office.operator);
  if (engines.length < 2) return [await send(engines[0]?.prefix ?? "")];
  const { answers, errors } = await askAll(engines, (it) => send(it.prefix));
  if (errors.length === 0) return answers.map((it) => it.answer);
  const others = answers.map(
    ({ source }) => `Site ${source.site} at ${source.address} ${success}.`,
  );
  throw new Error([...errors, ...others].join("\n"));
}

/**
 * One sentence for each hand-made process that will miss a change.
 * @param {Office} office
 */
const missedBy = ({ operator }) =>
  operator && separateEngines(operator).length > 0 ? absent(operator) : [];

/** @type {(office: Office, edits: object[], flags: string[]) => Promise<ObjectsChanged>} */
export async function batch(office, edits, flags) {
  const query = new URLSearchParams(flags.map((flag) => [flag, "true"]));
  if (office.operator) query.set("in_place", "true");
  /** @type {(prefix: string) => Promise<ObjectsChanged>} */
  const send = (prefix) => ask(`${prefix}/v1/batch?${query}`, "POST", { edits });
  const replies = await everywhere(office, send, query.has("dry_run") ? "agrees" : undefined);
  const warnings = new Set([...replies.flatMap((it) => it.warnings), ...missedBy(office)]);
  return { objects: [], ...replies[0], warnings: [...warnings] };
}

/**
 * Makes the edits, and returns the warnings that were not shown yet. The operator first sees those
 * of a dry run, and can still leave everything as it is.
 * @type {(office: Office, edits: object[], flags: string[]) => Promise<string[]>}
 */
export async function commit(office, edits, flags) {
  const known = office.operator ? (await batch(office, edits, [...flags, "dry_run"])).warnings : [];
  if (known.length > 0 && !(await agree("Before you save", problems(known), "Save anyway"))) {
    throw new Error("Nothing was saved.");
  }
  const { warnings, tokens = {} } = await batch(office, edits, flags);
  for (const [path, secret] of Object.entries(tokens)) {
    const advice = note(`Copy it now: it cannot be shown again. It logs in at ${location.origin}.`);
    const owner = office.domain === OWN ? "" : ` of ${office.domain}`;
    await inform(`The token ${path.split("/").at(-1)}${owner}`, [h("pre", {}, secret), advice]);
  }
  return warnings.filter((warning) => !known.includes(warning));
}

/**
 * @param {unknown} value
 * @returns {value is Fields}
 */
const isTable = (value) => typeof value === "object" && value !== null && !Array.isArray(value);

/** @type {(old: Fields, next: Fields) => Fields} The difference, as RFC 7396 writes it. */
function patchOf(old, next) {
  /** @type {Fields} */
  const patch = {};
  for (const key of Object.keys({ ...old, ...next })) {
    const before = old[key];
    const after = next[key];
    if (JSON.stringify(before) === JSON.stringify(after)) continue;
    patch[key] = isTable(before) && isTable(after) ? patchOf(before, after) : (after ?? null);
  }
  return patch;
}

/** @type {(office: Office, thing: Thing, fields: Fields) => object} */
function editOf(office, thing, fields) {
  const path = pathOf(office, thing);
  // An entry of the file has no ETag. A patch spares what a colleague has changed meanwhile, and
  // the fields in which hand-made sites differ.
  if (thing.source === "file") {
    return { verb: "patch", path, fields: patchOf(thing.fields, fields) };
  }
  return { verb: "put", path, fields, if_match: thing.etag, if_absent: thing.source === "new" };
}

/** @type {(office: Office, user: Thing) => string} */
const userRoute = (office, user) => `/v1/users/${encodeURIComponent(addressOf(office, user.name))}`;

/** @type {(office: Office, user: Thing, fields: Fields) => Promise<string[]>} */
async function saveUser(office, user, { password, ...fields }) {
  const path = userRoute(office, user);
  /** @type {{ settings: Fields } | null} */
  const stored = await get(office, path).catch((error) => {
    if (isRefusal(error, 404) && user.source === "new") return null;
    throw error;
  });
  if (stored && user.source === "new") throw new Error(`User ${user.name} exists already.`);
  // A form that was open for long must not lift a lock that came meanwhile.
  const settings = { ...stored?.settings };
  for (const [key, value] of Object.entries(patchOf(user.fields, fields))) {
    settings[key] = value ?? CLEARED[key];
  }
  const said = await everywhere(office, (to) => write(to + path, "PUT", { settings, password }));
  return [...new Set(said.filter((warning) => warning !== null)), ...missedBy(office)];
}

/**
 * Whether a refusal says that this process has no objects, or keeps its users elsewhere.
 * @param {unknown} error
 */
const needsUsersRoute = (error) =>
  error instanceof Refused &&
  error.status === 409 &&
  error.mistakes.every((it) => it.remedy.includes("/v1/users"));

/**
 * Gives a thing these fields, unless somebody has changed it meanwhile. Returns the warnings.
 * @type {(office: Office, thing: Thing, fields: Fields) => Promise<string[]>}
 */
export async function save(office, thing, fields) {
  const isUser = thing.kind === "user";
  if (isUser && (thing.source === "users" || separateEngines(office.operator).length > 1)) {
    return saveUser(office, thing, fields);
  }
  const flags = thing.kind === "token" && thing.source === "new" ? ["generate"] : [];
  const edits = [editOf(office, thing, fields)];
  try {
    // A thief goes on calling while a second question waits for its answer.
    if (fields.locked && !thing.fields.locked) return (await batch(office, edits, flags)).warnings;
    return await commit(office, edits, flags);
  } catch (error) {
    if (isUser && needsUsersRoute(error)) return saveUser(office, thing, fields);
    throw error;
  }
}

/**
 * Removes a thing together with the objects that belong to it. Returns the warnings.
 * @type {(office: Office, thing: Thing, belongings: Thing[]) => Promise<string[]>}
 */
export async function remove(office, thing, belongings) {
  if (thing.source === "users") {
    await everywhere(office, (prefix) => ask(prefix + userRoute(office, thing), "DELETE"));
  }
  const edits = [thing, ...belongings]
    .filter((it) => it.source !== "users")
    .map((it) => ({ verb: "delete", path: pathOf(office, it), if_match: it.etag }));
  return edits.length > 0 ? (await batch(office, edits, [])).warnings : missedBy(office);
}
