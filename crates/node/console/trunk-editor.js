// Adds, changes and removes a trunk. Each engine first says what would change in its file, and
// nothing is written until that is confirmed.

/** @import { Overview, TrunkChange, TrunkEntry } from "./types.js" */
/** @import { Source } from "./api.js" */
import { absent, ask, askAll } from "./api.js";
import { confirm } from "./dialog.js";
import { choice, field, h, note, problems, reason } from "./dom.js";
import { preview } from "./orders.js";

/**
 * @typedef {object} Context
 * @property {Overview} overview
 * @property {Source[]} engines
 * @property {() => void} done Is called when something may have been written.
 */

/** @typedef {{ input: HTMLElement, read: () => unknown }} Control A null removes the key. */

/** @param {string} value */
const line = (value) => h("input", { value, autocapitalize: "off", spellcheck: "false" });

/** @param {string} text */
export const items = (text) =>
  text
    .split(",")
    .map((it) => it.trim())
    .filter(Boolean);

/** @type {(old: unknown) => Control} */
function text(old) {
  const input = line(String(old ?? ""));
  return { input, read: () => input.value.trim() || null };
}

/** @type {(old: unknown) => Control} */
function number(old) {
  const value = String(old ?? "");
  const input = h("input", { type: "number", min: 0, placeholder: "default", value });
  return { input, read: () => (input.value === "" ? null : input.valueAsNumber) };
}

/**
 * A list with commas. A server with a weight is written `host=2`.
 * @type {(old: unknown) => Control}
 */
function list(old) {
  const all = Array.isArray(old) ? old : [];
  const input = line(all.map((it) => (it.at ? `${it.at}=${it.weight}` : it)).join(", "));
  const entry = (/** @type {string} */ item) => {
    const [, at, weight] = item.match(/^(.+?)\s*=\s*(\d+)$/) ?? [];
    return at ? { at, weight: Number(weight) } : item;
  };
  return { input, read: () => (input.value.trim() ? items(input.value).map(entry) : null) };
}

/** @type {(old: unknown) => Control} */
function pairs(old) {
  const written = Object.entries(old ?? {}).map((pair) => pair.join("="));
  const input = line(written.join(", "));
  const pair = (/** @type {string} */ item) => {
    const [name = "", ...rest] = item.split("=");
    return [name.trim(), rest.join("=").trim()];
  };
  const read = () => (input.value.trim() ? Object.fromEntries(items(input.value).map(pair)) : null);
  return { input, read };
}

/**
 * The first option is the default, which is not written.
 * @type {(...options: [string, string][]) => (old: unknown) => Control}
 */
const oneOf =
  (...options) =>
  (old) => {
    const input = choice(options, String(old));
    const read = () => (input.selectedIndex === 0 ? null : input.value === "true" || input.value);
    return { input, read };
  };

const yesOrNo = oneOf(["false", "no"], ["true", "yes"]);

/** @typedef {[key: string, label: string, make: (old: unknown) => Control]} Key */

/** @type {Key[]} */
const USUAL = [
  ["domain", "Domain of the carrier", text],
  [
    "transport",
    "Transport",
    oneOf(
      ["", "as the DNS says"],
      ["udp", "UDP"],
      ["tcp", "TCP"],
      ["tls", "TLS"],
      ["sctp", "SCTP"],
    ),
  ],
  ["user", "Account", text],
  ["register", "Register", yesOrNo],
  ["number", "Main number", text],
];

/** @type {Key[]} */
const RARE = [
  ["tenant", "Belongs to the tenant", text],
  ["shared", "Shared by all tenants", yesOrNo],
  ["to", "Servers, if not the domain", list],
  ["from", "Further addresses of the carrier", list],
  ["login", "Login, if not the account", text],
  ["realm", "Realm", text],
  ["prefix", "Technical prefix", text],
  ["drop_headers", "Headers that it must not get", list],
  ["bulk", "One registration for all numbers", yesOrNo],
  ["expires_s", "Seconds of a registration", number],
  [
    "caller",
    "The caller's number is in",
    oneOf(
      ["asserted", "From and P-Asserted-Identity"],
      ["from", "From"],
      ["preferred", "P-Preferred-Identity"],
      ["account", "P-Asserted-Identity"],
    ),
  ],
  ["called", "The called number is in", oneOf(["uri", "the Request-URI"], ["to", "To"])],
  ["numbers", "Numbers of users (ann=+4930123)", pairs],
  ["dial", "Its calls may go to", list],
  ["calls_max", "Its calls at once", number],
  ["calls_per_minute", "Its calls a minute", number],
  ["channels", "Calls to it at once", number],
  ["calls_per_s", "Calls to it a second", number],
  ["watch_s", "Seconds between OPTIONS", number],
];

