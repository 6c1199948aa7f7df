// Defers writes that wait for the disk, missing rows, locks or reservations to a later record.

import { supports } from "../../src/base/config/versions.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import type { Batch } from "../../src/data/fragment/batch.js";
import { isSparse } from "../../src/data/fragment/replica.js";
import { replyFull, returnedBytes } from "../../src/data/fragment/returned-documents.js";
import type { Budget } from "../../src/data/query/budget.js";
import { ignoreNullClaims } from "../../src/data/query/claims.js";
import type { OpResult } from "../../src/data/query/exec.js";
import { withSharedClaims } from "../../src/data/query/shared-claims.js";
import { earlierRejection, rememberRejection } from "./costly-rejections.js";
import type { WriteJob } from "./jobs.js";
import { lacksAny } from "./pull.js";
import { reservationCheck, reserve } from "./reservations.js";
import type { ShardState } from "./state.js";

export function addTo(
  state: ShardState,
  batch: Batch,
  job: WriteJob,
  budget: Budget,
): OpResult | "full" | "held" | "partial" {
  const { op } = job;
  const { phase } = op;
  if (phase === undefined) return batch.isBlocked(op) ? "held" : addWrite(state, batch, job, budget);
  if (phase.kind === "reserve") return reserve(state, op.requestId, phase, batch.updatedLocks, budget);
  const ignoresNulls = phase.kind === "prepare" && supports(state.assignment, "nullsNotUnique");
  const steps = ignoresNulls ? ignoreNullClaims(state.config.table, op.steps) : op.steps;
  return batch.addPhase(
    phase,
    withSharedClaims(state.config.table, steps, batch),
    reservationCheck(state, phase.id, budget),
  );
}

/** The writes of one message share its reply. One whose documents would not fit is sent back without being applied. */
function addWrite(state: ShardState, batch: Batch, job: WriteJob, budget: Budget): OpResult | "full" | "held" {
  const { op, slot } = job;
  const { replyRoom } = state.wiring.shared;
  const roomBytes = op.returnDoc && replyRoom.get(slot.job);
  if (roomBytes === 0) return replyFull;
  const earlier = earlierRejection(state, batch, job);
  if (earlier !== undefined) return { op: "fault", fault: earlier };
  const result = batch.add(op, reservationCheck(state, undefined, budget), roomBytes);
  if (typeof result === "string") return result;
  if (result.op === "fault" && budget.shouldYield) rememberRejection(state, batch, job, result.fault);
  if (roomBytes === undefined) return result;
  if (result.op === "write") replyRoom.set(slot.job, roomBytes - returnedBytes(result.documents));
  else if (result === replyFull) replyRoom.set(slot.job, 0);
  return result;
}

export interface Waiting {
  readonly jobs: WriteJob[];
  /** Defers the job and returns true if it needs uncached or missing rows, or shares a row with a deferred job. */
  takes(job: WriteJob): boolean;
  /** Defers a job that waits for a lock. */
  keep(job: WriteJob): void;
}

export function createWaiting(state: ShardState): Waiting {
  const jobs: WriteJob[] = [];
  let positions: Set<string> | undefined;
  const sparse = isSparse(state.replica);
  const keep = (job: WriteJob): void => {
    positions ??= new Set();
    for (const { position } of job.op.steps) positions.add(byteText(position));
    jobs.push(job);
  };
  /** Transaction phases skip the queue: they hold locks elsewhere and may wait only as `row-locks.ts` allows. */
  const isBehind = ({ op }: WriteJob): boolean =>
    positions !== undefined &&
    op.phase === undefined &&
    op.steps.some(({ position }) => positions?.has(byteText(position)));
  return {
    jobs,
    keep,
    takes(job) {
      const isLacking = sparse && lacksAny(state, job);
      if (job.isLoading !== true && !isLacking && !isBehind(job)) return false;
      keep(job);
      if (sparse) state.pulls.wanted = true;
      return true;
    },
  };
}
