// A call as a handler sees it.

import type { Action, Body, LegState, Relay, Request, Step, Target, Verb } from "./protocol.js";

/** The leg of whoever began the call. */
export const CALLER = "caller";
/** The leg of whomever the next application, or the configured route, connects. */
export const NEXT = "next";
/** The service that takes `{ key, body }` to another call or key of the application. */
export const CALLS = "rehome.calls";
/** The service that takes `{ activate: SITE }` and `{ delete: SITE }`. */
export const BACKUP = "rehome.backup";
/** The service that reads `{ tenant, switch }`, and sets it with `on`. */
export const SWITCHES = "rehome.switches";
/** The service that makes a prompt of `{ tenant, prompt, recording }`. */
export const PROMPTS = "rehome.prompts";

/** How a copy to a WebSocket works. */
export type CopyOptions = Omit<
  Extract<Action, { type: "copy" }>,
  "type" | "leg" | "to" | "patience_ms"
> & {
  /** How long a server whose host lives may be silent; 30000 without it. */
  patienceMs?: number;
};

/** What goes into a SIP message. A text needs a Content-Type among the headers. */
export interface Content {
  headers?: Record<string, string> | [string, string][];
  text?: string;
}

/** The first header of this name, in upper or lower case. */
export function header(request: Pick<Request, "headers">, name: string): string | undefined {
  return request.headers.find(([its]) => its.toLowerCase() === name.toLowerCase())?.[1];
}

/**
 * One call, during one event. All times are in milliseconds.
 *
 * The methods only collect actions. When the handler has returned, Rehome stores them together
 * with the state, and carries them out in their order.
 */
export class Call<State = Record<string, unknown>> {
  /** What the application remembers of the call: values of JSON, at most 8 KiB. */
  state: State;
  /** The same at every site, in logs and in accounting. */
  readonly id: string;
  /** When the event happened, since 1970. It stays the same when a step is repeated. */
  readonly now: number;
  /** Where each leg stood when this step began. */
  readonly legs: Readonly<Record<string, LegState>>;
  /** The version of the application that took the step before; empty at first. */
  readonly previousVersion: string;
  readonly actions: Action[] = [];

  constructor(step: Step, state: State) {
    this.state = state;
    this.id = step.call;
    this.now = step.now_ms;
    this.legs = step.legs;
    this.previousVersion = step.version;
  }

  /** Gives the waiting caller to the next application, which becomes the leg `NEXT`. */
  next(): void {
    this.actions.push({ type: "next" });
  }

  /** Like `next`, but this application leaves the call and hears nothing more of it. */
  passOn(): void {
    this.actions.push({ type: "pass" });
  }

  /** Lets the legs wait, where they would go on or end by themselves after this step. */
  hold(): void {
    this.actions.push({ type: "hold" });
  }

  /**
   * Forwards the caller's request to all targets; with `stay`, Rehome stays in the path.
   * With `stay` the application hears the callee as the leg `NEXT`, and can end the call. If it has
   * a timer, a question or another leg, the call is connected back to back.
   */
  proxy(to: (string | Target)[], { stay = false } = {}): void {
    this.actions.push({ type: "proxy", to: to.map(target), stay });
  }

  /** Lets the next application see the request with this Request-URI. */
  retarget(uri: string): void {
    this.actions.push({ type: "retarget", uri });
  }

  /** Calls a URI or a number as a new leg. Without an answer within `ringMs` it fails with 408. */
  dial(leg: string, to: string | Target, { ringMs = 30_000 } = {}): void {
    this.actions.push({ type: "dial", leg, to: target(to), ring_ms: whole(ringMs) });
  }

  /** Lets two legs talk. Of many that ring, the first one to answer wins. */
  link(one: string, other: string, options: { keep?: string[] } = {}): void {
    this.actions.push({ type: "link", one, other, ...options });
  }

  /** Parts a leg from the one that it is linked with. Both stay, on hold. */
  unlink(leg: string): void {
    this.actions.push({ type: "unlink", leg });
  }

  /** Answers the request of this event, or the waiting caller. */
  answer(leg: string, status: number, content: Content & { reason?: string } = {}): void {
    const reason = content.reason ? { reason: content.reason } : {};
    this.actions.push({ type: "answer", leg, reply: { status, ...reason, body: bodyOf(content) } });
  }

