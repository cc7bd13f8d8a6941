// Says where a call goes on from each thing of an office, as the switches and the clock stand now.

/** @import { Office, Thing } from "./types.js" */
import { texts } from "./office.js";
import { isOn, switchOf } from "./switches.js";
import { isOpen } from "./week.js";

/** @typedef {{ when: string, to: string, isIdle: boolean }} Way No call takes an idle way now. */

/** @type {(when: string, to: unknown, isIdle?: boolean) => Way} */
const way = (when, to, isIdle = false) => ({ when, to: String(to ?? "hang_up"), isIdle });

/** @param {Thing} thing */
export const canClose = ({ kind, fields }) =>
  kind === "schedule" || Boolean(fields.hours ?? fields.closed_by ?? texts(fields.holidays)[0]);

/** @type {(office: Office, thing: Thing) => boolean | undefined} */
export function isOpenNow(office, { fields }) {
  if (fields.closed_by && isOn(office, String(fields.closed_by))) return false;
  const zone = fields.time_zone ?? office.settings.time_zone ?? "UTC";
  return isOpen(fields.hours, fields.holidays, String(zone));
}

/** @type {(office: Office, thing: Thing) => Way[]} */
function ofMenu(office, thing) {
  const { keys, open, otherwise, closed } = thing.fields;
  const now = isOpenNow(office, thing);
  const ways = Object.entries(keys ?? {}).map(([key, to]) => way(`Key ${key}`, to, now === false));
  const plain = canClose(thing) ? "When open" : "Then";
  ways.push(way(ways.length > 0 ? "No key" : plain, open ?? otherwise, now === false));
  if (canClose(thing)) ways.push(way("When closed", closed, now === true));
  return ways;
}

/** @type {(office: Office, user: Thing) => Way[]} */
function ofUser(office, { name, fields, forward_all }) {
  const { on = Boolean(forward_all), to = forward_all } = switchOf(
    office,
    `forward.${name}`,
  ).fields;
  const ways = texts(fields.forward).map((next, at) =>
    way(at === 0 ? "No answer" : "After that", next, on === true),
  );
  return on ? [way("All calls", to), ...ways] : ways;
}

/** @type {(office: Office, thing: Thing) => Way[]} */
export function waysOf(office, thing) {
  switch (thing.kind) {
    case "number":
      return [way("", thing.fields.to)];
    case "menu":
    case "schedule":
      return ofMenu(office, thing);
    case "user":
      return ofUser(office, thing);
    case "group":
      return [way("No answer", thing.fields.otherwise)];
    case "parking":
      return texts(thing.fields.otherwise).map((to) => way("Not fetched", to));
    case "queue": {
      const { login, otherwise } = thing.fields;
      const when = login && otherwise ? "Waited too long, or all logged out" : "Waited too long";
      return [way(when, otherwise)];
    }
    default:
      return [];
  }
}
