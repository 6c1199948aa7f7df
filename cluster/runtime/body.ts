// Encodes and decodes message bodies as msgpack or JSON, according to the request's Content-Type header.
// `src/data/query/json.ts` defines dates and bytes in JSON. The two JSON types differ only in replies: `exactJson` marks
// dates, so that a value can be written back unchanged, and `json` shows them as text.

import { Match, type Msg, type MsgHdrs } from "nats";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { encodeLargeIntegers } from "../../src/base/kernel/integers.js";
import { packLent, unpackInPlace } from "../../src/base/kernel/msgpack.js";
import { readJsonWithBigInts } from "../../src/base/text/json.js";
import { fromJson, toExactJson, toJson } from "../../src/data/query/json.js";

export type BodyEncoding = "msgpack" | "json" | "exactJson";

export const contentType = "Content-Type";
export const jsonType = "application/json";
export const exactJsonType = "application/vnd.foreshard+json";
const msgpackTypes: readonly string[] = ["application/msgpack", "application/x-msgpack", "application/vnd.msgpack"];

/**
 * Parses the headers of an untrusted message. The server forwards them unchecked, and the library throws on first
 * access if a name has a space or non-ASCII character, or a value has a line break. After `ok`, `msg.headers` is safe.
 */
export function headersIn(msg: Msg): Result<MsgHdrs | undefined> {
  try {
    return ok(msg.headers);
  } catch (error) {
    const what = error instanceof Error ? error.message.replace(/[^\x20-\x7e]/g, "?").slice(0, 128) : "";
    const cure = "names may contain only ASCII letters, digits and dashes, and values must be a single line";
    return fail("UNDECODABLE", `the headers of this message cannot be read (${what}): ${cure}`);
  }
}

/** The encoding named in the headers: msgpack by default, undefined if unsupported. */
export function bodyEncodingOf(headers: MsgHdrs | undefined): BodyEncoding | undefined {
  const named = headers?.get(contentType, Match.IgnoreCase).split(";")[0]?.trim().toLowerCase() ?? "";
  if (named === "" || msgpackTypes.includes(named)) return "msgpack";
  if (named === jsonType) return "json";
  return named === exactJsonType ? "exactJson" : undefined;
}

const utf8 = new TextDecoder("utf-8", { fatal: true });
const text = new TextEncoder();

/** An empty body is an empty object. */
export function decodeBody(bytes: Uint8Array, form: BodyEncoding): Result<unknown> {
  if (bytes.length === 0) return ok({});
  if (form !== "msgpack") return parse(bytes);
  const unpacked = unpackInPlace(asBuffer(bytes));
  return unpacked.ok || !looksLikeJson(bytes) ? unpacked : jsonUnnamed;
}

/**
 * Without `useFrameReader`, a message that spans two reads is a Uint8Array, which first happens under load. A second
 * type of array would make V8 discard the optimized code of the whole request path at that moment.
 */
function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Guesses the encoding from the body, for messages without usable headers. */
export function formLike(bytes: Uint8Array): BodyEncoding {
  return looksLikeJson(bytes) ? "json" : "msgpack";
}

/** The result must be sent or copied before anything else is encoded. */
export function encodeBody(body: unknown, form: BodyEncoding): Uint8Array {
  if (form === "msgpack") return packLent(body);
  return text.encode(JSON.stringify(form === "json" ? toJson(body) : toExactJson(body), bigAsText));
}

/** Like `encodeBody`, but encodes integers as such, because the client may decode them into an integer type. */
export function encodeAnswer(body: unknown, form: BodyEncoding): Uint8Array {
  const bytes = encodeBody(body, form);
  if (form === "msgpack") encodeLargeIntegers(bytes);
  return bytes;
}

function parse(bytes: Uint8Array): Result<unknown> {
  let body: string;
  try {
    body = utf8.decode(bytes);
  } catch {
    return fail("UNDECODABLE", "the body is not JSON: it is not UTF-8");
  }
  const read = readJsonWithBigInts(body);
  return read.ok ? fromJson(read.value) : fail("UNDECODABLE", `the body is not JSON: ${read.why}`);
}

const jsonUnnamed = fail(
  "UNDECODABLE",
  `the body is not msgpack, which is expected without a content type; it looks like JSON: send it with the header ${contentType}: ${jsonType}`,
);

/** True if the first byte is `{` or `[`. */
function looksLikeJson(bytes: Uint8Array): boolean {
  return bytes[0] === 0x7b || bytes[0] === 0x5b;
}

/** A JSON replacer for bigints, which `toJson` leaves unchanged. */
export function bigAsText(_name: string, value: unknown): unknown {
  return typeof value === "bigint" ? String(value) : value;
}
