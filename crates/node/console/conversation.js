// One conversation: its way through menus and queues, who hung up, and the sound of each party.

import { ask, escaped, route } from "./api.js";
import { listen } from "./customer/sounds.js";
import { badge, card, count, h, note, problems, reason, span, table } from "./dom.js";

/** @typedef {{ to: string, via: string, status: number, reason: string }} Tried */
/**
 * @typedef {{ party: string, via: string, relays: string[], codec: string | null,
 *   packets_in: number, packets_out: number, loss_percent: number | null, estimated: boolean,
 *   loss_out_percent: number | null, jitter_ms: number | null, mos: number | null }} Sound
 */
/**
 * @typedef {{ began_ms: number, from: string, to: string, source: string, state: string,
 *   reason: string, tried: Tried[], codec: string | null, duration_ms: number | null,
 *   conversation: string | null, tenant: string | null, way: string[], sound: Sound[],
 *   steps: { at_ms: number, site: number, text: string }[], sound_faults: string[],
 *   earlier_refusals: number }} Attempt
 */
/** @typedef {{ attempts: Attempt[], is_cut: boolean, missing: string[] }} History */

const SOUND_COLUMNS = [
  "Party",
  "Packets from it",
  "Packets to it",
  "Lost from it",
  "Lost to it",
  "Jitter",
  "MOS",
  "Codec",
  "Relay",
];

/** @type {(mos: number, before?: string) => HTMLElement} */
export function score(mos, before = "") {
  let level = "good";
  if (mos < 4) level = "warning";
  if (mos < 3.5) level = "alarm";
  return badge(level, before + mos.toFixed(1));
}

/** @param {Attempt} attempt */
export function outcome({ state, reason, duration_ms, codec }) {
  const duration = duration_ms !== null && span(duration_ms).replace(" ", "\u00a0");
  const facts = [reason, duration, codec].filter(Boolean);
  return [badge(/failed|refused/.test(state) ? "alarm" : "", state), facts.join(", ")];
}

/**
 * A step of a call, with a player in place of the name of a recording.
 * @type {(text: string, tenant: string | null) => string | HTMLElement}
 */
export function withPlayer(text, tenant) {
  const name = text.match(/^recording (\S+\.wav)$/)?.[1];
  if (!name) return text;
  const path = async () => {
    if (tenant) return route(`${tenant}/files/recordings/${name}`);
    const { domain } = await ask("/v1/tenants/-/phones");
    return `/v1/recordings/recordings/${domain}/${escaped(name)}`;
  };
  return h("span", {}, "recorded ", listen(path));
}

/** @type {(value: number | null, unit: string) => string} */
const measured = (value, unit) => (value === null ? "–" : `${value} ${unit}`);

/** @param {Attempt} attempt */
function soundCard({ sound, state }) {
  const rows = sound.map((it) => [
    h("div", {}, it.party, note(it.via)),
    count(it.packets_in),
    // Some relays do not count what they play, so 0 would mislead.
    count(it.packets_out || null),
    (it.estimated ? "≈ " : "") + measured(it.loss_percent, "%"),
    measured(it.loss_out_percent, "%"),
    measured(it.jitter_ms, "ms"),
    it.mos === null ? "–" : score(it.mos),
    it.codec ?? "–",
    it.relays.join(", then "),
  ]);
  const empty =
    state === "talking"
      ? "Nothing is measured yet."
      : "Nothing was measured. That takes an answered call whose sound passes a relay.";
  return card(
    "Sound",
    table(SOUND_COLUMNS, rows, empty),
    sound.some((it) => it.estimated) &&
      note("≈ is estimated from the rate of the packets. Short pauses of a phone look the same."),
    sound.some((it) => it.jitter_ms === null) &&
      note("Jitter, and the loss towards a party, are known only if both parties send RTCP."),
  );
}

/** @param {Attempt} attempt */
function cards(attempt) {
  const { from, to, began_ms, tenant, steps, sound_faults } = attempt;
  const rows = steps.map(({ at_ms, text, site }) => [
    new Date(at_ms).toLocaleTimeString(),
    `${((at_ms - began_ms) / 1000).toFixed(1)} s`,
    withPlayer(text, tenant),
    site,
  ]);
  const facts = [new Date(began_ms).toLocaleString(), tenant, `id ${attempt.conversation}`];
  return [
    card(
      `${from} → ${to.split("@")[0]}`,
      h("p", {}, outcome(attempt)),
      h(
        "p",
        { class: "sentence" },
        attempt.way.filter((it) => !it.startsWith("recording ")).join(" → "),
      ),
      sound_faults.map((fault) => h("p", { class: "strip alarm sentence" }, fault)),
      note(facts.filter(Boolean).join(" · ")),
    ),
    card("What happened", table(["Time", "After", "Event", "Site"], rows)),
    soundCard(attempt),
  ];
}

/** @type {(root: HTMLElement, id: string) => Promise<void>} */
export async function conversation(root, id) {
  try {
    /** @type {History} */
    const { attempts, missing } = await ask(`/v1/history?conversation=${encodeURIComponent(id)}`);
    root.append(...problems(missing.map((why) => `Left out is ${why}.`)));
    const attempt = attempts.find((it) => it.conversation === id);
    root.append(...(attempt ? cards(attempt) : problems(["This conversation is not known."])));
  } catch (error) {
    root.append(...problems([reason(error)]));
  }
}
