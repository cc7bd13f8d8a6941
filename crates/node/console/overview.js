// The first screen: what is wrong, what to do next, and how each site is.

/** @import { Observer, Overview, Page, Region, Route, Site } from "./types.js" */
import { may } from "./api.js";
import { charts } from "./charts.js";
import { badge, button, card, count, counted, h, note, show, span, table } from "./dom.js";
import { explanation, findingLine, furtherFault, hostCard } from "./hosts.js";
import { editRoute, orders, propose, share } from "./orders.js";

/** Work that is done stays on the page for so long, since most is over between two looks. */
const DONE_FOR_MS = 10_000;

/** @type {Map<string, { most: number, left: number, seenAt: number }>} */
const work = new Map();

/** @param {Overview} overview */
function verdict(overview) {
  const [worst, ...others] = overview.findings;
  const steps = overview.steps.map((step, place) =>
    h(
      "li",
      {},
      h("small", {}, place === 0 ? "Next" : "Then"),
      may(overview, "operate")
        ? button(step.title, () => propose(overview, step), place === 0 ? "primary" : "")
        : h("b", {}, `${step.title}. This needs a token with the role operate.`),
      h("p", {}, step.effect),
    ),
  );
  const fault = overview.deployment?.faults[0];
  return h(
    "section",
    { class: `verdict ${overview.level}`, "aria-label": "Verdict" },
    h("div", { "aria-live": "assertive" }, h("h1", {}, overview.headline)),
    fault ? explanation(fault) : h("p", {}, worst ? worst.detail : allWell(overview)),
    h("ol", { class: "steps" }, steps),
    !fault && h("ul", { class: "findings" }, others.map(findingLine)),
  );
}

/** @param {Overview} overview */
function allWell({ sites }) {
  const alone = sites.filter((it) => !it.sites?.backup_to).map((it) => `site ${it.site}`);
  if (alone.length === 0) return "Answered calls are copied to a second site.";
  return `No second site keeps copies of the calls of ${alone.join(", ")}.`;
}

/** @param {Overview} overview */
function progress(overview) {
  const now = Date.now();
  for (const [title, it] of work) {
    if (now - it.seenAt > DONE_FOR_MS) work.delete(title);
    else if (!overview.work.some((open) => open.title === title)) it.left = 0;
  }
  for (const { title, left } of overview.work) {
    work.set(title, { most: Math.max(left, work.get(title)?.most ?? 0), left, seenAt: now });
  }
  const rows = [...work].map(([title, { most, left }]) =>
    h(
      "li",
      {},
      h("b", {}, title),
      h("span", {}, left === 0 ? "over" : `${count(left)} left`),
      h("progress", { max: most, value: most - left, "aria-label": title }),
    ),
  );
  return h("ul", { class: "card work", "aria-label": "Under way" }, rows);
}

/** @param {Observer} observer */
function observed({ kind, name, answers, silent }) {
  const who = kind === "witness" ? `witness ${name}` : name;
  if (silent) return badge("", `no answer from ${who}`);
  return answers ? badge("", `✓ ${who}`) : badge("alarm", `✕ ${who}`);
}

/** @type {(name: string, value: number | null | undefined, kind?: string) => HTMLElement} */
const figure = (name, value, kind = "") =>
  h("div", { class: kind }, h("dt", {}, name), h("dd", {}, count(value)));

/** @type {(route: Route, of: Site, all: Site[]) => string} */
function traffic(route, { site }, all) {
  const by = route.serves[site] ?? site;
  // New calls go only to sites that have an engine, whatever the shares say.
  const living = all.filter((it) => it.engines.some((engine) => engine.health === "up"));
  const weights = Object.fromEntries(living.map((it) => [it.site, route.weights[it.site] ?? 0]));
  let fresh = `${share(weights, site)} of new calls`;
  if (route.regions.length > 0) fresh += " outside regions";
  if (!(site in weights)) fresh = "takes no new calls";
  else if (!Object.values(weights).some(Boolean)) fresh = "stands in for new calls";
  return by === site ? fresh : `${fresh}; its own go to site ${by}`;
}

/** @param {Site} of */
function risk({ numbers }) {
  if (!numbers) return undefined;
  const all = numbers.at_risk + numbers.in_set_up;
  if (all === 0) return "none";
  const parts = [counted(all, "call or registration", "calls and registrations")];
  if (numbers.at_risk) parts.push(`oldest ${span(numbers.at_risk_oldest_ms)}`);
  if (numbers.in_set_up) parts.push(`${count(numbers.in_set_up)} in set-up`);
  return h("a", { href: "#calls/at-risk" }, parts.join(", "));
}

