// A person at the page in sdk/browser-phone, as one of the real phones of the tests. Commands and
// events are those of crates/rehome/tests/phones/drivers/common.py. They become clicks, and are read
// from what the page shows. The microphone gives a tone.

import { createHash, X509Certificate } from "node:crypto";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import { plugIn } from "./speaker.mjs";

const settings = JSON.parse(process.argv[2]);
const loudspeaker = settings.speaker ? plugIn(settings.folder) : undefined;
// How a line on the page begins, and the event that it stands for.
const NEWS = {
  "Logged in": "registered",
  "Not logged in": "rejected",
  "That did not work": "failed",
  Calling: "calling",
  "Call from": "incoming",
  Ringing: "ringing",
  Talking: "talking",
  Holding: "holding",
  Held: "held",
  "The call has ended": "ended",
};
let call = 0;
const tell = (event, why) => console.log(JSON.stringify({ event, call, why }));

function read(line) {
  const event = Object.entries(NEWS).find(([words]) => line.startsWith(words))?.[1];
  if (event === "calling" || event === "incoming") call += 1;
  if (event) tell(event, line);
}

// Runs in the page.
function sitDown(frequency) {
  const audio = new AudioContext({ sampleRate: 8000, latencyHint: "playback" });
  const tone = new OscillatorNode(audio, { frequency });
  const voice = tone.connect(new GainNode(audio, { gain: 0.3 }));
  tone.start();
  navigator.mediaDevices.getUserMedia = async () =>
    voice.connect(audio.createMediaStreamDestination()).stream;
  const eyes = new MutationObserver((changes) => {
    for (const change of changes) window.read(change.addedNodes[0].textContent);
  });
  for (const line of document.querySelectorAll("[role=status]")) {
    eyes.observe(line, { childList: true });
  }
  // A browser bridges lost packets with what it played last, so one glimpse of a tone is too little.
  window.listen = async (hertz) => {
    const speaker = document.querySelector("audio");
    const source = audio.createMediaStreamSource(speaker.srcObject);
    const ear = source.connect(new AnalyserNode(audio, { smoothingTimeConstant: 0 }));
    const levels = new Float32Array(ear.frequencyBinCount);
    for (let heard = 0; heard < 5; ) {
      await new Promise((later) => setTimeout(later, 100));
      ear.getFloatFrequencyData(levels);
      const loudest = Math.max(...levels);
      const found = (levels.indexOf(loudest) * audio.sampleRate) / ear.fftSize;
      if (!speaker.paused && loudest > -40 && Math.abs(found - hertz) < 25) heard += 1;
    }
    source.disconnect();
  };
}

async function obey(page, command) {
  const press = (name) => page.getByRole("button", { name }).click();
  if (command.do === "listen") {
    if (loudspeaker) await loudspeaker.listen(command.hertz);
    else await page.evaluate((hertz) => window.listen(hertz), command.hertz);
    if (process.env.REHOME_TEST_KEEP) await page.screenshot({ path: `${settings.folder}.png` });
    tell("heard");
  } else if (command.do === "digits") {
    for (const digit of command.digits) await press(digit);
  } else {
    if (command.to) await page.getByLabel("Name or number").fill(command.to);
    await press(command.do === "refuse" ? "hang up" : command.do);
  }
}

const places = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
const executablePath = places.find(existsSync);
if (!executablePath) throw new Error("no chromium: run `cargo xtask test --only install`");
// The browser trusts the key of the test's edges.
const { publicKey } = new X509Certificate(readFileSync(settings.certificate));
const pin = createHash("sha256").update(publicKey.export({ type: "spki", format: "der" }));
const args = ["--disable-gpu", `--ignore-certificate-errors-spki-list=${pin.digest("base64")}`];
const browser = await chromium.launch({ executablePath, args, ...loudspeaker?.options });
try {
  const viewport = { width: 480, height: 560 };
  const page = await browser.newPage({ viewport, permissions: ["microphone"] });
  page.setDefaultTimeout(120_000);
  page.on("pageerror", (error) => tell("failed", error.message));
  page.on("console", (message) => console.error(message.text()));
  const log = ({ payload }) => appendFileSync(settings.log, `${new Date().toJSON()}\n${payload}\n`);
  page.on("websocket", (socket) => socket.on("framesent", log).on("framereceived", log));
  await page.exposeFunction("read", read);
  await page.goto(new URL("../../browser-phone/index.html", import.meta.url).href);
  await page.getByLabel("Address").fill(`${settings.user}@${settings.domain}`);
  await page.getByLabel("Password").fill(settings.password);
  await page.getByLabel("Edges").fill(settings.edges.join("\n"));
  await page.evaluate(sitDown, settings.tone);
  await obey(page, { do: "log in" });
  tell("ready");
  for await (const line of createInterface({ input: process.stdin })) {
    obey(page, JSON.parse(line)).catch((error) => tell("failed", error.message));
  }
} finally {
  await browser.close();
}
