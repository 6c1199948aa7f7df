// The destination's side of a replica copy, with pipelined, numbered chunks. See also `source.ts`.
// - The copy is fuzzy. It is consistent once the log is replayed from the first chunk's LSN to the highest LSN of any
//   chunk. Records contain results, so replaying them over newer rows converges.
// - The first chunk's commit empties the destination and sets `copying`, so a crash leaves it marked as incomplete. It
//   is not emptied earlier, because a partially copied source may need these rows to become complete.
// - A complete replica is not replaced by an older one, because its rows may be the latest that are left.
// - Rows and cursor are committed together. An interrupted copy resumes only from a source that has reached the first
//   chunk's LSN, because earlier records are not replayed.
// - The copy restarts if a split or merge changes the source's range.
// - Chunks must be contiguous. A retried chunk may end elsewhere, in which case the next one is requested again.
// - The number of chunks that are applied but not on disk is bounded.
// - The fragment's timestamp is copied too: a merge needs it, and the stored request ids may not contain it.
// - The rows may arrive as files instead (`files.ts`).
// - Rows that the store already has are compared instead of transferred, one chunk at a time (`delta.ts`).
//   This includes those of a copy that restarts, so it then transfers only what has changed.

import type { CopyChunk, PeerRequest } from "../../../src/api/protocol/peer.js";
import { type Bytes, emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, StoreClear, Ticket } from "../../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { chunkDigest, expandBlock } from "../../../src/data/fragment/chunk.js";
import { chunkBytesOf, createCopyRate, sealedChunkBytesOf, waitMs } from "../../../src/data/fragment/copy-rate.js";
import { sameRange } from "../../../src/data/fragment/range.js";
import { isCompleteReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { cancel, wake } from "../core/messages.js";
import { publishStatus, readPeerAnswer } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { type Commit, takeChunk } from "./apply-chunk.js";
import {
  askHistory,
  awaitsLocalRows,
  noRows,
  noteLatency,
  offerRows,
  startDelta,
  startHistory,
  takeHistory,
} from "./delta.js";
import { endFetch, fetchMore, onFetchAnswer, startFetch } from "./files.js";
import { empty, emptyExceptRows, emptyFor } from "./range.js";
import { $copies, type CopyRun, type HistoryFetch, type TransferStep, type WithCopies } from "./state.js";
import { copyFailed, isDiskSpaceLow, rowBytesPerS } from "./strain.js";

const { windowChunks, undurableChunks, diskCheckMs, triesPerChunk } = shardTuning.copies;

/** Starts or resumes a copy. Existing data is kept until the first chunk arrives. */
export function startCopy(state: WithCopies, source: NodeId): Effects {
  const { replica, config, stepAtMs } = state;
  const copy: CopyRun = {
    source,
    session: `${config.node}/${state.tickets.next()}`,
    flights: new Map(),
    retries: new Set(),
    arrived: new Map(),
    cursor: replica.place?.cursor ?? emptyBytes,
    nextAsk: 0,
    nextTake: 0,
    last: undefined,
    tries: 0,
    bytesBefore: replica.place === undefined ? 0 : replica.bytes,
    range: replica.place === undefined ? undefined : replica.range,
    pace: createCopyRate(config.copyBounds, rowBytesPerS(state)),
    lagLsn: 0,
    totalRows: 0,
    totalBytes: 0,
    startedAtMs: stepAtMs,
    taken: 0,
    durable: { ticket: 0, reaches: 0, taken: 0 },
    delta: startDelta(state),
    isSuspect: false,
    history: undefined,
    files: undefined,
  };
  state[$copies].copy = copy;
  if (replica.baselines.length > 0) startHistory(state, copy);
  if (replica.place === undefined && (replica.copying || replica.lsn === 0)) {
    const clears = emptyFor(state, copy);
    return [{ kind: "commit", writes: [metadataWrite(replica)], clears }, ...askMore(state, copy)];
  }
  return askMore(state, copy);
}

/** Requests chunks until the window is full or the rate limit is reached. */
function askMore(state: WithCopies, copy: CopyRun): Effects {
  if (copy.files !== undefined) return fetchMore(state, copy, copy.files);
  const effects: Effect[] = [];
  for (;;) {
    const chunk = nextToAsk(copy);
    // A full disk never completes the commit that the copy waits for.
    if (chunk === undefined) return awaitsDisk(copy) ? [...effects, wake("copy", diskCheckMs)] : effects;
    const pauseMs = waitMs(copy.pace, state.stepAtMs);
    if (pauseMs > 0) return [...effects, wake("copy", Math.max(1, Math.ceil(pauseMs)))];
    const { history } = copy;
    if (history?.walk.next !== undefined)
      return history.ticket === 0 ? [...effects, askHistory(state, history, history.walk.next)] : effects;
    if (awaitsLocalRows(state, copy, chunkBytesOf(copy.pace))) return effects;
    copy.retries.delete(chunk);
    if (chunk === copy.nextAsk) copy.nextAsk++;
    effects.push(ask(state, copy, chunk));
  }
}

/** Picks the next chunk: retries first, once their start is known. A session's first chunk is requested alone. */
function nextToAsk(copy: CopyRun): number | undefined {
  for (const chunk of copy.retries) if (startCursorOf(copy, chunk) !== undefined) return chunk;
  // The source would not know where a later chunk starts either.
  if (copy.retries.size > 0) return undefined;
  const isAlone = copy.nextTake === 0 || copy.delta !== undefined || copy.pace.isHeldBack;
  if (isAlone && copy.nextAsk > copy.nextTake) return undefined;
  if (awaitsDisk(copy)) return undefined;
  const isOpen = copy.nextAsk - copy.nextTake < windowChunks && (copy.last === undefined || copy.nextAsk <= copy.last);
  return isOpen ? copy.nextAsk : undefined;
}

function awaitsDisk({ taken, durable }: CopyRun): boolean {
  return taken - durable.taken >= undurableChunks;
}

function startCursorOf(copy: CopyRun, chunk: number): Bytes | undefined {
  return chunk === copy.nextTake ? copy.cursor : copy.arrived.get(chunk - 1)?.nextCursor;
}

function ask(state: WithCopies, copy: CopyRun, chunk: number): Effect {
  const ticket = state.tickets.asks.issue("chunk");
  // Rows are compared only once the first chunk has confirmed the range, so that chunk is as small as possible.
  const isProbe = copy.delta !== undefined && state.replica.place === undefined;
  const maxBytes = isProbe ? 0 : (copy.delta === undefined ? sealedChunkBytesOf : chunkBytesOf)(copy.pace);
  const held = isProbe ? noRows : offerRows(state, copy, maxBytes);
  copy.flights.set(ticket, { chunk, askedAtMs: state.stepAtMs });
  const body: PeerRequest = {
    kind: "copy",
    fragment: state.config.fragment,
    session: copy.session,
    chunk,
    cursor: startCursorOf(copy, chunk) ?? null,
    maxBytes,
    prefix: state.replica.prefix,
    ...(held === undefined ? {} : { held }),
  };
  const timeoutMs = state.config.timing.askTimeoutMs * 2;
  return { kind: "ask", subject: subjects.peer(copy.source), body, timeoutMs, ticket };
}

/** Continues the copy after more chunks have reached the disk. */
export function onCopyDurable(state: WithCopies, copy: CopyRun): TransferStep {
  const { durable } = copy;
  durable.ticket = 0;
  durable.taken = durable.reaches;
  const ended = durable.taken === copy.taken ? endFetch(state, copy) : [];
  const commit = durable.taken < copy.taken ? [asked(state, copy, { kind: "commit", writes: [] })] : [];
  return { kind: "more", effects: [...ended, ...commit, ...askMore(state, copy)] };
}

function progress(state: WithCopies, copy: CopyRun, commit: Commit): Effect {
  copy.taken++;
  state[$copies].copiedChunks++;
  return asked(state, copy, commit);
}

/** Requests a durability notification for all chunks so far, unless one is outstanding. */
function asked({ tickets }: WithCopies, copy: CopyRun, commit: Commit): Effect {
  const { durable } = copy;
  if (durable.ticket !== 0) return commit;
  durable.ticket = tickets.commits.issue("copy");
  durable.reaches = copy.taken;
  return { ...commit, ticket: durable.ticket, soon: true };
}

export function onCopyTimer(state: WithCopies, copy: CopyRun): TransferStep {
  if (awaitsDisk(copy) && isDiskSpaceLow(state)) return giveUp(state);
  return { kind: "more", effects: askMore(state, copy) };
}

/** A peer other than the source counts as lacking the page only after several failures, since all rows are then read. */
function onHistoryAnswer(state: WithCopies, copy: CopyRun, fetch: HistoryFetch, outcome: AskOutcome): TransferStep {
  fetch.ticket = 0;
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  const page = answer?.ok === true && "history" in answer.value ? answer.value.history : undefined;
  if (page === undefined && (fetch.peer === copy.source || copy.tries + 1 < triesPerChunk))
    return again(state, copy, undefined, `${fetch.peer} did not send its change history`);
  copy.tries = 0;
  const writes = takeHistory(state, copy, fetch, page ?? emptyBytes);
  return applyArrived(state, copy, writes.length === 0 ? [] : [progress(state, copy, { kind: "commit", writes })]);
}

export function onCopyAnswer(
  state: WithCopies,
  copy: CopyRun,
  ticket: Ticket,
  outcome: AskOutcome,
  context: Context,
): TransferStep {
  if (copy.history?.ticket === ticket) return onHistoryAnswer(state, copy, copy.history, outcome);
  if (copy.files?.ticket === ticket) {
    if (isDiskSpaceLow(state)) return giveUp(state);
    const effect = onFetchAnswer(state, copy, copy.files, outcome) ?? [];
    const effects = "writes" in effect ? [progress(state, copy, effect)] : [effect].flat();
    return { kind: "more", effects: [...effects, ...askMore(state, copy)] };
  }
  const flight = copy.flights.get(ticket);
  if (flight === undefined) return { kind: "more", effects: [] };
  const { chunk: number, askedAtMs } = flight;
  noteLatency(state, copy, state.stepAtMs - askedAtMs);
  copy.flights.delete(ticket);
  if (outcome.kind !== "answer") return again(state, copy, number, `${copy.source} did not answer`);
  const answer = readPeerAnswer(state, outcome.body);
  if (!answer.ok) return again(state, copy, number, answer.fault.message);
  if ("fault" in answer.value) return failed(state, `${copy.source}: ${answer.value.fault.message}`, [cancel("copy")]);
  if ("early" in answer.value) {
    copy.retries.add(number);
    return { kind: "more", effects: askMore(state, copy) };
  }
  if (!("chunk" in answer.value)) return again(state, copy, number, "unexpected reply type");
  const { chunk } = answer.value;
  if (isDiskSpaceLow(state)) return giveUp(state);
  if (chunk.chunk !== number || !sameBytes(chunk.digest, chunkDigest(chunk.block, state.wiring.hash)))
    return again(state, copy, number, "chunk checksum mismatch");
  const block = expandBlock(chunk.block, state.wiring.store.compression);
  if (block === undefined) return again(state, copy, number, "the chunk cannot be decompressed");
  return arrive(state, copy, { ...chunk, block }, context);
}

function again(state: WithCopies, copy: CopyRun, chunk: number | undefined, why: string): TransferStep {
  copy.tries++;
  if (copy.tries >= triesPerChunk) return failed(state, why, [cancel("copy")]);
  if (chunk !== undefined) copy.retries.add(chunk);
  // The next request may be smaller.
  if (copy.delta !== undefined) copy.delta.load = undefined;
  return { kind: "more", effects: askMore(state, copy) };
}

function giveUp(state: WithCopies): TransferStep {
  state[$copies].awaitsDiskSpace = true;
  const why = "the disk is nearly full";
  const { node, fragment } = state.config;
  const note = `the copy of fragment ${fragment} to ${node} was abandoned, because ${why}; its other replicas are unaffected`;
  const kind = { what: "replicaRebuilt", subtype: "copyAbandoned", outcome: "noticed" } as const;
  state.wiring.reports.addIncident({ ...kind, node, fragments: [fragment], note });
  return failed(state, why, [...restartCopy(state, empty(state)), cancel("copy")]);
}

function failed(state: WithCopies, why: string, effects: Effects): TransferStep {
  return { kind: "failed", effects: [...effects, ...copyFailed(state, why)] };
}

function arrive(state: WithCopies, copy: CopyRun, chunk: CopyChunk, context: Context): TransferStep {
  copy.tries = 0;
  if (chunk.done) copy.last = chunk.chunk;
  copy.arrived.set(chunk.chunk, chunk);
  copy.pace.isUrgent = chunk.hasHeadroom !== true || !state.wiring.load.hasHeadroom;
  copy.pace.neededBytesPerS = neededBytesPerS(state, copy.delta?.changes ? copy.totalBytes : chunk.bytes, context);
  if (chunk.chunk === 0) startFetch(state, copy, chunk, context);
  return applyArrived(state, copy, []);
}

/** Applies chunks in order, and leaves those that have arrived early. Adds to `effects`. */
function applyArrived(state: WithCopies, copy: CopyRun, effects: Effect[]): TransferStep {
  for (let next = copy.arrived.get(copy.nextTake); next !== undefined; next = copy.arrived.get(copy.nextTake)) {
    if (!sameBytes(next.cursor, copy.cursor)) {
      askAgain(copy, copy.nextTake);
      break;
    }
    const isFirst = state.replica.place === undefined;
    const problem = checkChunk(state, copy, next);
    if (problem !== undefined) return failed(state, problem.why, [...effects, ...problem.effects]);
    const taken = takeChunk(state, copy, next);
    if (typeof taken === "string") return failed(state, taken, effects);
    effects.push(progress(state, copy, taken.commit), ...taken.notifications);
    copy.arrived.delete(copy.nextTake);
    copy.nextTake++;
    copy.cursor = next.nextCursor;
    if (isFirst) startHistory(state, copy);
    if (!next.done) continue;
    state[$copies].copyFailure = undefined;
    return { kind: "done", effects: [...effects, cancel("copy")] };
  }
  publishStatus(state);
  return { kind: "more", effects: [...effects, ...askMore(state, copy)] };
}

/** Retries a chunk that starts at the wrong key. */
function askAgain(copy: CopyRun, chunk: number): void {
  copy.arrived.delete(chunk);
  copy.retries.add(chunk);
  if (copy.last === chunk) copy.last = undefined;
}

/** The rate needed to finish by the deadline. */
function neededBytesPerS({ replica, assignment }: WithCopies, bytes: number, { wallMs }: Context): number {
  const deadlineMs = assignment.copyDeadlineMs ?? 0;
  if (deadlineMs === 0) return 0;
  const leftS = Math.max(0.1, (deadlineMs - wallMs) / 1000);
  return Math.max(0, bytes - replica.bytes) / leftS;
}

interface ChunkError {
  readonly why: string;
  readonly effects: Effects;
}

/** Why this chunk cannot replace the replica, or be joined to the chunks before it. */
function checkChunk(state: WithCopies, copy: CopyRun, chunk: CopyChunk): ChunkError | undefined {
  const { place, wholeLsn, lsn, epoch } = state.replica;
  // Only a later epoch can have abandoned records that this replica has.
  if (isCompleteReplica(state.replica) && chunk.lsn < lsn && chunk.epoch <= epoch)
    return { why: `${copy.source} is behind this replica`, effects: [cancel("copy")] };
  if (place !== undefined && chunk.lsn < place.lsn)
    return { why: `${copy.source} is behind the starting LSN of this copy`, effects: [] };
  // The log may have lost records whose rows were already copied. A new copy finds that out from the change history.
  if (copy.nextTake === 0 && place !== undefined && wholeLsn > place.lsn && chunk.epoch !== place.epoch)
    return {
      why: "the primary has changed while the copy was interrupted",
      effects: restartCopy(state, emptyExceptRows(state)),
    };
  if (copy.range === undefined || sameRange(copy.range, chunk.shape)) return undefined;
  return {
    why: `the range of the fragment on ${copy.source} has changed`,
    effects: restartCopy(state, emptyExceptRows(state)),
  };
}

function restartCopy(state: WithCopies, clears: readonly StoreClear[]): Effects {
  return [{ kind: "commit", writes: [metadataWrite(state.replica)], clears }];
}
