// Runs all checkers on a live run's history and computes summary counts.

import { checkAnswers } from "../consistency/answers.js";
import { isRefusal } from "../consistency/attempt.js";
import type { CheckResult, Entry } from "../consistency/history.js";
import { checkLinearizable } from "../consistency/linearizable.js";
import { checkAppliedOnce, checkBatches, checkScans, checkStaleReads } from "../consistency/reads.js";
import { contradiction, timelineOf } from "../consistency/timeline.js";

export interface Counts {
  readonly acknowledged: number;
  /** Rejected by a row condition, which is a normal outcome. */
  readonly refused: number;
  readonly failed: number;
  readonly unknown: number;
}

/** Allowed clock drift between hosts over the longest staleness bound. All hosts share one machine. */
const toleranceMs = 20;

export function checkHistory(history: readonly Entry[], needed: number, lateTries = false): readonly CheckResult[] {
  return [
    checkLinearizable(history, { needed, lateTries }),
    checkStaleReads(history, { toleranceMs, lateTries }),
    checkScans(history, { toleranceMs, lateTries }),
    checkBatches(history),
    checkAppliedOnce(history),
    checkAnswers(history),
  ];
}

/** Rows whose last strong read contradicts a write that was acknowledged. */
export function lostRows(history: readonly Entry[], finalReads: readonly Entry[]): readonly string[] {
  const timeline = timelineOf(history);
  return finalReads.flatMap(({ input, output, invokeNs, returnNs, id }) => {
    if (input.op !== "getMany") return [];
    if (output.op !== "rows") return [`final read ${id} was not answered: ${JSON.stringify(output)}`];
    return input.keys.flatMap((key, at) => {
      const why = contradiction(timeline.get(key) ?? [], output.rows[at], { fromNs: invokeNs, toNs: returnNs });
      return why === undefined ? [] : [`${key}: ${why}`];
    });
  });
}

export function countOf(history: readonly Entry[], isWrite: boolean): Counts {
  let [acknowledged, refused, failed, unknown] = [0, 0, 0, 0];
  for (const { input, ending, output } of history) {
    if ((input.op === "write") !== isWrite) continue;
    if (ending === "ok") acknowledged++;
    else if (ending === "unknown") unknown++;
    else if (output.op === "fault" && isRefusal(output.code)) refused++;
    else failed++;
  }
  return { acknowledged, refused, failed, unknown };
}

/** Counts operations with a failed or unknown outcome by error code. */
export function codesOf(history: readonly Entry[]): Readonly<Record<string, number>> {
  const codes: Record<string, number> = {};
  for (const { output } of history)
    if (output.op === "fault" && !isRefusal(output.code)) codes[output.code] = (codes[output.code] ?? 0) + 1;
  return codes;
}
