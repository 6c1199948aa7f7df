// The source's side of a replica copy. Chunks are numbered within a session so that requests can be pipelined.
// - Sessions are soft state: a chunk's start comes from the previous chunk or the request. Losing a session costs one
//   extra request.
// - Only a complete replica can be a source, and only while it is not requesting a copy itself. Otherwise replicas that
//   all differ from the log could empty each other, because the first chunk replaces the destination's rows.
// - A worker thread reads the chunks (`read-ahead.ts`), and requests wait for it in order. Any other chunk is read
//   in one step once it is cached, so no read transaction outlives a step.

import type { PeerAnswer, PeerRequest } from "../../../src/api/protocol/peer.js";
import { type Bytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import {
  type Effect,
  type Effects,
  none,
  type ReplyTo,
  type StoreSpan,
  type WorldMessage,
} from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { chunkPlan, readChunkAt } from "../../../src/data/fragment/chunk-reader.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { indexingSteps } from "../../../src/data/indexes/entries.js";
import { readPage } from "../../../src/replication/tracking/change-history.js";
import type { LogPoint } from "../../../src/replication/tracking/summary.js";
import { replicaIncomplete } from "../core/answer.js";
import { inBackground, startLoad } from "../core/loading.js";
import { indexesOf } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { mayOfferFiles, offerFiles } from "./files.js";
import { armReadAhead, expireReadAhead, onJobDone, originOf, readOnLoop, readsAhead, takeAhead } from "./read-ahead.js";
import {
  $copies,
  type CopyRequest,
  type CopySession,
  type ReadChunk,
  type WaitingRequest,
  type WithCopies,
} from "./state.js";
import { chargeRows } from "./strain.js";

const { maxSessions, maxStartCursors, maxWaiting } = shardTuning.copySources;
const noFiles = fault("UNAVAILABLE", "the replica has no files to offer");

export function onCopyRequest(
  state: WithCopies,
  request: Extract<PeerRequest, { kind: "copy" | "history" | "files" }>,
  from: ReplyTo,
): Effects {
  if (request.kind === "history") return onHistoryRequest(state, request.upTo, from);
  if (request.kind === "files") return offerCheckpoint(state, request.name, from);
  if (!isSource(state)) return [reply(from, { fault: replicaIncomplete(state) })];
  const session = copySessionFor(state, request);
  // The destination has long given up the older requests.
  if (session.waiting.length > maxWaiting) session.waiting.splice(1, 1);
  if (session.waiting.push({ request, from }) > maxWaiting) readOnLoop(state, session);
  return serve(state, session);
}

export function offerCheckpoint(state: WithCopies, name: string, from: ReplyTo): Effects {
  return isSource(state) && mayOfferFiles(state) ? offerFiles(state, name, from) : [reply(from, { fault: noFiles })];
}

/** Undefined if no session waits for this result. */
export function onChunksRead(
  state: WithCopies,
  done: Extract<WorldMessage, { kind: "computed" }>,
): Effects | undefined {
  const session = onJobDone(state, done);
  return session === undefined ? undefined : [...serve(state, session), ...armReadAhead(state)];
}

export function onReadAheadTimer(state: WithCopies): Effects {
  const sessions = [...state[$copies].copySessions.values()];
  const returned = sessions.flatMap((session) => expireReadAhead(state, session)).map(tooEarly);
  return [...returned, ...sessions.flatMap((session) => serve(state, session)), ...armReadAhead(state)];
}

/** Answers the waiting requests, up to the first whose chunk is still being read. */
function serve(state: WithCopies, session: CopySession): Effects {
  const { waiting, startCursors } = session;
  if (!isSource(state)) {
    session.ahead = undefined;
    return waiting.splice(0).map(({ from }) => reply(from, { fault: replicaIncomplete(state) }));
  }
  const effects: Effect[] = [];
  for (let next = waiting[0]; next !== undefined; next = waiting[0]) {
    const { request, from } = next;
    const cursor = request.cursor ?? startCursors.get(request.chunk);
    if (cursor === undefined) effects.push(tooEarly(next));
    else {
      const isAhead = next.load === undefined && readsAhead(state, session, request);
      if (!isAhead && awaitsDisk(state, session, next, cursor)) break;
      const read = (isAhead ? takeAhead : readNow)(state, session, request, cursor);
      effects.push(...read.effects);
      if (read.chunk === undefined) break;
      effects.push(reply(from, answerWith(state, session, request, cursor, read.chunk)));
    }
    waiting.shift();
  }
  return effects;
}

function awaitsDisk(state: WithCopies, session: CopySession, waiting: WaitingRequest, cursor: Bytes): boolean {
  if (waiting.load !== undefined) return waiting.load === "running";
  const plan = chunkPlan(state.replica, cursor, waiting.request);
  const isLoading = startLoad(state, plan, inBackground, () => {
    waiting.load = "done";
    return serve(state, session);
  });
  if (isLoading) waiting.load = "running";
  return isLoading;
}

function readNow(
  state: WithCopies,
  session: CopySession,
  { maxBytes, held }: CopyRequest,
  cursor: Bytes,
): ReturnType<typeof takeAhead> {
  const { replica, wiring } = state;
  session.ahead = undefined;
  const indexes = indexesOf(state);
  const options = {
    maxBytes,
    held,
    indexingSteps: indexes && indexingSteps.bind(undefined, indexes),
  };
  const contents = readChunkAt(wiring.store, replica, cursor, options, wiring.hash);
  wiring.load.rowsRead += contents.rowsRead;
  return { chunk: { ...contents, origin: originOf(replica) }, effects: [] };
}

function answerWith(
  state: WithCopies,
  { startCursors }: CopySession,
  request: CopyRequest,
  cursor: Bytes,
  { block, digest, nextCursor, origin }: ReadChunk,
): PeerAnswer {
  const { fragment, chunk } = request;
  if (nextCursor !== null) startCursors.set(chunk + 1, nextCursor);
  for (const number of startCursors.keys()) {
    if (startCursors.size <= maxStartCursors) break;
    startCursors.delete(number);
  }
  // The block may be compressed, or only name the rows that were compared.
  const bytes = nextCursor === null ? block.length : request.maxBytes;
  const load = { lateMs: chargeRows(state, bytes), hasHeadroom: state.wiring.load.hasHeadroom };
  const files = chunk === 0 && mayOfferFiles(state) ? { hasFiles: true } : {};
  const end = { nextCursor: nextCursor ?? emptyBytes, done: nextCursor === null };
  return { chunk: { fragment, chunk, block, cursor, ...end, ...origin, ...load, ...files, digest } };
}

function isSource({ replica, [$copies]: { copy } }: WithCopies): boolean {
  return isCompleteReplica(replica) && copy === undefined;
}

function tooEarly({ request: { fragment, chunk }, from }: WaitingRequest): Effect {
  return reply(from, { early: { fragment, chunk } });
}

function reply(to: ReplyTo, body: PeerAnswer): Effect {
  return { kind: "reply", to, body };
}

/** Finds or creates the session, evicting the least recently used one. */
function copySessionFor({ [$copies]: { copySessions } }: WithCopies, { session }: CopyRequest): CopySession {
  const known = copySessions.get(session) ?? {
    startCursors: new Map(),
    waiting: [],
    ahead: undefined,
    onLoopUntilMs: Number.NEGATIVE_INFINITY,
  };
  copySessions.delete(session);
  copySessions.set(session, known);
  for (const oldest of copySessions.keys()) {
    if (copySessions.size <= maxSessions) break;
    copySessions.delete(oldest);
  }
  return known;
}

/** Serves a page of the node's change history. */
function onHistoryRequest(state: WithCopies, point: LogPoint, to: ReplyTo): Effects {
  const search = ([span, ...older]: readonly StoreSpan[]): Effects => {
    if (span === undefined) return [{ kind: "reply", to, body: { history: emptyBytes } satisfies PeerAnswer }];
    const read = (): Effects => {
      const history = readPage(state.wiring.store, span, point);
      return history.length === 0 ? search(older) : [{ kind: "reply", to, body: { history } satisfies PeerAnswer }];
    };
    return startLoad(state, [[span]], inBackground, read) ? none : read();
  };
  return search(state.wiring.parking.history.spansUpTo(state.replica.prefix, point));
}
