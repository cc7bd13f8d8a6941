// The calls of one office: the missed ones, a search, the recordings and the bill.

/** @import { Attempt, History } from "../conversation.js" */
/** @import { Scope } from "../recent.js" */
/** @import { Office } from "./types.js" */
import { ask, route } from "../api.js";
import { conversation } from "../conversation.js";
import { card, form, h, note, problems, reason, table } from "../dom.js";
import { finder } from "../recent.js";
import { resolve } from "./destinations.js";
import { legsCard } from "./legs.js";
import { addressOf, all, mayChange, separateEngines, tenantOf } from "./office.js";
import { listen } from "./sounds.js";

const CALLS_READ = 200;
const MISSED_SHOWN = 20;
const RECORDINGS_MAX = 1000;

/** @type {[RegExp, string][]} The first pattern that fits a status with its phrase words it. */
const WORDS = [
  [/^2/, "answered"],
  [/^[01]/, "no answer yet"],
  [/Suspended/, "the office is suspended"],
  [/Is Full/, "all lines were in use"],
  [/^(404|410|484|604)/, "no such number"],
  [/^403.*Not Allowed/, "this number may not be called"],
  [/^(486|600)/, "busy"],
  [/^(408|487)/, "not answered"],
  [/^480/, "nobody could be reached"],
  [/^603/, "declined"],
  [/^5/, "a fault in the network"],
];

/** @param {string} response */
function wordedResponse(response) {
  const known = WORDS.find(([pattern]) => pattern.test(response));
  return known?.[1] ?? `refused (${response.slice(4).toLowerCase()})`;
}

/** @type {(attempt: Attempt) => Attempt} */
function withoutCodes(attempt) {
  const refusal = attempt.reason.match(/: (\d{3} .*)/)?.[1];
  const tried = attempt.tried.map((it) => ({
    ...it,
    status: 0,
    reason: wordedResponse(`${it.status} ${it.reason}`),
  }));
  return {
    ...attempt,
    tried,
    codec: null,
    reason: refusal ? wordedResponse(refusal) : attempt.reason,
  };
}

/**
 * Whether a call to the office has ended without reaching a person. A menu or a mailbox is none.
 * @type {(office: Office, users: Set<string>, attempt: Attempt) => boolean}
 */
function isMissed(office, users, { conversation, tenant, source, state, tried, from, to }) {
  if (!conversation || !source || tenant !== tenantOf(office)) return false;
  if (state === "ringing" || state === "talking") return false;
  if (tried.some(({ status }) => status >= 200 && status < 300)) return false;
  let called = resolve(office, to.split("@")[0] ?? "");
  if (called?.kind === "number") called = resolve(office, String(called.fields.to));
  if (users.has(from)) return ["user", "group", "queue"].includes(called?.kind ?? "");
  return called?.kind !== "room";
}

/** @param {Attempt} attempt */
function whyMissed(attempt) {
  if (attempt.steps.some(({ text }) => text.startsWith("a message of"))) return "left a message";
  return attempt.state === "failed"
    ? withoutCodes(attempt).reason
    : "ended before anybody answered";
}

/** @type {(office: Office, scope: Scope) => Promise<HTMLElement>} */
async function missed(office, scope) {
  const query = new URLSearchParams({ limit: String(CALLS_READ) });
  if (scope.tenant) query.set("tenant", scope.tenant);
  /** @type {History} */
  const { attempts, is_cut, missing } = await ask(`/v1/history?${query}`);
  const users = new Set(all(office, "user").map(({ name }) => addressOf(office, name)));
  const found = attempts.filter((attempt) => isMissed(office, users, attempt));
  const rows = found
    .slice(0, MISSED_SHOWN)
    .map((it) => [
      h(
        "a",
        { href: `${scope.page}/c-${it.conversation}` },
        new Date(it.began_ms).toLocaleString(),
      ),
      it.from.split("@")[0],
      it.to.split("@")[0],
      whyMissed(it),
    ]);
  return card(
    "Missed calls",
    problems(missing.map((why) => `Left out is ${why}.`)),
    table(["When", "From", "To", "What happened"], rows, "No recent call was missed."),
    (is_cut || found.length > MISSED_SHOWN) && note("Older ones are left out."),
  );
}

/** @type {(tenant: string, day: string) => Promise<HTMLElement[]>} */
async function recordingsOf(tenant, day) {
  const folder = `recordings/${day}/`;
  /** @type {{ files: { name: string }[] }} */
  const { files } = await ask(`${route(tenant)}/files?limit=${RECORDINGS_MAX}&cursor=${folder}`);
  const rows = [];
  for (const { name } of files) {
    if (!name.startsWith(folder)) continue;
    rows.push([name.slice(folder.length), listen(route(`${tenant}/files/${name}`))]);
  }
  const cut = rows.length === RECORDINGS_MAX ? "Later ones are left out. Search for the call." : "";
  return [table(["Recording", "Sound"], rows, "Nothing was recorded on this day."), note(cut)];
}

/** @param {string} tenant */
function recordings(tenant) {
  const value = new Date().toISOString().slice(0, 10);
  const day = h("input", { type: "date", required: true, "aria-label": "Day in UTC", value });
  const list = h("div", { class: "stack" });
  const load = async () => {
    const found = await recordingsOf(tenant, day.value).catch((error) => problems([reason(error)]));
    list.replaceChildren(...found);
  };
  const about = note("The recorded calls of one day. The day and all times are in UTC.");
  return card("Recordings", about, form("search", load, day, h("button", {}, "Show")), list);
}

/** @type {(root: HTMLElement, office: Office, argument: string) => Promise<void>} */
export async function calls(root, office, argument) {
  root.append(h("h1", {}, "Calls"));
  if (argument.startsWith("c-")) return conversation(root, argument.slice(2));
  const tenant = tenantOf(office);
  const page = office.operator ? `#offices/${office.domain}/calls` : "#calls";
  const scope = { page, tenant, worded: withoutCodes };
  const { fields, results, search } = finder(argument, "Number or user", scope);
  const mayListen = mayChange(office) && separateEngines(office.operator).length === 0;
  const files = [legsCard(office.domain), tenant && mayListen && recordings(tenant)];
  const first = h("div", {});
  root.append(first, h("div", { class: "things" }, files));
  root.append(form("search", search, fields, h("button", {}, "Search")), results);
  search();
  first.append(await missed(office, scope).catch((error) => note(reason(error))));
}
