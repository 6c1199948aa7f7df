// A replica's applied state, and the rules for applying the next record.
// - A record is applied only with LSN = applied + 1, a matching chain hash and an epoch not below the highest seen.
// Other records get an explicit status. All replicas ignore a `staleEpoch` record; a later one takes its LSN.
// - Rows, log position and request window change in one commit (I6).
// - A sealed replica applies no more records; its left neighbour takes over the rows (see `reshape.ts`).
// - A replica that is `copying` or below `wholeLsn` is incomplete: it cannot be a source or primary, or serve reads.
// - A sparse replica is also incomplete, but follows the log. As primary it serves the rows it has and waits for the
// others (see `sparse.ts`).

import { type Bytes, copyBytes, sameBytes } from "../../base/kernel/bytes.js";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { packTransient, unpack } from "../../base/kernel/msgpack.js";
import { segmentOf, segmentStart } from "../../base/names/log-segments.js";
import type { FragmentId } from "../../base/names/subjects.js";
import type { PositionRange } from "../table/table.js";
import { type Baseline, baselinesWithin, encodeBaselines, readBaselines } from "./baseline.js";
import { rangeAfter } from "./chunk.js";
import { type IdleRun, idleRunsAfter, readIdleRuns } from "./idle-runs.js";
import { type Coverage, encodeCoverage, readCoverage } from "./index-coverage.js";
import { metadataKey, rowKey } from "./layout.js";
import { withoutRange } from "./range.js";
import { type FragmentRecord, lsnBefore, versionOf, zeroHash } from "./record.js";
import { RowWrite } from "./row-write.js";
import { type Missing, markWrites } from "./sparse.js";

export interface Replica {
  readonly fragment: FragmentId;
  readonly prefix: number;
  /** The key range as of `lsn`, or the source's range during a copy. */
  range: PositionRange;
  lsn: number;
  /** Log sequence of the record at `lsn`; 0 = none. After a `redirect` record, the start of the next segment. */
  seq: number;
  epoch: number;
  hash: Bytes;
  copying: boolean;
  /** The progress of a running copy; undefined before its first chunk. */
  place: CopyProgress | undefined;
  /** A copied replica is complete once `lsn` reaches this. */
  wholeLsn: number;
  /** The hash of the record at `wholeLsn`, if a chunk has named it. */
  wholeHash: Bytes | undefined;
  /** During a copy, what is known about the stored rows beyond its cursor. */
  baselines: readonly Baseline[];
  /** The timestamp of the record at `lsn`. */
  stampMs: number;
  rows: number;
  bytes: number;
  /** The ranges not yet copied to this replica. In them, it may lack rows that have not changed since `baseLsn`. */
  missing: Missing;
  baseLsn: number;
  /** LSN of the last record that changed a row. */
  changedLsn: number;
  /** The log has ended with a seal record. Later writes go to the left neighbour. */
  sealed: boolean;
  /** The last split of this fragment. */
  cut: LastSplit | undefined;
  /** The last merge into this fragment. */
  joined: LastMerge | undefined;
  /** The build progress of each index. */
  indexes: readonly Coverage[];
  idleRuns?: readonly IdleRun[] | undefined;
  /** The store holds the files of a bulk load. They become the fragment's rows only if the next record is `load`. */
  isLoading: boolean;
}

/** A completed split. The child's log starts at this LSN and hash. */
export interface LastSplit {
  readonly child: FragmentId;
  readonly at: Bytes;
  readonly lsn: number;
  readonly hash: Bytes;
}

/** A merge at `lsn`. The log of `right` ended at `rightLsn`, and its last row change was at `changedLsn`. */
export interface LastMerge {
  readonly right: FragmentId;
  readonly lsn: number;
  readonly rightLsn: number;
  readonly changedLsn: number;
}

