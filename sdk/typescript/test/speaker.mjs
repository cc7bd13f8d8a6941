// A loudspeaker for Chromium: ALSA writes into a pipe, which is read in real time. A page can
// examine only the newest stream of a call, whereas this has all that a person would hear.

import { execFileSync } from "node:child_process";
import { constants, openSync, readSync, writeFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

const RATE = 44_100;
// The samples of 20 ms in one of two channels.
const FRAME = RATE / 50;

/**
 * Whether half of the power is at this frequency, by Goertzel's algorithm.
 * @param {Int16Array} samples
 * @param {number} hertz
 */
function hasTone(samples, hertz) {
  const factor = 2 * Math.cos((2 * Math.PI * hertz) / RATE);
  let last = 0;
  let before = 0;
  let power = 0;
  for (const sample of samples) {
    [last, before] = [sample + factor * last - before, last];
    power += sample * sample;
  }
  const ofTone = (2 * (last * last + before * before - factor * last * before)) / FRAME;
  return power > 10_000 * FRAME && ofTone > power / 2;
}

/** @param {string} path What the names of its files begin with. */
export function plugIn(path) {
  execFileSync("mkfifo", [`${path}.pcm`]);
  const device = `pcm.!default { type file; slave.pcm { type null }; file "${path}.pcm" }`;
  writeFileSync(`${path}.alsa`, device);
  const pipe = openSync(`${path}.pcm`, constants.O_RDWR | constants.O_NONBLOCK);
  const both = new Int16Array(2 * FRAME);
  let due = performance.now();
  const play = () => {
    for (; due < performance.now(); due += 20) {
      try {
        readSync(pipe, both.fill(0));
      } catch (error) {
        if (error.code !== "EAGAIN") throw error;
      }
    }
  };
  setInterval(play, 20).unref();
  const env = { ...process.env, ALSA_CONFIG_PATH: `${path}.alsa` };
  return {
    options: { env, ignoreDefaultArgs: ["--mute-audio"] },
    /** @param {number} hertz */
    async listen(hertz) {
      for (let heard = 0; heard < 10; ) {
        await pause(100, undefined, { ref: false });
        const left = both.filter((_, at) => at % 2 === 0);
        if (hasTone(left, hertz)) heard += 1;
      }
    },
  };
}