/** @param {Source} source */
const who = (source) => `site ${source.site} at ${source.address}`;

/**
 * Asks every engine, and fails unless all agree. A mistake that all of them see is said once.
 * @type {(engines: Source[], path: string, method: string, body?: object) =>
 *   Promise<{ source: Source, answer: TrunkChange }[]>}
 */
async function everywhere(engines, path, method, body) {
  const { answers, errors } = await askAll(
    engines,
    (it) => /** @type {Promise<TrunkChange>} */ (ask(it.prefix + path, method, body)),
  );
  if (errors.length === 0) return answers;
  const made = answers.filter((it) => it.answer.written);
  const gists = new Set(errors.map((it) => it.slice(it.indexOf(": "))));
  const told = gists.size === 1 && answers.length === 0 ? errors.slice(0, 1) : errors;
  throw new Error(
    [...told, ...made.map((it) => `It was written by ${who(it.source)}.`)].join("\n"),
  );
}

/**
 * Shows what the order would change, and gives it once that is confirmed.
 * @param {Context} context
 * @param {{ what: string, path: string }} subject
 * @param {object | null} body Without one, the subject is removed.
 * @param {() => void} [saved]
 */
export async function propose({ overview, engines, done }, { what, path }, body, saved) {
  const [method, verb, outcome] = body ? ["PUT", "Save", "saved"] : ["DELETE", "Remove", "removed"];
  const trial = `${path}${path.includes("?") ? "&" : "?"}preview=true`;
  const answers = await everywhere(engines, trial, method, body ?? undefined);
  // Engines whose files agree share a table.
  const gist = (/** @type {TrunkChange} */ it) => JSON.stringify(it.changes);
  const content = [...new Set(answers.map((it) => gist(it.answer)))].flatMap((kind) => {
    const alike = answers.filter((it) => gist(it.answer) === kind);
    const changes = alike[0]?.answer.changes ?? [];
    const files = alike.map((it) => `${it.answer.file} of ${who(it.source)}`);
    return [
      preview(changes.map((it) => [it.key, it.before ?? "–", it.after ?? "–"])),
      note(`In ${files.join(", and ")}.`),
    ];
  });
  const warnings = new Set(answers.flatMap((it) => it.answer.warnings));
  const doubts = problems([...warnings, ...absent(overview)]);
  confirm(`${verb} ${what}`, [...content, ...doubts], verb, async () => {
    await everywhere(engines, path, method, body ?? undefined).finally(done);
    saved?.();
    return `The ${what} is ${outcome}.`;
  });
}

/** @param {string} name */
const named = (name) => ({ what: `trunk ${name}`, path: `/v1/trunks/${encodeURIComponent(name)}` });

/** @type {(context: Context, name: string) => Promise<void>} */
export const remove = (context, name) =>
  propose(context, named(name), null).catch((error) => {
    const refused = confirm(
      `Trunk ${name} stays`,
      problems([reason(error)]),
      "Try again",
      async () => {
        await propose(context, named(name), null, () => refused.close());
        return null;
      },
    );
  });

/** @type {(context: Context, trunk: TrunkEntry | null, taken: string[]) => void} */
export function edit(context, trunk, taken) {
  /** @type {[string, () => unknown][]} */
  const readers = [];
  /** @param {Key[]} keys */
  const fields = (keys) =>
    keys.map(([key, label, make]) => {
      const old = trunk?.settings[key] ?? null;
      const { input, read } = make(old);
      // The form cannot tell `dial = []` from no `dial`, so what was not touched stays as written.
      const untouched = JSON.stringify(read());
      readers.push([key, () => (JSON.stringify(read()) === untouched ? old : read())]);
      return field(label, input);
    });
  const name = h("input", { required: true, autocapitalize: "off" });
  const password = h("input", {
    type: "password",
    autocomplete: "new-password",
    placeholder: trunk?.has_password ? "stays as it is" : "none",
  });
  const content = [
    !trunk && field("Name", name),
    h("div", { class: "fields wide" }, fields(USUAL), field("Password", password)),
    h(
      "details",
      {},
      h("summary", {}, "More settings"),
      h("div", { class: "fields wide" }, fields(RARE)),
    ),
  ];
  const title = trunk ? `Change trunk ${trunk.name}` : "Add a trunk";
  const form = confirm(title, content, "Preview", async () => {
    const called = trunk?.name ?? name.value.trim();
    if (!trunk && taken.includes(called)) throw new Error(`${called} exists already.`);
    const settings = Object.fromEntries(readers.map(([key, read]) => [key, read()]));
    const body = { settings, password: password.value || null };
    await propose(context, named(called), body, () => form.close());
    return null;
  });
}
