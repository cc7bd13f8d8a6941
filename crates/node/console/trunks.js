// Trunks and next hops, as each engine sees them. They are changed in the configuration.

/** @import { Page } from "./types.js" */
import { absent, processes } from "./api.js";
import { badge, card, note, problems, show, span, table } from "./dom.js";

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

/** @type {Page} */
export const trunks = (root) => (overview) => {
  const engines = processes(overview).flatMap(({ site, address, status }) =>
    status ? [{ ...status, who: `site ${site}, ${address}` }] : [],
  );
  const trunkRows = engines.flatMap(({ trunks, who }) =>
    trunks.map((it) => [
      it.name,
      [judged(it.state), it.problem && ` ${it.problem}`],
      it.expires_in_s === null ? "–" : span(it.expires_in_s * 1000),
      it.addresses.join(", "),
      who,
    ]),
  );
  const hopRows = engines.flatMap(({ next_hops, who }) =>
    next_hops.map((it) => [it.hop, judged(it.state), span(it.for_ms), it.group, who]),
  );
  show(
    root,
    problems(absent(overview)),
    card(
      "Trunks",
      table(
        ["Trunk", "Registration", "Expires in", "Servers", "Seen from"],
        trunkRows,
        "No engine that answers has a [[trunk]].",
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
    note("To change a trunk or a next hop, edit the configuration of each engine and restart it."),
  );
};
