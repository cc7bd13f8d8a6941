// Users with their phones. A change goes to every engine that answers, since each site may keep
// its own file of users.

/** @import { Overview, Page, Phone, Settings, User, Users } from "./types.js" */
/** @import { Source } from "./api.js" */
import { absent, ask, askAll, isRefusal, may, primaries, processes, write } from "./api.js";
import { confirm } from "./dialog.js";
import {
  badge,
  button,
  card,
  choice,
  count,
  field,
  form,
  h,
  note,
  problems,
  span,
  table,
} from "./dom.js";
import { end } from "./end.js";

const USERS_MAX = 100;
/** Pages of 1,000 records that are read from each primary in the search for phones. */
const PAGES_MAX = 20;
const AGAIN = "A phone that still has the password can register and call again.";
const ALL = `The user's registrations, subscriptions and outgoing calls end. ${AGAIN}`;

/** @param {Overview} overview */
const engines = (overview) => processes(overview).filter((it) => it.status?.directory.length);

/** @type {(overview: Overview, search: string) => ReturnType<typeof askAll<Users>>} */
const listed = (overview, search) =>
  askAll(engines(overview), (it) =>
    ask(`${it.prefix}/v1/users?limit=${USERS_MAX}&search=${encodeURIComponent(search)}`),
  );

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

/** 100 random bits that can be typed on a phone, as `rehome users add --generate` makes them. */
function randomPassword() {
  const bytes = [...crypto.getRandomValues(new Uint8Array(20))];
  return bytes.map((byte) => "23456789abcdefghijkmnpqrstuvwxyz"[byte % 32]).join("");
}

/** @type {(overview: Overview, user: string, method: string, body?: object) => Promise<string | null>} */
async function change(overview, user, method, body) {
  const path = `/v1/users/${encodeURIComponent(user)}`;
  const { answers, errors } = await askAll(engines(overview), (it) =>
    write(it.prefix + path, method, body),
  );
  const made = answers.map(({ source }) => `The change was made at ${source.address}.`);
  if (errors.length > 0) throw new Error([...errors, ...made].join("\n"));
  return answers[0]?.answer ?? null;
}

/** @param {Overview} overview */
const reach = (overview) => [
  note(
    `This is written by ${engines(overview)
      .map((it) => `site ${it.site} at ${it.address}`)
      .join(", ")}.`,
  ),
  ...problems(absent(overview)),
];

/** @type {(overview: Overview, user: User | null, done: () => void) => void} */
function edit(overview, user, done) {
  const old = user?.settings;
  const text = (/** @type {string[]} */ all = []) => h("input", { value: all.join(", ") });
  /** @param {number | null} [value] */
  const number = (value) =>
    h("input", { type: "number", min: 0, placeholder: "default", value: value ?? "" });
  const name = h("input", { required: true, autocapitalize: "off" });
  const password = h("input", {
    required: !user,
    autocomplete: "off",
    autocapitalize: "off",
    spellcheck: "false",
    placeholder: user ? "stays as it is" : "",
  });
  const [forward, dial, numbers] = [text(old?.forward), text(old?.dial), text(old?.numbers)];
  const login = h("input", { autocapitalize: "off", value: old?.login ?? "" });
  const [ringS, callsMax, perMinute] = [
    number(old?.ring_s),
    number(old?.calls_max),
    number(old?.calls_per_minute),
  ];
  const minutes = number(old?.outside_minutes_per_day);
  const ring = choice(
    [
      ["all", "all at once"],
      ["in_order", "one after the other"],
    ],
    old?.ring ?? "all",
  );
  const generate = button("Generate", () => {
    password.value = randomPassword();
  });
  const content = [
    !user && field("Name, or name@domain", name),
    h("div", { class: "fields" }, field("Password", password), generate),
    field("Logs in as (if that differs)", login),
    field("Own numbers and extensions (with commas)", numbers),
    field("Forward to (users or numbers, with commas)", forward),
    user?.forward_all && note(forwardNotice(user.forward_all)),
    field("May also dial numbers that begin with", dial),
    h(
      "div",
      { class: "fields" },
      field("Phones ring", ring),
      field("Seconds of ringing", ringS),
      field("Calls at once", callsMax),
      field("Calls a minute", perMinute),
      field("Outside minutes a day", minutes),
    ),
    ...reach(overview),
  ];
  let isKnownToBeFree = false;
  confirm(user ? `Change ${user.user}` : "Add a user", content, "Save", async () => {
    const who = user?.user ?? name.value.trim();
    if (!user && !isKnownToBeFree) await refuseIfTaken(overview, who);
    // A second try after a partial failure must reach the engines that missed the first.
    isKnownToBeFree = true;
    name.oninput = () => {
      isKnownToBeFree = false;
    };
    /** @param {HTMLInputElement} input */
    const list = (input) =>
      input.value
        .split(",")
        .map((it) => it.trim())
        .filter(Boolean);
    /** @param {HTMLInputElement} input */
    const given = (input) => (input.value === "" ? null : input.valueAsNumber);
    /** @type {Settings} */
    const settings = {
      forward: list(forward),
      dial: list(dial),
      ring: ring.value,
      ring_s: given(ringS),
      calls_max: given(callsMax),
      calls_per_minute: given(perMinute),
      relay: old?.relay ?? null,
    };
    // An engine of an older release knows none of these keys.
    if (numbers.value || old?.numbers) settings.numbers = list(numbers);
    if (login.value || old?.login) settings.login = login.value.trim();
    if (minutes.value || old?.outside_minutes_per_day !== undefined) {
      settings.outside_minutes_per_day = given(minutes);
    }
    const order = { settings, password: password.value || null };
    const warning = await change(overview, who, "PUT", order).finally(done);
    return warning ? `${who} is saved. ${warning}.` : `${who} is saved.`;
  });
}

