// The way in: tells an application something from outside a call.

import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import * as https from "node:https";
import { buffer } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";

/** An edge passes on 16 MiB in one answer. */
const PART_BYTES = 8 << 20;

/** Rehome has stored the event. */
export interface Taken {
  /** The id of the call, which is a key for further events. */
  call: string;
  /** The idempotency key was known, so that nothing was done again. */
  repeated: boolean;
  /** The backup site was to have the event before this answer, but is away or slow. */
  unprotected?: boolean;
}

/** A call or key as it is stored. */
export interface Snapshot {
  call: string;
  state: unknown;
  legs: Record<string, string>;
  /** What the handler has given to `Call.respond`. */
  answer?: unknown;
}

type Outgoing = { method: string; headers: Headers; body: string | null; signal: AbortSignal };
type Patience = { idempotencyKey?: string; withinMs?: number };

/**
 * Rehome has refused the event with `status`, or has not confirmed it in time (`undefined`).
 *
 * An event that was not confirmed may be stored all the same. It is safe to tell it again with the
 * same `idempotencyKey`.
 */
export class NotTaken extends Error {
  constructor(
    reason: string,
    readonly status: number | undefined,
    readonly idempotencyKey: string,
  ) {
    super(reason);
  }
}

/** Posts events to one application, at the admin addresses of one or more hosts or engines. */
export class Client {
  readonly #urls: string[];
  readonly #path: string;
  readonly #ca: Buffer | undefined;
  readonly #headers: Record<string, string> = { "Content-Type": "application/json" };

  /**
   * `caFile`, by default $REHOME_CA_FILE, has the certificates that are trusted for `https`, such
   * as the `ca.pem` of a deployment.
   */
  constructor(
    url: string | string[],
    application: string,
    { token, caFile = process.env.REHOME_CA_FILE }: { token?: string; caFile?: string } = {},
  ) {
    this.#ca = caFile ? readFileSync(caFile) : undefined;
    this.#path = `/v1/applications/${encodeURIComponent(application)}/`;
    this.#urls = [url].flat().map((one) => one.replace(/\/$/, ""));
    if (this.#urls.length === 0 || !this.#urls.every((one) => /^https?:\/\//.test(one))) {
      throw new TypeError(`"${url}" is no address like http://127.0.0.1:8080`);
    }
    if (token) this.#headers.Authorization = `Bearer ${token.trim()}`;
  }

  /**
   * Makes `body` the event "told" of a call: `key` is its id, or a name that may begin one.
   *
   * Tries the addresses in turn under one idempotency key, for up to `withinMs`.
   */
  async tell(key: string, body: unknown, options: Patience = {}): Promise<Taken> {
    return this.#request(encodeURIComponent(key), JSON.stringify(body ?? null), options);
  }

  /** Like `tell`, but waits until the application has taken its step. */
  async ask(key: string, body: unknown, options: Patience = {}): Promise<Snapshot> {
    return this.#request(`${encodeURIComponent(key)}?wait`, JSON.stringify(body ?? null), options);
  }

  /** The state of a call or key. Throws `NotTaken` with the status 404 if it has none. */
  async read(key: string, options: { withinMs?: number } = {}): Promise<Snapshot> {
    return this.#request(encodeURIComponent(key), null, options);
  }

  /** The WAV file under a key. The token of NAME opens the keys below `applications/NAME/`. */
  async recording(key: string, { withinMs = 30_000 } = {}): Promise<Uint8Array> {
    const path = `/v1/recordings/${key.split("/").map(encodeURIComponent).join("/")}`;
    const parts: Buffer[] = [];
    for (;;) {
      const query = `?offset=${parts.length * PART_BYTES}&length=${PART_BYTES}`;
      const part = await this.#exchange(path + query, null, { withinMs });
      parts.push(part);
      if (part.length < PART_BYTES) return Buffer.concat(parts);
    }
  }

  async #request<T>(target: string, body: string | null, options: Patience): Promise<T> {
    return JSON.parse(String(await this.#exchange(this.#path + target, body, options))) as T;
  }

  /** `fetch` cannot be given certificates. */
  async #send(url: string, request: Outgoing): Promise<[number, Buffer]> {
    if (!this.#ca || !url.startsWith("https:")) {
      const response = await fetch(url, request);
      return [response.status, Buffer.from(await response.arrayBuffer())];
    }
    const { method, headers, body, signal } = request;
    const options = { method, headers: Object.fromEntries(headers), signal, ca: this.#ca };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      https.request(url, options, resolve).on("error", reject).end(body);
    });
    return [response.statusCode ?? 502, await buffer(response)];
  }

  async #exchange(target: string, body: string | null, options: Patience): Promise<Buffer> {
    const { idempotencyKey = randomUUID(), withinMs = 10_000 } = options;
    const headers = new Headers({ ...this.#headers, "Idempotency-Key": idempotencyKey });
    const request = { method: body === null ? "GET" : "POST", headers, body };
    const deadline = performance.now() + withinMs;
    const left = () => Math.max(0, deadline - performance.now());
    let reason = "no time to try";
    for (let attempt = 0; left() > 0; attempt++) {
      const url = this.#urls[attempt % this.#urls.length] + target;
      const signal = AbortSignal.timeout(Math.ceil(Math.min(left(), withinMs / this.#urls.length)));
      let status: number | undefined;
      try {
        const [code, answer] = await this.#send(url, { ...request, signal });
        if (code < 300) return answer;
        status = code;
        reason = `${url} answered ${status}: ${answer}`;
      } catch (error) {
        reason = `${url}: ${(error as Error).cause ?? error}`;
      }
      if (status && status < 500 && status !== 408 && status !== 429) {
        throw new NotTaken(reason, status, idempotencyKey);
      }
      if ((attempt + 1) % this.#urls.length === 0) await sleep(Math.min(250, left()));
    }
    throw new NotTaken(reason, undefined, idempotencyKey);
  }
}
