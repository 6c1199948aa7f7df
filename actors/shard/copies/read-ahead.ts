// Has a worker thread read the next chunks of a copy, so that the source's event loop only sends them.
// - A chunk carries the log position and range of the snapshot from which it was read. To the destination it is
//   therefore the same as a chunk that was delayed in the network.
// - A request for anything but the next chunk discards all others, so a session never goes back to an earlier LSN.
// - A job may take longer than a request's timeout, as on a busy disk. The destination is then told to ask again.
// - The session's chunks are read on the event loop for some time after a job has failed or was given up.

import * as z from "zod";
import { type Bytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Effects, WorldMessage } from "../../../src/base/kernel/effect.js";
import { type ChunkContents, type ChunksRequest, chunksJob } from "../../../src/data/fragment/chunk-reader.js";
import { sameRange } from "../../../src/data/fragment/range.js";
import type { Replica } from "../../../src/data/fragment/replica.js";
import { cancel, wake } from "../core/messages.js";
import { indexesOf } from "../core/shard.js";
import { shapeOf } from "../reshape/index.js";
import { shardTuning } from "../tuning.js";
import {
  $copies,
  type ChunkOrigin,
  type CopyRequest,
  type CopySession,
  type ReadAhead,
  type ReadChunk,
  type WaitingRequest,
  type WithCopies,
} from "./state.js";

const { chunksPerJob, minChunks, keptMs, onLoopMs, timeoutShare, jobTimeoutMs } = shardTuning.copySources;

const bytes = z.custom<Bytes>((value) => value instanceof Uint8Array);
const output = z.object({
  chunks: z.array(z.object({ block: bytes, digest: bytes, nextCursor: bytes.nullable(), rowsRead: z.number() })).min(1),
}) satisfies z.ZodType<{ chunks: readonly ChunkContents[] }>;

export function originOf(replica: Replica): ChunkOrigin {
  const { lsn, seq, epoch, hash, stampMs } = replica;
  const [rows, size] = [Math.max(0, replica.rows), Math.max(0, replica.bytes)];
  return { rows, bytes: size, shape: shapeOf(replica), lsn, seq, epoch, hash, stampMs };
}

/** A chunk that is compared with the destination's rows depends on its request, so it cannot be read ahead. */
export function suitsWorker({ replica }: WithCopies, { held, maxBytes }: CopyRequest): boolean {
  return held === undefined && maxBytes > 0 && replica.bytes >= minChunks * maxBytes;
}

export function readsAhead(state: WithCopies, session: CopySession, request: CopyRequest): boolean {
  return suitsWorker(state, request) && state.stepAtMs >= session.onLoopUntilMs;
}

/** Takes the chunk at `cursor` if it has been read, and starts the job for the following ones. */
export function takeAhead(
  state: WithCopies,
  session: CopySession,
  request: CopyRequest,
  cursor: Bytes,
): { readonly chunk: ReadChunk | undefined; readonly effects: Effects } {
  const { range } = state.replica;
  if (session.ahead === undefined || !sameBytes(session.ahead.cursor, cursor) || !sameRange(session.ahead.range, range))
    session.ahead = { range, cursor, chunks: [], job: undefined, dueAtMs: 0 };
  const { ahead } = session;
  const chunk = ahead.chunks.shift();
  if (chunk?.nextCursor === null) {
    session.ahead = undefined;
    return { chunk, effects: armReadAhead(state) };
  }
  ahead.cursor = chunk?.nextCursor ?? cursor;
  if (ahead.job === undefined) ahead.dueAtMs = state.stepAtMs + keptMs;
  return { chunk, effects: startJob(state, ahead, request) };
}

function startJob(state: WithCopies, ahead: ReadAhead, { maxBytes, prefix }: CopyRequest): Effects {
  const last = ahead.chunks.at(-1);
  const cursor = last === undefined ? ahead.cursor : last.nextCursor;
  if (ahead.job !== undefined || cursor === null || ahead.chunks.length > chunksPerJob) return [];
  const { replica } = state;
  const ticket = state.tickets.next();
  ahead.job = { ticket, origin: originOf(replica), startedAtMs: state.stepAtMs };
  ahead.dueAtMs = replyDueAtMs(state);
  const { fragment, lsn } = replica;
  const indexes = indexesOf(state)?.defs;
  const input: ChunksRequest = {
    fragment,
    lsn,
    cursor,
    maxBytes,
    count: chunksPerJob,
    prefix: prefix ?? null,
    ...(indexes && { indexes }),
  };
  return [{ kind: "compute", job: chunksJob, input, ticket, onStore: true }, ...armReadAhead(state)];
}

/** Returns the session that waited for this result, if any. */
export function onJobDone(
  state: WithCopies,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
): CopySession | undefined {
  const session = [...state[$copies].copySessions.values()].find(({ ahead }) => ahead?.job?.ticket === ticket);
  if (session?.ahead?.job === undefined) return undefined;
  const { ahead } = session;
  const { origin } = session.ahead.job;
  const read = outcome.ok ? output.safeParse(outcome.output).data : undefined;
  if (read === undefined) readOnLoop(state, session);
  else ahead.chunks.push(...read.chunks.map((contents) => ({ ...contents, origin })));
  for (const { rowsRead } of read?.chunks ?? []) state.wiring.load.rowsRead += rowsRead;
  ahead.job = undefined;
  ahead.dueAtMs = state.stepAtMs + keptMs;
  return session;
}

export function readOnLoop({ stepAtMs }: WithCopies, session: CopySession): void {
  session.ahead = undefined;
  session.onLoopUntilMs = stepAtMs + onLoopMs;
}

/** Discards chunks that were not requested in time, or gives up a job. Returns the requests that cannot wait longer. */
export function expireReadAhead(state: WithCopies, session: CopySession): readonly WaitingRequest[] {
  const { ahead } = session;
  if (ahead === undefined || ahead.dueAtMs > state.stepAtMs) return [];
  if (ahead.job === undefined) session.ahead = undefined;
  else if (state.stepAtMs - ahead.job.startedAtMs >= jobTimeoutMs) readOnLoop(state, session);
  else {
    ahead.dueAtMs = replyDueAtMs(state);
    return session.waiting.splice(0);
  }
  return [];
}

function replyDueAtMs({ stepAtMs, config }: WithCopies): number {
  return stepAtMs + config.timing.askTimeoutMs * timeoutShare;
}

export function armReadAhead({ [$copies]: copies, stepAtMs }: WithCopies): Effects {
  const dueAtMs = Math.min(...[...copies.copySessions.values()].flatMap(({ ahead }) => ahead?.dueAtMs ?? []));
  return [Number.isFinite(dueAtMs) ? wake("readAhead", Math.max(1, dueAtMs - stepAtMs)) : cancel("readAhead")];
}
