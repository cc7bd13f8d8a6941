// A receptionist looks after an office in the console, for the end-to-end tests. She finds
// everything by the words on the screen. The arguments are the URL and the operator's token of a
// node, and the path of a sound. The mailbox of anna@dental.test has a message.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { launch } from "./chromium.mjs";

const [url, operator, sound] = process.argv.slice(2);
const TOKEN = "of-the-practice";
const PHONE = { width: 390, height: 800 };
const browser = await launch();
const page = await browser.newPage({ viewport: PHONE });
page.setDefaultTimeout(60_000);
const faults = [];
page.on("pageerror", (error) => faults.push(error));
page.on("console", (line) => /Policy|Trusted/.test(line.text()) && faults.push(line.text()));
const dialog = page.getByRole("dialog").last();

const named = (where, role, name) => where.getByRole(role, { name, exact: true });
const region = (name) => named(page, "region", name);
const press = (where, name) => named(where, "button", name).click();
const see = (where, text) => where.getByText(text).first().waitFor();
const pick = (name, label) => named(dialog, "combobox", name).last().selectOption({ label });
const type = (label, text) => dialog.getByLabel(label, { exact: true }).last().fill(text);

/** The page changes a moment after the click, and the old one may have buttons of the same name. */
async function go(name) {
  const link = named(page.getByRole("navigation"), "link", name);
  await link.click();
  await link.and(page.locator('[aria-current="page"]')).waitFor();
}

