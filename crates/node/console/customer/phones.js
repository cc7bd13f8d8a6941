// Says whether a user's phones are registered, and what to enter in a new one.

/** @import { Source } from "../api.js" */
/** @import { Phone } from "../types.js" */
/** @import { Office, Thing } from "./types.js" */
import { absent, ask, askAll, may, primaries } from "../api.js";
import { badge, button, h, note, problems, show, span, table } from "../dom.js";
import { end } from "../end.js";
import { addressOf, all } from "./office.js";

/** Pages of 1,000 records that are read from each primary in the search for registrations. */
const PAGES_MAX = 20;
const ROWS_MAX = 100;
const AGAIN = "A phone that still has the password can register and call again.";

/** @type {(office: Office, user: Thing) => HTMLElement[]} */
export function registrations(office, user) {
  const { registered, complete } = office.phones;
  const own = registered.filter((phone) => phone.user === addressOf(office, user.name));
  if (own.length === 0) {
    return [
      complete ? badge("warning", "No phone is registered") : badge("", "Registration unknown"),
    ];
  }
  return own.map(({ agent, address }) =>
    h("span", {}, badge("good", "Registered"), agent || "A phone", address && ` at ${address}`),
  );
}

/** @type {(office: Office, user: Thing) => HTMLElement} */
export function phoneSettings(office, user) {
  const [name = "", domain = ""] = addressOf(office, user.name).split("@");
  const servers = office.phones.servers.map(({ address, transport }) =>
    h("div", {}, `${address} (${transport.toUpperCase()})`),
  );
  const facts = {
    "User name": name,
    Login: String(user.fields.login || name),
    Domain: domain,
    "Outbound proxy": servers.length > 0 ? servers : "Ask your provider",
    Password: "As you noted it. “Change” makes a new one.",
  };
  const lines = Object.entries(facts).flatMap(([term, it]) => [h("dt", {}, term), h("dd", {}, it)]);
  const summary = h("summary", {}, "What to enter in the phone");
  return h("details", {}, summary, h("dl", { class: "facts phone" }, lines));
}

/** @param {Source} source */
async function phonesAt({ prefix }) {
  /** @type {Phone[]} */
  const phones = [];
  let cursor = "";
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    /** @type {{ phones: Phone[], next: string | null, in_database: number }} */
    const page = await ask(`${prefix}/v1/registrations?limit=1000${cursor}`);
    phones.push(...page.phones);
    if (!page.next) return { phones, isWhole: page.in_database === 0 };
    cursor = `&cursor=${encodeURIComponent(page.next)}`;
  }
  return { phones, isWhole: false };
}

/** @type {(office: Office, place: HTMLElement) => Promise<void>} */
async function showRegistrations(office, place) {
  const { operator } = office;
  if (!operator) return;
  const { answers, errors } = await askAll(primaries(operator), phonesAt);
  const users = new Set(all(office, "user").map(({ name }) => addressOf(office, name)));
  const again = () => showRegistrations(office, place);
  const rows = new Map();
  for (const phone of answers.flatMap((it) => it.answer.phones)) {
    const { key, contact } = phone;
    const user = phone.user ?? contact;
    // Without [users] the office's domain is not known, and anybody may register.
    if (office.phones.domain && !users.has(user)) continue;
    if (!user.toLowerCase().includes(office.search)) continue;
    const unregister = () => end(operator, `Unregister ${contact}`, AGAIN, { key, contact }, again);
    rows.set(key + contact, [
      user,
      [phone.agent || contact, " ", phone.silent && badge("warning", "silent")],
      `${phone.source ?? contact}, ${phone.transport ?? "udp"}`,
      span(phone.expires_in_s * 1000),
      may(operator, "operate") && button("Unregister", unregister),
    ]);
  }
  const isPartial = rows.size > ROWS_MAX || answers.some((it) => !it.answer.isWhole);
  show(
    place,
    problems([...absent(operator), ...errors]),
    table(
      ["User", "Phone", "Address", "Expires in", "Order"],
      [...rows.values()].slice(0, ROWS_MAX),
    ),
    isPartial && note("Phones may be missing: there are too many, or some are in the database."),
  );
}

/**
 * The operator's list of single registrations. It searches all records, so it waits to be opened.
 * @param {Office} office
 */
export function registrationsInDetail(office) {
  const place = h("div", { class: "card" }, note("Asking…"));
  const details = h("details", {}, h("summary", {}, "Registrations in detail"), place);
  details.ontoggle = () => details.open && showRegistrations(office, place);
  return details;
}
