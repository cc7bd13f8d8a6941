// The pages of one office, for somebody who has not read the manual. A tenant's token opens its
// own, and the operator opens any, with more pages and fields.

/** @import { Child } from "../dom.js" */
/** @import { Page } from "../types.js" */
/** @import { Office } from "./types.js" */
import { isRefusal, signOut } from "../api.js";
import { button, form, h, note, part, problems, reason, show } from "../dom.js";
import { queueFigures } from "../queues.js";
import { restoreCard } from "./backup.js";
import { calls } from "./calls.js";
import { lastChanges } from "./changes.js";
import { list } from "./lists.js";
import { map } from "./map.js";
import { all, emptyOffice, mayChange, OWN, read, tenantOf } from "./office.js";
import { registrationsInDetail } from "./phones.js";
import { unnamedToken } from "./stopping.js";
import { EMERGENCY, isOn } from "./switches.js";
import { tenants } from "./tenants.js";
import { voicemail } from "./voicemail.js";

/** Phones turn switches too, and the office opens and closes. */
const EVERY_MS = 15_000;
const CALL_BACK =
  "Somebody here has made an emergency call. For an hour, calls to the number that it showed ring that phone first, so that the emergency service can call back.";
const SUSPENDED = "The provider has suspended this office. Only emergency calls can be made.";

/**
 * A page fills its root, and may return what keeps it up to date.
 * @typedef {(root: HTMLElement, office: Office, argument: string) => unknown} View
 */

/** @type {(draw: (office: Office) => Child[]) => View} */
const drawn = (draw) => (root, office) => () => show(root, draw(office));

/** @type {(...kinds: string[]) => View} */
const listed = (...kinds) => drawn((office) => kinds.flatMap((kind) => list(office, kind)));

/** @type {View} */
function queues(root, office) {
  const cards = h("div", { class: "stack" });
  const figures = h("div", { class: "stack" });
  root.append(cards, figures);
  return async () => {
    show(cards, list(office, "queue"));
    if (all(office, "queue").length === 0) return show(figures);
    show(figures, await queueFigures(tenantOf(office)).catch((error) => problems([reason(error)])));
  };
}

/** @type {View} */
function users(root, office) {
  const hint = "Name of a user";
  const typed = h("input", {
    type: "search",
    placeholder: hint,
    "aria-label": hint,
    value: office.search,
  });
  const search = () => {
    office.search = typed.value.trim().toLowerCase();
    office.reload();
  };
  const top = h("div", {});
  const cards = h("div", { class: "stack" });
  root.append(top, form("search", search, typed, h("button", {}, "Search")), cards);
  if (office.operator) root.append(registrationsInDetail(office));
  return () => {
    const [heading, ...rest] = list(office, "user");
    show(top, heading);
    show(cards, rest);
  };
}

/** @type {View} */
function history(root, office) {
  const changes = h("div", { class: "stack" });
  root.append(h("h1", {}, "History"), changes);
  if (mayChange(office)) root.append(restoreCard(office));
  return async () =>
    show(changes, await lastChanges(office).catch((error) => problems([reason(error)])));
}

/** @type {[string, string, View][]} */
const PAGES = [
  ["numbers", "Numbers", drawn(map)],
  ["users", "Users", users],
  ["hours", "Opening hours", listed("schedule", "switch")],
  ["menus", "Menus", listed("menu")],
  ["greetings", "Greetings", listed("prompt")],
  ["groups", "Groups", listed("group")],
  ["queues", "Queues", queues],
  ["voicemail", "Voicemail", voicemail],
  ["calls", "Calls", calls],
  ["more", "Settings", listed("tenant", "parking", "room")],
];

/** @type {typeof PAGES} */
const OPERATORS_PAGES = [
  ...PAGES,
  ["routes", "Routes", listed("route")],
  ["trunks", "Trunks", listed("trunk")],
  ["tokens", "Tokens", drawn((office) => [...list(office, "token"), unnamedToken(office)])],
  ["history", "History", history],
];

/** @param {Office} office */
const nameOf = (office) =>
  String(office.settings.display_name ?? tenantOf(office) ?? "Your own office");

/** @type {(pages: typeof PAGES, prefix: string, current: string) => HTMLElement[]} */
const links = (pages, prefix, current) =>
  pages.map(([it, text]) =>
    h("a", { href: prefix + it, "aria-current": it === current && "page" }, text),
  );

