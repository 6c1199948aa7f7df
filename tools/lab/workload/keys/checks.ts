// Runs all checkers on the history of the key clients, and counts its outcomes.

import { isFaultCode, retryOf } from "../../../../src/base/kernel/fault.js";
import type { CheckResult } from "../verdict.js";
import { type Entry, isRefusal } from "./history.js";
import { checkLinearizable } from "./linearizable.js";
import { checkAppliedOnce, checkBatches, checkScans, checkStaleReads, contradiction, timelineOf } from "./reads.js";

export interface Counts {
  readonly acknowledged: number;
  /** Rejected by a row condition, which is a normal outcome. */
  readonly refused: number;
  readonly failed: number;
  readonly unknown: number;
}

/** Maximum clock drift between two hosts over the longest staleness bound. */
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

/** Counts the operations that ended with an error, by its code. */
export function codesOf(history: readonly Entry[]): Readonly<Record<string, number>> {
  const codes: Record<string, number> = {};
  for (const { output } of history) if (output.op === "fault") codes[output.code] = (codes[output.code] ?? 0) + 1;
  return codes;
}

/** The clients send only valid requests, so a fault that blames a request is a bug. */
function checkAnswers(history: readonly Entry[]): CheckResult {
  const violations = history
    .filter(
      ({ ending, output }) =>
        ending === "fail" && output.op === "fault" && !isRefusal(output.code) && !isRetryable(output.code),
    )
    .map(({ id, input, output }) => `op ${id} (${input.op}): ${JSON.stringify(output)}`);
  return { checker: "no unexpected replies", unit: "operations", judged: history.length, needed: 1, violations };
}

/** A retryable fault, which means that the client ran out of time. INTERNAL never qualifies. */
function isRetryable(code: string): boolean {
  return isFaultCode(code) && code !== "INTERNAL" && retryOf(code) !== "no";
}