/** Saved with each chunk, so that after a crash a copy resumes from any complete replica at or beyond `lsn`. */
export interface CopyProgress {
  /** Where the next chunk begins. */
  readonly cursor: Bytes;
  /** The source's log position at the first chunk, from which the log is replayed. */
  readonly lsn: number;
  readonly seq: number;
  readonly epoch: number;
  readonly hash: Bytes;
  /** Timestamp of the record at `lsn`, even if it had no requests; 0 if the source did not report it. */
  readonly stampMs: number;
  /** The source's counts at `lsn`, to which later records add their deltas. */
  readonly rows: number;
  readonly bytes: number;
  /** The source's split and merge history at `lsn`. */
  readonly changedLsn: number;
  readonly sealed: boolean;
  readonly cut: LastSplit | undefined;
  readonly joined: LastMerge | undefined;
}

export type RecordStatus = "apply" | "old" | "gap" | "diverged" | "staleEpoch";

export function emptyReplica(fragment: FragmentId, prefix: number, range: PositionRange): Replica {
  return {
    fragment,
    prefix,
    range,
    lsn: 0,
    seq: 0,
    epoch: 0,
    hash: zeroHash,
    copying: false,
    place: undefined,
    wholeLsn: 0,
    wholeHash: undefined,
    baselines: [],
    stampMs: 0,
    rows: 0,
    bytes: 0,
    missing: [],
    baseLsn: 0,
    changedLsn: 0,
    sealed: false,
    cut: undefined,
    joined: undefined,
    indexes: [],
    idleRuns: undefined,
    isLoading: false,
  };
}

export function isCompleteReplica(replica: Replica): boolean {
  return isConsistent(replica) && !isSparse(replica) && !replica.isLoading;
}

export function isSparse({ missing }: Replica): boolean {
  return missing.length > 0;
}

/** Whether the stored rows are consistent as of `lsn`, so that the replica can follow the log and be primary. */
export function isConsistent({ copying, lsn, wholeLsn }: Replica): boolean {
  return !copying && lsn >= wholeLsn;
}

/** The rows beyond the stored cursor of a copy. */
export function uncopiedRange({ range, place }: Replica): PositionRange | undefined {
  return place === undefined ? range : rangeAfter(range, place.cursor);
}

/** What a new copy may assume about the replica's rows. */
export function baselinesOf(replica: Replica): readonly Baseline[] {
  const uncopied = replica.copying ? uncopiedRange(replica) : undefined;
  const earlier = uncopied === undefined ? [] : baselinesWithin(replica.baselines, uncopied);
  const [range] = uncopied === undefined ? [replica.range] : withoutRange([replica.range], uncopied);
  const { lsn, hash } = replica.place ?? replica;
  const newestHash = lsn >= replica.wholeLsn ? hash : replica.wholeHash;
  if (range === undefined || lsn === 0 || newestHash === undefined || isSparse(replica) || replica.isLoading)
    return earlier;
  const indexes = replica.indexes.filter(({ cursor }) => cursor === undefined).map(({ index }) => index);
  return [{ range, lsn, hash: copyBytes(hash), newestHash: copyBytes(newestHash), indexes }, ...earlier];
}

/**
 * Whether the record is a delayed append that its primary had given up. An LSN is reused only when a primary opens,
 * for an `epoch` or `rebase` record. If a truncated log gives that record the sequence that the delayed append expects,
 * both are stored. The delayed one was never acknowledged.
 */
export function isAbandoned(
  replica: Pick<Replica, "lsn" | "epoch" | "hash">,
  { kind, lsn, epoch, hash }: Pick<FragmentRecord, "kind" | "lsn" | "epoch" | "hash">,
): boolean {
  const reopens = kind === "epoch" || kind === "rebase";
  return !reopens && lsn === replica.lsn && epoch <= replica.epoch && !sameBytes(hash, replica.hash);
}

/** Whether the record is a delayed skip of an earlier primary. Its LSN derives from a clock, and may be the highest. */
export function isOvertakenSkip(replica: Replica, { skipsFrom, epoch }: FragmentRecord): boolean {
  return skipsFrom !== undefined && skipsFrom < replica.lsn && epoch < replica.epoch;
}

