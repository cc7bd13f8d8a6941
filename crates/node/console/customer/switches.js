// Finds the switches of the office and of its users.

/** @import { Maker, Office, Thing } from "./types.js" */
import { oneOf } from "./controls.js";
import { all, find, fresh } from "./office.js";

/** The switch of a user is named `FEATURE.USER`. */
const PERSONAL = /^\w+\./;
/** Rehome itself turns this switch on for a while after an emergency call. */
export const EMERGENCY = "emergency";

/** @param {Office} office */
export const ofOffice = (office) =>
  all(office, "switch").filter((it) => !PERSONAL.test(it.name) && it.name !== EMERGENCY);

/** @type {(office: Office, user: Thing) => Thing[]} */
export const ofUser = (office, user) =>
  all(office, "switch").filter(
    ({ name }) => PERSONAL.test(name) && name.replace(PERSONAL, "") === user.name,
  );

/** @type {(office: Office, name: string) => Thing} */
export const switchOf = (office, name) => find(office, "switch", name) ?? fresh("switch", name);

/** @type {(office: Office, name: string) => boolean} */
export const isOn = (office, name) => switchOf(office, name).fields.on === true;

/** @type {Maker} */
export function closingSwitch(label, old, office) {
  /** @type {[string, string][]} */
  const options = ofOffice(office).map(({ name }) => [name, name]);
  return oneOf(label, old, [["", "No switch"], ...options]);
}
