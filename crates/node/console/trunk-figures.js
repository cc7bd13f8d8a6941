// How well the calls of each trunk go: a table of all trunks, and plots of one of them over time.

import { ask } from "./api.js";
import { roundedUp } from "./charts.js";
import { score } from "./conversation.js";
import { card, choice, count, h, problems, reason, span, svg, table } from "./dom.js";

/** @typedef {"answer_percent" | "duration_s" | "post_dial_delay_s" | "mos"} Plotted */
/**
 * @typedef {Record<Plotted | "loss_percent" | "silent_percent", number | null> &
 *   { start_ms: number, calls_in: number, calls_out: number }} Figures
 */
/** @typedef {{ name: string, total: Figures, steps: Figures[] }} Series */
/** @typedef {{ from_ms: number, to_ms: number, step_ms: number, trunks: Series[] }} Reply */
/** @typedef {{ title: string, field: Plotted, unit: string, top?: number }} Plot */

const HOUR_MS = 3_600_000;
const EVERY_MS = 30_000;
/** @type {[string, string][]} */
const HOURS = [
  ["1", "Last hour"],
  ["24", "Last day"],
  ["168", "Last week"],
  ["720", "Last 30 days"],
];
/** @type {Plot[]} */
const PLOTS = [
  { title: "Answer ratio", field: "answer_percent", unit: "%", top: 100 },
  { title: "Duration", field: "duration_s", unit: "s" },
  { title: "Post-dial delay", field: "post_dial_delay_s", unit: "s" },
  { title: "MOS", field: "mos", unit: "", top: 5 },
];
const COLUMNS = ["Trunk", "In", "Out", ...PLOTS.map((it) => it.title), "Loss", "Silent"];

/** @type {(value: number | null, unit: string) => string} */
const shown = (value, unit) => (value === null ? "–" : `${value.toFixed(1)} ${unit}`);

/**
 * Each step is a bar, so that a time without calls stays empty.
 * @type {(plot: Plot, trunk: Series, reply: Reply) => HTMLElement}
 */
function plotted({ title, field, unit, top }, { name, total, steps }, { from_ms, to_ms, step_ms }) {
  const scale = top ?? roundedUp(Math.max(1, ...steps.map((step) => step[field] ?? 0)));
  const across = (/** @type {number} */ ms) => (100 * ms) / (to_ms - from_ms + step_ms);
  const bars = steps.map((step) => {
    const value = step[field];
    if (value === null) return null;
    // A value of zero must differ from no value.
    const height = Math.max(2, (100 * value) / scale);
    const x = across(Math.max(0, step.start_ms - from_ms));
    const hint = `${new Date(step.start_ms).toLocaleString()}: ${shown(value, unit)}`;
    const bar = { class: "bar series0", x, y: 100 - height, width: 0.8 * across(step_ms), height };
    return svg("rect", bar, svg("title", {}, hint));
  });
  const grid = svg("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" });
  const key = h("span", { class: "key series0" }, `${name} ${shown(total[field], unit)}`);
  const axis = [`${span(to_ms - from_ms)} ago`, "now"].map((text) => h("small", {}, text));
  return h(
    "figure",
    { class: "chart" },
    h("figcaption", {}, h("h3", {}, title), key),
    h("small", {}, `${scale} ${unit}`),
    svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, grid, bars),
    h("div", { class: "axis" }, axis),
  );
}

/** @param {Series} trunk */
const cells = ({ name, total }) => [
  h("a", { href: `#calls/q-${new URLSearchParams({ number: name })}` }, name),
  count(total.calls_in),
  count(total.calls_out),
  shown(total.answer_percent, "%"),
  shown(total.duration_s, "s"),
  shown(total.post_dial_delay_s, "s"),
  total.mos === null ? "–" : score(total.mos),
  shown(total.loss_percent, "%"),
  shown(total.silent_percent, "%"),
];

/** The card, which renews itself for as long as it is shown. */
export function trunkFigures() {
  const hours = choice(HOURS, "24");
  const which = choice([], "");
  const content = h("div", { class: "stack" });
  hours.ariaLabel = "Period";
  which.ariaLabel = "Plotted";
  let asked = 0;
  const load = async () => {
    const mine = ++asked;
    const from = Date.now() - Number(hours.value) * HOUR_MS;
    try {
      /** @type {Reply} */
      const reply = await ask(`/v1/trunk-figures?from_ms=${from}`);
      if (mine !== asked) return;
      const { trunks } = reply;
      const chosen = trunks.find((it) => it.name === which.value) ?? trunks[0];
      const options = trunks.map((it) => h("option", { selected: it === chosen }, it.name));
      which.replaceChildren(...options);
      which.hidden = trunks.length < 2;
      content.replaceChildren(
        h("div", { class: "charts" }, chosen && PLOTS.map((it) => plotted(it, chosen, reply))),
        table(COLUMNS, trunks.map(cells), "No call of a trunk has ended in this time."),
      );
    } catch (error) {
      content.replaceChildren(...problems([reason(error)]));
    }
  };
  hours.onchange = load;
  which.onchange = load;
  const timer = setInterval(() => (content.isConnected ? load() : clearInterval(timer)), EVERY_MS);
  load();
  return card("How calls go", h("div", { class: "search" }, hours, which), content);
}
