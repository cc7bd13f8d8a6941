// Charts of what the page has seen since it was opened. A site that does not answer leaves a gap.

/** @import { Numbers, Overview } from "./types.js" */
import { count, h, span, svg } from "./dom.js";

const KEPT_MS = 600_000;
/** Samples that are further apart are not joined: the tab was asleep, or nothing answered. */
const GAP_MS = 8000;

/** @type {{ at: number, sites: Map<number, Numbers | null> }[]} */
let samples = [];

/** @param {Overview} overview */
export function remember(overview) {
  const at = Date.now();
  samples = samples.filter((sample) => sample.at > at - KEPT_MS);
  samples.push({ at, sites: new Map(overview.sites.map((it) => [it.site, it.numbers])) });
}

/** @typedef {(now: Numbers, before?: Numbers | null) => number | null} Measure */

/**
 * The mean time that the states took which crossed between two samples.
 * @type {Measure}
 */
function lag(now, before) {
  if (!before || now.crossed <= before.crossed) return null;
  return Math.max(0, now.crossed_ms - before.crossed_ms) / (now.crossed - before.crossed);
}

/**
 * The next of 1, 2, 5, 10, 20 and so on, so that the scale seldom changes.
 * @param {number} value
 */
export function roundedUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}

/** @type {(title: string, sites: number[], measure: Measure, word: typeof span) => HTMLElement} */
function chart(title, sites, measure, word) {
  const end = samples.at(-1)?.at ?? 0;
  const width = Math.ceil((end - (samples[0]?.at ?? 0) + 1) / 60_000) * 60_000;
  const series = sites.map((site) =>
    samples.map((sample, place) => {
      const now = sample.sites.get(site);
      return now ? measure(now, samples[place - 1]?.sites.get(site)) : null;
    }),
  );
  const top = roundedUp(Math.max(5, ...series.flat().map((value) => (value ?? 0) * 1.1)));
  const lines = series.map((values, line) => {
    const moves = samples.map(({ at }, place) => {
      const value = values[place] ?? null;
      if (value === null) return "";
      const point = [(end - at) / width, value / top].map((part) => (100 - 100 * part).toFixed(2));
      const isJoined = values[place - 1] !== null && at - (samples[place - 1]?.at ?? 0) < GAP_MS;
      return isJoined ? `L${point}` : `M${point}h0`;
    });
    return svg("path", { class: `line series${line % 4}`, d: moves.join("") });
  });
  const legend = series.map((values, line) => {
    const value = values.at(-1) ?? null;
    const shown = h("b", {}, value === null ? "–" : word(value));
    return h("span", { class: `key series${line % 4}` }, `Site ${sites[line]} `, shown);
  });
  const grid = svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" });
  return h(
    "figure",
    { class: "card chart" },
    h("figcaption", {}, h("h2", {}, title), h("div", {}, legend)),
    h("small", {}, word(top)),
    svg(
      "svg",
      { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" },
      grid,
      lines,
    ),
    h("div", { class: "axis" }, h("small", {}, `${width / 60_000} min ago`), h("small", {}, "now")),
  );
}

/** @param {Overview} overview */
export function charts(overview) {
  const sites = overview.sites.map((it) => it.site);
  const isOlder = overview.sites.some((it) => it.numbers?.talking === null);
  const crosses = overview.route || overview.sites.some((it) => it.sites?.backup_to);
  return h(
    "div",
    { class: "charts" },
    isOlder
      ? chart("Active records", sites, (it) => it.active, count)
      : chart("Talking", sites, (it) => it.talking, count),
    crosses
      ? [
          chart("Calls at risk", sites, (it) => it.at_risk + it.in_set_up, count),
          chart("Time until a call is copied", sites, lag, span),
          chart("Batches in the queue", sites, (it) => it.queue_batches, count),
        ]
      : chart("Ringing", sites, (it) => it.ringing, count),
  );
}
