// The history of an office: who has changed what, and the way back.

/** @import { Child } from "../dom.js" */
/** @import { ObjectChange, UndoReply } from "../types.js" */
/** @import { Office } from "./types.js" */
import { ask, route } from "../api.js";
import { confirm, inform, say } from "../dialog.js";
import { badge, button, card, h, note, problems, reason, table } from "../dom.js";
import { get, mayChange } from "./office.js";

const CHANGES = 50;
const WORDS = {
  undo: { verb: "Undo", said: "Undone.", more: "The command `rehome undo` takes --also." },
  restore: {
    verb: "Restore",
    said: "Restored.",
    more: "At a host, `rehome restore --only` takes --also, and brings sounds back too.",
  },
};

/** @param {ObjectChange} change */
const objectOf = ({ path }) => path.split("/").slice(1).join("/") || "settings";

/** @param {ObjectChange} change */
function details({ source, before, after, secrets, overruled }) {
  const lines = secrets.map((name) => `${name}: not shown`);
  for (const name of Object.keys({ ...before, ...after })) {
    const old = JSON.stringify(before?.[name]) ?? "–";
    const now = JSON.stringify(after?.[name]) ?? "–";
    if (old !== now) lines.push(`${name}: ${old} → ${now}`);
  }
  return [
    overruled && badge("warning", "overruled"),
    !before && badge("", "made"),
    !after && badge("", "removed"),
    source === "file" && badge("", "in the file"),
    ...lines.map((line) => h("div", {}, line)),
  ];
}

/**
 * Shows what an undo or a restore would do, and then has exactly that done.
 * @param {Office} office
 * @param {string} title
 * @param {"undo" | "restore"} way
 * @param {object} order
 */
export async function goBack(office, title, way, order) {
  const { verb, said, more } = WORDS[way];
  /** @type {UndoReply} */
  const trial = await ask(`/v1/${way}?dry_run=true`, "POST", order);
  const notes = problems([...trial.left, ...trial.warnings]);
  if (trial.left.length > 0) notes.push(note(more));
  if (trial.changes.length === 0) return inform(title, [note("Nothing would change."), ...notes]);
  const rows = trial.changes.map((change) => [objectOf(change), details(change)]);
  return confirm(title, [table(["Object", "Would be"], rows), ...notes], verb, async () => {
    /** @type {UndoReply} */
    const done = await ask(`/v1/${way}`, "POST", { ...order, plan: trial.plan });
    office.reload();
    return [said, ...done.warnings.filter((it) => !trial.warnings.includes(it))].join(" ");
  });
}

/** @type {(office: Office, change: ObjectChange) => Child[]} */
function waysBack(office, change) {
  if (!mayChange(office) || change.source === "file" || change.overruled) return [];
  /** @type {(title: string, order: object) => () => unknown} */
  const offer = (title, order) => () =>
    goBack(office, title, "undo", order).catch((error) => say(reason(error)));
  // Only an undo that names a switch turns it.
  const path = change.path.split("/")[1] === "switches" ? change.path : office.domain;
  const later = { path: office.domain, since_ms: change.at_ms };
  return [
    button("Undo", offer("Undo this change", { path, change: change.etag })),
    " ",
    button("Undo all since", offer("Undo this change and all later ones", later)),
  ];
}

/** @param {Office} office */
export async function lastChanges(office) {
  /** @type {{ changes: ObjectChange[] }} */
  const { changes } = await get(office, `${route(office.domain)}/changes?limit=${CHANGES}`);
  const rows = changes.map((change) => [
    new Date(change.at_ms).toLocaleString(),
    change.by,
    objectOf(change),
    details(change),
    waysBack(office, change),
  ]);
  return card("Last changes", table(["When", "Who", "Object", "What", ""], rows));
}
