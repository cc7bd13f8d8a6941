// The list of calls, over all sites that answer. It stands still until it is asked for again.

/** @import { CallLine, Overview, Page, Story } from "./types.js" */
/** @import { Source } from "./api.js" */
import { absent, ask, askAll, primaries } from "./api.js";
import { conversation } from "./conversation.js";
import {
  badge,
  button,
  card,
  choice,
  count,
  form,
  h,
  note,
  problems,
  show,
  span,
  table,
} from "./dom.js";
import { finder } from "./recent.js";
import { party } from "./story.js";

/** Calls that each primary adds to the list at a time. Each costs a further request. */
const ROWS = 25;
/** Requests to each primary in the search for them. */
const PAGES_MAX = 20;

/** @typedef {{ site: number, line: CallLine, story: Story | null }} Row */
/** @typedef {Source & { cursor: string | null }} Reader */
/** @typedef {{ query: string, wanted: (line: CallLine) => boolean }} Filter */
/** @typedef {{ rows: Row[], cursor: string | null, passed: number }} Read */

/** @type {(reader: Reader, filter: Filter) => Promise<Read>} */
async function readOn({ site, prefix, status, cursor }, { query, wanted }) {
  /** @type {CallLine[]} */
  const lines = [];
  let passed = 0;
  for (let pages = 0; pages < PAGES_MAX && lines.length < ROWS; pages++) {
    const from = cursor ? `&cursor=${encodeURIComponent(cursor)}` : "";
    /** @type {{ calls: CallLine[], next: string | null, not_searched?: number }} */
    const page = await ask(`${prefix}/v1/calls?limit=1000${query}${from}`);
    lines.push(...page.calls.filter(wanted));
    passed += page.not_searched ?? 0;
    cursor = page.next;
    if (!cursor) break;
  }
  if (lines.length > ROWS) cursor = lines[ROWS - 1]?.key ?? null;
  const rows = lines.slice(0, ROWS).map(async (line) => {
    // A call may end between the two requests. A state process does not decode calls.
    const asked = status?.role === "all" ? ask(`${prefix}/v1/calls/${line.key}`) : null;
    return { site, line, story: /** @type {Story | null} */ (await asked?.catch(() => null)) };
  });
  // A copy has no phase, so only its lack of legs tells that it is a registration or the like.
  const isCall = (/** @type {Row} */ it) => !it.line.dormant || it.story?.legs?.length !== 0;
  return { rows: (await Promise.all(rows)).filter(isCall), cursor, passed };
}

/** @param {Row} row */
function cells({ site, line, story }) {
  const legs = story?.legs ?? [];
  const [caller, callee] = ["caller", "callee"].map((side) => legs.find((it) => it.side === side));
  let copy = null;
  if (line.dormant) copy = badge("warning", `asleep at site ${site}`);
  else if (line.at_risk) copy = badge("alarm", "at risk");
  else if (line.in_set_up) copy = badge("warning", "at risk");
  else if (story?.crossed.some((it) => it.newest)) copy = badge("good", "copied");
  return [
    h("a", { href: `#calls/${line.key}` }, h("code", {}, line.key.slice(0, 10))),
    party(line.from ?? caller?.remote),
    party(line.to ?? callee?.remote),
    [line.phase && badge("", line.phase), copy],
    legs[0] ? span(legs[0].age_s * 1000) : "–",
    line.home === line.origin ? `site ${line.home}` : `site ${line.home}, from site ${line.origin}`,
  ];
}

/** @type {(overview: Overview, text: string, onlyAtRisk: boolean) => Filter} */
function filterOf(overview, text, onlyAtRisk) {
  const answering = new Set(primaries(overview).map((it) => it.site));
  const marked = onlyAtRisk ? "&marked=true" : "";
  const query = text ? `&number=${encodeURIComponent(text)}` : marked;
  /** @param {CallLine} line */
  const wanted = (line) => {
    // An older process knows no search and sends all its calls, none of which has `from`.
    if (text && typeof line.from !== "string") return false;
    if (onlyAtRisk) return line.at_risk || line.in_set_up;
    // A copy stands for its call only while the call's home cannot be asked.
    if (line.dormant) return !answering.has(line.home);
    return line.phase === undefined || line.phase === "talking" || line.phase === "ringing";
  };
  return { query, wanted };
}

/** @type {Page} */
export function calls(root, argument) {
  if (argument.startsWith("c-")) {
    conversation(root, argument.slice(2));
    return () => {};
  }
  /** @type {Overview} */
  let latest;
  let asked = 0;
  const past = finder(argument, "Number, user, Call-ID or key");
  const which = choice(
    [
      ["", "All calls"],
      ["at-risk", "At risk"],
    ],
    argument,
  );
  which.ariaLabel = "Which calls";
  const list = h("div", { class: "stack" }, note("Asking…"));

  /** @type {(readers: Reader[], filter: Filter, before: Row[]) => Promise<void>} */
  async function load(readers, filter, before) {
    const mine = ++asked;
    const { answers, errors } = await askAll(readers, (it) => readOn(it, filter));
    if (mine !== asked) return;
    const rows = [...before, ...answers.flatMap((it) => it.answer.rows)];
    const rest = answers.flatMap(({ source, answer: { cursor } }) =>
      cursor ? [{ ...source, cursor }] : [],
    );
    const passed = answers.reduce((sum, it) => sum + it.answer.passed, 0);
    const empty =
      rest.length > 0 ? "No call is among the records read so far." : "No such call goes on.";
    show(
      list,
      problems([...absent(latest), ...errors]),
      card(
        "Calls",
        table(["Call", "From", "To", "State", "Age", "Lives at"], rows.map(cells), empty),
        passed > 0 && note(`${count(passed)} records in the database were not searched.`),
        rest.length > 0 &&
          h(
            "div",
            {},
            button("Read more", () => load(rest, filter, rows)),
          ),
      ),
    );
  }

  const reload = () => {
    const text = past.number.value.trim();
    if (/^[0-9a-f]{32}$/i.test(text)) return location.assign(`#calls/${text.toLowerCase()}`);
    const readers = primaries(latest).map((it) => ({ ...it, cursor: null }));
    if (which.value === "") past.search();
    else past.results.replaceChildren();
    if (which.value === "" && past.around.value !== "") {
      // The calls that go on now are not those of that time.
      asked++;
      return list.replaceChildren();
    }
    return load(readers, filterOf(latest, text, which.value !== ""), []);
  };
  which.onchange = reload;
  const search = form("search", reload, past.fields, which, h("button", {}, "Search"));
  root.append(search, list, past.results);
  return (overview) => {
    latest = overview;
    if (asked === 0) reload();
  };
}
