// The messages in the mailboxes of an office, to be heard and deleted.

/** @import { Office } from "./types.js" */
import { ask, isRefusal } from "../api.js";
import { confirm } from "../dialog.js";
import { badge, button, choice, h, note, problems, reason } from "../dom.js";
import { addressOf, all, separateEngines } from "./office.js";
import { listen } from "./sounds.js";

/** Each mailbox takes a request, so a larger office looks at one at a time. */
const BOXES_AT_ONCE_MAX = 50;

/** @typedef {{ id: string, from: string | null, left_ms: number, heard: boolean }} Message */

/** @param {string} user */
const boxRoute = (user) => `/v1/voicemail/${encodeURIComponent(user)}`;

/** @type {(message: Message & { user: string }, reload: () => unknown) => HTMLElement} */
function entry({ user, id, from, left_ms, heard }, reload) {
  const path = `${boxRoute(user)}/${encodeURIComponent(id)}`;
  const title = `From ${from || "an unknown caller"}`;
  const time = new Date(left_ms).toLocaleString([], { dateStyle: "medium", timeStyle: "short" });
  const mark = badge("good", "New");
  const markHeard = () => ask(`${path}/heard`, "PUT").then(() => mark.remove());
  const askToDelete = () =>
    confirm("Delete this message?", [note(`${title}, ${time}.`)], "Delete", async () => {
      await ask(path, "DELETE").finally(reload);
      return "The message is deleted.";
    });
  const about = h(
    "div",
    {},
    h("h2", {}, title, " ", !heard && mark),
    note(`For ${user} · ${time}`),
  );
  const buttons = [listen(path, markHeard), button("Delete", askToDelete)];
  const content = h("div", { class: "title" }, about, h("div", { class: "buttons" }, buttons));
  return h("section", { class: "card", "aria-label": title }, content);
}

/** @param {string} user */
async function messagesOf(user) {
  /** @type {{ messages: Message[] }} */
  const { messages } = await ask(boxRoute(user)).catch((error) => {
    // The provider has no voicemail, or this user can have no mailbox.
    if (isRefusal(error, 404)) return { messages: [] };
    throw error;
  });
  return messages.map((message) => ({ ...message, user }));
}

/** @type {(root: HTMLElement, office: Office) => void} */
export function voicemail(root, office) {
  if (separateEngines(office.operator).length > 0) {
    root.append(note("This edge passes no voicemail on. Open the console of an engine."));
    return;
  }
  const users = all(office, "user").map(({ name }) =>
    office.operator ? addressOf(office, name) : name,
  );
  /** @type {[string, string][]} */
  const options = users.map((name) => [name, `Mailbox of ${name}`]);
  if (users.length <= BOXES_AT_ONCE_MAX) options.unshift(["", "All mailboxes"]);
  const chosen = choice(options, "");
  chosen.ariaLabel = "Mailbox";
  const list = h("div", { class: "stack" });
  const reload = async () => {
    const wanted = chosen.value;
    try {
      const boxes = [];
      for (const user of wanted ? [wanted] : users) boxes.push(await messagesOf(user));
      if (wanted !== chosen.value) return;
      const messages = boxes.flat().sort((a, b) => b.left_ms - a.left_ms);
      list.replaceChildren(...messages.map((message) => entry(message, reload)));
      if (messages.length === 0) list.append(h("p", { class: "card note" }, "No messages."));
    } catch (error) {
      list.replaceChildren(...problems([reason(error)]));
    }
  };
  chosen.onchange = reload;
  const tools = h("div", { class: "buttons" }, chosen, button("Refresh", reload));
  root.append(h("div", { class: "heading" }, h("h1", {}, "Voicemail"), tools), list);
  reload();
}