  /** Ends one leg. The leg that was linked with it stays. */
  dropLeg(leg: string): void {
    this.actions.push({ type: "drop_leg", leg });
  }

  /** Sends INFO, MESSAGE, NOTIFY, OPTIONS or REFER within the dialog of an answered leg. */
  send(leg: string, method: string, content: Content = {}): void {
    this.actions.push({ type: "send", leg, method, body: bodyOf(content) });
  }

  /** Sets a header, or with `null` removes it, in what leaves on a leg from now on. */
  header(leg: string, name: string, value: string | null): void {
    this.actions.push({ type: "header", leg, name, value });
  }

  /**
   * Starts or restarts a timer, counted from `now`. It stops when the last leg ends.
   *
   * After the death of its site it waits until that site is routed to its backup site, until its
   * calls are activated there, or until a message wakes the call.
   */
  timer(name: string, afterMs: number): void {
    this.actions.push({ type: "timer", name, after_ms: whole(afterMs) });
  }

  /** Stops a timer, if it runs. */
  cancelTimer(name: string): void {
    this.actions.push({ type: "cancel_timer", name });
  }

  /** `false` keeps the call from being copied to the backup site, for a limited time. */
  steady(steady: boolean): void {
    this.actions.push({ type: "steady", steady });
  }

  /** Asks a service until it replies or the time is over; then "replied" has this name. */
  ask(name: string, service: string, body: unknown = null, { withinMs = 2000 } = {}): void {
    this.actions.push({ type: "ask", name, service, body, within_ms: whole(withinMs) });
  }

  /** Tells a service until it has heard, also after the call. Each name can be told once. */
  tell(name: string, service: string, body: unknown = null): void {
    this.actions.push({ type: "tell", name, service, body });
  }

  /** Tells a service from now on when a leg rings, answers, fails or ends. */
  statusTo(service: string): void {
    this.actions.push({ type: "status_to", service });
  }

  /** At "told": answers the program that waits in `Client.ask`. */
  respond(body: unknown = null): void {
    this.actions.push({ type: "respond", body });
  }

  /** At "web": answers the request. Without this it gets 404. */
  respondHttp(
    text = "",
    options: { status?: number; contentType?: string; headers?: Content["headers"] } = {},
  ): void {
    const { status = 200, contentType = "text/plain", headers = [] } = options;
    const lines = Array.isArray(headers) ? headers : Object.entries(headers);
    this.respond({ status, content_type: contentType, headers: lines, text });
  }

  /** Keeps the state for this long, also without a leg, a timer or a question. */
  remember(forMs: number): void {
    this.actions.push({ type: "remember", for_ms: whole(forMs) });
  }

  /** Names who pays in the CDR; it is the caller otherwise. */
  chargeTo(payer: string): void {
    this.actions.push({ type: "charge_to", payer });
  }

  /** Adds a step to the way of the call, as the event `routed` of the feed. */
  noteRoute(
    kind: string,
    name: string,
    { waitedMs, ...options }: { outcome?: string; waitedMs?: number } = {},
  ): void {
    const waited = waitedMs === undefined ? {} : { waited_ms: whole(waitedMs) };
    this.actions.push({ type: "note_route", kind, name, ...options, ...waited });
  }

  /** Tells that the caller has left a message, as the event `message_left` of the feed. */
  noteMessage(
    mailbox: string,
    recording: string,
    { caller, durationMs }: { caller: string; durationMs: number },
  ): void {
    this.actions.push({
      type: "note_message",
      mailbox,
      recording,
      caller,
      duration_ms: whole(durationMs),
    });
  }

  /** Says when the media goes through a relay, in place of `media.relay` and the route. */
  relay(when: Relay): void {
    this.actions.push({ type: "relay", when });
  }

  /**
   * Plays a sound, after those that were named before. "played" follows the last one.
   *
   * A sound is a file below `media.sounds`, an `http(s)://` URL, `say:TEXT`, `keys:123#`,
   * `stored:KEY` or `tone:HERTZ/MILLISECONDS`. Like each verb of sound, it answers a caller that
   * still waits. With `repeat` it goes on until the leg talks with somebody.
   */
  play(
    leg: string,
    sound: string,
    options: { repeat?: boolean; voice?: string; language?: string } = {},
  ): void {
    this.actions.push({ type: "play", leg, sound, ...options });
  }

