// The hosts of a deployment, and its faults: each with its cause, its cost and the next step.

/** @import { Deployment, Fault, Finding, Host, Overview } from "./types.js" */
import { badge, card, counted, h, note, span, table } from "./dom.js";

/** @type {(text: string) => (HTMLElement | string)[]} */
const withCode = (text) => text.split("`").map((it, at) => (at % 2 ? h("code", {}, it) : it));

/** @param {Finding} finding */
export const findingLine = ({ level, title, detail }) =>
  h("li", { class: level }, h("b", {}, `${title}. `), withCode(detail));

/** @param {Fault} fault */
export function explanation({ cause, cost, next_step, consequences }) {
  return [
    h("p", {}, withCode(cause.detail)),
    cost &&
      h(
        "dl",
        { class: "facts advice" },
        [h("dt", {}, "Cost to callers"), h("dd", {}, withCode(cost))],
        [h("dt", {}, "What to do"), h("dd", {}, withCode(next_step ?? ""))],
      ),
    consequences.length > 0 &&
      h(
        "details",
        {},
        h("summary", {}, counted(consequences.length, "consequence")),
        h("ul", { class: "findings" }, consequences.map(findingLine)),
      ),
  ];
}

/** @param {Fault} fault */
export const furtherFault = (fault) =>
  h(
    "section",
    { class: `verdict ${fault.level}`, "aria-label": fault.cause.title },
    h("h2", {}, fault.cause.title),
    explanation(fault),
  );

/** @param {Host} host */
const role = ({ site }) => (site === 0 ? "witness" : `site ${site}`);

/** @param {Host} host */
function state({ level, parts }) {
  if (level !== "good") return badge(level, level);
  const isSeen = parts.some((it) => it.name === "disk" && it.state !== "unknown");
  return isSeen ? badge("good", "well") : badge("", "not seen in full");
}

/** @param {Host} host */
export function hostCard(host) {
  const parts = host.parts.map(({ name, level, state }) =>
    h("div", {}, h("dt", {}, name), h("dd", {}, level === "good" ? state : badge(level, state))),
  );
  return h(
    "section",
    { class: `card site ${host.level}`, "aria-label": `Host ${host.name}` },
    h("div", { class: "title" }, h("h2", {}, `Host ${host.name}`), state(host)),
    note([...new Set([role(host), host.address, host.public])].filter(Boolean).join(" · ")),
    h("dl", { class: "parts" }, parts),
    host.sole_way_to &&
      h(
        "details",
        {},
        h("summary", {}, "Phones that only this host reaches"),
        host.sole_way_to.map((phone) => note(phone)),
      ),
  );
}

/** @type {(overview: Overview, deployment: Deployment) => string} */
function lastDrill({ now_ms, findings }, { drilled_at_s }) {
  if (drilled_at_s === null) return "No drill has run yet: `rehome drill` makes test calls.";
  const outcome = findings.some((it) => it.condition === "DrillFails") ? "failed" : "passed";
  return `The last drill ${outcome} ${span(Math.max(0, now_ms - drilled_at_s * 1000))} ago.`;
}

/** @param {Overview} overview */
export function lastBackup({ now_ms, backed_up_at_s }) {
  if (!backed_up_at_s) return note(withCode("There is no backup yet: `rehome save` makes one."));
  return note(`The last backup was made ${span(Math.max(0, now_ms - backed_up_at_s * 1000))} ago.`);
}

/** @type {(overview: Overview, deployment: Deployment) => HTMLElement} */
export function hostsTable(overview, deployment) {
  const rows = deployment.hosts.map((host) => [
    h("b", {}, host.name),
    [state(host), deployment.faults.find((it) => it.cause.host === host.name)?.cause.title],
    role(host),
    host.address,
    host.public ?? "–",
    host.parts.find((it) => it.name === "certificate")?.state ?? "–",
  ]);
  return card(
    "Hosts",
    table(["Name", "State", "Role", "Address", "Public address", "Certificate lasts"], rows),
    deployment.address && note(`The address ${deployment.address} moves between the edges.`),
    note(withCode(lastDrill(overview, deployment))),
    lastBackup(overview),
  );
}
