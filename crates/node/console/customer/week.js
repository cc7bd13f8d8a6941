// Reads, writes and words opening hours and holidays, as `applications::menu::hours` reads them.

import { texts } from "./office.js";

export const DAYS = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday".split(" ");

/** @typedef {string[][]} Week For each day from Monday on, its spans such as `09:00-17:00`. */

/** @param {string} text */
const dayOf = (text) => DAYS.findIndex((it) => it.toLowerCase().startsWith(text.trim()));

/** @type {(hours: unknown) => Week} */
export function weekOf(hours) {
  /** @type {Week} */
  const week = DAYS.map(() => []);
  for (const written of texts(hours)) {
    const text = written.toLowerCase().replaceAll("–", "-");
    const at = text.search(/\d/);
    const times = text.slice(at).split("-");
    const span = times.map((time) => time.trim().padStart(5, "0")).join("-");
    for (const days of text.slice(0, at).split(",")) {
      const [first = 0, last = first] = days.split("-").map(dayOf);
      const count = ((last - first + 7) % 7) + 1;
      for (let step = 0; step < count; step++) week[(first + step) % 7]?.push(span);
    }
  }
  return week.map((spans) => spans.toSorted());
}

/**
 * The days in a row that have the same spans, such as `Mon-Thu`.
 * @param {Week} week
 */
function runs(week) {
  /** @type {{ days: string, spans: string[] }[]} */
  const found = [];
  week.forEach((spans, day) => {
    const name = DAYS[day]?.slice(0, 3) ?? "";
    const last = found.at(-1);
    if (last?.spans.join() === spans.join()) last.days = `${last.days.slice(0, 3)}-${name}`;
    else found.push({ days: name, spans });
  });
  return found.filter((run) => run.spans.length > 0);
}

/** @param {Week} week */
export const hoursOf = (week) =>
  runs(week).flatMap(({ days, spans }) => spans.map((span) => `${days.toLowerCase()} ${span}`));

/** @param {unknown} hours */
export function wordedHours(hours) {
  if (hours === undefined) return ["Open around the clock"];
  const lines = runs(weekOf(hours)).map(({ days, spans }) => `${days} ${spans.join(", ")}`);
  return lines.length > 0 ? lines.map((line) => line.replaceAll("-", "–")) : ["Never open"];
}

/** @param {string} text */
export function holidayOf(text) {
  const [first = "", last = first] = text.split("..").map((it) => it.trim());
  return { first, last, isYearly: first.length === "12-24".length };
}

/** @param {string} text */
export function wordedHoliday(text) {
  const { first, last, isYearly } = holidayOf(text);
  const worded = [...new Set([first, last])].map((date) =>
    new Date(isYearly ? `2000-${date}` : date).toLocaleDateString("en-GB", {
      timeZone: "UTC",
      day: "numeric",
      month: "short",
      year: isYearly ? undefined : "numeric",
    }),
  );
  return worded.join(" – ") + (isYearly ? " every year" : "");
}

/** @type {(text: string, date: string) => boolean} */
function includes(text, date) {
  const { first, last, isYearly } = holidayOf(text);
  const day = isYearly ? date.slice(5) : date;
  return first <= last ? first <= day && day <= last : first <= day || day <= last;
}

/**
 * Whether it is open now; undefined if the browser does not know the time zone.
 * @type {(hours: unknown, holidays: unknown, timeZone: string) => boolean | undefined}
 */
export function isOpen(hours, holidays, timeZone) {
  let now;
  try {
    // Swedish has the forms of ISO 8601.
    now = new Date().toLocaleString("sv", { timeZone });
  } catch {
    return undefined;
  }
  const [date = "", time = ""] = now.split(" ");
  if (texts(holidays).some((holiday) => includes(holiday, date))) return false;
  if (hours === undefined) return true;
  const today = (new Date(date).getUTCDay() + 6) % 7;
  return weekOf(hours).some((spans, day) =>
    spans.some((span) => {
      const [from = "", until = ""] = span.split("-");
      if (from < until) return day === today && from <= time && time < until;
      return (day === today && from <= time) || ((day + 1) % 7 === today && time < until);
    }),
  );
}
