// Reads and writes the objects of one office with the token of its tenant.

/** @import { Fields, ObjectsChanged, ObjectsPage } from "../types.js" */
/** @import { Office, Thing } from "./types.js" */
import { ask, Refused } from "../api.js";
import { route } from "../object-editor.js";

const PAGE = 1000;
const KINDS = "user number schedule menu group queue room parking switch prompt".split(" ");

/** @param {string} kind */
const plural = (kind) => (kind === "switch" ? "switches" : `${kind}s`);

/** @type {(office: Office, thing: Pick<Thing, "kind" | "name">) => string} */
export const pathOf = (office, { kind, name }) =>
  kind === "tenant" ? office.domain : `${office.domain}/${plural(kind)}/${name}`;

/** @type {(office: Office, kind: string) => Thing[]} */
export const all = (office, kind) => office.things.filter((it) => it.kind === kind);

/** @type {(office: Office, kind: string, name: string) => Thing | undefined} */
export const find = (office, kind, name) =>
  office.things.find((it) => it.kind === kind && it.name === name);

/** @type {(kind: string, name?: string) => Thing} */
export const fresh = (kind, name = "") => ({ kind, name, fields: {}, etag: null, source: "new" });

/**
 * The texts of a field that has none, one or a list.
 * @param {unknown} value
 */
export const texts = (value) => [value ?? []].flat().map(String);

/** @type {(domain: string, kind: string) => Promise<Thing[]>} */
async function objects(domain, kind) {
  const things = [];
  let cursor = "";
  do {
    const query = `limit=${PAGE}&cursor=${encodeURIComponent(cursor)}`;
    /** @type {ObjectsPage} */
    const page = await ask(`${route(domain)}/${plural(kind)}?${query}`);
    for (const { path, fields, etag, source } of page.objects) {
      things.push({ kind, name: path.split("/").at(-1) ?? "", fields, etag, source });
    }
    cursor = page.next ?? "";
  } while (cursor);
  return things;
}

/** @returns {Promise<Thing[]>} */
async function usersOfAllSources() {
  /** @type {{ users: { user: string, settings: Fields }[] }} */
  const { users } = await ask(`/v1/users?limit=${PAGE}`);
  return users.map(({ user, settings }) => ({
    ...fresh("user", user.slice(0, user.lastIndexOf("@"))),
    fields: settings,
    source: "users",
  }));
}

/** @type {(domain: string) => Promise<Pick<Office, "settings" | "things">>} */
export async function read(domain) {
  const [tenant, users, ...lists] = await Promise.all([
    /** @type {Promise<Thing>} */ (ask(route(domain))),
    usersOfAllSources(),
    ...KINDS.map((kind) => objects(domain, kind)),
  ]);
  const things = [{ ...tenant, kind: "tenant", name: domain }, ...lists.flat()];
  const stored = new Set(things.filter((it) => it.kind === "user").map((it) => it.name));
  things.push(...users.filter((user) => !stored.has(user.name)));
  things.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  return { settings: tenant.fields, things };
}

/** @param {Thing} user */
const userRoute = (user) => `/v1/users/${encodeURIComponent(user.name)}`;

/** @param {unknown} error */
const needsUsersRoute = (error) =>
  error instanceof Refused && error.mistakes.some((it) => it.remedy.includes("/v1/users"));

/**
 * Gives a thing these fields, unless somebody has changed it meanwhile. Returns the warnings.
 * @type {(office: Office, thing: Thing, fields: Fields) => Promise<string[]>}
 */
export async function save(office, thing, fields) {
  if (thing.source !== "users") {
    const base = { if_match: thing.etag, if_absent: thing.source === "new" };
    const edits = [{ verb: "put", path: pathOf(office, thing), fields, ...base }];
    try {
      return /** @type {ObjectsChanged} */ (await ask("/v1/batch", "POST", { edits })).warnings;
    } catch (error) {
      if (!needsUsersRoute(error)) throw error;
    }
  }
  const { password, ...settings } = fields;
  // This route keeps an address that is left out.
  settings.email ??= "";
  await ask(userRoute(thing), "PUT", { settings, password });
  return [];
}

/**
 * Removes a thing together with the objects that belong to it.
 * @type {(office: Office, thing: Thing, belongings: Thing[]) => Promise<void>}
 */
export async function remove(office, thing, belongings) {
  if (thing.source === "users") await ask(userRoute(thing), "DELETE");
  const edits = [thing, ...belongings]
    .filter((it) => it.source === "directory")
    .map((it) => ({ verb: "delete", path: pathOf(office, it), if_match: it.etag }));
  if (edits.length > 0) await ask("/v1/batch", "POST", { edits });
}
