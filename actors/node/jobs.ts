// Dispatches a batch's operations to their shards, collects the results in any order and replies once.

import { encodeExecReply } from "../../src/api/protocol/exec-codec.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import { fault, retryOf } from "../../src/base/kernel/fault.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { FragmentOps, Op, OpResult } from "../../src/data/query/exec.js";
import { addAnyCopy, addTo } from "../../src/prediction/load/counter.js";
import { KeyTrend } from "../../src/prediction/load/key-trend.js";
import { isForAnyCopy, kindOf, opReplyBytes, opRequestBytes } from "../../src/prediction/load/kinds.js";
import { endingOf, noteIn } from "../../src/prediction/load/tally.js";
import { requestWork, returnedRows } from "../../src/prediction/load/work.js";
import { replicaClosed } from "../shard/core/answer.js";
import type { Done } from "../shard/core/messages.js";
import type { Slot } from "../shard/services/index.js";
import type { ShardPort } from "../shard.js";
import { recheckRead } from "./credentials.js";
import { expedite } from "./expedite.js";
import type { Job, NodeState, ShardSlot } from "./state.js";

export function holdFor({ opsOfUsers }: NodeState, { user }: Job, count: number): void {
  if (user === undefined) return;
  const held = (opsOfUsers.get(user) ?? 0) + count;
  if (held === 0) opsOfUsers.delete(user);
  else opsOfUsers.set(user, held);
}

/** Hands these operations of a part to its shard, except those that can be answered at once. */
export function dispatchPart(
  state: NodeState,
  id: number,
  job: Job,
  part: number,
  places: readonly number[],
  nowMs: number,
): Effects {
  const ops = job.parts[part];
  if (ops === undefined) return none;
  const slot = state.shards.get(ops.fragment);
  if (slot === undefined || slot.isClosed) {
    const why =
      slot?.isClosed === true
        ? replicaClosed(ops.fragment, state.config.id)
        : fault("WRONG_FRAGMENT", `fragment ${ops.fragment} is not on ${state.config.id}; the location cache is stale`);
    return onDone(
      state,
      places.map((index) => ({ slot: { job: id, part, index }, result: { op: "fault", fault: why } })),
    );
  }
  const left = readNow(slot, job, part, ops, places, nowMs);
  state.warmer.note(ops, places, left);
  const expedited = slot.assignment.primary === state.config.id ? none : expedite(state, nowMs);
  if (left.length === 0)
    return job.missing === 0 && state.jobs.has(id) ? finish(state, id, job, nowMs).concat(expedited) : expedited;
  const { epoch } = ops;
  const chosen =
    left.length === ops.ops.length && isInOrder(left) ? ops.ops : left.flatMap((place) => ops.ops[place] ?? []);
  noteWrittenKeys(slot, chosen, nowMs);
  const { deadlineAtMs, seenMs } = job;
  const message = { kind: "exec", job: id, part, epoch, ops: chosen, places: left, deadlineAtMs, seenMs } as const;
  return [{ kind: "tell", to: slot.actor, message }, ...expedited];
}

function isInOrder(places: readonly number[]): boolean {
  return places.every((place, at) => place === at);
}

/** Executes the gets that need not wait, and returns the indexes of the other operations. */
function readNow(
  { port }: ShardSlot,
  job: Job,
  part: number,
  { ops }: FragmentOps,
  places: readonly number[],
  nowMs: number,
): readonly number[] {
  const left: number[] = [];
  for (const index of places) {
    const op = ops[index];
    const result = op?.op === "get" && port !== undefined ? tryRead(port, op, nowMs, job.seenMs) : undefined;
    if (result === undefined) left.push(index);
    else settle(job, { part, index }, result, nowMs);
  }
  return left;
}

/** A read that throws is repeated in the shard's own step, where the error closes only that replica. */
function tryRead(
  port: ShardPort,
  op: Parameters<ShardPort["read"]>[0],
  nowMs: number,
  seenMs: number,
): OpResult | undefined {
  try {
    return port.read(op, nowMs, seenMs);
  } catch {
    return undefined;
  }
}

/** Records one result. Without `nowMs`, it is not counted as load. */
function settle(job: Job, { part, index }: Omit<Slot, "job">, result: OpResult, nowMs: number | undefined): void {
  const results = job.results[part];
  if (results !== undefined) results[index] = result;
  const op = job.parts[part]?.ops[index];
  if (op !== undefined && nowMs !== undefined) count(job, part, op, result, nowMs - job.begunAtMs);
  job.missing--;
}

