// An operator makes, changes and erases a tenant in the console's forms, for the end-to-end tests.
// The arguments are the URL and the token of a node, and the path of a sound.

import assert from "node:assert/strict";
import { launch } from "./chromium.mjs";

const [url, token, sound] = process.argv.slice(2);
const browser = await launch();
const page = await browser.newPage({ viewport: { width: 1200, height: 900 } });
page.setDefaultTimeout(60_000);
/** @type {Error[]} */
const faults = [];
page.on("pageerror", (error) => faults.push(error));
const dialog = page.getByRole("dialog").last();

/** @param {string} name */
const region = (name) => page.getByRole("region", { name, exact: true });
/** @type {(where: Pick<typeof dialog, "getByRole">, name: string) => Promise<void>} */
const press = (where, name) => where.getByRole("button", { name, exact: true }).click();
/** @param {string} name */
const input = (name) => dialog.locator(`[name="${name}"]`);

/** @type {(path: string, method?: string, body?: object) => Promise<{ fields?: object }>} */
async function api(path, method = "GET", body = undefined) {
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  const order = { method, headers, body: JSON.stringify(body) };
  return (await fetch(`${url}/v1/tenants/${path}`, order)).json();
}

/** @param {string} name */
async function shoot(name) {
  const folder = process.env.REHOME_SCREENSHOTS;
  if (folder) await page.screenshot({ path: `${folder}/${name}.png` });
}

/** @param {string[]} verbs */
async function confirm(...verbs) {
  for (const verb of verbs) await press(dialog, verb);
  await dialog.waitFor({ state: "detached" });
}

await page.goto(`${url}/#offices`);
await page.getByLabel("Token").fill(token);
await press(page, "Sign in");
await press(page, "Add a tenant");
await dialog.getByLabel("Domain", { exact: true }).fill("form.test");
await input("numbers").fill("0711 444");
await input("suspended").selectOption("true");
await confirm("Preview", "Save");
await page.getByRole("link", { name: "form.test" }).click();

await press(page, "Add a prompt");
await dialog.getByLabel("Name", { exact: true }).fill("hello");
await dialog.getByLabel("WAV, MP3 or M4A").setInputFiles(sound);
await confirm("Upload");

await press(page, "Add a menu");
await dialog.getByLabel("Name", { exact: true }).fill("main");
await input("prompt").fill("prompt:hello");
await input("tries").fill("2");
await input("keys").fill("1 = queue:none");
await press(dialog, "Preview");
await dialog.locator('[name="keys"][aria-invalid="true"]').waitFor();
await shoot("object-form");
await input("keys").fill("1 = user:11\n2=12");
await confirm("Preview", "Save");
const menu = { prompt: "prompt:hello", tries: 2, keys: { 1: "user:11", 2: "12" } };
assert.deepEqual((await api("form.test/menus/main")).fields, menu);

await press(region("Menus"), "Change");
await api("form.test/menus/main", "PATCH", { tries: 4 });
await press(dialog, "Preview");
await dialog.getByText("it has changed since it was read").waitFor();
await confirm("Cancel");
await region("Last changes").getByText("tries: 2 → 4").waitFor();
await shoot("office");

await press(page, "Erase");
await dialog.getByLabel("Type its domain").fill("form.test");
await confirm("Erase");
assert.equal((await api("form.test")).fields, undefined);
assert.deepEqual(faults, []);
await browser.close();
