// Brings an office back from the archive of `rehome save`. The browser takes that office out of the
// archive, and sends nothing else of it.

/** @import { Office } from "./types.js" */
import { say } from "../dialog.js";
import { card, field, form, h, note, reason } from "../dom.js";
import { goBack } from "./changes.js";
import { PLAIN } from "./controls.js";

/** A tar archive has a header of this size before each entry, and fills entries up to it. */
const BLOCK = 512;
/** The entry with the sum has two blocks, and two empty ones follow it. */
const SUM_FROM_END = 4 * BLOCK;
/** The offices are among so many first entries. */
const FIRST_ENTRIES = 3;

/** @type {(archive: Blob, at: number) => Promise<{ name: string, content: Blob }>} */
async function entryAt(archive, at) {
  const name = await archive.slice(at, at + 100).text();
  const size = Number.parseInt(await archive.slice(at + 124, at + 136).text(), 8) || 0;
  return { name: name.split("\0")[0] ?? "", content: archive.slice(at + BLOCK, at + BLOCK + size) };
}

/** @type {(archive: File) => Promise<Map<string, Blob>>} */
async function firstEntries(archive) {
  const entries = new Map();
  let at = 0;
  for (let count = 0; count < FIRST_ENTRIES; count++) {
    const { name, content } = await entryAt(archive, at);
    entries.set(name, content);
    at += BLOCK + Math.ceil(content.size / BLOCK) * BLOCK;
  }
  return entries;
}

/** @type {(archive: File, domain: string) => Promise<{ madeAt: Date, saved: object }>} */
async function savedOffice(archive, domain) {
  const entries = await firstEntries(archive);
  const head = entries.get("backup.json");
  if (!head) throw new Error(`${archive.name} is no archive of \`rehome save\`.`);
  const last = await entryAt(archive, archive.size - SUM_FROM_END);
  if (last.name !== "SHA256") throw new Error(`${archive.name} is cut short. Copy it again.`);
  const lines = (await entries.get("offices.jsonl")?.text())?.split("\n") ?? [];
  const line = lines.find((it) => it.startsWith(`{"office":${JSON.stringify(domain)},`));
  if (!line) throw new Error(`${archive.name} does not have this office.`);
  const madeAt = new Date(JSON.parse(await head.text()).made_at_s * 1000);
  return { madeAt, saved: JSON.parse(line) };
}

/** @param {Office} office */
export function restoreCard(office) {
  const file = h("input", { type: "file", required: true });
  const only = h("input", { ...PLAIN, placeholder: "menus/main" });
  const restore = async () => {
    const archive = file.files?.[0];
    if (!archive) return;
    const { madeAt, saved } = await savedOffice(archive, office.domain);
    const path = [office.domain, only.value.trim()].filter(Boolean).join("/");
    const title = `Restore from the backup of ${madeAt.toLocaleString()}`;
    await goBack(office, title, "restore", { path, saved });
  };
  return card(
    "Restore from a backup",
    note("You see first what would change. Objects that are newer than the backup stay."),
    form(
      "stack",
      () => restore().catch((error) => say(reason(error))),
      field("Archive of rehome save", file),
      field("Only this kind or object", only),
      h("div", {}, h("button", {}, "Compare")),
    ),
  );
}
