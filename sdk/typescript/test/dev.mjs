// An author at the page of `rehome dev`. Its arguments are the page, the file that is run, and the
// admin token.

import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { launch } from "./chromium.mjs";

const [url, file, token] = process.argv.slice(2);
const browser = await launch([
  "--use-fake-device-for-media-stream",
  "--use-fake-ui-for-media-stream",
]);
const page = await browser.newPage();
page.setDefaultTimeout(60_000);
page.on("pageerror", (error) => console.log(error));
// Each microphone that is opened gives a higher tone: 900 Hz, 1200 Hz and so on.
await page.addInitScript(() => {
  const open = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
  let frequency = 600;
  navigator.mediaDevices.getUserMedia = async (wanted) => {
    await open(wanted);
    window.audio ??= new AudioContext({ sampleRate: 8000, latencyHint: "playback" });
    frequency += 300;
    const tone = new OscillatorNode(window.audio, { frequency });
    tone.start();
    return tone.connect(window.audio.createMediaStreamDestination()).stream;
  };
});

const phone = (name) => page.getByRole("form", { name });
const press = (user, name) => phone(user).getByRole("button", { name, exact: true }).click();
const shows = (user, text) => phone(user).getByText(text).waitFor();

// Without `hertz`, any sound counts.
async function listen(speaker, hertz) {
  const source = window.audio.createMediaStreamSource(speaker.srcObject);
  const ear = source.connect(new AnalyserNode(window.audio, { smoothingTimeConstant: 0 }));
  const levels = new Float32Array(ear.frequencyBinCount);
  for (let heard = 0, left = 600; heard < 4; left--) {
    if (!left) throw new Error(`${speaker.parentElement.ariaLabel} does not hear ${hertz}`);
    await new Promise((later) => setTimeout(later, 50));
    ear.getFloatFrequencyData(levels);
    const loudest = Math.max(...levels);
    const found = (levels.indexOf(loudest) * 8000) / ear.fftSize;
    if (loudest > -60 && Math.abs(found - (hertz ?? found)) < 25) heard++;
  }
}
const hears = (user, hertz) => phone(user).locator("audio").evaluate(listen, hertz);

async function reloads(version) {
  const source = readFileSync(file, "utf8");
  writeFileSync(file, source.replace("Application()", `Application(version="${version}")`));
  while (!(await (await fetch(`${url}step`)).text()).includes(version));
}

try {
  await page.goto(url);
  for (const user of ["alice", "bob", "carol"]) await shows(user, "Ready");
  await press("alice", "Call");
  await shows("alice", "Talking");
  await hears("alice");
  writeFileSync(file, readFileSync(file, "utf8").replace("Goodbye", "Farewell"));
  await reloads("second");
  await press("alice", "7");
  await shows("alice", "Ended");

  copyFileSync(new URL("../../python/examples/voice_agent.py", import.meta.url), file);
  await reloads("third");
  await press("alice", "Call");
  await shows("alice", "Talking");
  await hears("alice", 1200);
  const admin = "http://127.0.0.1:8080/v1";
  const headers = { Authorization: `Bearer ${token}` };
  const { calls } = await (await fetch(`${admin}/calls`, { headers })).json();
  const { key } = calls.find((call) => call.id);
  const body = '{"person": "bob"}';
  await fetch(`${admin}/applications/app/${key}`, { method: "POST", headers, body });
  await press("bob", "Answer");
  await shows("bob", "Talking");
  await Promise.all([hears("alice", 1500), hears("bob", 1200)]);
  await press("bob", "Hang up");
  await hears("alice", 1200);
  console.log("all was heard");
} finally {
  console.log(await page.getByRole("status").allTextContents());
  if (process.env.REHOME_TEST_KEEP) await page.screenshot({ path: "dev.png" });
  await browser.close();
}
