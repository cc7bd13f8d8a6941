// The history of an office: who has changed what.

/** @import { ObjectChange } from "../types.js" */
/** @import { Office } from "./types.js" */
import { route } from "../api.js";
import { badge, card, h, table } from "../dom.js";
import { get } from "./office.js";

const CHANGES = 50;

/** @param {ObjectChange} change */
function told({ path, at_ms, by, source, before, after, secrets, overruled }) {
  const lines = secrets.map((name) => `${name}: not shown`);
  for (const name of Object.keys({ ...before, ...after })) {
    const old = JSON.stringify(before?.[name]) ?? "–";
    const now = JSON.stringify(after?.[name]) ?? "–";
    if (old !== now) lines.push(`${name}: ${old} → ${now}`);
  }
  const what = [
    overruled && badge("warning", "overruled"),
    !before && badge("", "made"),
    !after && badge("", "removed"),
    source === "file" && badge("", "in the file"),
    ...lines.map((line) => h("div", {}, line)),
  ];
  const object = path.split("/").slice(1).join("/") || "settings";
  return [new Date(at_ms).toLocaleString(), by, object, what];
}

/** @param {Office} office */
export async function lastChanges(office) {
  /** @type {{ changes: ObjectChange[] }} */
  const { changes } = await get(office, `${route(office.domain)}/changes?limit=${CHANGES}`);
  return card("Last changes", table(["When", "Who", "Object", "What"], changes.map(told)));
}
