// Trunks as they are configured, and trunks and next hops as each engine sees them.

/** @import { Overview, Page, Trunks } from "./types.js" */
import { absent, ask, askAll, may, processes } from "./api.js";
import { badge, button, card, h, note, problems, show, span, table } from "./dom.js";
import { edit, remove } from "./trunk-editor.js";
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

/** @param {Overview} overview */
export const engines = (overview) => processes(overview).filter((it) => it.status?.engine);

/** @type {(now: () => Overview, done: () => void) => Promise<HTMLElement[]>} */
async function accounts(now, done) {
  const { answers, errors } = await askAll(
    engines(now()),
    (it) => /** @type {Promise<Trunks>} */ (ask(`${it.prefix}/v1/trunks`)),
  );
  const replies = answers.map((it) => it.answer);
  const readOnly = may(now(), "administer")
    ? replies.find((it) => it.read_only)?.read_only
    : "changes need a token with the role administer";
  const mayChange = replies.length > 0 && !readOnly;
  const context = () => ({ overview: now(), engines: engines(now()), done });
  const names = [...new Set(replies.flatMap((it) => it.trunks.map(({ name }) => name)))];
  const rows = names.map((name) => {
    const entries = replies.map((it) => it.trunks.find((trunk) => trunk.name === name));
    const trunk = entries.find(Boolean) ?? null;
    const differs = new Set(entries.map((it) => JSON.stringify(it))).size > 1;
    return [
      [h("b", {}, name), " ", differs && badge("warning", "differs between engines")],
      ...["domain", "user", "number"].map((key) => String(trunk?.settings[key] ?? "–")),
      mayChange &&
        h(
          "div",
          { class: "buttons" },
          button("Change", () => edit(context(), trunk, names)),
          button("Remove", () => remove(context(), name)),
        ),
    ];
  });
  const add = button("Add a trunk", () => edit(context(), null, names), "primary");
  return [
    ...problems(errors),
    card(
      "Trunks",
      table(["Trunk", "Carrier", "Account", "Main number", ""], rows, "There is no trunk."),
      readOnly && note(`Read only: ${readOnly}.`),
      mayChange && h("div", {}, add),
    ),
  ];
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
  /** @type {Overview} */
  let latest;
  let [asked, known] = [0, "?"];
  const list = h("div", { class: "stack" }, note("Asking…"));
  const live = h("div", { class: "stack" });
  const reload = async () => {
    const mine = ++asked;
    const made = await accounts(() => latest, reload);
    if (mine === asked) list.replaceChildren(...made);
  };
  root.append(list, trunkFigures(), live);
  return (overview) => {
    latest = overview;
    show(live, states(overview));
    // An engine that is back may have missed a change.
    const answering = String(engines(overview).map((it) => it.address));
    if (answering !== known) reload();
    known = answering;
  };
}
