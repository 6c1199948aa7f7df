// Reads the chunks of a copy from a store, either in a shard's step or as a job on a worker thread.
// A chunk is bounded in bytes, entries and the work of indexing it.
// A cursor is a keyspace byte followed by the last key read, without its prefix.

import { afterBytes, type Bytes, emptyBytes, joinBytes } from "../../base/kernel/bytes.js";
import type { StoreClear } from "../../base/kernel/effect.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { FragmentId } from "../../base/names/subjects.js";
import { maxSteps } from "../query/budget.js";
import type { IndexDef } from "../table/table.js";
import {
  type ChunkWriter,
  chunkDigest,
  chunkWriter,
  compressBlock,
  matchesPart,
  rowsPart,
  windowKeyspace,
} from "./chunk.js";
import { entriesWithin } from "./copy-rate.js";
import { comparedPerCopied, maxFingerprints, RowMatcher } from "./delta.js";
import { documentStart, metadataKey, rowKey, rowRange } from "./layout.js";
import { maxPageBytes, maxPayloadBytes } from "./message-sizes.js";
import { contains } from "./range.js";
import { decodeReplicaMetadata, isCompleteReplica, type Replica } from "./replica.js";
import type { Seal } from "./sealed-write.js";
import { type ReadPlan, type Store, spanOf, walk } from "./store.js";
import { readWindow, windowKeysAfter } from "./window-transfer.js";

/** Name of the job that runs `readChunks` on a node's store. */
export const chunksJob = "readChunks";

const minChunkBytes = 256;
/** Room for the entry that fills a chunk and for sealing, so that the block rarely has to grow. */
const spareBytes = 16 * 1024;
/** The length of a store key before the position of a row. */
const rowPrefix = 5;

export interface ChunkContents {
  readonly block: Bytes;
  readonly digest: Bytes;
  /** Null after the last chunk. */
  readonly nextCursor: Bytes | null;
  readonly rowsRead: number;
}

interface Held {
  readonly fingerprints: Bytes;
  readonly until: Bytes | null;
  /** If set, no other rows are read. */
  readonly positions?: readonly Bytes[] | undefined;
}

/** The work of indexing the document at `start`. */
type IndexingSteps = (entry: Bytes, start: number) => number;

export interface ChunkOptions {
  readonly maxBytes: number;
  readonly indexingSteps?: IndexingSteps | undefined;
  /** The destination's own rows, which are left out (`delta.ts`). */
  readonly held?: Held | undefined;
  /** If set, rows are sealed for a store with this key prefix. */
  readonly sealing?: { readonly prefix: number; readonly seal: Seal } | undefined;
}

export interface ChunksRequest {
  readonly fragment: FragmentId;
  /** The replica must be at exactly this LSN. */
  readonly lsn: number;
  readonly cursor: Bytes;
  readonly maxBytes: number;
  readonly count: number;
  readonly indexes?: readonly IndexDef[];
  /** The destination's key prefix, if it accepts sealed rows. */
  readonly prefix: number | null;
}

/** Reads up to `count` consecutive chunks. UNAVAILABLE if the replica is incomplete or at another LSN. */
export function readChunks(
  store: Store,
  { fragment, lsn, cursor, maxBytes, count, prefix }: ChunksRequest,
  hash: Hash,
  seal: Seal,
  indexingSteps?: IndexingSteps,
): Result<{ readonly chunks: readonly ChunkContents[] }> {
  const stored = store.get(metadataKey(fragment));
  const replica = stored === undefined ? undefined : decodeReplicaMetadata(fragment, stored);
  if (replica === undefined || replica.lsn !== lsn || !isCompleteReplica(replica))
    return fail("UNAVAILABLE", `the local replica of fragment ${fragment} is incomplete or not at LSN ${lsn}`);
  const options = { maxBytes, indexingSteps, sealing: prefix === null ? undefined : { prefix, seal } };
  const chunks: ChunkContents[] = [];
  for (let next: Bytes | null = cursor; next !== null && chunks.length < count;) {
    const chunk = readChunkAt(store, replica, next, options, hash);
    chunks.push(chunk);
    next = chunk.nextCursor;
  }
  return ok({ chunks });
}

function boundedBytes(requested: number): number {
  return Math.min(Math.max(minChunkBytes, requested), maxPageBytes());
}

/** The reads of `readChunkAt`. Whether the rows end in this chunk is unknown, so the request window is included. */
export function* chunkPlan(
  { fragment, prefix, range }: Replica,
  cursor: Bytes,
  { held, ...options }: ChunkOptions,
): ReadPlan {
  const maxBytes = boundedBytes(options.maxBytes);
  const maxEntries = entriesWithin(maxBytes);
  const after = cursor.subarray(1);
  const isInWindow = cursor[0] === windowKeyspace;
  if (!isInWindow && held?.positions !== undefined) {
    yield held.positions.map((position) => rowKey(prefix, position));
    if (held.until !== null) return;
  } else if (!isInWindow) {
    const from = after.length === 0 ? range.from : afterBytes(after);
    const keys = rowRange(prefix, { from, to: held?.until ? afterBytes(held.until) : range.to });
    // Rows that the destination has are read, but take no room in the chunk.
    const rows =
      held === undefined
        ? spanOf(keys, maxEntries, maxBytes)
        : spanOf(keys, maxEntries + maxFingerprints, maxBytes * (1 + comparedPerCopied));
    yield [rows];
    if (held?.until) return;
  }
  yield [spanOf(windowKeysAfter(fragment, isInWindow ? after : emptyBytes), maxEntries, maxBytes)];
}

