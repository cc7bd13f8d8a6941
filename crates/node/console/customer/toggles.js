// The buttons that turn the switches of the office and of its users.

/** @import { Office, Thing } from "./types.js" */
import { confirm, say } from "../dialog.js";
import { h, reason } from "../dom.js";
import { destination, resolve, worded } from "./destinations.js";
import { inPlainWords } from "./editor.js";
import { mayChange, texts } from "./office.js";
import { save } from "./saving.js";
import { isOn, switchOf } from "./switches.js";

/** @type {(office: Office, thing: Thing) => void} */
function askForForward(office, thing) {
  const { input, read } = destination("Send all calls to", thing.fields.to, office, thing);
  confirm("Forward all calls", [input], "Turn on", async () => {
    const forward = switchOf(office, thing.name);
    try {
      const warnings = await save(office, forward, { on: true, to: read() }).finally(office.reload);
      return ["All calls are forwarded.", ...warnings].join(" ");
    } catch (error) {
      throw inPlainWords(error, office, forward);
    }
  });
}

/** @type {(office: Office, name: string, label: string) => HTMLElement} */
export function toggle(office, name, label) {
  const thing = switchOf(office, name);
  const on = isOn(office, name);
  const onclick = async () => {
    if (name.startsWith("forward.") && !on) return askForForward(office, thing);
    // A phone may have turned the switch since it was read, and the last word counts.
    const fields = { ...thing.fields, on: !on, until_ms: undefined };
    await save(office, { ...thing, etag: null, source: "directory" }, fields).then(
      (warnings) => say(warnings.join(" ")),
      (error) => say(reason(inPlainWords(error, office, thing))),
    );
    await office.reload();
  };
  const attributes = { type: "button", role: "switch", "aria-checked": String(on), onclick };
  return h("button", { ...attributes, disabled: !mayChange(office) }, label);
}

/** @type {(office: Office, user: Thing) => HTMLElement} */
export function togglesOf(office, user) {
  const teams = office.things.filter(({ fields }) =>
    texts(fields.agents ?? fields.members).some((member) => resolve(office, member) === user),
  );
  const forward = switchOf(office, `forward.${user.name}`);
  const { on, to } = forward.fields;
  return h(
    "div",
    { class: "toggles" },
    toggle(office, `dnd.${user.name}`, "Do not disturb"),
    toggle(office, forward.name, `Forward all calls${on ? ` to ${worded(office, to)}` : ""}`),
    teams.some((it) => it.fields.login) && toggle(office, `login.${user.name}`, "Logged in"),
    teams.length > 0 && toggle(office, `pause.${user.name}`, "On a break"),
  );
}
