// An operator at the console, for the end-to-end tests. Its arguments are URL and token of a
// balancer, and of site 2.
// A line that begins with "please" asks the test for something, which answers with an empty line.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { launch } from "./chromium.mjs";

const [url, token, siteUrl, siteToken] = process.argv.slice(2);
const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const browser = await launch();
const page = await browser.newPage({ viewport: { width: 1200, height: 800 } });
page.setDefaultTimeout(60_000);
const faults = [];
page.on("pageerror", (error) => faults.push(error));
page.on("console", (line) => /Policy|Trusted/.test(line.text()) && faults.push(line.text()));

const region = (name) => page.getByRole("region", { name, exact: true });
const dialog = page.getByRole("dialog");
const see = (where, text) => where.getByText(text).first().waitFor();
const verdict = (name) => page.getByRole("heading", { level: 1, name }).waitFor();
const press = (where, name) => where.getByRole("button", { name }).first().click();
const go = (name) => page.getByRole("navigation").getByRole("link", { name }).click();
const rows = (text) => page.getByRole("row").filter({ hasText: text });

async function please(what) {
  console.log(`please ${what}`);
  await answers.next();
}

/** Leaves pictures of the page in the folder that REHOME_SCREENSHOTS names, if it names one. */
async function shoot(name) {
  const folder = process.env.REHOME_SCREENSHOTS;
  for (const width of folder ? [390, 1200] : []) {
    await page.setViewportSize({ width, height: 800 });
    for (const colorScheme of ["dark", "light"]) {
      await page.emulateMedia({ colorScheme });
      const path = `${folder}/${name}-${width}-${colorScheme}.png`;
      await page.screenshot({ path, fullPage: (await dialog.count()) === 0 });
    }
  }
}

async function confirm(verb = "Confirm") {
  await press(dialog, verb);
  await dialog.waitFor({ state: "detached" });
}

async function order(site, name) {
  const card = region(`Site ${site}`);
  if (!(await card.locator("details[open]").count())) await card.getByText("Orders").click();
  await press(card, name);
  await confirm();
}

async function signIn() {
  await page.goto(url);
  await page.getByLabel("Token").fill("wrong €");
  await press(page, "Sign in");
  await see(page, "That token is wrong.");
  await page.getByLabel("Token").fill(token);
  await press(page, "Sign in");
  await verdict(/does not fail over by itself/);
  await see(region("Site 1"), /^Talking3$/);
  await see(region("Regions"), "3 home, 0 elsewhere");
}

async function aCallIsAtRisk() {
  await order(1, "Stop sending copies to site 2");
  await please("place a call");
  await region("Site 1").getByRole("link", { name: "1 call or registration, oldest" }).click();
  await rows("at risk").waitFor();
  await rows("at risk").getByRole("link").click();
  await page.getByRole("img", { name: "Site 1 to Site 2: no copy yet" }).waitFor();
  // The caller's display name is markup, and must be shown as it came.
  await see(region("Site 1 has the call"), "<img src=x>");
  await go("overview");
  await order(1, "Send copies to site 2 again");
  await verdict(/does not fail over by itself/);
}

async function theSiteDies() {
  await please("kill site 1");
  await verdict("Site 1 is dead");
  await see(region("Verdict"), /0 records had no copy/);
  const colour = await region("Site 1").evaluate((it) => getComputedStyle(it).borderTopColor);
  const [red, green, blue] = colour.match(/\d+/g).map(Number);
  assert(red > 2 * Math.max(green, blue), colour);

  const next = region("Verdict").getByRole("button");
  await next.first().click();
  await see(dialog, /^Calls of site 1 go tosite 1site 2$/);
  await press(dialog, "Cancel");
  await please("see that nothing has changed");
  await next.first().click();
  await confirm();
  await next.nth(1).waitFor({ state: "detached" });
  await next.click();
  await see(dialog, /^Copies asleep at site 240$/);
  await confirm();
  await see(region("Site 2"), /^Talking4$/);
  await next.waitFor({ state: "detached" });
  await see(region("Regions"), "the calls of site 1 are routed away");
  await shoot("regions");

  await region("Site 2").getByRole("link", { name: "4 calls and registrations, oldest" }).click();
  await rows("site 2, from site 1").nth(3).getByRole("link").click();
  await page.getByRole("img", { name: "Site 1 to Site 2: moved" }).waitFor();
  await go("machines");
  await see(region("Edge"), "None has reported");
  await see(region("Site 1"), "cannot be asked");
  await see(region("Site 2"), "primary of partition 0");
  await go("overview");
}

async function itComesHome() {
  await please("start site 1");
  await verdict("Site 1 is healthy");
  await see(region("Site 1"), /^Talking4$/);
  await region("Verdict").getByRole("button").click();
  await see(dialog, /^New calls to site 10%100%$/);
  await confirm();
  await verdict(/does not fail over by itself/);
}

