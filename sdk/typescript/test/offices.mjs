// A provider's first day in the console, for the end-to-end tests. The arguments are the URL and
// the token of a node whose file has the tenant b.test, the program, and that file. The script
// prints that tenant's CSV.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { launch } from "./chromium.mjs";

const [url, operator, program, config] = process.argv.slice(2);
const browser = await launch();
const page = await browser.newPage({ viewport: { width: 390, height: 900 } });
page.setDefaultTimeout(60_000);
/** @type {Error[]} */
const faults = [];
page.on("pageerror", (error) => faults.push(error));
const dialog = page.getByRole("dialog").last();

/** @typedef {Pick<typeof dialog, "getByRole" | "getByText">} Place */
/** @param {string} name */
const region = (name) => page.getByRole("region", { name, exact: true });
/** @type {(where: Place, name: string) => Promise<void>} */
const press = (where, name) => where.getByRole("button", { name, exact: true }).click();
/** @type {(where: Place, text: string | RegExp) => Promise<void>} */
const see = (where, text) => where.getByText(text).first().waitFor();
/** @type {(label: string, text: string) => Promise<void>} */
const type = (label, text) => dialog.getByLabel(label, { exact: true }).last().fill(text);
/** @param {string} name */
const go = (name) => page.getByRole("link", { name, exact: true }).first().click();