/** Checks whether `record` is the next one for this replica. */
export function classify(replica: Replica, record: FragmentRecord): RecordStatus {
  if (record.lsn < replica.lsn || isOvertakenSkip(replica, record)) return "old";
  if (record.lsn === replica.lsn)
    return sameBytes(record.hash, replica.hash) || isAbandoned(replica, record) ? "old" : "diverged";
  const before = lsnBefore(record);
  if (before !== replica.lsn) return before > replica.lsn ? "gap" : "diverged";
  if (!sameBytes(record.previousHash, replica.hash)) return "diverged";
  return record.epoch < replica.epoch ? "staleEpoch" : "apply";
}

/** Advances the replica and returns the writes for one commit. `classify` must have returned `apply`. */
export function applyRecord(
  replica: Replica,
  record: FragmentRecord,
  seq: number,
  windowWrites: readonly StoreWrite[],
): StoreWrite[] {
  const writes = rowWrites(replica.prefix, record);
  if (isSparse(replica)) writes.push(...markWrites(replica.prefix, replica.missing, record.changes));
  for (const write of windowWrites) writes.push(write);
  replica.idleRuns = idleRunsAfter(replica, record);
  replica.lsn = record.lsn;
  replica.seq = record.kind === "redirect" ? segmentStart(segmentOf(seq) + 1) : seq;
  replica.epoch = record.epoch;
  replica.hash = record.hash;
  replica.stampMs = record.stampMs;
  replica.rows += record.rowsDelta;
  replica.bytes += record.bytesDelta;
  if (record.changes.length > 0 || record.kind === "load") replica.changedLsn = record.lsn;
  if (record.kind === "seal") replica.sealed = true;
  writes.push(metadataWrite(replica));
  return writes;
}

function rowWrites(prefix: number, { lsn, changes }: FragmentRecord): StoreWrite[] {
  const writes: StoreWrite[] = [];
  for (const { position, document } of changes) {
    const key = rowKey(prefix, position);
    const version = versionOf(lsn, writes.length);
    writes.push(document === undefined ? { key, value: undefined } : new RowWrite(key, version, document));
  }
  return writes;
}

export function metadataWrite(replica: Replica): StoreWrite {
  const { prefix: shelf, lsn, seq, epoch, hash, copying, place, wholeLsn, stampMs, rows, bytes, missing } = replica;
  const { from, to = null } = replica.range;
  // The metadata is written with every record. Rare fields are assigned, because spread objects encode slowly.
  const stored: Record<string, unknown> = {
    shelf,
    lsn,
    seq,
    epoch,
    hash,
    copying,
    wholeLsn,
    stampMs,
    rows,
    bytes,
    from,
    to,
  };
  if (place !== undefined) stored.place = encodeCopyProgress(place);
  if (lsn < wholeLsn && replica.wholeHash !== undefined) stored.wholeHash = replica.wholeHash;
  if (replica.baselines.length > 0) stored.baselines = encodeBaselines(replica.baselines);
  if (missing.length > 0) {
    stored.missing = missing.map((range) => [range.from, range.to ?? null]);
    stored.baseLsn = replica.baseLsn;
  }
  stored.changedLsn = replica.changedLsn;
  stored.sealed = replica.sealed;
  if (replica.cut !== undefined || replica.joined !== undefined)
    Object.assign(stored, encodeHistory(replica.cut, replica.joined));
  if (replica.indexes.length > 0) Object.assign(stored, encodeCoverage(replica.indexes));
  if (replica.idleRuns !== undefined) stored.idleRuns = replica.idleRuns;
  if (replica.isLoading) stored.isLoading = true;
  return { key: metadataKey(replica.fragment), value: packTransient(stored) };
}

function encodeHistory(cut: LastSplit | undefined, joined: LastMerge | undefined): object {
  return {
    ...(cut === undefined ? {} : { cut: [cut.child, cut.at, cut.lsn, cut.hash] }),
    ...(joined === undefined ? {} : { joined: [joined.right, joined.lsn, joined.rightLsn, joined.changedLsn] }),
  };
}

function encodeCopyProgress({ cut, joined, ...place }: CopyProgress): object {
  return { ...place, ...encodeHistory(cut, joined) };
}

