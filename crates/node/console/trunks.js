// Trunks as they are configured, and trunks and next hops as each engine sees them.

/** @import { OfficeObject, Overview, Page } from "./types.js" */
import { absent, ask, processes } from "./api.js";
import { sourceOf } from "./customer/lists.js";
import { ofOwnOffice } from "./customer/main.js";
import { OWN } from "./customer/office.js";
import { badge, card, h, problems, reason, show, span, table } from "./dom.js";
import { trunkFigures } from "./trunk-figures.js";

/** @type {Record<string, string>} */
const LEVELS = {
  registered: "good",
  alive: "good",
  unwilling: "warning",
  unregistered: "alarm",
  silent: "alarm",
  not_found: "alarm",
};

/** @param {string} state */
const judged = (state) => badge(LEVELS[state] ?? "", state.replace("_", " "));

async function ofCustomers() {
  /** @type {{ in_force?: OfficeObject[] }} */
  const { in_force = [] } = await ask("/v1/trunks");
  const rows = [];
  for (const { path, fields, source } of in_force) {
    const [domain, , name] = path.split("/");
    if (domain === OWN) continue;
    const link = h("a", { href: `#offices/${domain}/trunks` }, name);
    rows.push([link, domain, String(fields.domain ?? "–"), sourceOf(source)]);
  }
  if (rows.length === 0) return null;
  return card("Trunks of customers", table(["Trunk", "Customer", "Carrier", "Source"], rows));
}

/** @param {Overview} overview */
function states(overview) {
  const seen = processes(overview).flatMap(({ site, address, status }) =>
    status ? [{ ...status, who: `site ${site}, ${address}` }] : [],
  );
  const trunkRows = seen.flatMap(({ trunks, who }) =>
    trunks.map((it) => [
      it.name,
      [judged(it.state), it.problem && ` ${it.problem}`],
      it.expires_in_s === null ? "–" : span(it.expires_in_s * 1000),
      it.addresses.join(", "),
      who,
    ]),
  );
  const hopRows = seen.flatMap(({ next_hops, who }) =>
    next_hops.map((it) => [it.hop, judged(it.state), span(it.for_ms), it.group, who]),
  );
  return [
    ...problems(absent(overview)),
    card(
      "Registrations",
      table(
        ["Trunk", "Registration", "Expires in", "Servers", "Seen from"],
        trunkRows,
        "No engine that answers runs a trunk.",
      ),
    ),
    card(
      "Next hops",
      table(
        ["Next hop", "State", "For", "Group", "Seen from"],
        hopRows,
        "No engine that answers watches a next hop.",
      ),
    ),
  ];
}

/** @type {Page} */
export function trunks(root) {
  const updateOwn = ofOwnOffice("trunks")(root, "");
  const others = h("div", { class: "stack" });
  const live = h("div", { class: "stack" });
  root.append(others, trunkFigures(), live);
  ofCustomers().then(
    (it) => show(others, it),
    (error) => show(others, problems([reason(error)])),
  );
  return (overview) => {
    updateOwn(overview);
    show(live, states(overview));
  };
}
