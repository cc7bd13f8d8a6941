// The editors of opening hours, holidays and the time zone.

/** @import { Control, Maker } from "./types.js" */
import { button, field, h } from "../dom.js";
import { group, oneOf, rows, ticked } from "./controls.js";
import { texts } from "./office.js";
import { DAYS, holidayOf, hoursOf, weekOf } from "./week.js";

const USUAL = "09:00-17:00";
const WORKING_DAYS = 5;

/** @type {(day: string, span?: string) => Control} */
function times(day, span = USUAL) {
  /** @type {(label: string, value: string) => HTMLInputElement} */
  const time = (label, value) =>
    h("input", { type: "time", required: true, "aria-label": `${day} ${label}`, value });
  const from = time("from", span.slice(0, 5));
  const until = time("until", span.slice(6).replace("24:", "00:"));
  const end = () => (until.value === "00:00" ? "24:00" : until.value);
  const overnight = h("small", { class: "warning" }, "This ends on the next day.");
  const oninput = () => overnight.toggleAttribute("hidden", !end() || end() >= from.value);
  oninput();
  const input = h("div", { class: "times", oninput }, from, "–", until, overnight);
  return { input, read: () => `${from.value}-${end()}` };
}

/** @type {Maker} */
export function hours(label, old, _office, thing) {
  const isNewSchedule = thing.kind === "schedule" && thing.source === "new";
  const always = h("input", { type: "checkbox", checked: old === undefined && !isNewSchedule });
  const week = weekOf(old ?? `mon-fri ${USUAL}`);
  const days = DAYS.map((day, at) => rows(week[at] ?? [], (it) => times(day, it), "Add hours"));
  const lines = DAYS.map((day, at) =>
    h("div", { class: "day", role: "group", "aria-label": day }, h("b", {}, day), days[at]?.input),
  );
  const copy = button("Copy Monday to Tuesday–Friday", () => {
    for (const day of days.slice(1, WORKING_DAYS)) day.set(texts(days[0]?.read()));
  });
  const table = h("fieldset", { class: "week", disabled: always.checked }, lines, copy);
  always.onchange = () => table.toggleAttribute("disabled", always.checked);
  return {
    input: group(label, ticked("Open around the clock", always), table),
    read: () => (always.checked ? undefined : hoursOf(days.map((day) => texts(day.read())))),
  };
}

/** @type {(text?: string) => Control} */
function holiday(text = "") {
  const { first, last, isYearly } = holidayOf(text);
  /** @param {string} day */
  const dated = (day) => {
    if (!isYearly) return day;
    const year = new Date().getFullYear() + Number(day < first);
    return `${day === "02-29" ? Math.ceil(year / 4) * 4 : year}-${day}`;
  };
  const from = h("input", { type: "date", required: true, value: dated(first) });
  const until = h("input", { type: "date", value: last === first ? "" : dated(last) });
  const yearly = h("input", { type: "checkbox", checked: isYearly });
  from.oninput = () => until.setAttribute("min", from.value);
  const read = () => {
    const dates = [...new Set([from.value, until.value || from.value])];
    return dates.map((date) => (yearly.checked ? date.slice(5) : date)).join("..");
  };
  const parts = [field("First day", from), field("Last day", until), ticked("Every year", yearly)];
  return { input: h("div", { class: "holiday" }, parts), read };
}

/** @type {Maker} */
export function holidays(label, old) {
  const { input, read } = rows(texts(old), holiday, "Add a holiday");
  return { input: group(label, input), read };
}

/** @type {Maker} */
export function timeZone(label, old, office, thing) {
  /** @type {[string, string][]} */
  const zones = Intl.supportedValuesOf("timeZone").map((it) => [it, it.replaceAll("_", " ")]);
  const usual = office.settings.time_zone;
  if (usual && thing.kind !== "tenant") {
    return oneOf(label, old, [["", `That of the office (${usual})`], ...zones]);
  }
  // The operator's browser says nothing about where a customer is.
  if (office.operator && thing.source !== "new")
    return oneOf(label, old, [["", "Not set"], ...zones]);
  const own = Intl.DateTimeFormat().resolvedOptions().timeZone;
  return { ...oneOf(label, old ?? own, zones), isProposal: old === undefined };
}