/** Records results from a shard. Without `nowMs`, they are not counted as load. */
export function onDone(state: NodeState, done: readonly Done[], nowMs?: number): Effects {
  const effects: Effect[] = [];
  for (const { slot, result } of done) {
    const job = state.jobs.get(slot.job);
    const results = job?.results[slot.part];
    if (job === undefined || results === undefined || results[slot.index] !== undefined) continue;
    settle(job, slot, recheckRead(state, job.parts[slot.part], result, nowMs ?? job.begunAtMs), nowMs);
    if (job.missing === 0) effects.push(...finish(state, slot.job, job, nowMs));
  }
  return effects;
}

/** Successes and permanent errors count as load. A retryable operation is counted when it is retried. */
function count({ cells, recorders }: Job, part: number, op: Op, result: OpResult, serviceMs: number): void {
  const counted = cells[part];
  const kind = kindOf(op);
  const ending = endingOf(result.op === "fault" ? retryOf(result.fault.code) : undefined);
  if (counted?.tally !== undefined) noteIn(counted.tally, kind, ending, serviceMs);
  if (ending === "again") return;
  const bytes = opRequestBytes(op) + opReplyBytes(result);
  const work = requestWork(op, bytes, returnedRows(result));
  recorders[part]?.finished(op, result, work, serviceMs);
  if (counted === undefined) return;
  addTo(counted.cell, kind, bytes, serviceMs, work);
  if (isForAnyCopy(op)) addAnyCopy(counted.cell, 1, work);
}

/** Replies to a completed batch. Without `nowMs`, no latency is recorded and no cluster time is reported. */
export function finish(state: NodeState, id: number, job: Job, nowMs?: number): Effects {
  state.jobs.delete(id);
  state.services.gates.setReplyRoom(id, undefined);
  state.opsUnderWay -= job.count;
  holdFor(state, job, -job.count);
  state.bytesUnderWay -= job.bytes;
  if (nowMs !== undefined && isRowRequest(job)) state.power.delays.replied(nowMs - job.waitingSinceMs, job.count);
  const results =
    job.divided?.places.map((places) => places.map(({ part, index }) => job.results[part]?.[index] ?? internal())) ??
    job.results.map((part) => part.map((result) => result ?? internal()));
  for (const part of results)
    for (const result of part) if (result.op === "fault") state.power.delays.faulted(result.fault);
  const viewSeq = state.partitions.map(({ tail }) => tail.view.seq);
  return [{ kind: "reply", to: job.from, body: encodeExecReply({ viewSeq, results, ...timesAt(state, nowMs) }) }];
}

/**
 * Whether the batch consists of gets and writes. They never share a message with scans and watches, whose duration says
 * nothing about load.
 */
function isRowRequest({ parts }: Job): boolean {
  const kind = parts[0]?.ops[0]?.op;
  return kind === "get" || kind === "write";
}

/**
 * The cluster time of each control partition. The requester passes it on to other nodes, whose clocks may be behind.
 */
function timesAt({ services }: NodeState, nowMs: number | undefined): { timesMs?: number[] } {
  const timesMs = nowMs === undefined ? [] : services.clock.timesMs(nowMs);
  return timesMs.length === 0 ? {} : { timesMs };
}

function internal(): OpResult {
  return { op: "fault", fault: fault("INTERNAL", "an operation was not answered") };
}

/** Fails the open operations of a stopped shard. Writes may have been in flight, so their outcome is unknown. */
export function failPartsOf(state: NodeState, fragment: FragmentId, why: Fault): Effects {
  const unsure = fault("UNKNOWN_OUTCOME", `${why.message}; a write in flight may have been applied`);
  const effects: Effect[] = [];
  for (const [id, job] of state.jobs.entries()) {
    job.parts.forEach((held, part) => {
      if (held.fragment !== fragment) return;
      const unanswered = (job.results[part] ?? []).flatMap((result, index) => (result === undefined ? [index] : []));
      effects.push(
        ...onDone(
          state,
          unanswered.map((index) => ({
            slot: { job: id, part, index },
            result: { op: "fault", fault: held.ops[index]?.op === "write" ? unsure : why },
          })),
        ),
      );
    });
  }
  return effects;
}

// Follows the keys that are written to fragments of range tables, to find those that grow with time.

function noteWrittenKeys(slot: ShardSlot, ops: readonly Op[], nowMs: number): void {
  if (slot.table.partitioning !== "range") return;
  for (const op of ops) {
    if (op.op !== "write") continue;
    slot.trend ??= new KeyTrend();
    for (const { act, position } of op.steps) if (act !== "delete" && act !== "check") slot.trend.note(position, nowMs);
  }
}
