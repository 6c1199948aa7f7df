// Messages between replicas, as msgpack maps: log positions, fragment copies and on-demand row fetches.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { decoderOf } from "../../base/kernel/decoder.js";
import { type Fault, isFaultCode, type Result } from "../../base/kernel/fault.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { maybe } from "../../base/kernel/listed.js";
import { fingerprintBytes, maxFingerprints } from "../../data/fragment/delta.js";
import { fanOut, maxDifferences } from "../../data/fragment/digest.js";
import { checkpointFields, describedFragment, loadFields, transferName, uploadFields } from "./file-operations.js";

/** Maximum locks in one reply; the oldest are reported. */
export const maxReportedLocks = 1024;
/** Maximum query shapes in one reply; those with the most time are reported. */
export const maxReportedShapes = 200;

const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array);
const whole = z.number().int().nonnegative();

const pullRange = z.object({
  from: bytes,
  /** Null: to the end of the key space. */
  to: bytes.nullable(),
  /** Reads the range in reverse. */
  reverse: z.boolean(),
});
export type PullRange = Immutable<z.output<typeof pullRange>>;

/** The key ranges in which a replica differs from the majority. */
const damage = z.object({
  /** Empty if `whole` is set, which means that the entire replica must be replaced. */
  ranges: z.array(z.object({ from: bytes, to: bytes.nullable() })).max(maxDifferences),
  whole: z.boolean(),
  /** A human-readable description. */
  where: z.string().max(2048),
});
export type Damage = Immutable<z.output<typeof damage>>;

/** The rows after a chunk's cursor that the destination already stores; see `src/data/fragment/delta.ts`. */
const heldRows = z.object({
  fingerprints: bytes.refine(({ length }) => length <= maxFingerprints * fingerprintBytes),
  /** The position of the last of these rows, where the chunk should end. Null if the destination has no others. */
  until: bytes.nullable(),
  /** From cluster version 4: only these positions are compared, in ascending order. The others have not changed. */
  positions: z.array(bytes).max(maxFingerprints).optional(),
});
export type HeldRows = Immutable<z.output<typeof heldRows>>;

const request = z.discriminatedUnion("kind", [
  /**
   * Sent to every live peer before the primary of `epoch` opens. By replying, a peer promises to serve no more strong
   * reads at a lower epoch (I7). Its position also reveals whether the log has lost its tail.
   */
  z.object({ kind: z.literal("position"), fragment: whole, epoch: whole }),
  /** Requests the primary's log position, to bound a follower's staleness. Answered only under a lease. */
  z.object({ kind: z.literal("fresh"), fragment: whole }),
  /** Sent by routers for the hot keys of this node's primaries, in one table or all. */
  z.object({ kind: z.literal("hot"), table: z.object({ partition: whole, id: whole }).nullable() }),
  /** Sent by routers for the query statistics of one table or all. `reset` then clears them. */
  z.object({ kind: z.literal("queries"), table: z.string().nullable(), reset: z.boolean() }),
  /** Sent by routers to list the row locks of this node's primaries. */
  z.object({ kind: z.literal("held") }),
  /** Sent by routers to pause new transactions. The same token extends the pause, and `forMs: 0` ends it. */
  z.object({
    kind: z.literal("pause"),
    token: z.string(),
    forMs: z.number().nonnegative(),
    /**
     * Pauses only this table. A fragment is then reported in `quiet` if none of its transactions involves the table.
     */
    table: z.object({ name: z.string(), id: z.number() }).optional(),
  }),
  /**
   * Requests one chunk of a fragment copy: rows in key order, then the request window. Chunks are numbered within a
   * session named by the requester. `cursor` is the chunk's start: empty for the first, null while earlier chunks are
   * in flight.
   */
  z.object({
    kind: z.literal("copy"),
    fragment: whole,
    session: z.string().max(limits.nameLength * 2),
    chunk: whole,
    cursor: bytes.nullable(),
    maxBytes: whole,
    held: heldRows.optional(),
    /** The destination's key prefix. If it is present, the source may send sealed rows (`fragment/chunk.ts`). */
    prefix: whole.optional(),
  }),
  /** Asks for the replica's files under a new name. Sent only to a source whose chunk had `hasFiles`. */
  z.object({ kind: z.literal("files"), fragment: whole, name: transferName }),
  /** Sent by routers; see `file-operations.ts`. */
  z.object({ kind: z.literal("describe"), fragment: whole }),
  z.object({ kind: z.literal("checkpoint"), fragment: whole, ...checkpointFields }),
  z.object({ kind: z.literal("upload"), fragment: whole, ...uploadFields }),
  z.object({ kind: z.literal("load"), fragment: whole, ...loadFields }),
  /** Sent by the primary until the reply is `done`: the uploaded files are durable, for a load after this record. */
  z.object({
    kind: z.literal("attachUpload"),
    fragment: whole,
    lsn: whole,
    hash: bytes,
    ...z.object(loadFields).pick({ name: true, rules: true, mayExpire: true }).shape,
  }),
  /** Requests a page of the table's change history that starts at a record of this fragment or of an ancestor. */
  z.object({
    kind: z.literal("history"),
    fragment: whole,
    upTo: z.object({ fragment: whole, lsn: whole, hash: bytes }),
  }),
  /**
   * Starts a copy-on-write replica: requests the log position and the request ids after `after` (initially empty).
   * With `pieces`, the requester accepts entries in pieces (`fragment/window-transfer.ts`).
   */
  z.object({
    kind: z.literal("window"),
    fragment: whole,
    after: bytes,
    maxBytes: whole,
    pieces: z.boolean().optional(),
  }),
  /**
   * Requests a sparse replica's missing rows: those at `positions`, and those of `range` from its start or end. The
   * source must be complete and at or beyond `baseLsn`.
   */
  z.object({
    kind: z.literal("pull"),
    fragment: whole,
    baseLsn: whole,
    positions: z.array(bytes).max(limits.nodeOps),
    range: pullRange.nullable(),
    maxBytes: whole,
  }),
  /** Sent by the primary for the digests of a range at its `verify` record at `lsn`. */
  z.object({ kind: z.literal("digest"), fragment: whole, lsn: whole, from: bytes, to: bytes.nullable() }),
  /** Tells a replica that differs from the majority at `lsn` to repair itself. The reply is its log position. */
  z.object({ kind: z.literal("mend"), fragment: whole, lsn: whole, damage }),
]);
export type PeerRequest = Immutable<z.output<typeof request>>;