/**
 * An office that is read again and again, for as long as its `notice` is on the screen.
 * @type {(domain: string, notice: HTMLElement, draw: () => void) => Office}
 */
function watched(domain, notice, draw) {
  let asked = 0;
  let shown = 0;
  const office = emptyOffice(domain, null, async () => {
    const mine = ++asked;
    try {
      const state = await read(office);
      if (mine < shown || !notice.isConnected) return;
      shown = mine;
      Object.assign(office, state);
      const notices = office.settings.suspended ? [SUSPENDED] : [];
      if (isOn(office, EMERGENCY)) notices.push(CALL_BACK);
      show(notice, problems([...notices, ...office.gaps]));
      draw();
    } catch (error) {
      if (isRefusal(error, 401)) signOut();
      show(notice, problems([`${reason(error)}\nWhat you see may be out of date.`]));
    }
  });
  const timer = setInterval(() => {
    if (!notice.isConnected) return clearInterval(timer);
    const isPlaying = [...document.querySelectorAll("audio")].some((audio) => !audio.paused);
    if (!document.hidden && !isPlaying) office.reload();
  }, EVERY_MS);
  return office;
}

/**
 * Opens a page, and returns what brings it up to date.
 * @type {(place: HTMLElement, office: Office, name: string, argument: string) => () => unknown}
 */
function open(place, office, name, argument) {
  const pages = office.operator ? OPERATORS_PAGES : PAGES;
  const view = pages.find(([it]) => it === name)?.[2] ?? drawn(map);
  const root = h("div", { class: "stack" });
  place.replaceChildren(root);
  const update = view(root, office, argument);
  return () => typeof update === "function" && update();
}

/**
 * @type {(root: HTMLElement, path: string, head: (office: Office) => Child[]) => ReturnType<Page>}
 */
function forOperator(root, path, head) {
  const [domain = OWN, name = "", argument = ""] = path.split("/");
  const top = h("div", { class: "office" });
  const notice = h("div", { class: "stack" });
  const place = h("div", {}, note("Asking…"));
  root.append(top, notice, place);
  /** @type {(() => unknown) | undefined} */
  let update;
  const office = watched(domain, notice, () => {
    show(top, head(office));
    update ??= open(place, office, name, argument);
    update();
  });
  show(top, head(office));
  return (overview) => {
    const isFirst = !office.operator;
    office.operator = overview;
    if (isFirst) office.reload();
  };
}

/** @type {Page} The operator's list of offices, or for `DOMAIN/PAGE` a page of one of them. */
export function offices(root, path) {
  if (!path) return tenants(root, "");
  const [domain, name = "numbers"] = path.split("/");
  const pages = () => links(OPERATORS_PAGES, `#offices/${domain}/`, name);
  return forOperator(root, path, (office) => [
    h(
      "p",
      {},
      h("b", {}, nameOf(office)),
      " ",
      h("small", {}, office.phones.domain !== nameOf(office) && office.phones.domain),
    ),
    h("nav", { class: "pages", "aria-label": "Office" }, pages()),
  ]);
}

/** @type {(name: string) => Page} One page of the operator's own office. */
export const ofOwnOffice = (name) => (root) =>
  forOperator(root, `${OWN}/${name}`, () => [
    note(
      `These are your own ${name}. Each customer has its own under `,
      h("a", { href: "#offices" }, "Offices"),
      ".",
    ),
  ]);

/** @param {string} domain */
export function customerConsole(domain) {
  /** @type {(() => unknown) | undefined} */
  let update;
  const turn = () => {
    const [wanted, argument = ""] = location.hash.slice(1).split("/");
    const [name = "", title] = PAGES.find(([it]) => it === wanted) ?? PAGES[0] ?? [];
    show(part("nav"), links(PAGES, "#", name));
    document.title = `${title} · ${nameOf(office)}`;
    return open(part("#page"), office, name, argument);
  };
  const office = watched(domain, part("#notice"), () => {
    part(".brand").lastChild?.replaceWith(nameOf(office));
    update ??= turn();
    update();
  });
  document.body.classList.add("customer");
  part("nav").classList.add("pages");
  show(part("#where"), button("Sign out", signOut, "quiet"));
  show(part("#page"));
  window.onhashchange = () => {
    update &&= turn();
    update?.();
  };
  office.reload();
}
