// Asks the admin API at the page's own address. The token is kept until the tab is closed.

/** @import { Fields, Mistake, Overview, Process, Role } from "./types.js" */
import { reason } from "./dom.js";

const TOKEN = "rehome-token";
/** Longer than a balancer waits for a site, so that its own answer arrives. */
const WAIT_MS = 10_000;
/** A sound may have megabytes, and travel over a mobile line. */
const SOUND_WAIT_MS = 120_000;
/** An edge passes on 16 MiB at most, so a recording is fetched in parts. */
const PART_BYTES = 8 << 20;

/** An answer that is no success; status 0 if none came. */
export class Refused extends Error {
  /**
   * @param {number} status
   * @param {string} message
   * @param {Fields & { mistakes?: Mistake[] }} [body]
   */
  constructor(status, message, body = {}) {
    super(message);
    this.body = body;
    this.mistakes = body.mistakes ?? [];
    this.status = status;
  }
}

/** @type {(error: unknown, status: number) => boolean} */
export const isRefusal = (error, status) => error instanceof Refused && error.status === status;

export const hasToken = () => sessionStorage.getItem(TOKEN) !== null;
/** @param {string} token */
export const setToken = (token) => sessionStorage.setItem(TOKEN, token);
export const forgetToken = () => sessionStorage.removeItem(TOKEN);

export function signOut() {
  forgetToken();
  location.reload();
}

/**
 * @template T
 * @param {string} path
 * @param {string} [method]
 * @param {unknown} [body]
 * @returns {Promise<T>}
 */
export async function ask(path, method = "GET", body = undefined) {
  const response = await send(path, method, body, body instanceof Blob ? SOUND_WAIT_MS : WAIT_MS);
  return response.status === 204 ? /** @type {T} */ (null) : response.json();
}

/**
 * Makes a change whose answer has no body, and returns its warning if it has one.
 * @type {(path: string, method: string, body: unknown) => Promise<string | null>}
 */
export async function write(path, method, body) {
  const response = await send(path, method, body, WAIT_MS);
  return response.headers.get("Rehome-Warning");
}

/** @param {string} path */
export const route = (path) => `/v1/tenants/${escaped(path)}`;

/** @param {string} path */
export const escaped = (path) => path.split("/").map(encodeURIComponent).join("/");

/** @param {string} path */
export async function fetchSound(path) {
  const get = async (query = "") =>
    (await send(path + query, "GET", undefined, SOUND_WAIT_MS)).blob();
  if (!/^\/v1\/(recordings|tenants\/[^/]+\/files)\//.test(path)) return get();
  const parts = [];
  do {
    parts.push(await get(`?offset=${parts.length * PART_BYTES}&length=${PART_BYTES}`));
  } while (parts.at(-1)?.size === PART_BYTES);
  return new Blob(parts, { type: "audio/wav" });
}

/** @type {(path: string, method: string, body: unknown, waitMs: number) => Promise<Response>} */
async function send(path, method, body, waitMs) {
  const headers = new Headers({ "Content-Type": "application/json" });
  if (hasToken()) {
    // A header holds bytes, so a pasted character beyond Latin-1 would throw before it is refused.
    const bytes = new TextEncoder().encode(sessionStorage.getItem(TOKEN) ?? "");
    headers.set("Authorization", `Bearer ${String.fromCharCode(...bytes)}`);
  }
  const signal = AbortSignal.timeout(waitMs);
  const sent = fetch(`.${path}`, {
    method,
    headers,
    signal,
    cache: "no-store",
    body: body instanceof Blob ? body : JSON.stringify(body),
  });
  const response = await sent.catch(() => {
    const doubt = method === "GET" ? "" : " The order may have arrived all the same.";
    throw new Refused(0, `No answer came from ${location.host}.${doubt}`);
  });
  if (response.ok) return response;
  const said = await response.json().catch(() => null);
  const message = said?.error ?? `The answer has status ${response.status}.`;
  throw new Refused(response.status, message, said ?? {});
}

const ROLES = ["look", "operate", "administer"];

/**
 * Whether the token has this role, or a higher one.
 * @type {(overview: Overview, role: Role) => boolean}
 */
export const may = (overview, role) =>
  ROLES.indexOf(overview.token_role ?? "administer") >= ROLES.indexOf(role);

/** @typedef {Process & { site: number }} Source */

/** @type {(overview: Overview) => Source[]} */
export const processes = (overview) =>
  overview.sites.flatMap(({ site, processes }) => processes.map((it) => ({ ...it, site })));

/**
 * The processes that together hold every record once for each site.
 * @param {Overview} overview
 */
export const primaries = (overview) =>
  processes(overview).filter((it) => it.status?.view?.role === "primary");

/**
 * One sentence for each process that is missing from a list because it does not answer.
 * @param {Overview} overview
 */
export const absent = (overview) =>
  processes(overview)
    .filter((it) => it.error)
    .map((it) => `Site ${it.site} at ${it.address} is left out: ${it.error}.`);

/**
 * Asks several processes. One that fails costs only its own answer.
 * @template T
 * @template {Source} [S=Source]
 * @param {S[]} sources
 * @param {(source: S) => Promise<T>} question
 */
export async function askAll(sources, question) {
  /** @type {{ source: S, answer: T }[]} */
  const answers = [];
  /** @type {string[]} */
  const errors = [];
  const settled = await Promise.allSettled(sources.map(question));
  sources.forEach((source, place) => {
    const result = settled[place];
    if (result?.status === "fulfilled") answers.push({ source, answer: result.value });
    else errors.push(`Site ${source.site} at ${source.address}: ${reason(result?.reason)}`);
  });
  return { answers, errors };
}
