// Starts the console: asks for the overview every second, and shows the page that the URL names.

/** @import { Overview, Page } from "./types.js" */
import { ask, forgetToken, hasToken, isRefusal, setToken, signOut } from "./api.js";
import { calls } from "./calls.js";
import { remember } from "./charts.js";
import { customerConsole, offices, ofOwnOffice } from "./customer/main.js";
import { button, card, field, form, h, note, part, reason, show, span } from "./dom.js";
import { machines } from "./machines.js";
import { overview } from "./overview.js";
import { story } from "./story.js";
import { trunks } from "./trunks.js";

const EVERY_MS = 1000;
/** Numbers that are older than this are marked, even while a request is still open. */
const STALE_MS = 5000;
const OF_OFFICES = {
  offices,
  users: ofOwnOffice("users"),
  routes: ofOwnOffice("routes"),
  trunks,
  tokens: ofOwnOffice("tokens"),
};
/** @type {Map<string, Page>} */
const PAGES = new Map(Object.entries({ overview, calls, ...OF_OFFICES, machines }));

/** @type {Overview | undefined} */
let latest;
let heardAt = 0;
let trouble = "";
/** @type {((overview: Overview) => void) | undefined} */
let update;

function open() {
  const [wanted = "", ...rest] = location.hash.slice(1).split("/");
  const argument = rest.join("/");
  const name = PAGES.has(wanted) ? wanted : "overview";
  const links = [...PAGES.keys()].map((it) =>
    h("a", { href: `#${it}`, "aria-current": it === name && "page" }, it),
  );
  show(part("nav"), links);
  document.body.classList.toggle("customer", name in OF_OFFICES);
  const root = h("div", { class: "stack" });
  part("#page").replaceChildren(root);
  const isStory = name === "calls" && /^[0-9a-f]{32}$/.test(argument);
  update = (isStory ? story : PAGES.get(name))?.(root, argument);
  if (latest) update?.(latest);
  frame();
}

/** What every page shows: whether the numbers are new, and the alarm. */
function frame() {
  const age = Date.now() - heardAt;
  const isStale = latest !== undefined && (trouble !== "" || age > STALE_MS);
  part("#page").classList.toggle("stale", isStale);
  document.title = `${isStale ? "No answer" : (latest?.headline ?? "Console")} · Rehome`;
  const isElsewhere = !part("nav a[aria-current]")?.matches("[href='#overview']");
  let notice;
  if (isStale || trouble) {
    const since = latest ? ` What you see is ${span(age)} old.` : "";
    const text = `${trouble || `${location.host} is slow to answer.`}${since}`;
    notice = h("p", { class: "strip alarm" }, text);
  } else if (latest && latest.level !== "good" && isElsewhere) {
    notice = h("a", { class: `strip ${latest.level}`, href: "#overview" }, latest.headline);
  }
  show(part("#notice"), notice);
  const role = latest?.route ? "edge" : `site ${latest?.sites[0]?.site}`;
  const who = latest?.deployment ? `host ${latest.deployment.seen_from}` : role;
  show(
    part("#where"),
    latest && [
      h("span", {}, `${who} · ${latest.address}`),
      hasToken() && h("span", {}, `role: ${latest.token_role}`),
      hasToken() && button("Sign out", signOut, "quiet"),
    ],
  );
}

/** @returns {Promise<void>} */
function signIn() {
  const wasWrong = hasToken();
  forgetToken();
  [latest, update, trouble] = [undefined, undefined, ""];
  window.onhashchange = null;
  show(part("nav"));
  frame();
  return new Promise((resolve) => {
    const input = h("input", {
      type: "password",
      required: true,
      autocomplete: "current-password",
    });
    const submit = () => resolve(setToken(input.value.trim()));
    const content = card(
      "Sign in",
      h("p", {}, "Enter the token that your provider has given you."),
      note(
        ["For operators: at a host of ", h("code", {}, "rehome init"), ", the token is in "],
        [h("code", {}, "/var/lib/rehome/host/admin.token"), ". Elsewhere, run "],
        [h("code", {}, "sudo rehome admin-token"), " on the machine of this process. Add "],
        [h("code", {}, "--admin"), " with its address, unless that is 127.0.0.1:8080."],
      ),
      field("Token", input),
      wasWrong && h("p", { class: "strip alarm", role: "alert" }, "That token is wrong."),
      h("button", { class: "primary" }, "Sign in"),
    );
    part("#page").replaceChildren(form("sign-in", submit, content));
    input.focus();
  });
}

const framing = setInterval(frame, EVERY_MS);
for (;;) {
  try {
    const { tenant } = latest ? { tenant: null } : await ask("/v1/token");
    if (tenant) {
      clearInterval(framing);
      customerConsole(tenant);
      break;
    }
    latest = /** @type {Overview} */ (await ask("/v1/overview"));
    [heardAt, trouble] = [Date.now(), ""];
    remember(latest);
    window.onhashchange = open;
    if (update) update(latest);
    else open();
  } catch (error) {
    if (isRefusal(error, 401)) {
      await signIn();
      continue;
    }
    trouble = reason(error);
  }
  frame();
  await new Promise((resolve) => setTimeout(resolve, EVERY_MS));
}
