// Recent calls and refused logins, each with the reason for its end.

import { ask } from "./api.js";
import { badge, card, h, note, problems, span, table } from "./dom.js";

/** @typedef {{ to: string, via: string, status: number, reason: string }} Tried */
/**
 * @typedef {{ began_ms: number, from: string, to: string, source: string, state: string,
 *   reason: string, tried: Tried[], codec: string | null, duration_ms: number | null }} Attempt
 */

const TITLE = "Recent calls and refused logins";
const COLUMNS = ["Began", "From", "To", "Outcome", "Sent to"];

/** @param {number} ms */
const time = (ms) => new Date(ms).toLocaleString();

/** @param {Tried} leg */
const sent = ({ to, via, status, reason }) =>
  h("div", {}, `${to.split("@")[0]} via ${via}: ${status || ""} ${reason}`);

/** @param {Attempt} attempt */
function cells({ began_ms, from, to, source, state, reason, tried, codec, duration_ms }) {
  const facts = [reason, duration_ms !== null && span(duration_ms), codec].filter(Boolean);
  return [
    time(began_ms),
    h("div", {}, from, source && note(source)),
    to.split("@")[0] || "–",
    [badge(/failed|refused/.test(state) ? "alarm" : "", state), facts.join(", ")],
    tried.length > 0 ? tried.map(sent) : "–",
  ];
}

/** @param {string} sought */
export async function recent(sought) {
  const query = sought && `&number=${encodeURIComponent(sought)}`;
  try {
    /** @type {{ attempts: Attempt[], since_ms: number, is_cut: boolean, missing: string[] }} */
    const { attempts, since_ms, is_cut, missing } = await ask(`/v1/history?limit=50${query}`);
    return card(
      TITLE,
      problems(missing.map((why) => `Left out is ${why}.`)),
      table(COLUMNS, attempts.map(cells)),
      is_cut && note("Older ones are left out. Search for a number."),
      since_ms > 0 && note(`Calls before ${time(since_ms)} are forgotten.`),
    );
  } catch (error) {
    return card(TITLE, note(error instanceof Error ? error.message : String(error)));
  }
}