const position = z.object({
  fragment: whole,
  known: z.boolean(),
  lsn: whole,
  epoch: whole,
  /** Hash of the record at `lsn`. */
  hash: bytes,
  /** The replica is being copied, so it cannot be a source and its LSN does not imply completeness. */
  partial: z.boolean(),
  /** The replica lacks rows but no log records: its LSN is valid, and it fetches the rows from other replicas. */
  sparse: z.boolean(),
  /** The host's recent CPU use, as a share of one core. Absent if zero or unknown. */
  busy: z.number().nonnegative().optional(),
});
export type ReplicaPosition = Immutable<z.output<typeof position>>;

const shape = z.object({
  from: bytes,
  to: maybe(bytes),
  changedLsn: whole,
  sealed: z.boolean(),
  cut: maybe(z.object({ child: whole, at: bytes, lsn: whole, hash: bytes })),
  joined: maybe(z.object({ right: whole, lsn: whole, rightLsn: whole, changedLsn: whole })),
});
export type Shape = Immutable<z.output<typeof shape>>;

/** The source's log position and size when it read a chunk. */
const source = {
  rows: whole,
  bytes: whole,
  lsn: whole,
  seq: whole,
  epoch: whole,
  hash: bytes,
  /** The source's key range, and its metadata about past splits and merges. */
  shape,
};

const chunk = z.object({
  fragment: whole,
  chunk: whole,
  /** Entries of the store, relative to the replica: see `src/data/fragment/chunk.ts`. */
  block: bytes,
  /** The start of the chunk; empty for the start of the replica. */
  cursor: bytes,
  nextCursor: bytes,
  done: z.boolean(),
  /** The copy is complete once the log is applied up to the largest `lsn` of its chunks. */
  ...source,
  /** The fragment's timestamp at that position; 0 from older nodes. */
  stampMs: z.number().default(0),
  /** The pause that the source asks for. Release 0.4 sends its timer lag, and slows down from 12 ms. */
  lateMs: z.number().nonnegative(),
  /** The demand on the source is well below its capacity. */
  hasHeadroom: z.boolean().optional(),
  /** The source could send its rows as files. */
  hasFiles: z.boolean().optional(),
  /** XXH64 over the block. */
  digest: bytes,
});
export type CopyChunk = Immutable<z.output<typeof chunk>>;

/** Describes the source's checkpoint, with what a destination otherwise derives from the rows. */
export const fileOffer = z.object({
  lsn: whole,
  hash: bytes,
  shape,
  /** The indexes that have all their entries in the files. */
  indexes: z.array(whole),
  locks: z.array(z.object({ at: bytes, isHeld: z.boolean(), writes: z.boolean() })),
  mayExpire: z.boolean(),
});
export type FileOffer = Immutable<z.output<typeof fileOffer>>;

