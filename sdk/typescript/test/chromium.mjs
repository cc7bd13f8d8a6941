// Starts Chromium for a test. It looks up no names, so it reaches nothing but the page.

import { existsSync } from "node:fs";
import { delimiter, join } from "node:path";
import { chromium } from "playwright-core";

export function launch(more = [], pageHost = "127.0.0.1") {
  const places = process.env.PATH.split(delimiter).map((folder) => join(folder, "chromium"));
  const executablePath = places.find(existsSync);
  if (!executablePath) throw new Error("no chromium: run `cargo xtask test --only install`");
  const args = ["--disable-gpu", `--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE ${pageHost}`];
  return chromium.launch({ executablePath, args: [...args, ...more] });
}
