// Notices what hinders a copy: the node's background budget, a full disk, and failures.

import { limits } from "../../../src/base/config/limits.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type CopyRate, spend } from "../../../src/data/fragment/copy-rate.js";
import { publishStatus } from "../core/shard.js";
import { shardTuning } from "../tuning.js";
import { $copies, type WithCopies } from "./state.js";

/** Rows take more CPU than files, and on the event loop. They count for more if that is limited, or delays requests. */
function rowCostOf({ wiring: { load } }: WithCopies): number {
  return shardTuning.copies.rowCost / Math.min(1, load.cpuLimit ?? 1) / (load.pacer?.pace ?? 1);
}

/** The rate at which the node's budget allows rows to be copied. */
export function rowBytesPerS(state: WithCopies): number {
  return (state.wiring.store.budget?.bytesPerSecond ?? Number.POSITIVE_INFINITY) / rowCostOf(state);
}

/** Charges rows that this node has sent or received, and returns the pause that it asks for. */
export function chargeRows(state: WithCopies, bytes: number): number {
  state.wiring.load.pacer?.onChunk();
  return state.wiring.store.budget?.reserveForCopy(bytes * rowCostOf(state)) ?? 0;
}

/** Call for each chunk that this node receives. */
export function spendOnRows(state: WithCopies, pace: CopyRate, bytes: number, sourcePauseMs = 0): void {
  const pauseMs = Math.max(sourcePauseMs, chargeRows(state, bytes));
  pace.bytesPerS = rowBytesPerS(state);
  spend(pace, bytes, pauseMs, state.stepAtMs);
}

/** Whether the copy must be abandoned before the node runs out of disk space. */
export function isDiskSpaceLow({ wiring }: WithCopies): boolean {
  return (wiring.store.freeBytes?.() ?? Number.POSITIVE_INFINITY) < limits.copyFloorBytes;
}

const { warnEveryMs } = shardTuning.copies;
const maxProblemLength = 1024;

/**
 * Reports why a copy to this replica failed; the leader quotes the reason if the copy stalls. Logs a warning only
 * if failures continue, because single ones are normal during failovers and splits.
 */
export function copyFailed(state: WithCopies, why: string): Effects {
  const { [$copies]: copies, stepAtMs, config } = state;
  const warnAtMs = copies.copyFailure?.warnAtMs ?? stepAtMs + warnEveryMs;
  const isDue = stepAtMs >= warnAtMs;
  copies.copyFailure = {
    why: why.slice(0, maxProblemLength),
    warnAtMs: isDue ? stepAtMs + warnEveryMs : warnAtMs,
  };
  publishStatus(state);
  const fields = { table: config.table.name, fragment: config.fragment, why };
  return isDue ? [{ kind: "log", level: "warn", event: "copyFailing", fields }] : none;
}
