// Handlers, state, signatures, and the ways to serve an application.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { Application, Client, sign, TryAgain } from "rehome";

const TIMER = { type: "timer", name: "t" };

function step(event: unknown = TIMER, state: unknown = null): string {
  const common = { application: "a", version: "", call: "c", now_ms: 1500, legs: {} };
  return JSON.stringify({ ...common, state, event });
}

async function outcome<S extends object>(app: Application<S>, event?: unknown, state?: unknown) {
  const response = await app.handle("POST", {}, step(event, state));
  assert.equal(response.status, 200, response.body);
  return JSON.parse(response.body);
}

function counting(secret?: string) {
  const app = new Application({ state: { count: 0, times: [] as number[] }, version: "2", secret });
  return app.on("timer", async (call) => {
    await new Promise(setImmediate);
    call.state.times.push(call.now);
    call.state = { count: call.state.count + 1, times: call.state.times };
  });
}

function urlOf(t: TestContext, server: Server): string {
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
}

test("an HTTP request is answered", async () => {
  const app = new Application().on("web", (call, { request }) => {
    call.respondHttp(request.query.q, { status: 303, headers: { Location: "a" } });
  });
  const { actions } = await outcome(app, { type: "web", request: { query: { q: "x" } } });
  const body = { status: 303, content_type: "text/plain", headers: [["Location", "a"]], text: "x" };
  assert.deepEqual(actions, [{ type: "respond", body }]);
});

test("every action is written as Rehome reads it", async () => {
  const app = new Application().on("timer", (call) => {
    call.next();
    call.passOn();
    call.hold();
    call.proxy(["sip:a@x", { uri: "sip:b@x", via: "carrier" }], { stay: true });
    call.retarget("sip:c@x");
    call.dial("a", "sip:a@x", { ringMs: 1500.2 });
    call.link("caller", "a");
    call.unlink("a");
    call.answer("caller", 302, {
      headers: [
        ["Contact", "<sip:a@x>"],
        ["Contact", "<sip:b@x>"],
      ],
    });
    call.dropLeg("a");
    call.send("a", "MESSAGE", { headers: { "Content-Type": "text/plain" }, text: "Grüße" });
    call.header("a", "Subject", null);
    call.timer("t", -1);
    call.cancelTimer("t");
    call.steady(false);
    call.ask("q", "billing", { n: 1 });
    call.tell("n", "billing");
    call.statusTo("board");
    call.respond([1]);
    call.remember(60_000);
    call.chargeTo("alice");
    call.noteRoute("menu", "main", { outcome: "key 2", waitedMs: 0 });
    call.noteMessage("sip:b@x", "1.wav", { caller: "sip:a@x", durationMs: 1500 });
    call.end();
    call.relay("always");
    call.play("caller", "say:Hallo", { repeat: true, voice: "ann", language: "de" });
    call.collect("caller", 4, { hide: true });
    call.record("caller", "box/1.wav", { maxMs: 1500, both: true });
    call.pause("caller");
    call.resume("caller");
    call.copy("caller", "wss://speech.example/", {
      speak: true,
      format: "twilio",
      fallback: ["ws://b/"],
      parameters: { a: "1" },
      headers: { "X-Key": "k" },
      secret: "s",
      patienceMs: 9000,
    });
    call.join("caller", "sales", { muted: true, whisper: "desk" });
    call.stop("caller", "record");
    call.watch("box-7");
    call.takePublication("bob@x");
    call.publish("text/plain", "new");
    call.terminate("rejected");
    call.report(180);
    call.subscribe("s", "sip:a@x", "presence");
  });
  const all = JSON.parse(readFileSync("../actions.json", "utf8"));
  assert.deepEqual((await outcome(app)).actions, all);
});

test("events of sound reach the handler of their leg", async () => {
  const app = new Application();
  app.on("collected", "a", (call, event) => call.join(event.leg, event.digits));
  const keys = { type: "collected", leg: "a", digits: "007" };
  assert.deepEqual((await outcome(app, keys)).actions, [{ type: "join", leg: "a", room: "007" }]);
  assert.deepEqual((await outcome(app, { ...keys, leg: "b" })).actions, []);
});

test("a handler with a name goes before the one without", async () => {
  const app = new Application();
  app.on("timer", (call) => call.hold()).on("timer", "t", (call) => call.end());
  assert.deepEqual((await outcome(app)).actions, [{ type: "end" }]);
  assert.deepEqual((await outcome(app, { ...TIMER, name: "u" })).actions, [{ type: "hold" }]);
  assert.deepEqual((await outcome(app, { type: "of_a_later_release" })).actions, []);
});

