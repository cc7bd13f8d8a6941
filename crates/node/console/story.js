// One call over all sites, as a ladder. Rehome keeps a call's state and not its messages, so the
// ladder has only what that state proves.

/** @import { Leg, Page, Story } from "./types.js" */
import { absent, ask, askAll, isRefusal, may, primaries } from "./api.js";
import { button, card, h, note, problems, show, span, svg } from "./dom.js";
import { end } from "./end.js";

const ROW = 52;
const ENDING =
  "Both sides of a call get a BYE, and its CDR is written. A registration or a subscription is " +
  "removed.";

/** @typedef {{ from: string, to: string, text: string, kind: string }} Rung */

/**
 * The user or number in a From or To header. A display name stands first, and does not count.
 * @param {string | null | undefined} address
 */
export const party = (address) =>
  address?.match(/.*(?:sips?|tel):([^@;>]+)/)?.[1] ?? address ?? "–";

/**
 * @param {Story} story What the call's home knows, or else another site.
 * @param {number} teller The site that knows it.
 */
function rungs({ call, legs = [], crossed, decisions }, teller) {
  const [origin, home] = [`Site ${call.origin}`, `Site ${call.home}`];
  /** @type {Rung[]} */
  const all = [];
  /** @type {(from: string, to: string, text: string, kind?: string) => void} */
  const add = (from, to, text, kind = "") => void all.push({ from, to, text, kind });
  const callers = legs.filter((leg) => leg.side === "caller");
  const callees = legs.filter((leg) => leg.side === "callee");
  const isAnswered = (/** @type {Leg} */ leg) => !leg.state.startsWith("opening");
  if (callers.length > 0) add("Caller", origin, "INVITE");
  for (const leg of callees)
    add(origin, "Callee", callees.length > 1 ? `INVITE ${party(leg.remote)}` : "INVITE");
  if (callees.some(isAnswered)) add("Callee", origin, "answered");
  if (callers.some(isAnswered)) add(origin, "Caller", "answered");
  if (home !== origin) add(origin, home, "moved", "move");
  if (teller !== call.home) add(home, `Site ${teller}`, "copied", "copy");
  else {
    for (const site of new Set([...crossed, ...decisions].map((it) => it.site))) {
      const isThere = crossed.some((it) => it.site === site && it.newest);
      if (site !== call.home)
        add(home, `Site ${site}`, isThere ? "copied" : "no copy yet", isThere ? "copy" : "risk");
    }
  }
  if (!call.dormant) {
    if (callers.some(isAnswered)) add(home, "Caller", "in the call", "now");
    if (callees.some(isAnswered)) add(home, "Callee", "in the call", "now");
  }
  return all;
}

/** @type {(all: Rung[], lanes: string[]) => SVGElement} */
function ladder(all, lanes) {
  const x = (/** @type {string} */ lane) => (100 * (lanes.indexOf(lane) + 0.5)) / lanes.length;
  const height = ROW * all.length + 56;
  const heads = lanes.flatMap((lane) => [
    svg("text", { x: `${x(lane)}%`, y: 16, class: "lane" }, lane),
    svg("line", { x1: `${x(lane)}%`, x2: `${x(lane)}%`, y1: 28, y2: height, class: "rail" }),
  ]);
  const steps = all.map(({ from, to, text, kind }, place) => {
    const [y, way] = [ROW * (place + 1) + 20, Math.sign(x(to) - x(from))];
    return svg(
      "g",
      { class: `rung ${kind}` },
      svg("line", { x1: `${x(from)}%`, x2: `${x(to)}%`, y1: y, y2: y }),
      kind !== "now" &&
        svg("svg", { x: `${x(to)}%`, y }, svg("path", { d: `M0 0l${-9 * way} -5v10z` })),
      svg("text", { x: `${x(from) + (way * 50) / lanes.length}%`, y: y - 9 }, text),
    );
  });
  const words = all.map(({ from, to, text }) => `${from} to ${to}: ${text}`).join(". ");
  return svg(
    "svg",
    { class: "ladder", width: "100%", height, role: "img", "aria-label": words },
    heads,
    steps,
  );
}

/** @type {(site: number, story: Story) => HTMLElement} */
function record(site, { call, stamp, decisions, summary, notes }) {
  const lines = [
    `stored ${span(call.age_ms)} ago: ${stamp}`,
    ...decisions.map((it) => `to site ${it.site}: ${it.words}`),
    ...notes,
    ...summary,
  ];
  const kind = call.dormant
    ? "a sleeping copy"
    : call.home === site
      ? "the call"
      : `only that it lives at site ${call.home}`;
  return card(
    `Site ${site} has ${kind}`,
    h(
      "ul",
      { class: "record" },
      lines.map((line) => h("li", {}, line)),
    ),
  );
}

/** @type {Page} */
export function story(root, key) {
  let isAsking = false;
  return async (overview) => {
    if (isAsking) return;
    isAsking = true;
    const { answers, errors } = await askAll(primaries(overview), (it) =>
      /** @type {Promise<Story>} */ (ask(`${it.prefix}/v1/calls/${key}`)).catch((error) =>
        isRefusal(error, 404) ? null : Promise.reject(error),
      ),
    );
    isAsking = false;
    const held = answers.flatMap(({ source, answer }) =>
      answer ? [{ site: source.site, story: answer }] : [],
    );
    const best =
      held.find(({ site, story }) => story.call.home === site && !story.call.dormant) ?? held[0];
    const warnings = h("div", { class: "stack" }, problems([...absent(overview), ...errors]));
    if (!best)
      return show(
        root,
        warnings,
        card(`Call ${key}`, note("No site that answers holds this call. It has probably ended.")),
      );
    const legs = best.story.legs ?? [];
    const all = rungs(best.story, best.site);
    const sites = new Set([
      ...overview.sites.map((it) => `Site ${it.site}`),
      ...all.flatMap((it) => [it.from, it.to]),
    ]);
    const lanes = ["Caller", ...[...sites].filter((it) => it.startsWith("Site")).sort(), "Callee"];
    const ends = ["caller", "callee"].map((side) =>
      party(legs.find((leg) => leg.side === side)?.remote),
    );
    show(
      root,
      warnings,
      card(
        legs[0] ? ends.join(" → ") : "A record without visible legs",
        note(
          h("code", {}, key),
          legs[0] &&
            ` began ${legs[0].age_s === 0 ? "just now" : `${span(legs[0].age_s * 1000)} ago`}`,
        ),
        all.length > 0 && ladder(all, lanes),
        note(
          "The ladder is drawn from the call's stored state and is no capture. It lacks " +
            "ringing, later requests and earlier moves.",
        ),
        may(overview, "operate") &&
          h(
            "div",
            {},
            button("End now", () => end(overview, `End ${key}`, ENDING, { key })),
          ),
      ),
      held.map(({ site, story }) => record(site, story)),
    );
  };
}
