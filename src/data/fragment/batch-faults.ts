// Faults that concern a write request as a whole.

import { limits } from "../../base/config/limits.js";
import { type Fault, fault } from "../../base/kernel/fault.js";
import type { OpResult } from "../query/exec.js";

export function tooLarge(size: number): Fault {
  return fault(
    "TOO_LARGE",
    `the request needs ${size} bytes, but a log record is limited to ${limits.recordBytes}; write fewer or smaller rows at once`,
    {
      limit: limits.recordBytes,
    },
  );
}

export function requestIdReused(requestId: string): Extract<OpResult, { op: "fault" }> {
  return {
    op: "fault",
    fault: fault(
      "BAD_REQUEST",
      "this requestId was recently used for another request, so nothing was written; use a new id for each request, and reuse it only for retries",
      { requestId },
    ),
  };
}

export function nameStep(why: Fault, index: number, count: number): Fault {
  return count === 1
    ? why
    : fault(why.code, `step ${index + 1} of ${count}: ${why.message}`, { ...why.detail, step: index });
}

/** Like every NOT_FOUND, it is sent only by a primary that may serve strong reads. */
export const notApplied = fault("NOT_FOUND", "no request with this id was applied");
