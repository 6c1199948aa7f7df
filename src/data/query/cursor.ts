// Encodes opaque pagination cursors: base64url of a checksum and msgpack.
// - A cursor is valid only for its table, operation and query (range, order, filter); otherwise it is BAD_CURSOR.
// - A forged cursor grants no extra access, because the reader clamps positions to the query's range.

import { limits } from "../../base/config/limits.js";
import { type Bytes, joinBytes, sameBytes } from "../../base/kernel/bytes.js";
import { fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import { positionBytesLimit } from "../table/key.js";
import type { Position, TableDef } from "../table/table.js";
import { fromBase64Url, toBase64Url } from "./base64.js";
import type { DeleteMark } from "./delete-progress.js";
import { decodePlace, encodePlace } from "./order.js";
import type { Place, StepState, Unread, WatchMark, WatchPlace } from "./query.js";

/** A watch cursor can be resumed across this many merges in its control partition. */
export const maxRememberedMerges = 1024;

const checksumBytes = 8;
const longest = limits.messageBytes;

/** A hash that binds a cursor to its table and query. `query` must be plain data that is the same for every page. */
export function fingerprintOf(table: TableDef, query: unknown, hash: Hash): Bytes {
  return checksum(pack([table.id, table.name, query]), hash);
}

/** A fingerprint that accepts the cursors of several forms of one query, and issues those of the first. */
export function fingerprintOfAny(table: TableDef, forms: readonly unknown[], hash: Hash): Bytes {
  return joinBytes(...forms.map((form) => fingerprintOf(table, form, hash)));
}

/** `next` is the first position to read, or the exclusive end for a reverse scan. */
export function encodeScanCursor(fingerprint: Bytes, next: Position, hash: Hash): string {
  return signed([fingerprint, next], hash);
}

export function decodeScanCursor(fingerprint: Bytes, cursor: unknown, hash: Hash): Result<Position> {
  const next = open(fingerprint, cursor, hash);
  if (!next.ok) return next;
  return isPosition(next.value) ? ok(next.value) : broken;
}

/** `last` is the last row that was returned. The cursor reveals nothing about other rows. */
export function encodeOrderCursor(fingerprint: Bytes, last: Place, hash: Hash): string {
  return signed([fingerprint, encodePlace(last)], hash);
}

export function decodeOrderCursor(fingerprint: Bytes, cursor: unknown, hash: Hash): Result<Place> {
  const given = open(fingerprint, cursor, hash);
  if (!given.ok) return given;
  const last = decodePlace(given.value);
  return last === undefined ? broken : ok(last);
}

/** The cursor of an unfinished aggregate, or of an unfinished search for the page that follows the row `last`. */
export function encodeStepCursor(fingerprint: Bytes, { unread, found }: StepState, hash: Hash, last?: Place): string {
  const ranges = unread.map(({ from, to, after }) => [from, to ?? null, after ? encodePlace(after) : null]);
  return signed([fingerprint, [ranges, found, last ? encodePlace(last) : null]], hash);
}

export function decodeStepCursor(
  fingerprint: Bytes,
  cursor: unknown,
  hash: Hash,
): Result<StepState & { readonly last: Place | undefined }> {
  const given = open(fingerprint, cursor, hash);
  if (!given.ok) return given;
  const [ranges, found, last]: readonly unknown[] = Array.isArray(given.value) ? given.value : [];
  if (!Array.isArray(ranges) || ranges.length > limits.fragmentsPerTable || !Array.isArray(found)) return broken;
  const unread: Unread[] = [];
  for (const range of ranges) {
    const [from, to, after]: readonly unknown[] = Array.isArray(range) ? range : [];
    if (!isPosition(from) || (to !== null && !isPosition(to))) return broken;
    unread.push({ from, to: to ?? undefined, after: decodePlace(after) });
  }
  return ok({ unread, found, last: decodePlace(last) });
}

export function encodeDeleteMark(fingerprint: Bytes, { last, unfinished }: DeleteMark, hash: Hash): string {
  return signed([fingerprint, [last, ...unfinished]], hash);
}

export function decodeDeleteMark(fingerprint: Bytes, cursor: unknown, hash: Hash): Result<DeleteMark> {
  const given = open(fingerprint, cursor, hash);
  if (!given.ok) return given;
  const [last, ...unfinished]: readonly unknown[] = Array.isArray(given.value) ? given.value : [];
  const isValid = last instanceof Uint8Array && unfinished.every((digest) => typeof digest === "string");
  return isValid ? ok({ last, unfinished }) : broken;
}

export function encodeWatchCursor(fingerprint: Bytes, { viewSeq, marks }: WatchPlace, hash: Hash): string {
  const list = marks.map((mark) => [
    mark.fragment,
    mark.lsn,
    mark.seq,
    ...(mark.hash === undefined ? [] : [mark.hash]),
  ]);
  return signed([fingerprint, [viewSeq, list]], hash);
}

export function decodeWatchCursor(fingerprint: Bytes, cursor: unknown, hash: Hash): Result<WatchPlace> {
  const given = open(fingerprint, cursor, hash);
  return given.ok ? placeIn(given.value) : given;
}

/** Reads the position of a watch cursor without checking its table, to report a feed's progress. */
export function watchPlaceOf(cursor: unknown, hash: Hash): Result<WatchPlace> {
  const given = verified(cursor, hash);
  return given.ok ? placeIn(given.value.inner) : given;
}

function placeIn(given: unknown): Result<WatchPlace> {
  if (!Array.isArray(given) || given.length !== 2) return broken;
  const [viewSeq, list] = given as readonly unknown[];
  if (!isCount(viewSeq) || !Array.isArray(list) || list.length > limits.fragmentsPerTable + maxRememberedMerges)
    return broken;
  const marks: WatchMark[] = [];
  for (const mark of list as readonly unknown[]) {
    if (!Array.isArray(mark) || mark.length < 3 || mark.length > 4 || !mark.every(isCount)) return broken;
    const [fragment, lsn, seq, hash] = mark as [number, number, number, number?];
    marks.push({ fragment, lsn, seq, ...(hash !== undefined && { hash }) });
  }
  return ok({ viewSeq, marks });
}

export const brokenCursor = fault(
  "BAD_CURSOR",
  "this is not a cursor; pass the cursor of an earlier reply unchanged, or omit it to start again",
);
const broken = { ok: false, fault: brokenCursor } as const;
const foreign = fail(
  "BAD_CURSOR",
  "this cursor belongs to another table or query, or its table was dropped and then created or restored; repeat the query with the same range, order and filter, or start again without a cursor",
);

function signed([fingerprint, inner]: readonly [Bytes, unknown], hash: Hash): string {
  const body = pack([fingerprint.subarray(0, checksumBytes), inner]);
  return toBase64Url(joinBytes(checksum(body, hash), body));
}

function open(fingerprint: Bytes, cursor: unknown, hash: Hash): Result<unknown> {
  const given = verified(cursor, hash);
  if (!given.ok) return given;
  for (let at = 0; at < fingerprint.length; at += checksumBytes)
    if (sameBytes(given.value.bound, fingerprint.subarray(at, at + checksumBytes))) return ok(given.value.inner);
  return foreign;
}

function verified(cursor: unknown, hash: Hash): Result<{ readonly bound: Bytes; readonly inner: unknown }> {
  if (typeof cursor !== "string" || cursor.length > longest) return broken;
  const bytes = fromBase64Url(cursor);
  if (bytes === undefined || bytes.length <= checksumBytes) return broken;
  const body = bytes.subarray(checksumBytes);
  if (!sameBytes(checksum(body, hash), bytes.subarray(0, checksumBytes))) return broken;
  const content = unpack(body);
  if (!content.ok || !Array.isArray(content.value) || content.value.length !== 2) return broken;
  const [bound, inner] = content.value as readonly unknown[];
  return bound instanceof Uint8Array ? ok({ bound, inner }) : broken;
}

function checksum(bytes: Bytes, hash: Hash): Bytes {
  const sum = new Uint8Array(checksumBytes);
  new DataView(sum.buffer).setBigUint64(0, hash.h64(bytes));
  return sum;
}

function isPosition(value: unknown): value is Position {
  return value instanceof Uint8Array && value.length <= positionBytesLimit;
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= -1;
}
