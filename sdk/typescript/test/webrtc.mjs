// The sound of a phone in a browser, for the end-to-end tests, which do its SIP. It sends a tone of
// 1000 Hz. Each line of standard input is a command as JSON, whose result is printed after "> ".

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

// Runs in the page.
async function phone() {
  // Only a page that may use the microphone gets to see the loopback interface.
  const microphone = await navigator.mediaDevices.getUserMedia({ audio: true });
  microphone.getTracks()[0].stop();
  const audio = new AudioContext({ sampleRate: 8000 });
  const tone = new OscillatorNode(audio, { frequency: 1000 });
  const mouth = audio.createMediaStreamDestination();
  tone.connect(new GainNode(audio, { gain: 0.3 })).connect(mouth);
  tone.start();
  const ear = new AnalyserNode(audio, { smoothingTimeConstant: 0 });
  const speaker = new Audio();
  let peer;
  const describe = async () => {
    await peer.setLocalDescription();
    // SIP has no way for candidates that come later.
    while (!peer.localDescription.sdp.includes("a=candidate")) {
      await new Promise((found) => peer.addEventListener("icecandidate", found, { once: true }));
    }
    return peer.localDescription.sdp;
  };
  return {
    begin() {
      peer?.close();
      peer = new RTCPeerConnection();
      peer.addTrack(mouth.stream.getTracks()[0]);
      peer.ontrack = ({ track }) => {
        // Chromium decodes only what an element plays.
        speaker.srcObject = new MediaStream([track]);
        speaker.play();
        audio.createMediaStreamSource(speaker.srcObject).connect(ear);
      };
    },
    offer: describe,
    answered: (sdp) => peer.setRemoteDescription({ type: "answer", sdp }),
    offered: (sdp) => peer.setRemoteDescription({ type: "offer", sdp }).then(describe),
    // The loudest frequency, to the nearest 100 Hz.
    hears() {
      const levels = new Float32Array(ear.frequencyBinCount);
      ear.getFloatFrequencyData(levels);
      const loudest = Math.max(...levels);
      const hertz = (levels.indexOf(loudest) * audio.sampleRate) / ear.fftSize;
      return loudest > -50 ? Math.round(hertz / 100) * 100 : 0;
    },
  };
}

const places = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
const executablePath = places.find(existsSync);
if (!executablePath) throw new Error("no chromium: run `cargo xtask test --only install`");
const args = [
  "--disable-gpu",
  "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
  "--disable-features=WebRtcHideLocalIpsWithMdns",
  "--allow-loopback-in-peer-connection",
  "--use-fake-device-for-media-stream",
  "--use-fake-ui-for-media-stream",
  "--autoplay-policy=no-user-gesture-required",
];
const browser = await chromium.launch({ executablePath, args, handleSIGTERM: false });
process.on("SIGTERM", () => browser.close().then(() => process.exit()));
try {
  const page = await browser.newPage();
  // A file is a secure context, which a microphone needs.
  await page.goto(import.meta.url, { timeout: 120_000 });
  const handle = await page.evaluateHandle(phone);
  for await (const line of createInterface({ input: process.stdin })) {
    const result = await handle.evaluate((it, [name, sdp]) => it[name](sdp), JSON.parse(line));
    console.log(`> ${JSON.stringify(result ?? null)}`);
  }
} finally {
  await browser.close();
}
