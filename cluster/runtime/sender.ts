// Reads the user, the body encoding and the tag from a request's headers. Parsing headers is a large part of the cost of
// a small request, and a connection's requests usually have identical ones, so results are cached by the headers' bytes.

import type { Msg } from "nats";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { isTenantUser } from "../../src/base/names/users.js";
import { type BodyEncoding, bodyEncodingOf, headersIn } from "./body.js";
import { checksumHeader } from "./checksum.js";
import { equalsRange, ReceivedMessage } from "./received-message.js";
import { isValidTag, leadingTagEnd, leadingTagOffset, maxTagLength, tagHeader, tagIn } from "./reply-tag.js";

export interface Sender {
  readonly user: string;
  /** Undefined if the content type is not supported. */
  readonly form: BodyEncoding | undefined;
  /** Empty if the request has none. */
  readonly tag: string;
}

const maxCacheEntries = 1024;
const maxCachedBytes = 1024;
const beforeChecksum = Buffer.from(`\r\n${checksumHeader}: crc32=`);
const checksumDigits = 8;
const anonymous = ok<Sender>({ user: "", form: "msgpack", tag: "" });

interface Entry {
  readonly headers: Buffer;
  readonly sender: Result<Sender>;
}

export function createSenderReader(): (msg: Msg) => Result<Sender> {
  const cache = new Map<string, Entry>();
  /** Messages of one connection arrive in runs, and a comparison is much cheaper than building a key. */
  let last: Entry | undefined;

  function lookUp(msg: ReceivedMessage, start: number): Result<Sender> {
    const { chunk, headersEnd } = msg;
    if (last !== undefined && equalsRange(last.headers, chunk, start, headersEnd)) return last.sender;
    const key = chunk.toString("latin1", start, headersEnd);
    last = cache.get(key);
    if (last === undefined) {
      if (cache.size >= maxCacheEntries) cache.clear();
      last = { headers: Buffer.alloc(key.length, key, "latin1"), sender: parseSender(msg) };
      cache.set(key, last);
    }
    return last.sender;
  }

  return (msg) => {
    if (!(msg instanceof ReceivedMessage)) return parseSender(msg);
    const { chunk, headersStart, headersEnd } = msg;
    if (headersEnd === headersStart) return anonymous;
    if (headersEnd - headersStart > maxCachedBytes) return parseSender(msg);
    const tagEnd = leadingTagEnd(msg);
    if (tagEnd < 0) return lookUp(msg, headersStart);
    // Every tag is different, so it is left out of the key, and so is a checksum that follows it.
    const sender = lookUp(msg, skipChecksum(msg, tagEnd));
    const tag = chunk.toString(undefined, headersStart + leadingTagOffset, tagEnd);
    return sender.ok ? ok({ user: sender.value.user, form: sender.value.form, tag }) : sender;
  };
}

/** The end of a well-formed checksum line after the line break at `from`, or else `from`. */
function skipChecksum({ chunk, headersEnd }: ReceivedMessage, from: number): number {
  const start = from + beforeChecksum.length;
  const end = start + checksumDigits;
  if (end >= headersEnd || chunk[end] !== 0x0d || !equalsRange(beforeChecksum, chunk, from, start)) return from;
  for (let at = start; at < end; at++) if ((chunk[at] as number) < 0x30 || (chunk[at] as number) > 0x66) return from;
  return end;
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