/** @type {(path: string, method?: string, body?: object, token?: string) => Promise<Response>} */
function api(path, method = "GET", body = undefined, token = operator) {
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/json" };
  return fetch(`${url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
}

/** @param {string} path */
const read = async (path) => (await api(path)).json();

/**
 * Checks that nothing is wider than a telephone, and leaves pictures in REHOME_SCREENSHOTS.
 * @param {string} name
 */
async function look(name) {
  const frames = page.locator("html, dialog");
  assert(
    await frames.evaluateAll((all) => all.every((it) => it.scrollWidth <= it.clientWidth)),
    name,
  );
  const folder = process.env.REHOME_SCREENSHOTS;
  for (const width of folder ? [1200, 390] : []) {
    await page.setViewportSize({ width, height: 900 });
    const fullPage = (await dialog.count()) === 0;
    await page.screenshot({ path: `${folder}/operator-${name}-${width}.png`, fullPage });
  }
}

/** @param {string[]} verbs */
async function confirm(...verbs) {
  for (const verb of verbs) await press(dialog, verb);
  await dialog.waitFor({ state: "detached" });
}

/** @param {string} token */
async function signIn(token) {
  await page.getByLabel("Token").fill(token);
  await press(page, "Sign in");
}

async function anObjectBacksUpTheCarrierOfTheFile() {
  await press(page, "Add a trunk");
  await type("Name", "spare");
  await type("Domain of the carrier", "127.0.8.2:5060");
  await dialog.getByLabel("The carrier writes numbers as").selectOption("national");
  await dialog.getByLabel("All customers may use it").check();
  await look("trunk-form");
  await confirm("Save");
  await see(region("Trunk spare"), "All customers may use it");
  await see(region("Trunk shared"), "In the file");
  await look("trunks");

  await go("routes");
  await press(page, "Add a route");
  await type("Trunk", "shared");
  await press(dialog, "+ Add a backup");
  await type("Trunk", "spare");
  // Only a directory that release 0.4 has used gives this warning by itself.
  await page.route(/dry_run/, async (route) => {
    const json = await (await route.fetch()).json();
    await route.fulfill({ json: { ...json, warnings: ["release 0.4 cannot use this"] } });
  });
  await press(dialog, "Save");
  await see(dialog, "release 0.4 cannot use");
  await press(dialog, "Cancel");
  await see(dialog, "Nothing was saved.");
  assert.deepEqual((await read("dial-plan")).in_force, []);
  await confirm("Save", "Save anyway");
  await page.unroute(/dry_run/);
  await see(region("Route default"), "shared, then spare");
  await look("routes");
}

async function aColleagueGetsAPhoneAndAToken() {
  await go("users");
  await press(page, "Add a user");
  await type("Name or extension", "eve");
  await type("Full name", "Eve Adams");
  await dialog.getByText("Rights and limits").click();
  await type("May also dial", "+44");
  await confirm("Save");
  await see(region("User eve"), "Eve Adams (eve)");
  assert.deepEqual((await read("users/eve@own.test")).settings.dial, ["+44"]);
  await go("tokens");
  await press(page, "Add a token");
  await type("Name", "eve");
  await press(dialog, "Save");
  const token = await dialog.locator("pre").innerText();
  await confirm("Done");
  assert.equal((await (await api("token", "GET", undefined, token)).json()).name, "eve");
}

async function anEditOfTheFileKeepsTheOtherFields() {
  const path = "tenants/b.test";
  await go("offices");
  await see(region("Customers"), "b.test");
  await look("offices");
  await go("b.test");
  await go("Settings");
  await press(region("Office b.test"), "Change");
  await look("settings-form");
  const before = await read(path);
  await api(`${path}?in_place=true`, "PATCH", { users_max: 7 });
  await type("Calls at once", "5");
  await dialog.getByText("Rare fields").click();
  await type("emergency", '["112"]');
  await look("rare-fields");
  await press(dialog, "Save");
  await see(dialog, "lacks numbers of the country: add 110");
  await confirm("Save anyway");
  const fields = { ...before.fields, users_max: 7, calls_max: 5, emergency: ["112"] };
  assert.deepEqual(await read(path), { ...before, fields });
}

async function aThiefIsLocked() {
  await api("tenants/b.test/switches/forward.100", "PUT", { on: true, to: "+491719990000" });
  await go("Users");
  const user = region("User 100");
  await see(user, /^Registered$/);
  await see(user, "All calls → Number +491719990000");
  await user.getByText("What to enter in the phone").click();
  await see(user, /Outbound proxy127\S+ \(UDP\)/);
  await page.getByText("Registrations in detail").click();
  await press(page.getByRole("row").filter({ hasText: "101@b.test" }), "Unregister");
  await confirm("End");
  await press(user, "Lock");
  await confirm("Lock");
  await see(region("User 101"), "No phone is registered");
  await look("users");
  await press(user, "Unlock");
  await confirm("Unlock");
  const { settings } = await read("users/100@b.test");
  assert(!settings.locked);
  assert.deepEqual(settings.numbers, ["+494022221"]);
}

async function aCustomerComes() {
  await go("offices");
  await press(page, "Add a customer");
  await type("Name of the customer", "Dr. <b>Form</b>");
  await type("Domain", "form.test");
  await type("Numbers", "0711 444");
  await type("Main number", "+497114440");
  await look("new-customer");
  await press(dialog, "Next");
  await see(dialog, "Send calls by your routes");
  await type("Megabytes of storage", "200");
  await look("proposal");
  await press(dialog, "Add the customer");
  const token = await dialog.locator("pre").innerText();
  await confirm("Done");
  await see(page, "Dr. <b>Form</b>");
  const { fields } = await read("tenants/form.test");
  assert.equal(fields.follows_routes, true);
  const { in_force } = await read("dial-plan?tenant=form.test");
  assert.deepEqual(in_force.at(-1).route.fields.next_hop, ["shared", "spare"]);
  assert.equal(fields.outside_minutes_per_day, 1000);
  assert.equal(fields.storage_bytes_max, 200_000_000);
  return token;
}

async function theNewCustomerIsWarnedAndRobbed() {
  await api("tenants/form.test/users/11", "PUT", { numbers: ["+497114441"] });
  await api("tenants/form.test/switches/forward.11", "PUT", { on: true, to: "+491719990000" });
  await go("Numbers");
  await see(page, "Calls show this number, but it is not set up here.");
  await go("Users");
  await press(region("User 11"), "Lock");
  await confirm("Lock");
  await see(page, "the lock ends the forward");
  assert((await read("users/11@form.test")).settings.locked);
}

async function aRemovalIsUndone() {
  const path = "tenants/form.test/users/11";
  await api(path, "DELETE");
  await go("History");
  const removal = region("Last changes").getByRole("row").filter({ hasText: "users/11" }).first();
  await see(removal, /^removed$/);
  await look("history");
  await press(removal, "Undo");
  await see(dialog, "+497114441");
  await look("undo");
  assert.equal((await api(path)).status, 404);
  await confirm("Undo");
  await see(region("Last changes"), "as an undo");
  assert((await read(path)).fields.locked);
}

async function aBackupBringsObjectsBack() {
  const path = "tenants/form.test/numbers/601";
  assert((await api(path, "PUT", { to: "user:11" })).ok);
  const archive = `${config}.tar`;
  execFileSync(program, ["save", archive, "--config", config]);
  await api(path, "DELETE");
  await api("tenants/form.test/users/11", "DELETE");
  const card = region("Restore from a backup");
  /** @type {(buffer: Buffer, only: string) => Promise<void>} */
  const compare = async (buffer, only) => {
    const file = { name: "rehome.tar", mimeType: "application/x-tar", buffer };
    await card.getByLabel("Archive of rehome save").setInputFiles(file);
    await card.getByLabel("Only this kind or object").fill(only);
    await press(card, "Compare");
  };
  const whole = readFileSync(archive);
  await compare(whole.subarray(0, -512), "");
  await see(page, "is cut short");
  await compare(whole, "users/11");
  await see(dialog, "+497114441");
  await look("restore");
  await confirm("Restore");
  await see(region("Last changes"), "from a backup");
  assert((await read("tenants/form.test/users/11")).fields.locked);
  assert.equal((await api(path)).status, 404);
  await compare(whole, "");
  await see(dialog, "numbers/601");
  await confirm("Restore");
  assert.equal((await read(path)).fields.to, "user:11");
}

/** @param {string} token */
async function theCustomerGoes(token) {
  assert.equal((await api("token", "GET", undefined, token)).status, 200);
  await go("Tokens");
  await region("Token admin").waitFor();
  await look("tokens");
  await press(region("Token admin"), "Remove");
  await confirm("Remove");
  assert.equal((await api("token", "GET", undefined, token)).status, 401);
  await go("History");
  await see(region("Last changes"), "tokens/admin");
  await go("Settings");
  await press(page, "Suspend");
  await confirm("Suspend");
  await press(page, "Erase");
  await type("Type its domain", "form.test");
  await confirm("Erase");
  assert.equal((await api("tenants/form.test")).status, 404);
}

async function download() {
  const [file] = await Promise.all([page.waitForEvent("download"), press(page, "Download CSV")]);
  return file;
}

async function aCustomerLooksAtCalls() {
  // No call of this test has sound, so the answer is given the name of a prepared recording.
  await page.route(/history/, async (route) => {
    const json = await (await route.fetch()).json();
    json.attempts[0].way.push("recording 2027-01-01/090000-100-1.wav");
    await route.fulfill({ json });
  });
  await go("Calls");
  await see(region("Missed calls"), /^busy$/);
  assert.equal(await region("Missed calls").getByRole("link").count(), 1);
  await page.getByLabel("Day in UTC").fill("2027-01-01");
  await press(page, "Show");
  for (const name of ["Recordings", "Recent calls"]) {
    await press(region(name), "Listen");
    const player = await region(name).locator("audio").elementHandle();
    await page.waitForFunction((audio) => audio.duration > 0, player);
  }
  process.stdout.write(readFileSync(await (await download()).path()));
  const json = { events: [], more: false, out_of_reach: [{ site: 2, why: "no answer" }] };
  await page.route(/v1\/events/, (route) => route.fulfill({ json }));
  assert.match((await download()).suggestedFilename(), /incomplete/);
  await see(page, "The file is incomplete.");
  await look("calls");
}

async function aRoomWithoutAMixerIsRefusedInPlainWords() {
  await go("Settings");
  await press(page, "Add a room");
  await type("Number", "800");
  await press(dialog, "Save");
  await see(dialog, "Your provider has not set this up yet.");
}

try {
  await page.goto(`${url}/#trunks`);
  await signIn(operator);
  await anObjectBacksUpTheCarrierOfTheFile();
  await aColleagueGetsAPhoneAndAToken();
  await anEditOfTheFileKeepsTheOtherFields();
  await aThiefIsLocked();
  const token = await aCustomerComes();
  await theNewCustomerIsWarnedAndRobbed();
  await aRemovalIsUndone();
  await aBackupBringsObjectsBack();
  await theCustomerGoes(token);
  await press(page, "Sign out");
  await signIn("b");
  await aCustomerLooksAtCalls();
  await aRoomWithoutAMixerIsRefusedInPlainWords();
  assert.deepEqual(faults, []);
} catch (error) {
  console.error(await page.locator("body").innerText(), faults);
  throw error;
} finally {
  await browser.close();
}
