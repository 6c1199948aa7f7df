// Initializes the destination of a copy-on-write move, without any rows, by fetching the recent request ids and the log
// position of a complete replica.
// - Old data is cleared on the first reply, in the commit that sets `copying`, so a crash leaves the replica marked as
//   incomplete.
// - The request ids are a fuzzy copy, which is consistent once the log is applied up to the highest LSN at which a
//   batch was read.
// - A replica is initialized this way only if it is empty or would have to be copied anyway.
// - The transfer is throttled like a copy.

import type { PeerRequest, WindowSlice } from "../../../src/api/protocol/peer.js";
import { emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { AskOutcome, Effect, Effects, StoreWrite } from "../../../src/base/kernel/effect.js";
import { type NodeId, subjects } from "../../../src/base/names/subjects.js";
import { costBytes, waitMs } from "../../../src/data/fragment/copy-rate.js";
import { sameRange } from "../../../src/data/fragment/range.js";
import { metadataWrite } from "../../../src/data/fragment/replica.js";
import { wake } from "../core/messages.js";
import { publishStatus, readPeerAnswer } from "../core/shard.js";
import { noteStamp, receiveWindowEntry } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { digestOf } from "./pull-source.js";
import { empty } from "./range.js";
import { $copies, $pulls, type AttachRun, type TransferStep, type WithCopies } from "./state.js";
import { copyFailed, spendOnRows } from "./strain.js";

const { sliceBytes, triesPerSlice } = shardTuning.copyOnWrite;

/** Whether this is the destination of a copy-on-write move and has no usable data yet. */
export function shouldAttach({ assignment, replica }: WithCopies): boolean {
  return assignment.sparse !== undefined && (replica.copying || replica.lsn === 0);
}

export function startAttach(state: WithCopies, source: NodeId): Effects {
  const attach: AttachRun = { source, after: emptyBytes, ticket: 0, tries: 0, start: undefined };
  state[$copies].attach = attach;
  return [ask(state, attach)];
}

/** Resumes the transfer after a throttling pause. */
export function onAttachTimer(state: WithCopies, attach: AttachRun): TransferStep {
  return { kind: "more", effects: attach.ticket === 0 ? [ask(state, attach)] : [] };
}

function ask(state: WithCopies, attach: AttachRun): Effect {
  attach.ticket = state.tickets.asks.issue("attach");
  const { fragment } = state.config;
  const body: PeerRequest = { kind: "window", fragment, after: attach.after, maxBytes: sliceBytes, pieces: true };
  const timeoutMs = state.config.timing.askTimeoutMs;
  return { kind: "ask", subject: subjects.peer(attach.source), body, timeoutMs, ticket: attach.ticket };
}

export function onAttachAnswer(state: WithCopies, attach: AttachRun, outcome: AskOutcome): TransferStep {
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

function again(state: WithCopies, attach: AttachRun, why: string): TransferStep {
  attach.tries++;
  if (attach.tries >= triesPerSlice) return { kind: "failed", effects: copyFailed(state, why) };
  return { kind: "more", effects: [ask(state, attach)] };
}

function take(state: WithCopies, attach: AttachRun, window: WindowSlice): TransferStep {
  const { replica } = state;
  // The source or this node's view has not reached a split or merge yet. Retry later.
  if (!sameRange(window.shape, replica.range))
    return { kind: "failed", effects: copyFailed(state, `the fragment has another range on ${attach.source}`) };
  const clears = attach.start === undefined ? empty(state) : [];
  attach.start ??= window;
  state[$copies].copiedChunks++;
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
  noteStamp(state);
  writes.push(metadataWrite(replica));
  return { kind: "done", effects: [{ kind: "commit", writes, clears }] };
}

function askPaced(state: WithCopies, attach: AttachRun, { entries }: WindowSlice): Effects {
  const { [$pulls]: pulls, stepAtMs } = state;
  const bytes = entries.reduce((sum, [key, value]) => sum + key.length + value.length, 0);
  spendOnRows(state, pulls.pace, costBytes(bytes, entries.length));
  const pauseMs = waitMs(pulls.pace, stepAtMs);
  if (pauseMs <= 0) return [ask(state, attach)];
  attach.ticket = 0;
  return [wake("attach", Math.max(1, Math.ceil(pauseMs)))];
}
