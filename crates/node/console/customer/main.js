// The console for the token of a tenant: one office, for somebody who has not read the manual.

/** @import { Child } from "../dom.js" */
/** @import { Office } from "./types.js" */
import { isRefusal, signOut } from "../api.js";
import { button, h, part, problems, reason, show } from "../dom.js";
import { queueFigures } from "../queues.js";
import { conversations } from "../recent.js";
import { list } from "./lists.js";
import { map } from "./map.js";
import { all, read } from "./office.js";
import { EMERGENCY, isOn } from "./switches.js";
import { voicemail } from "./voicemail.js";

/** Phones turn switches too, and the office opens and closes. */
const EVERY_MS = 15_000;
const CALL_BACK =
  "Somebody here has made an emergency call. For an hour, calls to the number that it showed ring that phone first, so that the emergency service can call back.";
const SUSPENDED = "Your provider has suspended this office. Only emergency calls can be made.";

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
    show(figures, await queueFigures(office.domain).catch((error) => problems([reason(error)])));
  };
}

/** @type {(root: HTMLElement, office: Office, argument: string) => void} */
function calls(root, _office, argument) {
  const content = h("div", { class: "stack" });
  root.append(h("h1", {}, "Calls"), content);
  conversations(content, argument);
}

/** @type {[string, string, View][]} */
const PAGES = [
  ["numbers", "Numbers", drawn(map)],
  ["users", "Users", listed("user")],
  ["hours", "Opening hours", listed("schedule", "switch")],
  ["menus", "Menus", listed("menu")],
  ["greetings", "Greetings", listed("prompt")],
  ["groups", "Groups", listed("group")],
  ["queues", "Queues", queues],
  ["voicemail", "Voicemail", voicemail],
  ["calls", "Calls", calls],
  ["more", "More", listed("tenant", "parking", "room")],
];

/** @param {Office} office */
function open(office) {
  const [wanted = "", argument = ""] = location.hash.slice(1).split("/");
  const [name, title, view] = PAGES.find(([it]) => it === wanted) ?? PAGES[0] ?? [];
  const links = PAGES.map(([it, text]) =>
    h("a", { href: `#${it}`, "aria-current": it === name && "page" }, text),
  );
  show(part("nav"), links);
  document.title = `${title} · ${office.domain}`;
  const root = h("div", { class: "stack" });
  part("#page").replaceChildren(root);
  const update = view?.(root, office, argument);
  return () => typeof update === "function" && update();
}

/** @param {string} domain */
export function customerConsole(domain) {
  let asked = 0;
  let shown = 0;
  /** @type {(() => unknown) | undefined} */
  let update;
  const reload = async () => {
    const mine = ++asked;
    try {
      const state = await read(domain);
      if (mine < shown) return;
      shown = mine;
      Object.assign(office, state);
      const notices = office.settings.suspended ? [SUSPENDED] : [];
      if (isOn(office, EMERGENCY)) notices.push(CALL_BACK);
      show(part("#notice"), problems(notices));
      update ??= open(office);
      update();
    } catch (error) {
      if (isRefusal(error, 401)) signOut();
      show(part("#notice"), problems([`${reason(error)} What you see may be out of date.`]));
    }
  };
  /** @type {Office} */
  const office = { domain, settings: {}, things: [], reload };
  document.body.classList.add("customer");
  part(".brand").lastChild?.replaceWith(domain);
  show(part("#where"), button("Sign out", signOut, "quiet"));
  show(part("#page"));
  window.onhashchange = () => {
    update &&= open(office);
    update?.();
  };
  setInterval(() => {
    const isPlaying = [...document.querySelectorAll("audio")].some((audio) => !audio.paused);
    if (!document.hidden && !isPlaying) reload();
  }, EVERY_MS);
  reload();
}