  /**
   * Collects up to `digits` keys, until a key in `end` is pressed, or none for `withinMs`.
   * The time runs while nothing is played; a key stops what is played. "collected" follows.
   * With `hide` the keys reach no linked leg and no copy.
   */
  collect(leg: string, digits = 1, { end = "#", withinMs = 5000, hide = false } = {}): void {
    this.actions.push({
      type: "collect",
      leg,
      digits,
      end,
      within_ms: whole(withinMs),
      ...(hide && { hide }),
    });
  }

  /**
   * Records a leg once nothing is played to it, until `maxMs` is over, `stop` or the leg's end.
   * "recorded" follows when the storage has the WAV file under `key`, also after the leg's end.
   * With `both` a second channel has whomever the leg talks with.
   */
  record(leg: string, key: string, { maxMs = 60_000, both = false } = {}): void {
    this.actions.push({ type: "record", leg, key, max_ms: whole(maxMs), ...(both && { both }) });
  }

  /** Pauses the recording of a leg, from `now`. "paused" follows. */
  pause(leg: string): void {
    this.actions.push({ type: "pause", leg });
  }

  /** Ends that pause. */
  resume(leg: string): void {
    this.actions.push({ type: "resume", leg });
  }

  /** Copies what a leg says to `rtp://HOST:PORT` or a `ws(s)://` URL. "copying" follows. */
  copy(leg: string, to: string, { patienceMs, ...options }: CopyOptions = {}): void {
    const patience = patienceMs ? { patience_ms: whole(patienceMs) } : {};
    this.actions.push({ type: "copy", leg, to, ...options, ...patience });
  }

  /**
   * Takes a leg that is linked with no other into a conference. "joined" follows.
   * Legs with the same `whisper` hear each other also when `muted`. Join again to change either.
   */
  join(leg: string, room: string, options: { muted?: boolean; whisper?: string } = {}): void {
    this.actions.push({ type: "join", leg, room, ...options });
  }

  /** Stops a verb of a leg, if it runs. Only a recording has an event after that. */
  stop(leg: string, verb: Verb, options: { to?: string } = {}): void {
    this.actions.push({ type: "stop", leg, verb, ...options });
  }

  /** Accepts the caller's SUBSCRIBE: it is told each state of the resource of this name. */
  watch(name: string): void {
    this.actions.push({ type: "watch", name });
  }

  /** Accepts the caller's PUBLISH as a part of the resource of this name. */
  takePublication(name: string): void {
    this.actions.push({ type: "take_publication", name });
  }

  /** Sets the state of the resource that is named by the key which a program has told. */
  publish(contentType: string, text: string): void {
    const body = bodyOf({ headers: { "Content-Type": contentType }, text });
    this.actions.push({ type: "publish", body });
  }

  /** Ends the caller's subscription with a reason of RFC 6665, such as "rejected". */
  terminate(reason: string): void {
    this.actions.push({ type: "terminate", reason });
  }

  /** Tells a caller whose REFER was accepted how far its order has come, such as 180. */
  report(status: number): void {
    this.actions.push({ type: "report", status });
  }

  /** Subscribes as a new leg, until that ends. Each NOTIFY is an event "request". */
  subscribe(leg: string, to: string | Target, event: string): void {
    this.request(leg, "SUBSCRIBE", to, { headers: { Event: event } });
  }

  /** Sends SUBSCRIBE, PUBLISH, REFER, NOTIFY, MESSAGE or OPTIONS, as a new leg. */
  request(leg: string, method: string, to: string | Target, content: Content = {}): void {
    this.actions.push({ type: "request", leg, method, to: target(to), body: bodyOf(content) });
  }

  /** Ends all legs of the application, and stops its timers. This step's sounds come first. */
  end(): void {
    this.actions.push({ type: "end" });
  }
}

function whole(ms: number): number {
  // A moment that has passed is due at once.
  return Math.max(0, Math.round(ms));
}

function target(to: string | Target): Target {
  return typeof to === "string" ? { uri: to } : to;
}

function bodyOf({ headers = [], text = "" }: Content): Body {
  return { headers: Array.isArray(headers) ? headers : Object.entries(headers), text };
}
