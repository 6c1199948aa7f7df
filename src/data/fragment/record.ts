// Encodes a log record: a group-committed batch of one fragment, or a control record.
// - LSNs are dense per fragment, except at `rebase` and `absorb`. With `previousHash` they form the chain that replicas
//   verify.
// - The last eight bytes are the XXH64 of the rest, and serve as both hash and checksum.
// - A record contains effects, not conditions, so replaying the log over newer rows gives the same result.
// - A tagged record stores its requests as sections (`sections.ts`) and marks changes of lock entries. Control records
//   have neither, except for the horizon of a merge.
// Row versions are `lsn * limits.recordWrites + index`. They increase and are never reused.

import { limits } from "../../base/config/limits.js";
import { allocate, type Bytes, byteText, copyBytes, sameBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { decodeMarks, markListBytes, readMarkList, writeMarkList } from "../legacy/request-marks.js";
import type { Position } from "../table/table.js";
import { type Mark, markBytes, readMark, writeMark } from "./mark.js";
import { noRequests, type RequestSet } from "./request-set.js";
import { SectionReader, sectionsBytes, writeSections } from "./sections.js";

/**
 * - `data`: writes.
 * - `epoch`: a primary's first record.
 * - `checkpoint`: an empty record that lets older ones be trimmed.
 * - `rebase`: the log lost its tail; the chain continues from the replicas' state, beyond the LSNs that may be lost.
 * - `verify`: every replica computes its digests at this LSN.
 * - `split`: the upper part of the range becomes a new fragment.
 * - `seal`: the last record before a merge into the left neighbour.
 * - `absorb`: merges the right neighbour, and continues beyond its LSNs.
 * - `redirect`: the last record of a log segment; the log continues in another stream.
 * - `load`: the empty fragment gets the rows of the files that its replicas have attached. From cluster version 5.
 */
export type RecordKind = (typeof kinds)[number] | "load";
/** The index of each kind is its code in a record. */
const kinds = ["data", "epoch", "checkpoint", "rebase", "verify", "split", "seal", "absorb", "redirect"] as const;
/** The code of a `verify` record with `isQuick`. */
const quickVerifyCode = 9;
/** The code of a `rebase` record with `skipsFrom`, which takes the place of a mark. */
const skippingRebaseCode = 10;
const loadCode = 11;
const laterKinds: Partial<Record<number, RecordKind>> = {
  [quickVerifyCode]: "verify",
  [skippingRebaseCode]: "rebase",
  [loadCode]: "load",
};

/** A change of one row or lock entry. Without a document it is a deletion. */
export interface RowChange {
  readonly position: Position;
  readonly document: Bytes | undefined;
  /** Not set in records that were decoded from the legacy format. */
  readonly isLock?: true;
}

/** Identifies the messages on the writer's shared subject that may contain the fragment's subsequent records. */
export interface Continuation {
  readonly afterSeq: number;
  readonly untilNumber: number;
  /** Selects one of the writer's shared subjects. Absent before cluster version 3, when it had only one per stream. */
  readonly replicaSet?: number;
}

export interface FragmentRecord {
  readonly kind: RecordKind;
  readonly fragment: FragmentId;
  readonly epoch: number;
  readonly lsn: number;
  /** The record's timestamp, by which request ids expire. */
  readonly stampMs: number;
  /** When the record was built, for point-in-time restore. From version 3, in data and first records. */
  readonly timeMs?: number | undefined;
  /** `node/incarnation` of the primary. */
  readonly writer: string;
  readonly previousHash: Bytes;
  /** The change in rows and bytes (position, version and document), computed by the primary. */
  readonly rowsDelta: number;
  readonly bytesDelta: number;
  readonly requests: RequestSet;
  readonly changes: readonly RowChange[];
  /** Set in split and merge records. */
  readonly mark?: Mark | undefined;
  /** If set, later records may share log messages with other fragments. Such a record is called an anchor. */
  readonly continuation?: Continuation | undefined;
  /** Set in a `verify` record that asks for the maintained digests instead of a scan. From cluster version 4. */
  readonly isQuick?: true;
  /** The LSN of the preceding record, in a `rebase` record that skips LSNs. From cluster version 5. */
  readonly skipsFrom?: number;
  /** This record's own hash. */
  readonly hash: Bytes;
}

export type RecordBody = Omit<FragmentRecord, "hash">;

const magic = 0x46535231; // "FSR1"
/** Flags a record with a `continuation`, so that older versions reject it instead of taking it for the log's end. */
const anchorFlag = 0x80;
/** Flags a record in the tagged format, so that older versions reject it. */
const taggedFlag = 0x40;
/** Flags a continuation with a `replicaSet`. */
const replicaSetFlag = 0x20;
/** Flags a record that has its `timeMs` before the hash. */
const timedFlag = 0x10;
const timeBytes = 8;
const skipBytes = 8;
const changeCode = { put: 1, delete: 2, putLock: 3, deleteLock: 4 } as const;
const hashBytes = 8;
const headBytes = 4 + 1 + 1 + 2 + 8 + 4 + 8 + 8 + hashBytes + 4 + 8;
export const zeroHash: Bytes = new Uint8Array(hashBytes);

/** Bytes that one change adds to a record. */
export function changeBytes(change: RowChange): number {
  return 7 + change.position.length + (change.document?.length ?? 0);
}

function continuationBytes(continuation: Continuation | undefined): number {
  if (continuation === undefined) return 0;
  return continuation.replicaSet === undefined ? 16 : 20;
}

function continuationFlags(continuation: Continuation | undefined): number {
  if (continuation === undefined) return 0;
  return continuation.replicaSet === undefined ? anchorFlag : anchorFlag | replicaSetFlag;
}

function readContinuation(view: DataView, at: number): Continuation | undefined {
  const flags = view.getUint8(4);
  if ((flags & anchorFlag) === 0) return undefined;
  const range = { afterSeq: view.getFloat64(at), untilNumber: view.getFloat64(at + 8) };
  return (flags & replicaSetFlag) === 0 ? range : { ...range, replicaSet: view.getUint32(at + 16) };
}

function isTagged({ kind, requests }: RecordBody): boolean {
  return kind === "data" ? requests.legacyMarks === undefined : requests.horizon !== undefined;
}

function codeOf({ document, isLock }: RowChange, tagged: boolean): number {
  if (isLock && tagged) return document === undefined ? changeCode.deleteLock : changeCode.putLock;
  return document === undefined ? changeCode.delete : changeCode.put;
}

export function versionOf(lsn: number, index: number): number {
  return lsn * limits.recordWrites + index;
}

/** The LSN of the preceding record; 0 for the first one, which has its table's `firstLsn`. */
export function lsnBefore({ kind, lsn, mark, skipsFrom, previousHash }: RecordBody): number {
  if (kind === "epoch" && sameBytes(previousHash, zeroHash)) return 0;
  return mark?.kind === "absorb" ? mark.after : (skipsFrom ?? lsn - 1);
}

function trailerBytes({ mark, skipsFrom }: RecordBody): number {
  return skipsFrom === undefined ? markBytes(mark) : skipBytes;
}

function kindCode({ kind, isQuick, skipsFrom }: RecordBody): number {
  if (skipsFrom !== undefined) return skippingRebaseCode;
  if (kind === "load") return loadCode;
  return isQuick ? quickVerifyCode : kinds.indexOf(kind);
}

export function recordSize(record: RecordBody): number {
  let size = headBytes + record.writer.length + 4 + hashBytes + trailerBytes(record);
  size += continuationBytes(record.continuation) + (record.timeMs === undefined ? 0 : timeBytes);
  size += isTagged(record) ? sectionsBytes(record.requests) : markListBytes(record.requests.legacyMarks ?? []);
  for (const change of record.changes) size += changeBytes(change);
  return size;
}

export function encodeRecord(record: RecordBody, hash: Hash): { readonly bytes: Bytes; readonly hash: Bytes } {
  const bytes = allocate(recordSize(record));
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const tagged = isTagged(record);
  const marks = record.requests.legacyMarks ?? [];
  const flags =
    continuationFlags(record.continuation) | (tagged ? taggedFlag : 0) | (record.timeMs === undefined ? 0 : timedFlag);
  view.setUint32(0, magic);
  view.setUint8(4, kindCode(record) | flags);
  view.setUint8(5, record.writer.length);
  view.setUint16(6, marks.length);
  view.setFloat64(8, record.fragment);
  view.setUint32(16, record.epoch);
  view.setFloat64(20, record.lsn);
  view.setFloat64(28, record.stampMs);
  bytes.set(record.previousHash, 36);
  view.setInt32(44, record.rowsDelta);
  view.setFloat64(48, record.bytesDelta);
  let at = writeAscii(bytes, headBytes, record.writer);
  at = tagged ? writeSections(bytes, at, record.requests) : writeMarkList(view, at, marks);
  view.setUint32(at, record.changes.length);
  at += 4;
  for (const change of record.changes) {
    view.setUint8(at, codeOf(change, tagged));
    view.setUint16(at + 1, change.position.length);
    view.setUint32(at + 3, change.document?.length ?? 0);
    at += 7;
    bytes.set(change.position, at);
    at += change.position.length;
    if (change.document !== undefined) {
      bytes.set(change.document, at);
      at += change.document.length;
    }
  }
  if (record.continuation !== undefined) {
    view.setFloat64(at, record.continuation.afterSeq);
    view.setFloat64(at + 8, record.continuation.untilNumber);
    if (record.continuation.replicaSet !== undefined) view.setUint32(at + 16, record.continuation.replicaSet);
    at += continuationBytes(record.continuation);
  }
  if (record.mark !== undefined) writeMark(bytes, at, record.mark);
  if (record.skipsFrom !== undefined) view.setFloat64(at, record.skipsFrom);
  at += trailerBytes(record);
  if (record.timeMs !== undefined) {
    view.setFloat64(at, record.timeMs);
    at += timeBytes;
  }
  view.setBigUint64(at, hash.h64(bytes.subarray(0, at)));
  return { bytes, hash: copyBytes(bytes, at) };
}

/** Documents and positions are views of `bytes`. Corruption yields a fault, never an exception. */
export function decodeRecord(bytes: Bytes, hash: Hash): Result<FragmentRecord> {
  const end = bytes.length - hashBytes;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (end < headBytes + 1 || view.getUint32(0) !== magic) return fail("UNDECODABLE", "not a log record");
  if (view.getBigUint64(end) !== hash.h64(bytes.subarray(0, end)))
    return fail("UNDECODABLE", "the record's checksum does not match");
  const code = view.getUint8(4) & ~(anchorFlag | taggedFlag | replicaSetFlag | timedFlag);
  const kind = kinds[code] ?? laterKinds[code];
  if (kind === undefined)
    return fail("UNDECODABLE", "the record has an unknown type; it may have been written by a newer version");
  try {
    const record = readBody(bytes, view, kind, end, code === skippingRebaseCode);
    return ok(code === quickVerifyCode ? { ...record, isQuick: true } : record);
  } catch (error) {
    if (error instanceof RangeError) return fail("UNDECODABLE", `the record is malformed: ${error.message}`);
    throw error;
  }
}

function readBody(bytes: Bytes, view: DataView, kind: RecordKind, end: number, skips: boolean): FragmentRecord {
  const writerLength = view.getUint8(5);
  const reader = new SectionReader(bytes, headBytes + writerLength);
  let requests = noRequests;
  if ((view.getUint8(4) & taggedFlag) !== 0) requests = reader.read();
  else if (kind === "data") requests = decodeMarks(readMarkList(bytes, view, reader, view.getUint16(6)));
  let { at } = reader;
  const changes: RowChange[] = [];
  let left = view.getUint32(at);
  at += 4;
  for (; left > 0; left--) {
    const code = view.getUint8(at);
    if (code < changeCode.put || code > changeCode.deleteLock) throw new RangeError(`unknown change type ${code}`);
    const deleted = code === changeCode.delete || code === changeCode.deleteLock;
    const positionLength = view.getUint16(at + 1);
    const documentLength = view.getUint32(at + 3);
    at += 7;
    const position = bytes.subarray(at, at + positionLength);
    at += positionLength;
    const document = deleted ? undefined : bytes.subarray(at, at + documentLength);
    changes.push(code < changeCode.putLock ? { position, document } : { position, document, isLock: true });
    at += documentLength;
  }
  const continuation = readContinuation(view, at);
  at += continuationBytes(continuation);
  const mark = kind === "split" || kind === "absorb" ? readMark(kind, bytes.subarray(0, end), at) : undefined;
  const isTimed = (view.getUint8(4) & timedFlag) !== 0;
  if (at + (skips ? skipBytes : markBytes(mark)) + (isTimed ? timeBytes : 0) !== end)
    throw new RangeError("wrong length");
  const record: FragmentRecord = {
    kind,
    fragment: view.getFloat64(8),
    epoch: view.getUint32(16),
    lsn: view.getFloat64(20),
    stampMs: view.getFloat64(28),
    timeMs: isTimed ? view.getFloat64(end - timeBytes) : undefined,
    writer: byteText(bytes, headBytes, headBytes + writerLength),
    previousHash: bytes.subarray(36, 36 + hashBytes),
    rowsDelta: view.getInt32(44),
    bytesDelta: view.getFloat64(48),
    requests,
    changes,
    hash: copyBytes(bytes, end),
  };
  if (skips) Object.assign(record, { skipsFrom: view.getFloat64(at) });
  return withRareParts(record, mark, continuation);
}

/** Lists the fields explicitly, because objects of one shape are several times faster to create and read. */
export function withHash(body: RecordBody, hash: Bytes): FragmentRecord {
  const record: FragmentRecord = {
    kind: body.kind,
    fragment: body.fragment,
    epoch: body.epoch,
    lsn: body.lsn,
    stampMs: body.stampMs,
    timeMs: body.timeMs,
    writer: body.writer,
    previousHash: body.previousHash,
    rowsDelta: body.rowsDelta,
    bytesDelta: body.bytesDelta,
    requests: body.requests,
    changes: body.changes,
    hash,
  };
  return withRareParts(record, body.mark, body.continuation);
}

/** For a record that is kept. Its bytes are views, which would retain the far larger messages that they came in. */
export function copyRecord(record: FragmentRecord): FragmentRecord {
  const memory = new Uint8Array(record.changes.reduce((sum, change) => sum + changeBytes(change), hashBytes));
  let used = 0;
  const copy = (bytes: Bytes): Bytes => {
    memory.set(bytes, used);
    used += bytes.length;
    return memory.subarray(used - bytes.length, used);
  };
  const changes = record.changes.map((change) => {
    return { ...change, position: copy(change.position), document: change.document && copy(change.document) };
  });
  const writes = record.requests.writes.map((write) =>
    write.result ? { ...write, result: copyBytes(write.result) } : write,
  );
  const requests = { ...record.requests, writes };
  return { ...record, previousHash: copy(record.previousHash), requests, changes };
}

function withRareParts(
  record: FragmentRecord,
  mark: Mark | undefined,
  continuation: Continuation | undefined,
): FragmentRecord {
  if (mark !== undefined) Object.assign(record, { mark });
  return continuation === undefined ? record : Object.assign(record, { continuation });
}

function writeAscii(bytes: Bytes, at: number, text: string): number {
  for (let i = 0; i < text.length; i++) bytes[at + i] = text.charCodeAt(i);
  return at + text.length;
}

export const noChanges: Pick<FragmentRecord, "requests" | "changes" | "rowsDelta" | "bytesDelta"> = {
  requests: noRequests,
  changes: [],
  rowsDelta: 0,
  bytesDelta: 0,
};
