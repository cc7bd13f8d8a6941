// Plays, uploads and picks sounds.

/** @import { Maker, Office } from "./types.js" */
import { ask, fetchSound, route } from "../api.js";
import { confirm, say } from "../dialog.js";
import { button, choice, field, h, reason } from "../dom.js";
import { PLAIN } from "./controls.js";
import { all, find, pathOf, texts } from "./office.js";

const RATE = 16_000;
const HEAD_BYTES = 44;

/** @type {(office: Office, name: string) => string} */
export const soundRoute = (office, name) =>
  `${route(pathOf(office, { kind: "prompt", name }))}/sound`;

/**
 * The name of an object, from whatever was typed for it.
 * @param {string} typed
 */
export const nameFrom = (typed) =>
  typed
    .normalize()
    .replace(/[^\p{L}\p{N}_]+/gu, " ")
    .trim()
    .replaceAll(" ", "-");

/**
 * A button that turns into a player. The sound is fetched first, because a player sends no token.
 * @type {(path: string | (() => Promise<string>), played?: () => unknown) => HTMLElement}
 */
export function listen(path, played) {
  const play = async (/** @type {Event} */ event) => {
    // The page may have given this handler to a button that it had before.
    const offer = /** @type {Element} */ (event.currentTarget);
    const src = URL.createObjectURL(
      await fetchSound(typeof path === "string" ? path : await path()),
    );
    for (const other of document.querySelectorAll("audio")) other.pause();
    offer.replaceWith(h("audio", { controls: true, autoplay: true, src }));
    await played?.();
  };
  const onclick = (/** @type {Event} */ event) => play(event).catch((error) => say(reason(error)));
  return h("button", { type: "button", onclick }, "Listen");
}

/**
 * Browsers read more formats than the server, and more kinds of M4A, so they make a WAV of those.
 * @param {File} file
 */
async function playable(file) {
  if (/\.(wav|mp3)$/i.test(file.name)) return file;
  const decoding = new OfflineAudioContext(1, 1, RATE).decodeAudioData(await file.arrayBuffer());
  const sound = await decoding.catch(() => {
    throw new Error("This file is no sound that can be played. Save it as MP3 or WAV.");
  });
  const samples = Int16Array.from(
    sound.getChannelData(0),
    (sample) => Math.max(-1, Math.min(1, sample)) * 0x7fff,
  );
  const riff = ["RIFF", Uint32Array.of(HEAD_BYTES - 8 + samples.byteLength), "WAVE"];
  const monoPcm = [Uint16Array.of(1, 1), Uint32Array.of(RATE, 2 * RATE), Uint16Array.of(2, 16)];
  const format = ["fmt ", Uint32Array.of(16), ...monoPcm];
  return new Blob([...riff, ...format, "data", Uint32Array.of(samples.byteLength), samples]);
}

/**
 * Asks for a new greeting, or with `replaced` for another sound of that one.
 * @type {(office: Office, replaced: string, done?: (name: string) => void) => void}
 */
export function upload(office, replaced, done) {
  const file = h("input", { type: "file", required: true, accept: "audio/*,.wav,.mp3,.m4a" });
  const typed = h("input", { ...PLAIN, required: true, maxlength: 40 });
  file.onchange = () => {
    typed.value ||= nameFrom(file.files?.[0]?.name.replace(/\.\w+$/, "").slice(0, 40) ?? "");
  };
  const content = [field("Sound file", file), !replaced && field("Name", typed)];
  confirm(replaced ? `Replace ${replaced}` : "Add a greeting", content, "Upload", async () => {
    const name = replaced || nameFrom(typed.value);
    const chosen = file.files?.[0];
    if (!chosen || !name) throw new Error("Choose a file, and give it a name.");
    if (!replaced && find(office, "prompt", name)) throw new Error(`${name} exists already.`);
    await ask(soundRoute(office, name), "PUT", await playable(chosen));
    await office.reload();
    done?.(name);
    return `The greeting ${name} is uploaded.`;
  });
}

/** @param {unknown} sounds */
export const wordedSound = (sounds) =>
  texts(sounds)
    .map((it) => (it.startsWith("prompt:") ? it.slice("prompt:".length) : "a preset sound"))
    .join(", then ");

/** @type {(absent: string) => Maker} `absent` says what is heard if nothing is chosen. */
export const sound = (absent) => (label, old, office) => {
  const select = choice([["", absent]], "");
  /** @type {(value: string, text: string) => void} */
  const offer = (value, text) => select.append(h("option", { value }, text));
  for (const { name } of all(office, "prompt")) offer(`prompt:${name}`, name);
  const player = h("span");
  const offerPlayer = () => {
    const name = select.value.replace("prompt:", "");
    player.replaceChildren(find(office, "prompt", name) ? listen(soundRoute(office, name)) : "");
  };
  /** @type {(value: string, text: string) => void} */
  const choose = (value, text) => {
    if (![...select.options].some((it) => it.value === value)) offer(value, text);
    select.value = value;
    offerPlayer();
  };
  choose(texts(old).join(), wordedSound(old));
  select.onchange = offerPlayer;
  const add = button("Upload …", () => upload(office, "", (it) => choose(`prompt:${it}`, it)));
  const input = h("div", { class: "row sound" }, field(label, select), player, add);
  return { input, read: () => select.value || undefined };
};
