// Checks for unexpected faults. The workload sends only valid requests, so a fault that blames a request is a bug.

import { isFaultCode, retryOf } from "../../../src/base/kernel/fault.js";
import { isRefusal } from "./attempt.js";
import type { CheckResult, Entry } from "./history.js";

export function checkAnswers(history: readonly Entry[]): CheckResult {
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
