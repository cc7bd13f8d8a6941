// The operator's buttons that stop a user or a customer, and let them go on.

/** @import { Child } from "../dom.js" */
/** @import { Fields } from "../types.js" */
/** @import { Office, Thing } from "./types.js" */
import { may } from "../api.js";
import { confirm } from "../dialog.js";
import { button, field, h, note, problems } from "../dom.js";
import { end } from "../end.js";
import { PLAIN, password } from "./controls.js";
import { worded } from "./destinations.js";
import { addressOf, find, mayChange } from "./office.js";
import { remove, save } from "./saving.js";
import { waysOf } from "./ways.js";

const LOCK = "The calls that this user pays for end, and its phones can only make emergency calls.";
const UNLOCK = "Whoever has the password can call again. If it was stolen, make a new one.";
const DISCONNECT =
  "The user's registrations, subscriptions and outgoing calls end. A phone that still " +
  "has the password can register and call again.";
const SUSPEND = "New calls from and to this customer are refused, but for emergency calls.";
const UNNAMED = "This customer also has a token without a name, from token_sha256.";

/**
 * @type {(office: Office, thing: Thing, verb: string, content: Child[], read: () => Fields) =>
 *   void}
 */
function askToSet(office, thing, verb, content, read) {
  confirm(`${verb} ${thing.name}`, content, verb, async () => {
    const warnings = await save(office, thing, { ...thing.fields, ...read() }).finally(
      office.reload,
    );
    return ["That is done.", ...warnings].join(" ");
  });
}

/**
 * @type {(office: Office, thing: Thing, verb: string, effect: string, fields: Fields) =>
 *   HTMLElement}
 */
const setter = (office, thing, verb, effect, fields) =>
  button(verb, () => askToSet(office, thing, verb, [h("p", {}, effect)], () => fields));

/** @type {(office: Office, user: Thing) => void} */
function unlock(office, user) {
  const { input, read } = password("New password", undefined, office, user);
  const forwards = waysOf(office, user).map(
    ({ when, to }) => `${when} → ${worded(office, to)}. Check that the user wants this forward.`,
  );
  const content = [h("p", {}, UNLOCK), ...problems(forwards), input];
  askToSet(office, user, "Unlock", content, () => ({ locked: false, password: read() }));
}

/** @type {(office: Office, tenant: Thing) => void} */
function erase(office, tenant) {
  const { domain } = office;
  const typed = h("input", { ...PLAIN, required: true });
  const content = [
    ...problems(["Its objects, users, voicemail, recordings and CDRs go at all hosts, for good."]),
    note(
      "To keep a copy, first run ",
      h("code", {}, `rehome objects export ${domain} FOLDER`),
      ".",
    ),
    field("Type its domain", typed),
  ];
  confirm(`Erase ${domain}`, content, "Erase", async () => {
    if (typed.value.trim() !== domain) throw new Error(`That is not ${domain}.`);
    const warnings = await remove(office, tenant, []);
    location.assign("#offices");
    return [`${domain} is erased.`, ...warnings].join(" ");
  });
}

/** @type {(office: Office, tenant: Thing) => Child[]} */
function ofTenant(office, tenant) {
  if (!tenant.fields.suspended)
    return [setter(office, tenant, "Suspend", SUSPEND, { suspended: true })];
  return [
    setter(office, tenant, "Resume", "The customer can call again.", { suspended: undefined }),
    tenant.source !== "file" && button("Erase", () => erase(office, tenant)),
  ];
}

/** @type {(office: Office, thing: Thing) => Child[]} */
export function stoppers(office, thing) {
  const { operator } = office;
  if (!operator || !may(operator, "operate")) return [];
  if (thing.kind === "tenant" && mayChange(office)) return ofTenant(office, thing);
  if (thing.kind !== "user") return [];
  const user = addressOf(office, thing.name);
  const disconnect = () => end(operator, `Disconnect ${user}`, DISCONNECT, { user }, office.reload);
  const lock = thing.fields.locked
    ? button("Unlock", () => unlock(office, thing))
    : setter(office, thing, "Lock", LOCK, { locked: true });
  return [mayChange(office) && lock, button("Disconnect", disconnect)];
}

/** @type {(office: Office) => Child} */
export function unnamedToken(office) {
  const tenant = find(office, "tenant", office.domain);
  if (!tenant?.secrets?.includes("token_sha256")) return null;
  const effect = "The token without a name stops working at once.";
  const revoke =
    mayChange(office) && setter(office, tenant, "Revoke", effect, { token_sha256: null });
  return h("div", { class: "card title" }, UNNAMED, revoke);
}
