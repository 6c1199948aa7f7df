// The source's side of a replica copy. Chunks are numbered within a session so that requests can be pipelined.
// - Sessions are soft state: a chunk's start comes from the previous chunk or the request. Losing a session costs one
//   extra request.
// - Only a complete replica can be a source, and only while it is not requesting a copy itself. Otherwise replicas that
//   all differ from the log could empty each other, because the first chunk replaces the destination's rows.
// - A chunk is bounded in bytes and rows and is read in one step, so no read transaction outlives a step.

import {
  type ChunkWriter,
  chunkDigest,
  chunkWriter,
  matchesPart,
  rowsPart,
  windowKeyspace,
} from "../../src/fragment/chunk.js";
import { entriesWithin } from "../../src/fragment/copy-rate.js";
import { RowMatcher } from "../../src/fragment/delta.js";
import { rowRange, windowRange } from "../../src/fragment/layout.js";
import { contains } from "../../src/fragment/range.js";
import { isCompleteReplica } from "../../src/fragment/replica.js";
import { type Store, walk } from "../../src/fragment/store.js";
import { afterBytes, type Bytes, emptyBytes, joinBytes } from "../../src/kernel/bytes.js";
import type { Effect, Effects, ReplyTo, StoreClear } from "../../src/kernel/effect.js";
import type { CopyChunk, PeerAnswer, PeerRequest } from "../../src/protocol/peer.js";
import { replicaIncomplete } from "./answer.js";
import type { CopySession } from "./copy-runs.js";
import { armLoopLag, loopLagOf } from "./loop-lag.js";
import { shapeOf } from "./reshape.js";
import type { ShardState } from "./state.js";

const minChunkBytes = 256;
const maxChunkBytes = 384 * 1024;
/** Room for the entry that fills a chunk, so that the block rarely has to grow. */
const spareBytes = 8 * 1024;
const maxSessions = 8;
/** How many chunk start cursors a session keeps. */
const maxStartCursors = 32;
/** Prefix lengths of store keys: before the position of a row, and before the LSN of a request id entry. */
const rowPrefix = 5;
const windowPrefix = 9;

type CopyRequest = Extract<PeerRequest, { kind: "copy" }>;

export function onCopyRequest(state: ShardState, request: CopyRequest, from: ReplyTo): Effects {
  const { replica } = state;
  if (!isCompleteReplica(replica) || isBeingReplaced(state)) return [reply(from, { fault: replicaIncomplete(state) })];
  const beginnings = copySessionFor(state, request).startCursors;
  const cursor = request.cursor ?? beginnings.get(request.chunk);
  if (cursor === undefined)
    return [reply(from, { early: { fragment: replica.fragment, chunk: request.chunk } }), ...armLoopLag(state)];
  const { block, nextCursor } = readChunkAt(state, cursor, request);
  if (nextCursor !== undefined) beginnings.set(request.chunk + 1, nextCursor);
  for (const number of beginnings.keys()) {
    if (beginnings.size <= maxStartCursors) break;
    beginnings.delete(number);
  }
  const { fragment, rows, bytes, lsn, seq, epoch, hash, stampMs } = replica;
  const chunk: CopyChunk = {
    ...{ fragment, chunk: request.chunk, block, cursor, nextCursor: nextCursor ?? emptyBytes },
    ...{ done: nextCursor === undefined },
    ...{ rows: Math.max(0, rows), bytes: Math.max(0, bytes), shape: shapeOf(replica) },
    ...{ lsn, seq, epoch, hash, stampMs, lateMs: loopLagOf(state), digest: chunkDigest(block, state.wiring.hash) },
  };
  return [reply(from, { chunk }), ...armLoopLag(state)];
}

function isBeingReplaced({ mode }: ShardState): boolean {
  return (mode.kind === "behind" || mode.kind === "opening") && mode.copy !== undefined;
}

function reply(to: ReplyTo, body: PeerAnswer): Effect {
  return { kind: "reply", to, body };
}

/** Finds or creates the session, evicting the least recently used one. */
function copySessionFor({ replication: { copySessions } }: ShardState, { session }: CopyRequest): CopySession {
  const known = copySessions.get(session) ?? { startCursors: new Map() };
  copySessions.delete(session);
  copySessions.set(session, known);
  for (const oldest of copySessions.keys()) {
    if (copySessions.size <= maxSessions) break;
    copySessions.delete(oldest);
  }
  return known;
}

/** A cursor is a keyspace byte followed by the last key read, without its prefix. */
function readChunkAt(state: ShardState, cursor: Bytes, request: CopyRequest): { block: Bytes; nextCursor?: Bytes } {
  const maxBytes = Math.min(Math.max(minChunkBytes, request.maxBytes), maxChunkBytes);
  const { held } = request;
  const writer = chunkWriter(held === undefined ? maxBytes + spareBytes : spareBytes);
  const matcher = held === undefined ? undefined : new RowMatcher(held.fingerprints, state.wiring.hash);
  const reading: Reading = { store: state.wiring.store, writer, maxBytes, matcher };
  const keyspace = cursor[0] ?? rowsPart;
  const after = cursor.subarray(1);
  const inRows = keyspace === rowsPart ? rowsAfter(state, after, held?.until ?? undefined, reading) : undefined;
  const next = inRows ?? windowAfter(state, keyspace === windowKeyspace ? after : emptyBytes, reading);
  if (matcher !== undefined) writer.add(matchesPart, emptyBytes, matcher.bitmap);
  const block = writer.block();
  return next === undefined ? { block } : { block, nextCursor: next };
}

interface Reading {
  readonly store: Store;
  readonly writer: ChunkWriter;
  readonly maxBytes: number;
  readonly matcher: RowMatcher | undefined;
}

/** The chunk ends at the position `until`, if that is in the replica's range. */
function rowsAfter(state: ShardState, after: Bytes, until: Bytes | undefined, reading: Reading): Bytes | undefined {
  const { prefix, range } = state.replica;
  const from = after.length === 0 ? range.from : afterBytes(after);
  if (until === undefined || !contains({ from, to: range.to }, until))
    return collect(reading, rowRange(prefix, { from, to: range.to }), rowsPart);
  const keys = rowRange(prefix, { from, to: afterBytes(until) });
  return collect(reading, keys, rowsPart) ?? joinBytes(Uint8Array.of(rowsPart), until);
}

function windowAfter(state: ShardState, after: Bytes, reading: Reading): Bytes | undefined {
  const range = windowRange(state.config.fragment);
  const from = after.length === 0 ? range.from : afterBytes(joinBytes(range.from.subarray(0, windowPrefix), after));
  return collect({ ...reading, matcher: undefined }, { from, to: range.to }, windowKeyspace);
}

/** Returns the next cursor if the chunk is full, or undefined at the end of the keys. */
function collect(
  { store, writer, maxBytes, matcher }: Reading,
  { from, to }: StoreClear,
  keyspace: number,
): Bytes | undefined {
  const prefix = keyspace === rowsPart ? rowPrefix : windowPrefix;
  const maxEntries = entriesWithin(maxBytes);
  let next: Bytes | undefined;
  walk(store, from, to, (entry, keyLength) => {
    if (matcher?.match(entry.subarray(prefix)) === true) return true;
    const key = entry.subarray(prefix, keyLength);
    writer.add(keyspace, key, entry.subarray(keyLength));
    if (writer.bytes >= maxBytes || writer.count >= maxEntries) next = joinBytes(Uint8Array.of(keyspace), key);
    return next === undefined;
  });
  return next;
}
