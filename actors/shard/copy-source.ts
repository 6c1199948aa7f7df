// The source's side of a replica copy. Chunks are numbered within a session so that requests can be pipelined.
// - Sessions are soft state: a chunk's start comes from the previous chunk or the request. Losing a session costs one
//   extra request.
// - Only a complete replica can be a source, and only while it is not requesting a copy itself. Otherwise replicas that
//   all differ from the log could empty each other, because the first chunk replaces the destination's rows.
// - A chunk is bounded in bytes and rows and is read in one step, so no read transaction outlives a step.

import { type ChunkWriter, chunkDigest, chunkWriter, rowsPart, windowKeyspace } from "../../src/fragment/chunk.js";
import { entriesWithin } from "../../src/fragment/copy-rate.js";
import { rowRange, windowRange } from "../../src/fragment/layout.js";
import { isCompleteReplica } from "../../src/fragment/replica.js";
import { afterBytes, type Bytes, emptyBytes, joinBytes } from "../../src/kernel/bytes.js";
import type { Effect, Effects, ReplyTo } from "../../src/kernel/effect.js";
import type { CopyChunk, PeerAnswer, PeerRequest } from "../../src/protocol/peer.js";
import { replicaIncomplete } from "./answer.js";
import type { CopySession } from "./copy-runs.js";
import { armLoopLag, loopLagOf } from "./loop-lag.js";
import { shapeOf } from "./reshape.js";
import type { ShardState } from "./state.js";

const minChunkBytes = 256;
const maxChunkBytes = 384 * 1024;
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
  const { block, nextCursor } = readChunkAt(state, cursor, request.maxBytes);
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
function readChunkAt(state: ShardState, cursor: Bytes, askedBytes: number): { block: Bytes; nextCursor?: Bytes } {
  const maxBytes = Math.min(Math.max(minChunkBytes, askedBytes), maxChunkBytes);
  const writer = chunkWriter(maxBytes + minChunkBytes);
  const keyspace = cursor[0] ?? rowsPart;
  const after = cursor.subarray(1);
  const inRows = keyspace === rowsPart ? rowsAfter(state, after, maxBytes, writer) : undefined;
  const next = inRows ?? windowAfter(state, keyspace === windowKeyspace ? after : emptyBytes, maxBytes, writer);
  const block = writer.block();
  return next === undefined ? { block } : { block, nextCursor: next };
}

function rowsAfter(state: ShardState, after: Bytes, maxBytes: number, writer: ChunkWriter): Bytes | undefined {
  const { prefix, range } = state.replica;
  const start = after.length === 0 ? range.from : afterBytes(after);
  const { from, to } = rowRange(prefix, { from: start, to: range.to });
  return collect(state, from, to, rowPrefix, rowsPart, maxBytes, writer);
}

function windowAfter(state: ShardState, after: Bytes, maxBytes: number, writer: ChunkWriter): Bytes | undefined {
  const range = windowRange(state.config.fragment);
  const from = after.length === 0 ? range.from : afterBytes(joinBytes(range.from.subarray(0, windowPrefix), after));
  return collect(state, from, range.to, windowPrefix, windowKeyspace, maxBytes, writer);
}

/** Returns the next cursor if the chunk is full, or undefined at the end of the keyspace. */
function collect(
  state: ShardState,
  from: Bytes,
  to: Bytes,
  prefix: number,
  keyspace: number,
  maxBytes: number,
  writer: ChunkWriter,
): Bytes | undefined {
  const maxEntries = entriesWithin(maxBytes);
  for (const { key, value } of state.wiring.store.range(from, to, false)) {
    const relative = key.subarray(prefix);
    writer.add(keyspace, relative, value);
    if (writer.bytes >= maxBytes || writer.count >= maxEntries) return joinBytes(Uint8Array.of(keyspace), relative);
  }
  return undefined;
}
