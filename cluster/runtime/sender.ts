// Reads the user, the body encoding and the tag from a request's headers. Parsing headers is a large part of the cost of
// a small request, and a connection's requests usually have identical ones, so results are cached by the headers' bytes.

import type { Msg } from "nats";
import { fail, ok, type Result } from "../../src/kernel/fault.js";
import { fieldsOf } from "../../src/kernel/fields.js";
import { isTenantUser } from "../../src/names/users.js";
import { type BodyEncoding, bodyEncodingOf, headersIn } from "./body.js";
import { isValidTag, maxTagLength, tagHeader, tagIn } from "./reply-tag.js";

export interface Sender {
  readonly user: string;
  /** Undefined if the content type is not supported. */
  readonly form: BodyEncoding | undefined;
  /** Empty if the request has none. */
  readonly tag: string;
}

const maxCacheEntries = 1024;
const maxCachedBytes = 1024;
const tagPrefix = Buffer.from(`NATS/1.0\r\n${tagHeader}: `);
const carriageReturn = 0x0d;
const lineFeed = 0x0a;

/** Private fields of the NATS library. If they are missing, nothing is cached. */
interface RawMsg {
  readonly _rdata?: unknown;
  readonly _msg?: { readonly hdr?: number };
}

interface Entry {
  readonly headers: Buffer;
  readonly sender: Result<Sender>;
}

export function createSenderReader(): (msg: Msg) => Result<Sender> {
  const cache = new Map<string, Entry>();
  /** Messages of one connection arrive in runs, and a comparison is much cheaper than building a key. */
  let last: Entry | undefined;

  function lookUp(msg: Msg, bytes: Uint8Array, start: number, end: number): Result<Sender> {
    if (last?.headers.compare(bytes, start, end) === 0) return last.sender;
    const key = latin1(bytes, start, end);
    last = cache.get(key);
    if (last === undefined) {
      if (cache.size >= maxCacheEntries) cache.clear();
      last = { headers: Buffer.alloc(end - start, key, "latin1"), sender: parseSender(msg) };
      cache.set(key, last);
    }
    return last.sender;
  }

  return (msg) => {
    const { _rdata: bytes, _msg: frame } = msg as RawMsg;
    const length = frame?.hdr ?? 0;
    if (!(bytes instanceof Uint8Array) || length <= 0 || length > Math.min(bytes.length, maxCachedBytes))
      return parseSender(msg);
    if (!startsWithTag(bytes, length)) return lookUp(msg, bytes, 0, length);
    // Every tag is different, so it is left out of the key.
    const end = bytes.indexOf(carriageReturn, tagPrefix.length);
    const tag = end < 0 || end >= length ? "" : latin1(bytes, tagPrefix.length, end);
    if (!isValidTag(tag) || bytes[end + 1] !== lineFeed) return parseSender(msg);
    const sender = lookUp(msg, bytes, end, length);
    return sender.ok ? ok({ user: sender.value.user, form: sender.value.form, tag }) : sender;
  };
}

/** The encoded headers, which are empty if there are none. Undefined if the library does not keep them. */
export function headerBytesOf(msg: Msg): Uint8Array | undefined {
  const { _rdata: bytes, _msg: frame } = msg as RawMsg;
  if (!(bytes instanceof Uint8Array) || frame?.hdr === undefined) return undefined;
  return bytes.subarray(0, Math.max(0, frame.hdr));
}

function startsWithTag(bytes: Uint8Array, length: number): boolean {
  if (length <= tagPrefix.length) return false;
  for (let at = tagPrefix.length - 1; at >= 0; at--) if (bytes[at] !== tagPrefix[at]) return false;
  return true;
}

function latin1(bytes: Uint8Array, start: number, end: number): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString("latin1");
}

function parseSender(msg: Msg): Result<Sender> {
  const headers = headersIn(msg);
  if (!headers.ok) return headers;
  const tag = tagIn(headers.value);
  if (tag !== "" && !isValidTag(tag))
    return fail("UNDECODABLE", `${tagHeader} must be 1 to ${maxTagLength} printable ASCII characters without spaces`);
  return ok({ user: userOf(msg), form: bodyEncodingOf(headers.value), tag });
}

/** The server overwrites this header on requests through a service import. */
function userOf(msg: Msg): string {
  const stamp = msg.headers?.get("Nats-Request-Info");
  if (!stamp) return "";
  try {
    const info: unknown = JSON.parse(stamp);
    const { user } = fieldsOf(info);
    // A client in the cluster's own account can write this header. Tenant credentials never arrive that way.
    return typeof user === "string" && !isTenantUser(user) ? user : "";
  } catch {
    return "";
  }
}
