// Finds the handler of an event, and turns what it did into an answer for Rehome.

/// <reference types="node" preserve="true" />

import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { Call } from "./call.js";
import {
  BODY_BYTES_MAX,
  type HttpHeaders,
  type HttpResponse,
  headerOf,
  isSigned,
  json,
  readBody,
  sign,
  text,
} from "./http.js";
import { EVENTS, type Happened, type Outcome, type Step } from "./protocol.js";

type Kind = Happened["type"];
type NamedKind = Extract<Happened, { leg: string } | { name: string }>["type"];

/** A handler may run more than once for an event; one result counts. */
export type Handler<State, K extends Kind> = (
  call: Call<State>,
  event: Extract<Happened, { type: K }>,
) => void | Promise<void>;

export interface Options<State> {
  /**
   * The state of a new call. A field that a stored state lacks has its value from here, and one
   * that is missing here is kept.
   */
  state?: State;
  /** A call stays with the servers of its version for as long as one of them answers. */
  version?: string;
  /**
   * With a secret, by default $REHOME_APPLICATION_SECRET, only signed requests are taken, and
   * answers are signed.
   */
  secret?: string;
}

/** Thrown by a handler that cannot decide at the moment. Rehome sends the event again. */
export class TryAgain extends Error {}

/** Handlers for the events of calls. It keeps nothing of a call between two events. */
export class Application<State extends object = Record<string, unknown>> {
  readonly version: string;
  readonly #defaults: State | undefined;
  readonly #secret: string | undefined;
  readonly #handlers = new Map<Kind, Map<string | undefined, Handler<State, Kind>>>();

  constructor({ state, version = "", secret }: Options<State> = {}) {
    this.version = version;
    this.#defaults = state;
    this.#secret = secret ?? process.env.REHOME_APPLICATION_SECRET;
    if (!/^[ -~]{0,64}$/.test(version) || version !== version.trim()) {
      throw new TypeError(`the version "${version}" must fit a header: up to 64 ASCII characters`);
    }
    if (this.#secret?.trim() === "") {
      throw new TypeError("the secret is empty; leave it out to work without signatures");
    }
  }

  /** Makes a function, plain or async, the handler of an event. */
  on<K extends Kind>(kind: K, handler: Handler<State, K>): this;
  /** The same for one leg, timer or question alone, in place of the handler without a name. */
  on<K extends NamedKind>(kind: K, name: string, handler: Handler<State, K>): this;
  on(kind: Kind, ...rest: [Handler<State, Kind>] | [string, Handler<State, Kind>]): this {
    const [name, handler] = rest.length === 1 ? [undefined, rest[0]] : rest;
    if (!EVENTS.includes(kind)) {
      throw new TypeError(`"${kind}" is no event; the events are ${EVENTS.join(", ")}`);
    }
    const named = this.#handlers.get(kind) ?? new Map();
    if (named.has(name)) throw new Error(`"${kind}" has a handler for ${name ?? "all"} already`);
    this.#handlers.set(kind, named.set(name, handler));
    return this;
  }

  /** Starts a server. The port is by default $PORT, or else 8000. */
  async serve(port = Number(process.env.PORT ?? 8000), host = "127.0.0.1"): Promise<Server> {
    // Longer than Rehome keeps an idle connection, so that no request meets one that is closing.
    const server = createServer({ keepAliveTimeout: 120_000, noDelay: true }, this.listener);
    await once(server.listen({ port, host, backlog: 1024 }), "listening");
    const shown = host.includes(":") ? `[${host}]` : host;
    console.error(`listening at http://${shown}:${(server.address() as AddressInfo).port}/`);
    return server;
  }

  /** The application for `node:http` and Express. No body parser may run before it. */
  readonly listener: RequestListener = (request, response) => {
    readBody(request)
      .then((body) => this.handle(request.method ?? "", request.headers, body))
      .then(({ status, headers, body }) => {
        response.writeHead(status, { ...headers, "Content-Length": Buffer.byteLength(body) });
        response.end(body);
      })
      .catch(() => response.destroy());
  };

  /** The application for frameworks that are built on the Fetch API, such as Hono. */
  readonly fetch = async (request: Request): Promise<Response> => {
    const headers = Object.fromEntries(request.headers);
    const response = await this.handle(request.method, headers, await readBody(request.body));
    return new Response(response.body, response);
  };

  /** Answers one HTTP request, for any framework. `body` must be the bytes as they came. */
  async handle(
    method: string,
    headers: HttpHeaders,
    body: Uint8Array | string,
  ): Promise<HttpResponse> {
    // What a stranger can ask for is not signed: it could be passed off as the answer to a step.
    if (method === "GET") {
      const response = json({ version: this.version, events: [...this.#handlers.keys()].sort() });
      response.headers["Rehome-Version"] = this.version;
      return response;
    }
    if (method !== "POST") return { status: 405, headers: { Allow: "GET, POST" }, body: "" };
    if (body.length > BODY_BYTES_MAX)
      return text(413, `a body has at most ${BODY_BYTES_MAX} bytes`);
    if (this.#secret && !isSigned(this.#secret, headers, body)) {
      console.warn("a request is not signed rightly: does Rehome have the same secret?");
      return text(401, "the signature is missing or wrong");
    }
    const step = readStep(body);
    const response = step ? await this.#run(step) : text(400, "this is no step");
    response.headers["Rehome-Version"] = this.version;
    if (this.#secret) {
      const key = headerOf(headers, "idempotency-key");
      response.headers["Rehome-Signature"] = sign(this.#secret, "response", key, response.body);
    }
    return response;
  }

  async #run(step: Step): Promise<HttpResponse> {
    const { event } = step;
    const named = this.#handlers.get(event.type);
    const name = "leg" in event ? event.leg : "name" in event ? event.name : undefined;
    const handler = named?.get(name) ?? named?.get(undefined) ?? unhandled;
    try {
      const given = { ...structuredClone(this.#defaults), ...(step.state as State) };
      const call = new Call<State>(step, given);
      await handler(call, event);
      // A handler that replaces the whole state must not lose the fields of other versions.
      const isUnknown = (field: string) => this.#defaults && !Object.hasOwn(this.#defaults, field);
      const unknown = Object.entries(given).filter(([field]) => isUnknown(field));
      const state = { ...Object.fromEntries(unknown), ...call.state };
      return json({ version: this.version, state, actions: call.actions } satisfies Outcome);
    } catch (error) {
      if (error instanceof TryAgain) return text(503, error.message);
      console.error("the handler of %s failed in call %s:", event.type, step.call, error);
      return text(422, String(error));
    }
  }
}

function readStep(body: Uint8Array | string): Step | undefined {
  try {
    const step = JSON.parse(typeof body === "string" ? body : new TextDecoder().decode(body));
    return typeof step.call === "string" && typeof step.event.type === "string" ? step : undefined;
  } catch {
    return undefined;
  }
}

function unhandled(_call: unknown, event: Happened): void {
  // Rehome leaves a refusal to an application that hears it, so it must not pass in silence here.
  if (event.type === "refused" && event.refused.kind !== "too_late") {
    throw new Error(`${event.action.type} was refused: ${event.refused.reason}`);
  }
}
