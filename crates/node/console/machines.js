// The engines, processes, partitions and replicas of each site.

/** @import { Page, Process, Replica, Site } from "./types.js" */
import { badge, card, count, h, note, show, span, table } from "./dom.js";

/** @param {Process} process */
function processRow({ address, status, error, keeps_gate }) {
  if (!status)
    return [address, [badge("alarm", "cannot be asked"), ` ${error}`], "–", "–", "–", "–"];
  const { view, process } = status;
  const roles = [
    status.role,
    view && `${view.role} of partition ${view.partition}`,
    keeps_gate && "gatekeeper",
  ];
  return [
    address,
    badge(status.state === "serving" ? "good" : "warning", status.state),
    roles.filter(Boolean).join(", "),
    span(status.uptime_ms),
    process ? `${count(Math.round(process.resident_bytes / 2 ** 20))} MiB` : "–",
    status.version,
  ];
}

/** @param {Replica} replica */
function named({ name, address, heard }) {
  const text = name || address || "the site's one process";
  return heard === false ? badge("alarm", `${text}: silent`) : badge("", text);
}

/** @param {Site} site */
function siteCard({ site, engines, processes, partitions }) {
  const engineRows = engines.map(({ address, health, datagrams_to, datagrams_from }) => [
    address,
    badge({ up: "good", down: "alarm" }[health] ?? "warning", health.replace("_", " ")),
    count(datagrams_to),
    count(datagrams_from),
  ]);
  const partitionRows = partitions?.partitions.map(({ partition, slots, members, joining }) => [
    `${partition}`,
    slots,
    members.slice(0, 1).map(named),
    members.length > 1 ? members.slice(1).map(named) : "–",
    joining.length > 0 ? joining.map(named) : "–",
  ]);
  return card(
    `Site ${site}`,
    engines.length > 0 && [
      h("h3", {}, "Engines, as the balancer sees them"),
      table(["Address", "State", "Messages to it", "Messages from it"], engineRows),
    ],
    h("h3", {}, "Processes"),
    table(
      ["Admin address", "State", "Role", "Up for", "Memory", "Version"],
      processes.map(processRow),
      "The balancer's file names no admin address of this site.",
    ),
    h("h3", {}, "Partitions"),
    table(
      ["Partition", "Slots", "Primary", "Other replicas", "Joining"],
      partitionRows ?? [],
      "The site's gatekeeper cannot be asked.",
    ),
    Boolean(partitions?.waiting.length) &&
      note("Waiting for a partition: ", partitions?.waiting.map(named)),
  );
}

/** @type {Page} */
export const machines = (root) => (overview) => show(root, overview.sites.map(siteCard));
