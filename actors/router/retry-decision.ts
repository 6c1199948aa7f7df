// Decides how a router reacts to each error from a node.

import type { Fault, FaultCode } from "../../src/base/kernel/fault.js";
import { retryOf } from "../../src/base/kernel/fault.js";
import type { Failure } from "./call.js";

export type RetryDecision =
  /** Return the error to the client. */
  | { readonly kind: "final" }
  /** The operation was not executed. Locate the fragment again and retry. */
  | { readonly kind: "elsewhere" }
  /** The replica is too stale. Retry at the primary. */
  | { readonly kind: "stale" }
  | { readonly kind: "overloaded" }
  /** The operation may have been executed. Retry with the same request id. */
  | { readonly kind: "unknown" };

const special: { readonly [C in FaultCode]?: RetryDecision["kind"] } = {
  UNKNOWN_FRAGMENT: "elsewhere",
  TOO_STALE: "stale",
  OVERLOADED: "overloaded",
  LOG_FULL: "final",
};

const byRetry = { no: "final", yes: "elsewhere", ask: "unknown" } as const;
const defaultRetryAfterMs = 20;

export function retryDecisionOf(fault: Fault): RetryDecision {
  return { kind: special[fault.code] ?? byRetry[retryOf(fault.code)] };
}

export function retryAfterMsOf({ detail }: Fault): number {
  const requested = detail?.retryAfterMs;
  return typeof requested === "number" && requested >= 0 ? Math.min(requested, 1000) : defaultRetryAfterMs;
}

/** Permanent errors that a node returns before it checks the request id. */
const beforeLookup: ReadonlySet<FaultCode> = new Set([
  "FORBIDDEN",
  "UNDECODABLE",
  "UNKNOWN_OPERATION",
  "UNKNOWN_TABLE",
  "UNKNOWN_FRAGMENT",
]);

/** Whether a failed write may have been applied. After a lost reply, only the primary can rule that out. */
export function mayHaveBeenApplied({ fault: { code }, maybeDone }: Failure): boolean {
  return maybeDone === true && (retryOf(code) !== "no" || beforeLookup.has(code));
}
