// The hosts, balancers and witnesses, and each site's engines, processes, partitions and relays.

/** @import { Overview, Page, Process, Replica, Site } from "./types.js" */
import { badge, card, count, h, note, show, span, table } from "./dom.js";
import { hostsTable, lastBackup } from "./hosts.js";

const PROCESS_COLUMNS = ["Admin address", "State", "Role", "Up for", "Memory", "Version"];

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
  const relayRows = processes.flatMap(({ address, status }) =>
    (status?.relays ?? []).map(({ name, control, state, for_ms }) => [
      name,
      badge({ alive: "good", unknown: "" }[state] ?? "alarm", state),
      span(for_ms),
      control,
      address,
    ]),
  );
  return card(
    `Site ${site}`,
    engines.length > 0 && [
      h("h3", {}, "Engines, as the edge sees them"),
      table(["Address", "State", "Messages to it", "Messages from it"], engineRows),
    ],
    h("h3", {}, "Processes"),
    table(
      PROCESS_COLUMNS,
      processes.map(processRow),
      "The edge's file names no admin address of this site.",
    ),
    h("h3", {}, "Partitions"),
    table(
      ["Partition", "Slots", "Primary", "Other replicas", "Joining"],
      partitionRows ?? [],
      "The site's gatekeeper cannot be asked.",
    ),
    Boolean(partitions?.waiting.length) &&
      note("Waiting for a partition: ", partitions?.waiting.map(named)),
    relayRows.length > 0 && [
      h("h3", {}, "Relays"),
      table(["Name", "State", "For", "Control address", "As seen by"], relayRows),
    ],
  );
}

/** @param {Overview} overview */
function edgeCard({ balancers, route }) {
  const observers = Object.values(route?.health ?? {}).flatMap((it) => it.observers);
  const witnesses = observers.filter((it) => it.kind === "witness");
  const witnessRows = [...new Set(witnesses.map((it) => it.name))].map((name) => {
    const isSilent = witnesses.some((it) => it.name === name && it.silent);
    return [name, isSilent ? badge("warning", "silent") : badge("good", "reports")];
  });
  return card(
    "Edge",
    h("h3", {}, "Edges"),
    table(PROCESS_COLUMNS, balancers.map(processRow)),
    h("h3", {}, "Witnesses"),
    table(["Name", "State"], witnessRows, "None has reported since this edge started."),
  );
}

/** @type {Page} */
export const machines = (root) => (overview) => {
  const { balancers, sites, deployment } = overview;
  const processes = [balancers.length > 0 && edgeCard(overview), ...sites.map(siteCard)];
  const isAlone = balancers.length === 0 && Object.keys(sites[0]?.sites?.peers ?? {}).length === 0;
  if (!deployment) return show(root, processes, isAlone && lastBackup(overview));
  const folded = [h("summary", {}, "Processes"), h("div", { class: "stack" }, processes)];
  show(root, hostsTable(overview, deployment), h("details", {}, folded));
};