const window = z.object({
  fragment: whole,
  /** LSN key (eight bytes) and value of each entry. */
  entries: z.array(z.tuple([bytes, bytes])),
  done: z.boolean(),
  ...source,
  /** The fragment's timestamp at that position. */
  stampMs: z.number(),
  digest: bytes,
});
export type WindowSlice = Immutable<z.output<typeof window>>;

const pulled = z.object({
  fragment: whole,
  /** The source's log position when it read the rows. */
  lsn: whole,
  hash: bytes,
  /** The stored row, or null, for as many of the requested positions as fit in the reply. */
  found: z.array(z.tuple([bytes, bytes.nullable()])),
  /** All rows of `covered`, the part of the range that was read. */
  rows: z.array(z.tuple([bytes, bytes])),
  covered: z.object({ from: bytes, to: bytes.nullable() }).nullable(),
  /** As in a chunk. */
  lateMs: z.number().nonnegative().default(0),
  /** XXH64 over keys and values. */
  digest: bytes,
});
export type PulledRows = Immutable<z.output<typeof pulled>>;

const digest = z.object({
  fragment: whole,
  lsn: whole,
  /** `pending`: the record or its digests are still being processed. `missed`: they will never be computed. */
  state: z.enum(["ready", "pending", "missed"]),
  root: z.string(),
  window: z.string(),
  counts: z.string(),
  parts: z.array(z.object({ from: bytes, digest: z.string(), leaf: z.boolean() })).max(fanOut * 2),
});
export type DigestAnswer = Immutable<z.output<typeof digest>>;

const hot = z.object({
  fragment: whole,
  /** Recent key accesses per second. */
  perSecond: z.number(),
  /** Position and share of the fragment's accesses, heaviest first. */
  keys: z.array(z.tuple([bytes, z.number()])).max(64),
});
export type HotKeys = Immutable<z.output<typeof hot>>;

const amount = z.number().nonnegative();
const shapeReport = z.object({
  table: z.string(),
  shape: z.string(),
  totalMs: amount,
  rowsExamined: amount,
  rowsReturned: amount,
  /** Milliseconds, and the number of calls that took about that long. */
  latency: z.array(z.tuple([amount, amount])),
  /** The largest tenant groups, with their milliseconds. */
  tenants: z.array(z.tuple([z.string(), amount])),
  suggestedIndex: z
    .object({ fields: z.array(z.string()), caseInsensitive: z.literal(true).exactOptional() })
    .nullable(),
});
export type ShapeReport = Immutable<z.output<typeof shapeReport>>;

const heldRow = z.object({
  fragment: whole,
  position: bytes,
  /** The transaction id. */
  id: z.string(),
  /** False for a read lock. */
  writes: z.boolean(),
  /** How long this primary has known of the lock. */
  heldMs: z.number().nonnegative(),
  /** The transactions that wait for this row, and the number of other waiting requests. */
  waiting: z.array(z.string()),
  requests: whole,
});
export type HeldRow = Immutable<z.output<typeof heldRow>>;

const paused = z.object({
  /** No transaction has started on this node since it first received the token. */
  kept: z.boolean(),
  /** This node's primaries that hold no locks. */
  quiet: z.array(whole),
  /** A table's pause lasts until a leader of at least this term reports this cluster time. Absent in version 0.2. */
  until: z.object({ term: whole, timeMs: z.number() }).optional(),
});

const fault = z.custom<Fault>(
  (value) => typeof value === "object" && value !== null && isFaultCode((value as { code?: unknown }).code),
);
const found = z.union([
  z.object({ position }),
  z.object({ freshLsn: whole }),
  z.object({ chunk }),
  /** Ask again: the chunk is still being read, or its start is unknown because the previous one was not sent. */
  z.object({ early: z.object({ fragment: whole, chunk: whole }) }),
  /** See `src/replication/tracking/summary.ts`. Empty if the node does not have the requested record. */
  z.object({ history: bytes }),
  /** `rows` does not count the locks. */
  z.object({ files: fileOffer, rows: z.number() }),
  z.object({ described: describedFragment }),
  z.object({ done: z.boolean() }),
  z.object({ window }),
  z.object({ pulled }),
  z.object({ digest }),
  z.object({ hot: z.array(hot).max(1024) }),
  z.object({ queries: z.array(shapeReport).max(maxReportedShapes) }),
  z.object({ held: z.array(heldRow).max(maxReportedLocks) }),
  z.object({ paused }),
]);
const answer = z.union([found, z.object({ fault })]);
export type PeerAnswer = Immutable<z.output<typeof found>> | { readonly fault: Fault };

export const decodePeerRequest: (body: unknown) => Result<PeerRequest> = decoderOf(request, "a peer request");
export const decodePeerAnswer: (body: unknown) => Result<PeerAnswer> = decoderOf(answer, "a peer answer");
