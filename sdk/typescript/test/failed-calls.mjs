// An operator looks for failed calls. The arguments are the console's URL and token, the caller,
// and the pairs of number and reason that must be shown.

import { launch } from "./chromium.mjs";

const [url, token, caller, failures] = process.argv.slice(2);
const browser = await launch();
try {
  const page = await browser.newPage({ viewport: { width: 1200, height: 800 } });
  await page.goto(`${url}/#calls`);
  await page.getByLabel("Token").fill(token);
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByText("login refused").waitFor();
  await page.getByRole("searchbox").fill(caller);
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByText("login refused").waitFor({ state: "detached" });
  for (const [number, reason] of JSON.parse(failures))
    await page.getByRole("row").filter({ hasText: number }).filter({ hasText: reason }).waitFor();
  const folder = process.env.REHOME_SCREENSHOTS;
  if (folder) await page.screenshot({ path: `${folder}/failed-calls.png`, fullPage: true });
} finally {
  await browser.close();
}
