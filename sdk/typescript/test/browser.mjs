// A person at the page of click to call, for the end-to-end tests: calls, is refused, calls again,
// and hangs up when a line comes on standard input. Prints each status that it has waited for.

import { once } from "node:events";
import { launch } from "./chromium.mjs";

const browser = await launch();
try {
  const page = await browser.newPage({ viewport: { width: 720, height: 480 } });
  page.setDefaultTimeout(120_000);
  page.on("pageerror", console.error);
  const press = (name) => page.getByRole("button", { name }).click();
  const see = async (text) => {
    await page.getByRole("status").getByText(text).waitFor();
    console.log(text);
  };
  await page.goto(process.argv[2]);
  await press("Call");
  await see("<Bob> is busy.");
  await press("Call");
  await see("Alice and <Bob> are connected.");
  if (process.env.REHOME_TEST_KEEP) await page.screenshot({ path: "page.png" });
  await once(process.stdin, "data");
  await press("Hang up");
  await see("The call has ended.");
} finally {
  await browser.close();
  process.stdin.destroy();
}
