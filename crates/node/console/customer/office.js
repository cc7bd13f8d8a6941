// Reads the things of one office, wherever they are kept.

/** @import { ObjectsPage, OfficeObject, Overview, Users } from "../types.js" */
/** @import { Office, Phones, Thing } from "./types.js" */
import { ask, isRefusal, may, processes, route } from "../api.js";
import { reason } from "../dom.js";

/** The name of the operator's own office in a path. */
export const OWN = "-";
const PAGE = 1000;
const KINDS = "user number schedule menu group queue room parking switch prompt".split(" ");

/** @param {string} kind */
export const plural = (kind) => (kind === "switch" ? "switches" : `${kind}s`);

/** @type {(office: Office, thing: Pick<Thing, "kind" | "name">) => string} */
export function pathOf(office, { kind, name }) {
  if (kind === "tenant") return office.domain;
  const [local, domain = office.domain] = kind === "user" ? name.split("@") : [name];
  return `${domain}/${plural(kind)}/${local}`;
}

/**
 * The `name@domain` of a user. The name has its domain already if that is not the office's first.
 * @type {(office: Office, name: string) => string}
 */
export const addressOf = ({ phones }, name) =>
  name.includes("@") || !phones.domain ? name : `${name}@${phones.domain}`;

/** @param {Office} office */
export const tenantOf = (office) => (office.domain === OWN ? null : office.domain);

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

/** @type {(office: Office, thing?: Thing) => boolean} */
export const mayChange = ({ operator }, thing) =>
  operator ? may(operator, "administer") : thing?.source !== "file";

/**
 * The engines behind the edge of hand-made sites, which each have their own files. Elsewhere the
 * list is empty, because the page's own address takes every request.
 * @param {Overview | null} overview
 */
export function separateEngines(overview) {
  if (!overview?.route || overview.deployment) return [];
  return processes(overview).filter((it) => it.status?.engine);
}

/** @type {<T>(office: Office, path: string) => Promise<T>} */
export const get = (office, path) =>
  ask((separateEngines(office.operator)[0]?.prefix ?? "") + path);

/** @type {(domain: string, operator: Overview | null, reload: Office["reload"]) => Office} */
export function emptyOffice(domain, operator, reload) {
  const phones = {
    domain: domain === OWN ? "" : domain,
    servers: [],
    registered: [],
    complete: false,
  };
  const contents = { settings: {}, things: [], phones, kinds: [], gaps: [] };
  return { domain, operator, reload, search: "", ...contents };
}

/** @type {(office: Office, path: string) => Promise<OfficeObject[]>} */
export async function allPages(office, path) {
  const objects = [];
  let cursor = "";
  do {
    /** @type {ObjectsPage} */
    const page = await get(office, `${path}?limit=${PAGE}&cursor=${encodeURIComponent(cursor)}`);
    objects.push(...page.objects);
    cursor = page.next ?? "";
  } while (cursor);
  return objects;
}

/** @type {(kind: string, object: OfficeObject) => Thing} */
function thingOf(kind, object) {
  const [domain = "", , name = domain] = object.path.split("/");
  return { ...object, kind, name: kind === "user" ? `${name}@${domain}` : name };
}

/** @type {(office: Office, kind: string) => Promise<Thing[]>} */
async function objects(office, kind) {
  const found = await allPages(office, `${route(office.domain)}/${plural(kind)}`);
  return found.map((object) => thingOf(kind, object));
}

/** @type {(office: Office) => Promise<Thing[]>} */
async function routesInForce(office) {
  const query = office.domain === OWN ? "" : `?tenant=${encodeURIComponent(office.domain)}`;
  /** @type {{ in_force: { route: OfficeObject, hidden_by: string | null,
   *   followed?: boolean }[] }} */
  const { in_force } = await get(office, `/v1/dial-plan${query}`);
  return in_force.map((it) => ({
    ...thingOf("route", it.route),
    hiddenBy: it.hidden_by,
    followed: it.followed,
  }));
}

/** @type {(office: Office, domain: string, gaps: string[]) => Promise<Thing[]>} */
async function usersOfAllSources(office, domain, gaps) {
  const isOwn = office.domain === OWN;
  const tenants = new Set(
    isOwn ? (await allPages(office, "/v1/tenants")).map((it) => it.path) : [],
  );
  const searches = [`@${domain}`];
  // The operator's office can have further domains.
  if (isOwn || office.search) searches.push(office.search);
  /** @type {Thing[]} */
  const things = [];
  for (const search of searches) {
    /** @type {Users} */
    const page = await get(office, `/v1/users?limit=${PAGE}&search=${encodeURIComponent(search)}`);
    gaps.push(...page.mistakes);
    if (page.total > PAGE && search)
      gaps.push("Not all users are read. Search to find the others.");
    for (const { user, settings, forward_all } of page.users) {
      const home = user.slice(user.lastIndexOf("@") + 1);
      if (isOwn ? tenants.has(home) : home !== domain) continue;
      things.push({ ...fresh("user", user), fields: settings, source: "users", forward_all });
    }
  }
  return things;
}

/**
 * Reads an office. A part that other pages can do without becomes one of the `gaps` if it fails.
 * @type {(office: Office) => Promise<Partial<Office>>}
 */
export async function read(office) {
  /** @type {string[]} */
  const gaps = [];
  /** @param {unknown} error */
  const leaveOut = (error) => {
    gaps.push(reason(error));
    return [];
  };
  const path = route(office.domain);
  const tenant = office.domain === OWN ? null : thingOf("tenant", await get(office, path));
  /** @type {Phones} */
  const phones = await get(office, `${path}/phones`).catch((error) => {
    if (!isRefusal(error, 404)) leaveOut(error);
    return { ...office.phones, registered: [], complete: false };
  });
  /** @type {Thing[]} */
  const found = await usersOfAllSources(office, phones.domain, gaps).catch(leaveOut);
  // The kinds are read in turn, because a tenant may have only a few requests waiting.
  for (const kind of KINDS) found.push(...(await objects(office, kind)));
  if (tenant) found.push(tenant);
  // A user who is an object is found twice, and the object counts.
  const things = [...new Map(found.map((it) => [`${it.kind}/${it.name}`, it])).values()];
  for (const thing of things) {
    const [name = "", domain] = thing.name.split("@");
    if (domain === phones.domain) thing.name = name;
  }
  things.sort((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));
  let { kinds } = office;
  if (office.operator) {
    const lists = [objects(office, "trunk"), objects(office, "token"), routesInForce(office)];
    things.push(...(await Promise.all(lists.map((list) => list.catch(leaveOut)))).flat());
    if (kinds.length === 0) kinds = (await ask("/v1/kinds")).kinds;
  }
  return { settings: tenant?.fields ?? {}, things, phones, kinds, gaps: [...new Set(gaps)] };
}
