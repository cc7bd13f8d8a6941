// The operator's list of customers, and the two steps that make a new one.

/** @import { Fields, OfficeObject, Overview, Page } from "../types.js" */
/** @import { Office } from "./types.js" */
import { confirm } from "../dialog.js";
import { badge, button, card, field, h, note, problems, reason, show, table } from "../dom.js";
import { PLAIN, ticked } from "./controls.js";
import { inPlainWords, questionnaire } from "./editor.js";
import { legsCard } from "./legs.js";
import { allPages, emptyOffice, fresh, mayChange, OWN, texts } from "./office.js";
import { CUSTOMER_NAME, CUSTOMER_NUMBERS, CUSTOMER_SHARES, wordedHops } from "./provider.js";
import { batch, commit } from "./saving.js";

const ROWS_MAX = 100;
const NO_ROUTE_SIGN = /it has no route/;
const NO_ROUTE =
  "No trunk is open to all customers, so this one cannot call out, not even in an " +
  "emergency. Share a trunk first, or add a trunk and a route for it afterwards.";

/** @type {(office: Office, fields: Fields) => object} */
const creation = (office, fields) => ({
  verb: "put",
  path: office.domain,
  fields,
  if_absent: true,
});

/** @param {{ routes?: Fields[], next_hop?: unknown }} plan */
function wordedPlan({ routes = [], next_hop }) {
  const lines = routes.map(
    (it) => `to ${it.user_prefix ?? it.domain} by ${wordedHops(it.next_hop)}`,
  );
  if (next_hop) lines.push(`${lines.length > 0 ? "others " : ""}by ${wordedHops(next_hop)}`);
  return `Send calls ${lines.join("; ")}`;
}

/**
 * @type {(office: Office, proposal: OfficeObject, warnings: string[],
 *   firstStep: HTMLDialogElement) => void}
 */
function offer(office, proposal, warnings, firstStep) {
  const tenant = { ...proposal, kind: "tenant", name: office.domain };
  const shares = questionnaire(office, tenant, CUSTOMER_SHARES);
  // The proposal has a copy of the routes only while a host runs release 0.5.
  const plan = proposal.fields.b2bua;
  const follows = proposal.fields.follows_routes && !warnings.some((it) => NO_ROUTE_SIGN.test(it));
  const routes = follows
    ? "Send calls by your routes, also after they change"
    : plan && wordedPlan(plan);
  const wantsRoute = h("input", { type: "checkbox", checked: true });
  // A token is an object, and a process that puts new tenants into its file has none.
  const hasObjects = proposal.source !== "file";
  const wantsLogin = h("input", { type: "checkbox", checked: hasObjects });
  const content = [
    ...(routes ? [ticked(String(routes), wantsRoute)] : problems([NO_ROUTE])),
    ...problems(warnings.filter((warning) => warning.includes("not shared"))),
    ...shares.inputs,
    hasObjects && ticked("Make a login for the customer", wantsLogin),
  ];
  confirm(`Proposed for ${office.domain}`, content, "Add the customer", async () => {
    const fields = { ...proposal.fields, ...shares.read() };
    if (!wantsRoute.checked) {
      fields.b2bua = undefined;
      fields.follows_routes &&= false;
    }
    const edits = [creation(office, fields)];
    if (wantsLogin.checked)
      edits.push({ verb: "put", path: `${office.domain}/tokens/admin`, fields: {} });
    const told = await commit(office, edits, ["generate"]);
    firstStep.close();
    location.assign(`#offices/${office.domain}/users`);
    return [`${office.domain} is added.`, ...told].join(" ");
  });
}

/** @param {Office} own */
function add(own) {
  const basics = questionnaire(own, fresh("tenant"), [CUSTOMER_NAME, ...CUSTOMER_NUMBERS]);
  const domain = h("input", { ...PLAIN, required: true, pattern: "[^\\/ ]{2,}" });
  const hint = h("small", {}, "Its phones log in there. Such as dental.example.");
  const [name, ...numbers] = basics.inputs;
  const content = [name, h("div", {}, field("Domain", domain), hint), ...numbers];
  const dialog = confirm("Add a customer", content, "Next", async () => {
    const office = { ...own, domain: domain.value.toLowerCase() };
    try {
      const trial = await batch(office, [creation(office, basics.read())], ["propose", "dry_run"]);
      for (const proposal of trial.objects) offer(office, proposal, trial.warnings, dialog);
      return null;
    } catch (error) {
      throw inPlainWords(error, office, fresh("tenant", office.domain));
    }
  });
}

/** @type {(tenants: OfficeObject[], search: string) => HTMLElement} */
function listed(tenants, search) {
  const found = tenants.filter(({ path, fields }) =>
    [path, fields.display_name, fields.numbers].join(" ").toLowerCase().includes(search),
  );
  const rows = found
    .slice(0, ROWS_MAX)
    .map(({ path, fields }) => [
      [
        h("a", { href: `#offices/${path}` }, String(fields.display_name ?? path)),
        " ",
        fields.suspended === true && badge("alarm", "Suspended"),
      ],
      path,
      texts(fields.numbers).join(", "),
      String(fields.outside_minutes_per_day ?? "No limit"),
    ]);
  return card(
    "Customers",
    table(["Name", "Domain", "Numbers", "Minutes a day"], rows),
    found.length > ROWS_MAX && note(`These are ${ROWS_MAX} of ${found.length}. Search for others.`),
  );
}

/** @type {Page} */
export function tenants(root) {
  const hint = "Name, domain or number";
  const search = h("input", { type: "search", placeholder: hint, "aria-label": hint });
  const list = h("div", { class: "stack" });
  const own = emptyOffice(OWN, null, async () => {
    const all = await allPages(own, "/v1/tenants");
    const draw = () => show(list, listed(all, search.value.trim().toLowerCase()));
    search.oninput = draw;
    draw();
  });
  return (/** @type {Overview} */ overview) => {
    own.operator = overview;
    if (root.hasChildNodes()) return;
    const buttons = h(
      "div",
      { class: "buttons" },
      button("Your own office", () => location.assign(`#offices/${OWN}`)),
      mayChange(own) && button("Add a customer", () => add(own), "primary"),
    );
    root.append(h("div", { class: "heading" }, h("h1", {}, "Offices"), buttons));
    root.append(search, list, legsCard(null));
    own.reload().catch((error) => show(list, problems([reason(error)])));
  };
}
