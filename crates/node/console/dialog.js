// The dialog in which every change is previewed and confirmed, and the line that reports it.

/** @import { Child } from "./dom.js" */
import { button, form, h, reason } from "./dom.js";

/** A line with warnings stays for as long as it takes to read. */
const LETTER_MS = 80;

let fading = 0;

/** @param {string} text */
export function say(text) {
  const line = document.getElementById("said");
  line?.replaceChildren(text);
  clearTimeout(fading);
  fading = setTimeout(() => line?.replaceChildren(), Math.max(6000, text.length * LETTER_MS));
}

/**
 * Nothing happens until the button named `verb` is pressed. A refusal keeps the dialog open.
 * @param {string} title
 * @param {Child[]} content
 * @param {string} verb
 * @param {() => Promise<string | null>} act Says what was done. Null keeps the dialog open.
 */
export function confirm(title, content, verb, act) {
  const error = h("p", { class: "strip alarm", role: "alert" });
  const cancel = button("Cancel", () => dialog.close());
  const go = h("button", { class: "primary" }, verb);
  const submit = async () => {
    go.disabled = true;
    error.replaceChildren();
    try {
      const done = await act();
      if (done !== null) {
        say(done);
        dialog.close();
      }
    } catch (refusal) {
      error.replaceChildren(reason(refusal));
      error.scrollIntoView({ block: "center" });
      // Escape may have closed the dialog meanwhile, and a failure must not go unseen.
      if (!dialog.open) say(reason(refusal));
    }
    go.disabled = false;
  };
  const footer = h("footer", {}, cancel, go);
  /** @type {HTMLDialogElement} */
  const dialog = h(
    "dialog",
    { "aria-label": title, onclose: () => dialog.remove() },
    form("", submit, h("h2", {}, title), content, error, footer),
  );
  document.body.append(dialog);
  dialog.showModal();
  // A second press of Enter must not give the order unread.
  if (!dialog.querySelector("input, select")) cancel.focus();
  return dialog;
}

/** @type {(title: string, content: Child[], verb: string) => Promise<boolean>} */
export const agree = (title, content, verb) =>
  new Promise((resolve) => {
    const dialog = confirm(title, content, verb, async () => {
      resolve(true);
      return "";
    });
    dialog.addEventListener("close", () => resolve(false));
  });

/** @type {(title: string, content: Child[]) => Promise<unknown>} Shows what cannot be cancelled. */
export function inform(title, content) {
  const dialog = confirm(title, content, "Done", async () => "");
  dialog.querySelector("footer button")?.remove();
  return new Promise((resolve) => dialog.addEventListener("close", resolve));
}