/** @type {(overview: Overview, who: string) => Promise<void>} */
async function refuseIfTaken(overview, who) {
  const path = `/v1/users/${encodeURIComponent(who)}`;
  const { answers, errors } = await askAll(engines(overview), (it) =>
    ask(it.prefix + path).then(
      () => true,
      (error) => (isRefusal(error, 404) ? false : Promise.reject(error)),
    ),
  );
  if (errors.length > 0) throw new Error(errors.join("\n"));
  if (answers.some((it) => it.answer)) throw new Error(`${who} exists already.`);
}

/** @type {(overview: Overview, user: string, done: () => void) => void} */
function remove(overview, user, done) {
  const effect = h(
    "p",
    {},
    "No phone can log in as this user any more, and registrations and subscriptions end. Calls " +
      "that have begun go on.",
  );
  confirm(`Remove ${user}`, [effect, ...reach(overview)], "Remove", async () => {
    await change(overview, user, "DELETE").finally(done);
    return `${user} is removed.`;
  });
}

/** @param {string} to */
function forwardNotice(to) {
  return `A forward of all calls to ${to} is on, until this user's forward switch is turned off.`;
}

/** @param {User | undefined} user */
function forwardsOf(user) {
  const unanswered = user?.settings.forward.join(", ") ?? "";
  if (!user?.forward_all) return unanswered || "–";
  return [badge("warning", `all calls to ${user.forward_all}`), " ", unanswered];
}

/** @type {(now: () => Overview, user: User, done: () => void) => HTMLElement} */
function lockButton(now, { user, settings, forward_all }, done) {
  const locked = !settings.locked;
  const verb = locked ? "Lock" : "Unlock";
  const effect = locked
    ? "The calls that this user pays for end, and its phones can only make emergency calls."
    : "Whoever has the password can call again. If it was stolen, change it first.";
  const text = forward_all ? `${effect} ${forwardNotice(forward_all)}` : effect;
  return button(verb, () =>
    confirm(`${verb} ${user}`, [h("p", {}, text), ...reach(now())], verb, async () => {
      await change(now(), user, "PUT", { settings: { ...settings, locked } }).finally(done);
      return `${user} is ${locked ? "locked" : "unlocked"}.`;
    }),
  );
}

/** @param {Phone} phone */
function phoneLine({ agent, contact, source, transport, silent, expires_in_s }) {
  const left = span(expires_in_s * 1000);
  const where = `${source ?? contact}, ${transport ?? "udp"}, expires in ${left}`;
  return h("div", {}, agent || contact, silent && [" ", badge("warning", "silent")], note(where));
}

