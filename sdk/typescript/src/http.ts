// Signatures, bodies and responses.

import { createHmac, timingSafeEqual } from "node:crypto";

export const BODY_BYTES_MAX = 1024 * 1024;

/** The headers of an HTTP request, with names in upper or lower case. */
export type HttpHeaders = Record<string, string | string[] | undefined>;

export interface HttpResponse {
  status: number;
  headers: Record<string, string>;
  body: string;
}

export function headerOf(headers: HttpHeaders, name: string): string {
  return String(Object.entries(headers).find(([its]) => its.toLowerCase() === name)?.[1] ?? "");
}

/** The value of the header Rehome-Signature; `key` is the request's Idempotency-Key. */
export function sign(
  secret: string,
  what: "request" | "response",
  key: string,
  body: Uint8Array | string,
): string {
  const hmac = createHmac("sha256", secret.trim()).update(`${what}.${key}.`).update(body);
  return `sha256=${hmac.digest("hex")}`;
}

/** Whether a request, to an application or to a service, was signed with this secret. */
export function isSigned(secret: string, headers: HttpHeaders, body: Uint8Array | string): boolean {
  const given = Buffer.from(headerOf(headers, "rehome-signature"));
  const right = Buffer.from(sign(secret, "request", headerOf(headers, "idempotency-key"), body));
  return given.length === right.length && timingSafeEqual(given, right);
}

/** Reads a body to its end, but keeps no more of it than shows that it is too large. */
export async function readBody(stream: AsyncIterable<Uint8Array> | null): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of stream ?? []) {
    if (length <= BODY_BYTES_MAX) chunks.push(chunk);
    length += chunk.length;
  }
  return Buffer.concat(chunks);
}

export function text(status: number, body: string): HttpResponse {
  return { status, headers: { "Content-Type": "text/plain; charset=utf-8" }, body };
}

export function json(value: unknown): HttpResponse {
  const body = JSON.stringify(value, refuseLoss);
  return { status: 200, headers: { "Content-Type": "application/json" }, body };
}

/** JSON.stringify would turn these values into `{}` and `null` silently. */
function refuseLoss(key: string, value: unknown): unknown {
  const isNoNumber = typeof value === "number" && !Number.isFinite(value);
  if (isNoNumber || value instanceof Map || value instanceof Set || value instanceof Promise) {
    throw new TypeError(`${key} is ${value}, which cannot be written as JSON`);
  }
  return value;
}
