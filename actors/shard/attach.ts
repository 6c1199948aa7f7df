// Initializes the destination of a copy-on-write move, without any rows, by fetching the recent request ids and the log
// position of a complete replica.
// - Old data is cleared on the first reply, in the commit that sets `copying`, so a crash leaves the replica marked as
//   incomplete.
// - The request ids are a fuzzy copy, which is consistent once the log is applied up to the highest LSN at which a
//   batch was read.
// - A replica is initialized this way only if it is empty or would have to be copied anyway.
// - The transfer is throttled like a copy.

import type { PeerRequest, WindowSlice } from "../../src/api/protocol/peer.js";
import { emptyBytes, sameBytes } from "../../src/base/kernel/bytes.js";
import type { AskOutcome, Effect, Effects, StoreClear, StoreWrite } from "../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../src/base/names/subjects.js";
import { adjustCopyRate, costBytes, spend, waitMs } from "../../src/data/fragment/copy-rate.js";
import { completeCoverage } from "../../src/data/fragment/index-coverage.js";
import { sameRange } from "../../src/data/fragment/range.js";
import { zeroHash } from "../../src/data/fragment/record.js";
import { metadataWrite } from "../../src/data/fragment/replica.js";
import { clearsOf } from "../../src/data/fragment/reshape.js";
import { copyFailed } from "./copy-failure.js";
import type { AttachRun } from "./copy-runs.js";
import { emptyIndexes } from "./indexes.js";
import { transition } from "./lifecycle.js";
import { armLoopLag, loopLagOf } from "./loop-lag.js";
import { readPeerAnswer } from "./peer-answer.js";
import { receiveWindowEntry } from "./request-window.js";
import { indexesOf } from "./shared-state.js";
import { digestOf } from "./sparse-source.js";
import type { ShardState } from "./state.js";
import { publishStatus } from "./status.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { sliceBytes, triesPerSlice } = shardTuning.copyOnWrite;

export type AttachStep =
  | { readonly kind: "more"; readonly effects: Effects }
  | { readonly kind: "done"; readonly effects: Effects }
  | { readonly kind: "failed"; readonly effects: Effects };

/** Whether this is the destination of a copy-on-write move and has no usable data yet. */
export function shouldAttach({ assignment, replica }: ShardState): boolean {
  return assignment.sparse !== undefined && (replica.copying || replica.lsn === 0);
}

export function startAttach(
  state: ShardState,
  source: NodeId,
): { readonly attach: AttachRun; readonly effects: Effects } {
  const attach: AttachRun = { source, after: emptyBytes, ticket: 0, tries: 0, start: undefined };
  return { attach, effects: [...armLoopLag(state), ask(state, attach)] };
}

/** Resumes the transfer after a throttling pause. */
export function onAttachTimer(state: ShardState, attach: AttachRun): AttachStep {
  return { kind: "more", effects: attach.ticket === 0 ? [ask(state, attach)] : [] };
}

function ask(state: ShardState, attach: AttachRun): Effect {
  attach.ticket = state.tickets.asks.issue("attach");
  const { fragment } = state.config;
  const body: PeerRequest = { kind: "window", fragment, after: attach.after, maxBytes: sliceBytes, pieces: true };
  const timeoutMs = state.config.timing.askTimeoutMs;
  return { kind: "ask", subject: subjects.peer(attach.source), body, timeoutMs, ticket: attach.ticket };
}

export function onAttachAnswer(state: ShardState, attach: AttachRun, outcome: AskOutcome): AttachStep {
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answer === undefined) return again(state, attach, `${attach.source} did not answer`);
  if (!answer.ok) return again(state, attach, answer.fault.message);
  if ("fault" in answer.value) return again(state, attach, `${attach.source}: ${answer.value.fault.message}`);
  if (!("window" in answer.value)) return again(state, attach, "unexpected reply type");
  const { window } = answer.value;
  if (!sameBytes(window.digest, digestOf(state.wiring.hash, window.entries)))
    return again(state, attach, "chunk checksum mismatch");
  attach.tries = 0;
  return take(state, attach, window);
}

function again(state: ShardState, attach: AttachRun, why: string): AttachStep {
  attach.tries++;
  if (attach.tries >= triesPerSlice) return { kind: "failed", effects: copyFailed(state, why) };
  return { kind: "more", effects: [ask(state, attach)] };
}

function take(state: ShardState, attach: AttachRun, window: WindowSlice): AttachStep {
  const { replica } = state;
  // The source or this node's view has not reached a split or merge yet. Retry later.
  if (!sameRange(window.shape, replica.range))
    return { kind: "failed", effects: copyFailed(state, `the fragment has another range on ${attach.source}`) };
  const clears = attach.start === undefined ? empty(state) : [];
  attach.start ??= window;
  state.replication.copiedChunks++;
  publishStatus(state);
  replica.wholeLsn = Math.max(replica.wholeLsn, window.lsn);
  const writes: StoreWrite[] = [];
  for (const [key, value] of window.entries) writes.push(...receiveWindowEntry(state, attach, key, value));
  const last = window.entries.at(-1);
  if (!window.done && last !== undefined) {
    attach.after = last[0];
    writes.push(metadataWrite(replica));
    return { kind: "more", effects: [{ kind: "commit", writes, clears }, ...askPaced(state, attach, window)] };
  }
  const { lsn, seq, epoch, hash, stampMs, rows, bytes } = attach.start;
  Object.assign(replica, { lsn, seq, epoch, hash, stampMs, rows, bytes, copying: false });
  const { changedLsn, cut, joined } = attach.start.shape;
  Object.assign(replica, { missing: [replica.range], baseLsn: lsn, changedLsn, cut, joined });
  state.replication.stampedAtMs = state.stepAtMs;
  writes.push(metadataWrite(replica));
  return { kind: "done", effects: [{ kind: "commit", writes, clears }] };
}

function askPaced(state: ShardState, attach: AttachRun, { entries }: WindowSlice): Effects {
  const { pulls, stepAtMs } = state;
  const bytes = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  adjustCopyRate(pulls.pace, loopLagOf(state), stepAtMs);
  spend(pulls.pace, costBytes(bytes, entries.length));
  const pauseMs = waitMs(pulls.pace, stepAtMs);
  if (pauseMs <= 0) return [...armLoopLag(state), ask(state, attach)];
  attach.ticket = 0;
  return [...armLoopLag(state), wake("attach", Math.max(1, Math.ceil(pauseMs)))];
}

/** Resets the replica and sets `copying`. Returns the key ranges to clear in the same commit. */
export function empty(state: ShardState): readonly StoreClear[] {
  resetReplica(state);
  const clears = clearsOf(state.wiring.store, state.replica, state.replica.range);
  return [...clears, ...emptyIndexes(state, clears)];
}

/** The indexes count as complete, because a copy derives the entries of its rows. */
export function resetReplica(state: ShardState): void {
  const { replica } = state;
  Object.assign(replica, { lsn: 0, seq: 0, epoch: 0, hash: zeroHash, copying: true, wholeLsn: 0, stampMs: 0 });
  Object.assign(replica, {
    rows: 0,
    bytes: 0,
    missing: [],
    baseLsn: 0,
    place: undefined,
    wholeHash: undefined,
    baselines: [],
  });
  Object.assign(replica, { changedLsn: 0, sealed: false, cut: undefined, joined: undefined });
  replica.indexes = completeCoverage(indexesOf(state)?.defs ?? []);
  state.deferred.push(...transition(state, "emptied"));
}
