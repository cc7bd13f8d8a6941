// Downloads a month's trunk legs, in the form of `rehome legs --csv`.

/** @import { Fields } from "../types.js" */
import { ask, Refused } from "../api.js";
import { card, counted, form, h, note, problems, reason, show } from "../dom.js";
import { OWN } from "./office.js";

const TIMES = ["begun", "answered", "ended"];
const COLUMNS =
  `seconds direction from to payer tenant trunk why status ended_by estimated emergency
  duration_ms call_id conversation id rank`.split(/\s+/);
/** The browser holds the whole file in its memory. */
const LEGS_MAX = 500_000;

/** @typedef {{ site: number, why: string }} Silent */
/**
 * @typedef {{ events: Fields[], cursor: string, more: boolean, out_of_reach?: Silent[] }} Events
 */

/**
 * A cell that a spreadsheet neither runs as a formula nor reads as a number, as in `cli::sheet`.
 * @param {unknown} value
 */
function cell(value) {
  if (typeof value !== "string" || value === "") return String(value ?? "");
  const mark = /^\p{Alphabetic}/u.test(value) ? "" : "'";
  const text = value.replace(/\p{Cc}/gu, " ").replace(/;(?=[=+\-@"])/g, ";'");
  return `"${mark}${text.replaceAll('"', '""')}"`;
}

/** @param {unknown} ms */
const time = (ms) =>
  typeof ms === "number" ? new Date(ms).toISOString().slice(0, 19).replace("T", " ") : "";

/** @param {Fields} leg */
function row(leg) {
  const seconds = typeof leg.duration_ms === "number" ? Math.ceil(leg.duration_ms / 1000) : null;
  const cells = COLUMNS.map((name) => cell(name === "seconds" ? seconds : leg[name]));
  return `${[...TIMES.map((name) => time(leg[`${name}_ms`])), ...cells].join(",")}\n`;
}

/** @type {(query: URLSearchParams, gaps: Set<string>) => AsyncGenerator<Fields>} */
async function* events(query, gaps) {
  for (;;) {
    try {
      /** @type {Events} */
      const page = await ask(`/v1/events?${query}`);
      yield* page.events;
      query.set("cursor", page.cursor);
      if (page.more) continue;
      for (const { site, why } of page.out_of_reach ?? []) {
        gaps.add(`The newest calls of site ${site} may be missing: ${why}.`);
      }
      return;
    } catch (error) {
      if (!(error instanceof Refused) || error.status !== 410) throw error;
      gaps.add(`Calls from up to ${time(error.body.missed_until_ms)} UTC are no longer kept.`);
      query.set("cursor", String(error.body.resume));
    }
  }
}

/** @type {(fromMs: number, toMs: number) => Promise<string[]>} */
async function knownGaps(fromMs, toMs) {
  /** @type {{ gaps: { from_ms: number, to_ms: number, lacks_events: boolean, why: string }[] }} */
  const { gaps } = await ask("/v1/gaps");
  const within = gaps.filter((it) => it.lacks_events && it.from_ms < toMs && fromMs < it.to_ms);
  return within.map(({ from_ms, to_ms, why }) => {
    const period = `from ${time(Math.max(from_ms, fromMs))} to ${time(to_ms)} UTC`;
    return `Calls ${period} may be missing: ${why}.`;
  });
}

/** @type {(domain: string | null, month: string) => Promise<HTMLElement[]>} */
async function download(domain, month) {
  const start = new Date(`${month}-01T00:00Z`);
  const endMs = Date.UTC(start.getUTCFullYear(), start.getUTCMonth() + 1);
  const query = new URLSearchParams({ types: "trunk_leg", once: "true" });
  query.set("from_ms", String(start.getTime()));
  query.set("to_ms", String(endMs));
  if (domain && domain !== OWN) query.set("tenant", domain);
  const unchecked = (/** @type {unknown} */ error) => [`It may have gaps: ${reason(error)}`];
  const gaps = new Set(await knownGaps(start.getTime(), endMs).catch(unchecked));
  const ids = new Set();
  const rows = [];
  for await (const leg of events(query, gaps)) {
    if (leg.drill || (domain === OWN && leg.tenant)) continue;
    if (rows.length === LEGS_MAX) throw new Error("These are too many: use `rehome legs --csv`.");
    if (ids.has(leg.id)) gaps.add("Two sites have listed the same call. Try again in a moment.");
    ids.add(leg.id);
    rows.push(row(leg));
  }
  const file = new Blob([`\ufeff${[...TIMES, ...COLUMNS].join(",")}\n`, rows.join("")]);
  const whose = domain === OWN ? "own" : (domain ?? "all");
  const name = `calls-${whose}-${month}${gaps.size > 0 ? "-incomplete" : ""}.csv`;
  const href = URL.createObjectURL(file);
  h("a", { href, download: name }).click();
  URL.revokeObjectURL(href);
  const doubts = problems([...gaps].map((gap) => `The file is incomplete. ${gap}`));
  return [note(`${name} has ${counted(rows.length, "row")}.`), ...doubts];
}

/** @param {string | null} domain Null for all offices. */
export function legsCard(domain) {
  const value = new Date().toISOString().slice(0, 7);
  const month = h("input", { type: "month", required: true, pattern: "\\d{4}-\\d\\d", value });
  month.ariaLabel = "Month";
  const go = h("button", {}, "Download CSV");
  const outcome = h("div", { class: "stack", role: "status" });
  const submit = async () => {
    go.disabled = true;
    show(outcome, await download(domain, month.value).catch((error) => problems([reason(error)])));
    go.disabled = false;
  };
  const about = note(
    "One row for each attempt through a carrier. The month and all times are in UTC.",
  );
  return card("Calls for the bill", about, form("search", submit, month, go), outcome);
}