/** @param {Site} of */
function protection(of) {
  if (!of.protection) return undefined;
  const { level, exceptions, link } = of.protection;
  const words = exceptions.length > 0 ? `${level}, except for ${exceptions.join(", ")}` : level;
  const lapse = link?.unprotected;
  return lapse ? `${words}; unprotected for ${span(lapse.for_ms)}: ${lapse.why}` : words;
}

/** @type {(overview: Overview, of: Site) => HTMLElement[]} */
function facts({ route, sites: all }, of) {
  const { site, numbers, engines, sites } = of;
  const up = engines.filter((it) => it.health === "up").length;
  const copies = all.flatMap((it) => {
    const kept = it.backup?.kept[site]?.calls;
    return kept ? [`${count(kept)} asleep at site ${it.site}`] : [];
  });
  const elsewhere = !route && sites?.backup_to && `are sent to site ${sites.backup_to}`;
  const rows = {
    Protection: protection(of),
    "At risk": sites?.backup_to ? risk(of) : undefined,
    Copies: copies.join(", ") || elsewhere,
    Keeps: !route && numbers?.dormant && `${counted(numbers.dormant, "copy", "copies")} for others`,
    Traffic: route && traffic(route, of, all),
    Engines: engines.length > 0 && `${up} of ${engines.length} up`,
    Observers: route?.health[site]?.observers.map(observed),
  };
  return Object.entries(rows).flatMap(([name, value]) =>
    value ? [h("dt", {}, name), h("dd", {}, value)] : [],
  );
}

/** @type {(overview: Overview, site: Site) => HTMLElement} */
function siteCard(overview, site) {
  const { numbers, state } = site;
  const since = overview.route?.health[site.site]?.for_ms;
  const level = state === "dead" ? "alarm" : /healthy|serving/.test(state) ? "good" : "warning";
  const buttons = orders(overview, site).map((step) =>
    button(step.title, () => propose(overview, step)),
  );
  const figures =
    numbers?.talking === null
      ? [figure("Active records", numbers.active)]
      : [
          figure("Talking", numbers?.talking),
          figure("Ringing", numbers?.ringing),
          figure("Registered", numbers?.registered),
        ];
  return h(
    "section",
    { class: `card site ${level}`, "aria-label": `Site ${site.site}` },
    h(
      "div",
      { class: "title" },
      h("h2", {}, `Site ${site.site}`),
      badge(level, since === undefined ? state : `${state} for ${span(since)}`),
    ),
    h("dl", { class: numbers ? "figures" : "figures unknown" }, figures),
    h("dl", { class: "facts" }, facts(overview, site)),
    h(
      "details",
      { hidden: buttons.length === 0 },
      h("summary", {}, "Orders"),
      h("div", { class: "buttons" }, buttons),
    ),
  );
}

/** @param {Region[]} all */
function regions(all) {
  const rows = all.map(({ name, home, members, site, detour, at_home, elsewhere }) => [
    h("b", {}, name),
    `site ${home}`,
    [
      badge(detour ? "warning" : "good", site === null ? "by the shares" : `site ${site}`),
      detour && note(detour),
    ],
    members.join(", "),
    `${count(at_home)} home, ${count(elsewhere)} elsewhere`,
  ]);
  return card("Regions", table(["Region", "Home", "Goes to", "Members", "Requests"], rows));
}

/** @type {Page} */
export const overview = (root) => (seen) => {
  const { route, deployment } = seen;
  show(
    root,
    verdict(seen),
    h("div", { class: "stack" }, deployment?.faults.slice(1).map(furtherFault)),
    progress(seen),
    deployment && h("div", { class: "sites" }, deployment.hosts.map(hostCard)),
    h(
      "div",
      { class: "sites" },
      seen.sites.map((site) => siteCard(seen, site)),
    ),
    route && route.regions.length > 0 && regions(route.regions),
    route &&
      h(
        "div",
        { class: "title" },
        note(`Automatic failover is ${seen.auto_failover ? "on" : "off"}.`),
        may(seen, "operate") && button("Change the routing", () => editRoute(seen, route)),
      ),
    charts(seen),
  );
};
