// The orders that a site can take now, each with a preview of what it changes.

/** @import { Overview, Policy, Route, Site, Step } from "./types.js" */
import { ask, isRefusal, may } from "./api.js";
import { confirm } from "./dialog.js";
import { choice, count, field, h, note, show, table } from "./dom.js";

/** @type {(weights: Policy["weights"], site: number) => string} */
export function share(weights, site) {
  const all = Object.values(weights).reduce((sum, weight) => sum + weight, 0);
  return `${all === 0 ? 0 : Math.round((100 * (weights[site] ?? 0)) / all)}%`;
}

/** @type {(overview: Overview, route: Route, order: Partial<Policy>) => HTMLElement} */
function changes(overview, route, order) {
  const rows = overview.sites.flatMap(({ site }) => {
    const by = route.serves[site] ?? site;
    return [
      [`Calls of site ${site} go to`, `site ${by}`, `site ${order.serves?.[site] ?? by}`],
      [
        `New calls to site ${site}`,
        share(route.weights, site),
        share(order.weights ?? route.weights, site),
      ],
    ];
  });
  return preview(rows.filter(([, now, then]) => now !== then));
}

/** @param {string[][]} rows What, now, and afterwards. */
export function preview(rows) {
  const marked = rows.map(([what, now, then]) => [what, now, h("b", {}, then)]);
  return h(
    "div",
    { class: "preview" },
    table(["", "Now", "Afterwards"], marked, "Nothing changes."),
  );
}

/**
 * The version makes the balancer refuse if its policy is no longer the one of the preview.
 * @type {(route: Route, order: Partial<Policy>) => Promise<string>}
 */
async function setRoute(route, order) {
  await ask("/v1/route", "POST", { ...order, version: route.version + 1 }).catch((error) => {
    if (!isRefusal(error, 409)) throw error;
    throw new Error("The routing has changed since this preview. Cancel, and look again.");
  });
  return "The routing is changed at this edge.";
}

/**
 * A shell would take the brackets of an IPv6 address for a pattern, and split a path at a space.
 * @param {string} text
 */
const word = (text) => (/^[\w/:.-]*$/.test(text) ? text : `'${text.split("'").join("'\\''")}'`);

/** @type {(overview: Overview, address: string) => string} */
const admin = ({ ca_file }, address) =>
  ca_file
    ? `--admin ${word(`https://${address}`)} --ca ${word(ca_file)}`
    : `--admin ${word(`http://${address}`)}`;

/** @param {string} command */
const asCommand = (command) => h("div", {}, note("The same in a terminal:"), h("pre", {}, command));

const everyBalancer = () =>
  note("Give this order at your other edges, too, unless they share the route with this one.");

/**
 * Shows what a step will do, and gives its order once that is confirmed.
 * @type {(overview: Overview, step: Step) => void}
 */
export function propose(overview, step) {
  const { route } = overview;
  const order = JSON.parse(step.body);
  const effect = h("p", {}, step.effect);
  if (step.site === null && route) {
    const isRisky = overview.sites.some(
      ({ site, state }) => state === "dead" && (order.serves?.[site] ?? site) !== site,
    );
    const caution =
      "Make sure that the site is down. If it still takes calls, they will live twice.";
    const content = [
      effect,
      changes(overview, route, order),
      isRisky && h("p", { class: "strip warning" }, caution),
    ];
    const rest = [asCommand(step.command), everyBalancer()];
    confirm(step.title, [...content, ...rest], "Confirm", () => setRoute(route, order));
    return;
  }
  const site = overview.sites.find((it) => it.site === step.site);
  const kept = step.path === "/v1/backup/activate" && site?.backup?.kept[order.site];
  const moved = step.path === "/v1/evacuate" && order.to && site?.numbers;
  const content = [
    effect,
    kept && preview([[`Copies asleep at site ${step.site}`, count(kept.calls), "0"]]),
    moved && preview([[`Calls and registrations at site ${step.site}`, count(moved.active), "0"]]),
    asCommand(step.command),
  ];
  confirm(step.title, content, "Confirm", async () => {
    const gatekeeper = site?.processes.find((it) => it.keeps_gate);
    if (!gatekeeper)
      throw new Error(
        `No process of site ${step.site} that takes orders can be reached from here. Use ` +
          "the command.",
      );
    /** @type {{ accepted: string }} */
    const { accepted } = await ask(gatekeeper.prefix + step.path, "POST", order);
    return `Site ${step.site}: ${accepted}.`;
  });
}

/** @type {(overview: Overview, order: Policy) => string} */
function routeCommand(overview, { serves, weights }) {
  const pairs = (/** @type {object} */ all) => Object.entries(all).map((pair) => pair.join("="));
  const words = [...pairs(serves), "--weights", pairs(weights).join(",")];
  return `rehome route set ${words.join(" ")} ${admin(overview, overview.address)}`;
}

