// Reads the user and the body encoding from a request's headers. Parsing headers is a large part of the cost of a small
// request, and a connection's requests usually have identical ones, so results are cached by the headers' bytes.

import type { Msg } from "nats";
import { ok, type Result } from "../../src/kernel/fault.js";
import { type BodyEncoding, bodyEncodingOf, headersIn } from "./body.js";

export interface Sender {
  readonly user: string;
  /** Undefined if the content type is not supported. */
  readonly form: BodyEncoding | undefined;
}

const maxCacheEntries = 1024;
const maxCachedBytes = 1024;

interface Entry {
  readonly headers: Buffer;
  readonly sender: Result<Sender>;
}

export function createSenderReader(): (msg: Msg) => Result<Sender> {
  const cache = new Map<string, Entry>();
  /** Messages of one connection arrive in runs, and a comparison is much cheaper than building a key. */
  let last: Entry | undefined;
  return (msg) => {
    // These fields of the NATS library are private. If they are missing, nothing is cached.
    const { _rdata: bytes, _msg: frame } = msg as { _rdata?: unknown; _msg?: { hdr?: number } };
    const length = frame?.hdr ?? 0;
    if (!(bytes instanceof Uint8Array) || length <= 0 || length > Math.min(bytes.length, maxCachedBytes))
      return parseSender(msg);
    if (last?.headers.compare(bytes, 0, length) === 0) return last.sender;
    const key = Buffer.from(bytes.buffer, bytes.byteOffset, length).toString("latin1");
    last = cache.get(key);
    if (last === undefined) {
      if (cache.size >= maxCacheEntries) cache.clear();
      last = { headers: Buffer.alloc(length, key, "latin1"), sender: parseSender(msg) };
      cache.set(key, last);
    }
    return last.sender;
  };
}

function parseSender(msg: Msg): Result<Sender> {
  const headers = headersIn(msg);
  return headers.ok ? ok({ user: userOf(msg), form: bodyEncodingOf(headers.value) }) : headers;
}

/** The server sets this header on messages from a client account, so clients cannot forge it. */
function userOf(msg: Msg): string {
  const stamp = msg.headers?.get("Nats-Request-Info");
  if (!stamp) return "";
  try {
    const info: unknown = JSON.parse(stamp);
    return typeof info === "object" && info !== null && "user" in info && typeof info.user === "string"
      ? info.user
      : "";
  } catch {
    return "";
  }
}