test("new fields get defaults of their own, and unknown ones are kept", async () => {
  const app = counting();
  assert.deepEqual((await outcome(app)).state, { count: 1, times: [1500] });
  const { state } = await outcome(app, TIMER, { count: 4, newer: true });
  assert.deepEqual(state, { count: 5, times: [1500], newer: true });
});

test("mistakes are named at the start", () => {
  assert.throws(() => new Application({ secret: " " }), /empty/);
  assert.throws(() => new Application({ version: "1\r\n2" }), /header/);
  assert.throws(() => counting().on("timer", () => {}), /already/);
  // @ts-expect-error: only JavaScript gets this far.
  assert.throws(() => counting().on("began", () => {}), /no event/);
});

test("no mistake in a call is silent", async (t) => {
  const logged = t.mock.method(console, "error", () => {});
  const app = new Application();
  app.on("timer", "throws", () => Promise.reject(new Error("no")));
  app.on("timer", "no JSON", (call) => call.tell("n", "s", new Set()));
  app.on("timer", "busy", () => Promise.reject(new TryAgain()));
  const refused = (kind: string) => step({ type: "refused", action: {}, refused: { kind } });
  for (const [body, status] of [
    [step({ ...TIMER, name: "throws" }), 422],
    [step({ ...TIMER, name: "no JSON" }), 422],
    [step({ ...TIMER, name: "busy" }), 503],
    [refused("invalid"), 422],
    [refused("too_late"), 200],
    [step(null), 400],
    ["", 400],
  ] as const) {
    assert.equal((await app.handle("POST", {}, body)).status, status, body);
  }
  assert.equal(logged.mock.callCount(), 3);
});

test("the signature is that of OpenSSL", () => {
  const digest = "1951a962684aef66d9c064c6cb916c311b02f077f8e3eab5d3dce9083ea6d74e";
  assert.equal(sign("secret", "request", "key", "{}"), `sha256=${digest}`);
});

test("the server and the Fetch API sign the answers to signed requests alone", async (t) => {
  t.mock.method(console, "warn", () => {});
  const app = counting("secret\n");
  const url = urlOf(t, await app.serve(0));
  const signature = sign("secret", "request", "key", step());
  const headers = { "Idempotency-Key": "key", "Rehome-Signature": signature };
  for (const ask of [fetch, app.fetch]) {
    const post = (body: string) => ask(new Request(url, { method: "POST", headers, body }));
    const answer = await post(step());
    const body = await answer.text();
    assert.equal(JSON.parse(body).state.count, 1);
    assert.equal(answer.headers.get("Rehome-Signature"), sign("secret", "response", "key", body));
    const changed = await post(step(TIMER, {}));
    assert.deepEqual([changed.status, changed.headers.get("Rehome-Signature")], [401, null]);
    assert.equal((await post(" ".repeat(2_000_000))).status, 413);
    const about = await ask(new Request(url));
    assert.deepEqual(await about.json(), { version: "2", events: ["timer"] });
    assert.equal(about.headers.get("Rehome-Version"), "2");
  }
});

test("the client repeats under one key, but not after a refusal", async (t) => {
  const statuses = [503, 429, 202, 404];
  const seen = new Set<string>();
  const admin = createServer(({ url, headers }, response) => {
    seen.add(`${url} ${headers.authorization} ${headers["idempotency-key"]}`);
    response.writeHead(statuses.shift() ?? 503).end('{"call": "c", "repeated": true}');
  });
  await once(admin.listen(0, "127.0.0.1"), "listening");
  const url = urlOf(t, admin);
  const client = new Client([url, url], "click", { token: "t\n" });
  const patient = { withinMs: 60_000 };
  assert.deepEqual(await client.tell("a b/c", {}, patient), { call: "c", repeated: true });
  assert.match([...seen].join(), /^\/v1\/applications\/click\/a%20b%2Fc Bearer t [\w-]{36}$/);
  await assert.rejects(client.tell("key", {}, patient), { status: 404 });
  await assert.rejects(client.tell("key", {}, { withinMs: 100 }), { status: undefined });
});

test("a long recording is fetched in parts", async (t) => {
  const file = Buffer.alloc(9 << 20, "RIFF\xff");
  const admin = createServer(({ url }, response) => {
    const { pathname, searchParams } = new URL(url ?? "", "http://admin");
    const offset = Number(searchParams.get("offset"));
    response.writeHead(pathname === "/v1/recordings/applications/a/1%202.wav" ? 200 : 404);
    response.end(file.subarray(offset, offset + Number(searchParams.get("length"))));
  });
  await once(admin.listen(0, "127.0.0.1"), "listening");
  assert.ok(
    file.equals(await new Client(urlOf(t, admin), "a").recording("applications/a/1 2.wav")),
  );
});
