// Finds conversations by number and time. It asks only /v1/history, which a tenant's token opens.

/** @import { Attempt, History } from "./conversation.js" */
import { ask } from "./api.js";
import { outcome, score, withPlayer } from "./conversation.js";
import { badge, card, counted, h, note, problems, reason, table } from "./dom.js";

const COLUMNS = ["Began", "From", "To", "Outcome", "Way", "Sound"];
/** People remember the time of a call only roughly. */
const AROUND_MS = 30 * 60_000;
/** A queue may call dozens of phones. The conversation's own page has them all. */
const TRIED_SHOWN = 3;

/**
 * @typedef {object} Scope Whose calls are searched, and how they are shown.
 * @property {string} page The page's part of the URL.
 * @property {string | null} [tenant] Null for the operator's own office, and absent for all.
 * @property {(attempt: Attempt) => Attempt} [worded]
 */

/** @param {Attempt} attempt */
function wayOf({ way = [], tried, tenant }) {
  const sent = tried.slice(-TRIED_SHOWN).map((it) => {
    const via = it.via && ` via ${it.via}`;
    return `${it.to.split("@")[0]}${via}: ${it.status || ""} ${it.reason}`;
  });
  // A recording and a switch do not say where the call went.
  const namesPlace = way.some((line) => !/^(recording|switch) /.test(line));
  const lines = namesPlace ? way : [...way, ...sent];
  return lines.length > 0 ? lines.map((line) => h("div", {}, withPlayer(line, tenant))) : "–";
}

/** @param {Attempt} attempt */
function soundOf({ sound = [], sound_faults = [] }) {
  const kinds = new Set(sound_faults.map((fault) => fault.slice(0, fault.indexOf(":"))));
  const badges = [...kinds].map((kind) => badge("alarm", kind));
  const scores = sound.flatMap((it) => it.mos ?? []);
  // The good score of the other party must not stand beside one-way sound.
  if (scores.length > 0 && !kinds.has("one-way sound")) {
    badges.push(score(Math.min(...scores), "MOS "));
  }
  return badges.length > 0 ? badges : "–";
}

/**
 * @param {Attempt} attempt
 * @param {string} page
 */
function cells(attempt, page) {
  const { began_ms, from, to, source, earlier_refusals } = attempt;
  const began = new Date(began_ms).toLocaleString();
  return [
    attempt.conversation ? h("a", { href: `${page}/c-${attempt.conversation}` }, began) : began,
    h("div", {}, from, source && note(source)),
    to.split("@")[0] || "–",
    [
      ...outcome(attempt),
      earlier_refusals > 0 &&
        note(`This address had ${counted(earlier_refusals, "earlier refusal")}.`),
    ],
    wayOf(attempt),
    soundOf(attempt),
  ];
}

/** @type {(number: string, around: string, scope: Scope) => Promise<HTMLElement>} */
async function found(number, around, { page, tenant, worded }) {
  const query = new URLSearchParams({ limit: "50" });
  let title = "Recent calls";
  if (tenant) query.set("tenant", tenant);
  if (number) query.set("number", number);
  if (around) {
    const at = new Date(around);
    query.set("from_ms", String(Math.max(0, at.getTime() - AROUND_MS)));
    query.set("to_ms", String(Math.max(1, at.getTime() + AROUND_MS)));
    title = `Calls within half an hour of ${at.toLocaleString()}`;
  }
  try {
    /** @type {History} */
    const { attempts, is_cut, missing } = await ask(`/v1/history?${query}`);
    const own = attempts.filter((it) => tenant !== null || !it.tenant);
    const rows = own.map((it) => cells(worded?.(it) ?? it, page));
    return card(
      title,
      problems(missing.map((why) => `Left out is ${why}.`)),
      table(COLUMNS, rows, "No such call is known."),
      is_cut && note("Older ones are left out. Search for a number, or give a time."),
    );
  } catch (error) {
    return card(title, problems([reason(error)]));
  }
}

/**
 * The fields of a search, and its results. The search stands in the URL, so that the way back from
 * a conversation leads to it.
 * @param {string} argument What follows `#calls/`.
 * @param {string} hint
 * @param {Scope} scope
 */
export function finder(argument, hint, scope = { page: "#calls" }) {
  const given = new URLSearchParams(argument.startsWith("q-") ? argument.slice(2) : "");
  const number = h("input", { type: "search", placeholder: hint, "aria-label": hint });
  const around = h("input", { type: "datetime-local" });
  number.value = given.get("number") ?? "";
  around.value = given.get("around") ?? "";
  const results = h("div", { class: "stack" });
  const search = () => {
    const wanted = { number: number.value.trim(), around: around.value };
    const query = wanted.number || wanted.around ? `/q-${new URLSearchParams(wanted)}` : "";
    history.replaceState(null, "", scope.page + query);
    // Each search has its own element, so a late answer cannot replace a newer one.
    const place = h("div", {});
    results.replaceChildren(place);
    found(wanted.number, wanted.around, scope).then((it) => place.append(it));
  };
  const fields = [number, h("label", { class: "beside" }, h("span", {}, "Around"), around)];
  return { number, around, fields, results, search };
}
