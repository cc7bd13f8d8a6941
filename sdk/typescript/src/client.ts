// The way in: tells an application something from outside a call.

import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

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

/** Posts events to one application, at the admin addresses of one or more engines. */
export class Client {
  readonly #urls: string[];
  readonly #headers: Record<string, string> = { "Content-Type": "application/json" };

  constructor(url: string | string[], application: string, { token }: { token?: string } = {}) {
    const path = `/v1/applications/${encodeURIComponent(application)}/`;
    this.#urls = [url].flat().map((one) => one.replace(/\/$/, "") + path);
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

  async #request<T>(target: string, body: string | null, options: Patience): Promise<T> {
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
        const response = await fetch(url, { ...request, signal });
        if (response.ok) return (await response.json()) as T;
        status = response.status;
        reason = `${url} answered ${status}: ${await response.text()}`;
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
