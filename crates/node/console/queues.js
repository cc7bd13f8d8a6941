// How long the callers of an office's queues have waited in the last 24 hours.

import { ask } from "./api.js";
import { card, count, h, note, span, table } from "./dom.js";

/**
 * @typedef {object} Figures
 * @property {number} start_ms
 * @property {number} answered
 * @property {number} answered_within_20_s
 * @property {number | null} answered_wait_ms
 * @property {number} abandoned
 * @property {number | null} abandoned_wait_ms
 * @property {number} sent_on
 */
/** @typedef {{ number: string, tenant: string | null, total: Figures, hours: Figures[] }} Queue */

const COLUMNS = ["Answered", "Mean wait", "Within 20 s", "Gave up", "Gave up after", "Sent on"];

/** @param {number | null} ms */
const wait = (ms) => (ms === null ? "–" : span(ms));

/** @param {Figures} figures */
function cells(figures) {
  const calls = figures.answered + figures.abandoned + figures.sent_on;
  return [
    count(figures.answered),
    wait(figures.answered_wait_ms),
    calls > 0 ? `${Math.round((100 * figures.answered_within_20_s) / calls)} %` : "–",
    count(figures.abandoned),
    wait(figures.abandoned_wait_ms),
    count(figures.sent_on),
  ];
}

/** @param {Queue} queue */
function byHour({ number, hours }) {
  const rows = hours.map((hour) => [
    new Date(hour.start_ms).toLocaleTimeString([], { timeStyle: "short" }),
    ...cells(hour),
  ]);
  const title = h("summary", {}, `Queue ${number} by the hour`);
  return h("details", {}, title, table(["From", ...COLUMNS], rows.reverse()));
}

/** @param {string | null} tenant Null for the operator's own office. */
export async function queueFigures(tenant) {
  const query = tenant ? `?tenant=${encodeURIComponent(tenant)}` : "";
  /** @type {{ queues: Queue[] }} */
  const reply = await ask(`/v1/queue-figures${query}`);
  const queues = reply.queues.filter((queue) => queue.tenant === tenant);
  const rows = queues.map((queue) => [h("b", {}, queue.number), ...cells(queue.total)]);
  return card(
    "Waiting times",
    table(["Queue", ...COLUMNS], rows, "Nobody has waited in a queue."),
    queues.map(byHour),
    note("These are the last 24 hours. A call counts when its wait has ended."),
  );
}