/** @type {(overview: Overview, route: Route) => void} */
export function editRoute(overview, route) {
  /** @type {[string, string][]} */
  const options = overview.sites.map(({ site }) => [`${site}`, `site ${site}`]);
  const inputs = overview.sites.map(({ site }) => ({
    site,
    by: choice(options, `${route.serves[site] ?? site}`),
    weight: h("input", {
      type: "number",
      min: 0,
      max: 1e6,
      required: true,
      value: route.weights[site] ?? 0,
    }),
  }));
  const order = () => ({
    serves: Object.fromEntries(inputs.map((it) => [it.site, Number(it.by.value)])),
    weights: Object.fromEntries(inputs.map((it) => [it.site, Number(it.weight.value)])),
  });
  const result = h("div", { class: "stack" });
  const oninput = () =>
    show(result, changes(overview, route, order()), asCommand(routeCommand(overview, order())));
  const fields = inputs.flatMap(({ site, by, weight }) => [
    field(`Calls of site ${site} go to`, by),
    field(`Share of site ${site} in new calls`, weight),
  ]);
  oninput();
  const content = [h("div", { class: "fields", oninput }, fields), result, everyBalancer()];
  confirm("Change the routing", content, "Confirm", () => setRoute(route, order()));
}

/** @type {(overview: Overview, site: number) => Step[]} */
function atBalancer(overview, site) {
  const { route } = overview;
  // To drain a dead site would look like help, and would save none of its calls.
  if (!route || overview.sites.some((it) => it.site === site && it.state === "dead")) return [];
  /** @type {(title: string, effect: string, order: Policy) => Step} */
  const step = (title, effect, order) => {
    const command = routeCommand(overview, order);
    return { title, effect, site: null, path: "/v1/route", body: JSON.stringify(order), command };
  };
  const others = overview.sites.filter((it) => it.site !== site && it.state === "healthy");
  const steps = [];
  if (route.weights[site] && others[0]) {
    /** @type {Policy["weights"]} */
    const weights = { ...route.weights, [site]: 0 };
    if (!others.some((it) => weights[it.site])) weights[others[0].site] = 1;
    const effect = `Site ${site} gets no new calls. Those that it has go on until they end.`;
    steps.push(step(`Drain site ${site}`, effect, { serves: {}, weights }));
  }
  return steps;
}

/** @type {(overview: Overview, of: Site) => Step[]} */
export function orders(overview, { site, sites, backup, processes }) {
  if (!may(overview, "operate")) return [];
  const steps = atBalancer(overview, site);
  const gatekeeper = processes.find((it) => it.keeps_gate);
  if (!gatekeeper || !sites || Object.keys(sites.peers).length === 0) return steps;
  /** @type {(title: string, effect: string, path: string, body: object, words: string) => void} */
  const add = (title, effect, path, body, words) => {
    const command = `rehome ${words} ${admin(overview, gatekeeper.address)}`;
    steps.push({ title, effect, site, path: `/v1/${path}`, body: JSON.stringify(body), command });
  };
  for (const [number, { alive }] of Object.entries(sites.peers)) {
    const [peer, kept] = [Number(number), backup?.kept[number]];
    if (kept?.activating) {
      const effect = "No more calls are woken. Those that are awake stay so.";
      add(
        `Stop waking the calls of site ${peer}`,
        effect,
        "backup/activate/stop",
        { site: peer },
        `backup activate --site ${peer} --stop`,
      );
    } else if (!alive && kept?.calls) {
      const effect =
        `Site ${site} takes over every call that it keeps for site ${peer}. Make sure that ` +
        `site ${peer} is down: if only the link is cut, its calls will live twice.`;
      add(
        `Wake the calls of site ${peer}`,
        effect,
        "backup/activate",
        { site: peer },
        `backup activate --site ${peer}`,
      );
    }
    if (sites.at_risk[peer]?.stopped) {
      const effect = `Every call that has changed meanwhile is copied to site ${peer}.`;
      add(
        `Send copies to site ${peer} again`,
        effect,
        "replication",
        { site: peer, on: true },
        `replication start --site ${peer}`,
      );
    } else if (sites.backup_to === peer) {
      const effect =
        `Calls that are answered or changed from now on would be lost with site ${site}, ` +
        "until you start the sending again.";
      add(
        `Stop sending copies to site ${peer}`,
        effect,
        "replication",
        { site: peer, on: false },
        `replication stop --site ${peer}`,
      );
    }
    if (alive && sites.backup_to === peer) {
      const effect = `What is missing or older at site ${peer} is copied again.`;
      add(
        `Compare the copies at site ${peer}`,
        effect,
        "replication/sweep",
        {},
        "replication sweep",
      );
    }
    if (alive && !sites.evacuation) {
      const effect =
        `Each call moves to site ${peer} at its next boundary, and none is lost. Drain site ` +
        `${site} first, or new calls will keep arriving.`;
      add(
        `Evacuate to site ${peer}`,
        effect,
        "evacuate",
        { from: site, to: peer },
        `evacuate --from ${site} --to ${peer}`,
      );
    }
  }
  if (sites.evacuation) {
    const effect = `The calls that have moved come back to site ${site}.`;
    add(
      "End the evacuation",
      effect,
      "evacuate",
      { from: site },
      `evacuate --from ${site} --abort`,
    );
  }
  if (sites.returning.state === "runs") {
    const effect = `Site ${site} gives no calls back and fetches none until you end the pause.`;
    add("Pause the way home", effect, "return", { order: "pause" }, "return pause");
  } else {
    const effect = `Site ${site} gives back the calls of other sites, and fetches its own.`;
    add("Let calls go home", effect, "return", { order: "start" }, "return start");
  }
  return steps;
}
