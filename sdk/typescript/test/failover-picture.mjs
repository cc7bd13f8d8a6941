// Takes the picture of the README while host a is off. Its arguments are URL and token of host b.
// To make it again, run the test `packaged::guide::three_vms` with REHOME_SCREENSHOTS=$PWD/docs.

import { launch } from "./chromium.mjs";

const [url, token] = process.argv.slice(2);
const browser = await launch([], new URL(url).hostname);
const viewport = { width: 1000, height: 698 };
// The test's hosts have made their own CA, which no browser knows.
const page = await browser.newPage({ viewport, ignoreHTTPSErrors: true });
await page.goto(url);
await page.getByLabel("Token").fill(token);
await page.getByRole("button", { name: "Sign in" }).click();
await page.getByText("Host a is down or cut off").first().waitFor();
await page.screenshot({ path: `${process.env.REHOME_SCREENSHOTS}/failover.png` });
await browser.close();