async function api(path, method = "GET", body = undefined) {
  const headers = { Authorization: `Bearer ${operator}`, "Content-Type": "application/json" };
  const answer = await fetch(`${url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
  assert(answer.ok, await answer.clone().text());
  return answer.json();
}

const stored = async (path) => (await api(`tenants/dental.test/${path}`)).fields;

/** Checks that nothing is wider than a telephone, and leaves pictures in REHOME_SCREENSHOTS. */
async function look(name) {
  const overflows = (all) => all.some((it) => it.scrollWidth > it.clientWidth);
  assert(!(await page.locator("html, dialog").evaluateAll(overflows)), `${name} is too wide`);
  const folder = process.env.REHOME_SCREENSHOTS;
  if (!folder) return;
  const fullPage = (await dialog.count()) === 0;
  for (const width of [1200, PHONE.width]) {
    await page.setViewportSize({ width, height: fullPage ? PHONE.height : 1400 });
    const path = `${folder}/customer-${name}-${width}.png`;
    await page.screenshot({ path, fullPage });
  }
  await page.setViewportSize(PHONE);
}

async function confirm(verb = "Save") {
  await press(dialog, verb);
  await dialog.waitFor({ state: "detached" });
}

async function theProviderSetsTheOfficeUp() {
  const token_sha256 = createHash("sha256").update(TOKEN).digest("hex");
  const objects = {
    "": {
      numbers: ["+49711555"],
      home_prefixes: ["+49"],
      time_zone: "Europe/Berlin",
      token_sha256,
    },
    "/users/anna": { numbers: ["11"], forward: ["voicemail:anna"] },
    "/users/ben": { numbers: ["12", "+4971155512"] },
    "/groups/Desk": { members: ["anna", "ben"], otherwise: "voicemail:anna" },
    "/queues/700": { agents: ["ben"], login: true, otherwise: "menu:Welcome" },
    "/menus/Welcome": { keys: { 1: "group:Desk", 2: "queue:700" }, invalid: "tone:400/200" },
    "/switches/Night": { number: "*28" },
    "/schedules/Practice": {
      hours: ["Mon-Wed,fr 8:00-18:00"],
      holidays: ["12-24..01-01"],
      open: "menu:Welcome",
      closed: "voicemail:anna",
    },
    "/numbers/+497115550": { to: "schedule:Practice" },
  };
  const put = ([path, fields]) => ({ verb: "put", path: `dental.test${path}`, fields });
  await api("batch", "POST", { edits: Object.entries(objects).map(put) });
}

async function sheSeesWhereHerNumberLeads() {
  // This is a Monday morning in Berlin.
  await page.clock.setFixedTime("2027-03-01T07:30Z");
  await page.goto(url);
  await page.getByLabel("Token").fill(TOKEN);
  await press(page, "Sign in");
  const way = /Open now.*Menu Welcome.*Key 1Group Desk.*as above.*When closed \(not now\)Voicemail/;
  await see(region("+497115550"), way);
  await look("numbers");
}

async function sheChangesTheHours() {
  await go("Opening hours");
  await press(region("Opening hours Practice"), "Change");
  await type("Monday until", "12:30");
  await press(named(dialog, "group", "Monday"), "+ Add hours");
  await type("Monday from", "14:00");
  await press(named(dialog, "group", "Friday"), "Take out");
  await press(dialog, "+ Add a holiday");
  await type("First day", "2027-03-26");
  await pick("Also closed while this switch is on", "Night");
  await look("hours-form");
  await confirm();
  const { hours, holidays } = await stored("schedules/Practice");
  assert.deepEqual(hours, ["mon 08:00-12:30", "mon 14:00-17:00", "tue-wed 08:00-18:00"]);
  assert.deepEqual(holidays, ["12-24..01-01", "2027-03-26"]);
  await region("Switch Night").getByRole("switch").click();
  await see(page, "Closed now by the switch Night");
  await look("hours");
}

async function sheUploadsAGreeting() {
  await go("Menus");
  await press(page, "Change");
  await press(dialog, "Upload …");
  // By this name the browser converts the sound, as it does a mobile phone's recording.
  const file = { name: "Good morning.m4a", mimeType: "audio/mp4", buffer: readFileSync(sound) };
  await dialog.getByLabel("Sound file").setInputFiles(file);
  await press(dialog, "Upload");
  await press(dialog, "+ Add a key");
  await pick("Goes to", "An outside number …");
  await named(dialog, "textbox", "Outside number").fill("+882 123456789");
  await press(dialog, "Save");
  await see(dialog, "When the caller presses: only your provider can allow +882123456789.");
  await look("menu-form");
  await pick("Goes to", "User ben");
  await confirm();
  const keys = { 1: "group:Desk", 2: "queue:700", 3: "user:ben" };
  const menu = { prompt: "prompt:Good-morning", keys, invalid: "tone:400/200" };
  assert.deepEqual(await stored("menus/Welcome"), menu);
  await go("Greetings");
  await see(page, "Used by Menu Welcome");
  await look("greetings");
}

async function sheAddsAColleague() {
  await go("Users");
  await press(page, "Add a user");
  await type("Name or extension", "carla");
  await type("Numbers", "13, 0711 555-13");
  const password = await dialog.getByLabel("Password of the phone").inputValue();
  await look("user-form");
  await confirm();
  console.log(password);
  assert.deepEqual((await stored("users/carla")).numbers, ["13", "+4971155513"]);
  await named(region("User carla"), "switch", "Do not disturb").click();
  await see(region("User carla"), "Does not ring");
  await look("users");

  await go("Groups");
  await press(page, "Change");
  await api("tenants/dental.test/groups/Desk", "PATCH", { ring_s: 9 });
  await press(dialog, "Save");
  await see(dialog, "Somebody else has just changed this");
  await confirm("Cancel");
  await press(page, "Change");
  await press(dialog, "+ Add somebody");
  await pick("Member", "User carla");
  await pick("How they ring", "One after the other");
  await look("group-form");
  await confirm();
  await see(page, "One after the other: anna, ben, carla (do not disturb)");
}

async function sheLearnsWhyAForwardCannotWork() {
  await go("Users");
  await named(region("User ben"), "switch", "Forward all calls").click();
  await pick("Send all calls to", "An outside number …");
  await named(dialog, "textbox", "Outside number").fill("+44 7700 900123");
  await press(dialog, "Turn on");
  await see(dialog, "no call can be forwarded to +447700900123, because this user may not dial it");
  await confirm("Cancel");
}

async function sheHearsAndDeletesAMessage() {
  await go("Voicemail");
  await press(page, "Listen");
  await page.waitForFunction(() => document.querySelector("audio")?.duration > 0);
  await page.getByText("New", { exact: true }).waitFor({ state: "detached" });
  assert((await api("voicemail/anna@dental.test")).messages[0].heard);
  await look("voicemail");
  await press(page, "Delete");
  await confirm("Delete");
  await see(page, "No messages.");
}

async function sheSeesWhoIsMissingInTheQueue() {
  await go("Queues");
  await see(page, "ben (logged out)");
  await see(page, "or all logged out");
}

async function theOtherPagesAskOnlyWhatSheMay() {
  for (const [name, route] of [
    ["Queues", /queue-figures/],
    ["Calls", /history/],
  ]) {
    const [answer] = await Promise.all([page.waitForResponse(route), go(name)]);
    assert.equal(answer.status(), 200);
    await look(name.toLowerCase());
  }
}

await theProviderSetsTheOfficeUp();
await sheSeesWhereHerNumberLeads();
await sheChangesTheHours();
await sheUploadsAGreeting();
await sheSeesWhoIsMissingInTheQueue();
await sheAddsAColleague();
await sheLearnsWhyAForwardCannotWork();
await sheHearsAndDeletesAMessage();
await theOtherPagesAskOnlyWhatSheMay();
assert.deepEqual(faults, []);
await browser.close();