async function maintenance() {
  // A call that rings cannot move, so the evacuation is under way until it is answered.
  await please("let a phone ring");
  await see(region("Site 1"), /^Ringing1$/);
  await order(1, "Drain site 1");
  await see(region("Site 2"), "100% of new calls");
  await see(region("Verdict"), "Site 1 gets no new calls of its region east");
  await order(1, "Evacuate to site 2");
  await see(page.getByRole("list", { name: "Under way" }), /moves its calls to site 21 left$/);
  await please("answer it");
  await see(region("Site 2"), /^Talking5$/);
  await order(1, "End the evacuation");
  await see(region("Site 1"), /^Talking5$/);
  await press(page, "Change the routing");
  await dialog.getByLabel("Share of site 1").fill("3");
  await confirm();
  await see(region("Site 1"), "75% of new calls");

  await go("calls");
  await page.getByRole("searchbox").fill("nobody");
  await press(page, "Search");
  await see(page, "No such call goes on.");
  await page.getByRole("searchbox").fill("caller");
  // The list stands still, and the calls that have just come back may not be copied yet.
  const until = Date.now() + 60_000;
  while ((await rows("copied").count()) !== 5) {
    assert(Date.now() < until, "five calls are copied");
    await press(page, "Search");
    await rows("copied")
      .nth(4)
      .waitFor({ timeout: 5000 })
      .catch(() => {});
  }
}

const type = (label, text) => dialog.getByLabel(label, { exact: true }).last().fill(text);

async function saveUnusedTrunk() {
  await press(dialog, "Save");
  await see(dialog, "no call goes there");
  await press(dialog, "Save anyway");
  await dialog.first().waitFor({ state: "detached" });
}

async function remove(name) {
  await press(region(name), "Remove");
  await confirm("Remove");
  await region(name).waitFor({ state: "detached" });
}

async function users() {
  await go("users");
  const add = async (name) => {
    await press(page, "Add a user");
    await type("Name or extension", name);
  };
  for (const name of ["ann", "bob"]) {
    await add(name);
    await confirm("Save");
  }
  await add("ann");
  await press(dialog, "Save");
  await see(dialog, "ann exists already.");
  await press(dialog, "Cancel");
  await press(region("User ann"), "Change");
  await dialog.getByText("More settings").click();
  await type("Seconds to ring", "99999");
  await press(dialog, "Save");
  await see(dialog.getByRole("alert"), "ring_s");
  await type("Seconds to ring", "9");
  for (const target of ["+4930123", "carol"]) {
    await press(dialog, "Add a destination");
    await dialog.getByLabel("Destination").last().selectOption("outside number");
    await type("Outside number", target);
  }
  await press(dialog, "Save");
  await see(dialog.getByRole("alert"), "because no user has that name");
  await type("Outside number", "user:carol");
  await type("Password of the phone", "the second one");
  await confirm("Save");
  await see(region("User ann"), "No answer → Number +4930123");
  await press(region("User bob"), "Disconnect");
  await confirm("End");
  await remove("User bob");
}

async function trunks() {
  await go("trunks");
  const running = (name) => region("Registrations").getByRole("row").filter({ hasText: name });
  const add = async (name, domain) => {
    await press(page, "Add a trunk");
    await type("Name", name);
    await type("Domain of the carrier", domain);
  };
  await add("carrier", "sip:127.0.8.1");
  await type("Account", "acme");
  await type("Password", "for the carrier");
  await press(dialog, "Save");
  await see(dialog.getByRole("alert"), /site\d.toml:\d+: `sip:127.0.8.1` is no host/);
  await type("Domain of the carrier", "127.0.8.1:5060");
  await saveUnusedTrunk();
  // Both engines run it, without a restart.
  await running("carrier").nth(1).waitFor();

  await press(region("Trunk carrier"), "Change");
  await dialog.getByText("Rare fields").click();
  await type("numbers", '{"ann": "+4930124"}');
  await type("Main number", "+4930120");
  await confirm("Save");
  await see(region("Trunk carrier"), "+4930120");

  await add("spare", "127.0.8.2:5060");
  await saveUnusedTrunk();
  await running("spare").nth(1).waitFor();
  await remove("Trunk spare");
}

async function routes() {
  await go("routes");
  await press(page, "Add a route");
  await type("Number begins with", "+44");
  await type("Trunk", "carier");
  await press(dialog, "Save");
  await see(dialog.getByRole("alert"), /site\d.toml:\d+: `carier`/);
  await type("Trunk", "carrier");
  await confirm("Save");
  await see(region("Route +44"), "In the file");
  await remove("Route +44");
}

async function aNodeShowsItsOwnSite() {
  await page.goto(siteUrl);
  await page.getByLabel("Token").fill(siteToken);
  await press(page, "Sign in");
  await order(2, "Pause the way home");
  // Nobody listens at the new trunk, and that alarm may have the headline by now.
  await see(region("Verdict"), "Site 2 lets no calls go home");
  assert.equal(await region("Site 1").count(), 0);
}

async function aTokenThatLooksIsOfferedNothing() {
  await press(page, "Sign out");
  await page.getByLabel("Token").fill(`${siteToken}-look`);
  await press(page, "Sign in");
  await see(page, "role: look");
  await see(region("Verdict"), "Site 2 lets no calls go home");
  assert.equal(await region("Site 2").locator("button").count(), 0);
  await go("users");
  await region("User ann").waitFor();
  const orders = /Add a user|Change|Remove|Lock|Disconnect/;
  assert.equal(await page.getByRole("button", { name: orders }).count(), 0);
}

try {
  for (const act of [signIn, aCallIsAtRisk, theSiteDies, itComesHome, maintenance, users])
    await act();
  await trunks();
  await routes();
  await please("hang up, and kill the balancer");
  await see(page, /No answer came from .* old/);
  await aNodeShowsItsOwnSite();
  await aTokenThatLooksIsOfferedNothing();
  assert.deepEqual(faults, []);
  console.log("the night is over");
} catch (error) {
  console.log(await page.locator("body").innerText(), faults);
  throw error;
} finally {
  await browser.close();
  process.stdin.destroy();
}