/** Decodes a replica's metadata. Returns undefined if it is corrupt, in which case the replica is copied again. */
export function decodeReplicaMetadata(fragment: FragmentId, value: Bytes): Replica | undefined {
  const decoded = unpack(value);
  if (!decoded.ok || typeof decoded.value !== "object" || decoded.value === null) return undefined;
  const stored = decoded.value as Record<string, unknown>;
  const { shelf: prefix, lsn, seq, epoch, hash, copying, wholeLsn, stampMs, rows, bytes, from, to } = stored;
  const numbers = [prefix, lsn, seq, epoch, wholeLsn, stampMs, rows, bytes];
  if (!numbers.every((number) => typeof number === "number" && Number.isFinite(number))) return undefined;
  if (!(hash instanceof Uint8Array) || !(from instanceof Uint8Array)) return undefined;
  if (to !== null && !(to instanceof Uint8Array)) return undefined;
  const missing = readMissing(stored.missing ?? []);
  if (missing === undefined) return undefined;
  return {
    fragment,
    prefix: prefix as number,
    range: { from, to: to ?? undefined },
    lsn: lsn as number,
    seq: seq as number,
    epoch: epoch as number,
    hash,
    copying: copying === true,
    place: decodeCopyProgress(stored.place),
    wholeLsn: wholeLsn as number,
    wholeHash: stored.wholeHash instanceof Uint8Array ? stored.wholeHash : undefined,
    baselines: readBaselines(stored.baselines),
    stampMs: stampMs as number,
    rows: rows as number,
    bytes: bytes as number,
    missing,
    baseLsn: typeof stored.baseLsn === "number" ? stored.baseLsn : 0,
    // Earlier versions did not store this, so assume that the last record changed a row.
    changedLsn: typeof stored.changedLsn === "number" ? stored.changedLsn : (lsn as number),
    sealed: stored.sealed === true,
    cut: cutFrom(stored.cut),
    joined: joinFrom(stored.joined),
    indexes: readCoverage(stored.indexes),
    idleRuns: readIdleRuns(stored.idleRuns),
    isLoading: stored.isLoading === true,
  };
}

/** Returns undefined if the progress is absent or corrupt, which restarts the copy. */
function decodeCopyProgress(stored: unknown): CopyProgress | undefined {
  if (typeof stored !== "object" || stored === null) return undefined;
  const { cursor, lsn, seq, epoch, hash, rows, bytes } = stored as Record<string, unknown>;
  const { changedLsn, sealed, cut, joined, stampMs = 0 } = stored as Record<string, unknown>;
  if (typeof stampMs !== "number") return undefined;
  if (typeof lsn !== "number" || typeof seq !== "number" || typeof epoch !== "number") return undefined;
  if (typeof rows !== "number" || typeof bytes !== "number") return undefined;
  if (typeof changedLsn !== "number" || typeof sealed !== "boolean") return undefined;
  if (!(cursor instanceof Uint8Array) || !(hash instanceof Uint8Array)) return undefined;
  return {
    ...{ cursor, lsn, seq, epoch, hash, stampMs, rows, bytes },
    ...{ changedLsn, sealed, cut: cutFrom(cut), joined: joinFrom(joined) },
  };
}

function readMissing(stored: unknown): Missing | undefined {
  if (!Array.isArray(stored)) return undefined;
  const missing: PositionRange[] = [];
  for (const range of stored) {
    if (!Array.isArray(range)) return undefined;
    const [from, to] = range as unknown[];
    if (!(from instanceof Uint8Array) || (to !== null && !(to instanceof Uint8Array))) return undefined;
    missing.push({ from, to: to ?? undefined });
  }
  return missing;
}

function cutFrom(value: unknown): LastSplit | undefined {
  if (!Array.isArray(value)) return undefined;
  const [child, at, lsn, hash] = value as unknown[];
  if (typeof child !== "number" || typeof lsn !== "number") return undefined;
  return at instanceof Uint8Array && hash instanceof Uint8Array ? { child, at, lsn, hash } : undefined;
}

function joinFrom(value: unknown): LastMerge | undefined {
  if (!Array.isArray(value) || !value.every((part) => typeof part === "number")) return undefined;
  const [right, lsn, rightLsn, changedLsn] = value as number[];
  if (right === undefined || lsn === undefined || rightLsn === undefined || changedLsn === undefined) return undefined;
  return { right, lsn, rightLsn, changedLsn };
}