export function readChunkAt(
  store: Store,
  replica: Replica,
  cursor: Bytes,
  { held, sealing, indexingSteps, ...options }: ChunkOptions,
  hash: Hash,
): ChunkContents {
  const maxBytes = boundedBytes(options.maxBytes);
  const writer = chunkWriter(held === undefined ? maxBytes + spareBytes : spareBytes);
  const matcher = held === undefined ? undefined : new RowMatcher(held.fingerprints, hash);
  const reading: Reading = { store, writer, maxBytes, matcher, sealing, indexingSteps, steps: 0, rowsRead: 0 };
  const keyspace = cursor[0] ?? rowsPart;
  const after = cursor.subarray(1);
  const inRows = keyspace === rowsPart ? rowsAfter(replica, after, held, reading) : undefined;
  const next = inRows ?? windowAfter(replica, keyspace === windowKeyspace ? after : emptyBytes, reading);
  if (matcher !== undefined) writer.add(matchesPart, emptyBytes, matcher.bitmap);
  const block = compressBlock(writer.block(), store.compression);
  return { block, digest: chunkDigest(block, hash), nextCursor: next ?? null, rowsRead: reading.rowsRead };
}

interface Reading {
  readonly store: Store;
  readonly writer: ChunkWriter;
  readonly maxBytes: number;
  readonly matcher: RowMatcher | undefined;
  readonly sealing: ChunkOptions["sealing"];
  readonly indexingSteps: IndexingSteps | undefined;
  /** The work that the destination will have with the index entries of the rows. */
  steps: number;
  rowsRead: number;
}

/** The chunk ends at the position `until`, if that is in the replica's range. */
function rowsAfter(replica: Replica, after: Bytes, held: Held | undefined, reading: Reading): Bytes | undefined {
  const { prefix, range } = replica;
  const from = after.length === 0 ? range.from : afterBytes(after);
  const until = held?.until ?? undefined;
  if (held?.positions !== undefined) {
    const asked = { from, to: until && afterBytes(until) };
    const positions = held.positions.filter((position) => contains(range, position) && contains(asked, position));
    return collectAt(reading, prefix, positions) ?? (until && joinBytes(Uint8Array.of(rowsPart), until));
  }
  if (until === undefined || !contains({ from, to: range.to }, until))
    return collect(reading, rowRange(prefix, { from, to: range.to }));
  const keys = rowRange(prefix, { from, to: afterBytes(until) });
  return collect(reading, keys) ?? joinBytes(Uint8Array.of(rowsPart), until);
}

function windowAfter({ fragment }: Replica, after: Bytes, { store, writer, maxBytes }: Reading): Bytes | undefined {
  const next = readWindow(store, fragment, after, {
    fits: (bytes) => writer.bytes + bytes <= maxPayloadBytes(),
    add(key, value) {
      writer.add(windowKeyspace, key, value);
      return writer.bytes >= maxBytes || writer.count >= entriesWithin(maxBytes);
    },
  });
  return next && joinBytes(Uint8Array.of(windowKeyspace), next);
}

/** Returns the next cursor if the chunk is full, or undefined at the end of the keys. */
function collect(reading: Reading, { from, to }: StoreClear): Bytes | undefined {
  let next: Bytes | undefined;
  walk(reading.store, from, to, (entry, keyLength) => {
    reading.rowsRead++;
    next = addRow(reading, entry, keyLength);
    return next === undefined;
  });
  return next;
}

function collectAt(reading: Reading, prefix: number, positions: readonly Bytes[]): Bytes | undefined {
  for (const position of positions) {
    reading.rowsRead++;
    const key = rowKey(prefix, position);
    const value = reading.store.get(key);
    const next = value && addRow(reading, joinBytes(key, value), key.length);
    if (next !== undefined) return next;
  }
  return undefined;
}

/** Returns the next cursor if this row fills the chunk. */
function addRow(reading: Reading, entry: Bytes, keyLength: number): Bytes | undefined {
  const { writer, maxBytes, matcher, sealing, indexingSteps } = reading;
  if (matcher?.match(entry.subarray(rowPrefix)) === true) return undefined;
  if (sealing === undefined) writer.add(rowsPart, entry.subarray(rowPrefix, keyLength), entry.subarray(keyLength));
  else writer.addSealed(entry, keyLength, sealing.prefix, sealing.seal);
  reading.steps += indexingSteps?.(entry, keyLength + documentStart) ?? 0;
  if (writer.bytes < maxBytes && writer.count < entriesWithin(maxBytes) && reading.steps < maxSteps.chunk)
    return undefined;
  return joinBytes(Uint8Array.of(rowsPart), entry.subarray(rowPrefix, keyLength));
}