/** @type {(now: () => Overview, search: string, reload: () => void) => Promise<HTMLElement[]>} */
async function content(now, search, reload) {
  const overview = now();
  const [lists, found] = await Promise.all([
    listed(overview, search),
    askAll(primaries(overview), phonesAt),
  ]);
  /** @type {Map<string, Map<string, Phone>>} */
  const phones = new Map();
  for (const phone of found.answers.flatMap((it) => it.answer.phones)) {
    const user = phone.user ?? phone.contact;
    phones.set(user, (phones.get(user) ?? new Map()).set(phone.contact, phone));
  }
  const replies = lists.answers.map((it) => it.answer);
  const readOnly = may(overview, "administer")
    ? replies.find((it) => it.read_only)?.read_only
    : "changes need a token with the role administer";
  const mayChange = replies.length > 0 && !readOnly;
  const mayEnd = may(overview, "operate");
  // Without [users] anybody may register, so the registered are all the users there are.
  const names =
    replies.length > 0
      ? replies.flatMap((it) => it.users.map(({ user }) => user))
      : [...phones.keys()].filter((it) => it.includes(search));
  const shown = [...new Set(names)].sort().slice(0, USERS_MAX);
  const total = replies.length > 0 ? Math.max(...replies.map((it) => it.total)) : names.length;
  const rows = shown.map((name) => {
    const entries = replies.map((it) => it.users.find(({ user }) => user === name));
    const user = entries.find(Boolean);
    const differs = new Set(entries.map((it) => JSON.stringify(it?.settings))).size > 1;
    const own = [...(phones.get(name)?.values() ?? [])];
    /** @param {Phone} phone */
    const unregister = ({ key, contact }) =>
      button("Unregister", () =>
        end(now(), `Unregister ${contact}`, AGAIN, { key, contact }, reload),
      );
    const endAll = () => end(now(), `Disconnect ${name}`, ALL, { user: name }, reload);
    return [
      [
        h("b", {}, name),
        " ",
        differs && badge("warning", "differs between engines"),
        user && !user.has_password && badge("", "no password"),
        user?.settings.locked && badge("warning", "locked"),
      ],
      own.length > 0 ? own.map((it) => h("div", {}, phoneLine(it), mayEnd && unregister(it))) : "–",
      forwardsOf(user),
      mayEnd &&
        h(
          "div",
          { class: "buttons" },
          mayChange && user && button("Change", () => edit(now(), user, reload)),
          button("Disconnect", endAll),
          mayChange && user && lockButton(now, user, reload),
          mayChange && user && button("Remove", () => remove(now(), name, reload)),
        ),
    ];
  });
  const isPartial = found.answers.some((it) => !it.answer.isWhole);
  return [
    ...problems([
      ...absent(overview),
      ...lists.errors,
      ...found.errors,
      ...new Set(replies.flatMap((it) => it.mistakes)),
    ]),
    card(
      "Users",
      table(["User", "Phones", "Forwards to", ""], rows, "No user is found."),
      total > shown.length &&
        note(`These are the first ${shown.length} of ${count(total)}. Search to find the others.`),
      isPartial &&
        note(
          "Phones may be missing: some records are in the database, or there are too many to " +
            "read here.",
        ),
      readOnly && note(`Read only: ${readOnly}.`),
      mayChange &&
        h(
          "div",
          {},
          button("Add a user", () => edit(now(), null, reload), "primary"),
        ),
    ),
  ];
}

/** @type {Page} */
export function users(root) {
  /** @type {Overview} */
  let latest;
  let asked = 0;
  const search = h("input", {
    type: "search",
    placeholder: "Name or domain",
    "aria-label": "Name or domain",
  });
  const list = h("div", { class: "stack" }, note("Asking…"));
  const reload = async () => {
    const mine = ++asked;
    const made = await content(() => latest, search.value.trim(), reload);
    if (mine === asked) list.replaceChildren(...made);
  };
  root.append(form("search", reload, search, h("button", {}, "Search")), list);
  return (overview) => {
    latest = overview;
    if (asked === 0) reload();
  };
}
