// Worker job that backtests policies on a cluster's load history.
// - It runs at the lowest priority and skips policies once its time budget is spent.

import { tryPolicies } from "../../../actors/backtest/policy-trial.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { PolicyTrial, PolicyTrialInput } from "../../../src/control/plan/policy-choice.js";
import { lowerThreadPriority } from "../../platform/thread-priority.js";

/** The maximum nice value. */
const lowestPriority = 19;
/** Policies after the first two are tried only within this time. */
const budgetMs = 60_000;

export function trialJob(input: unknown, hash: Hash): Result<{ readonly trial: PolicyTrial; readonly tookMs: number }> {
  if (!isOwnPast(input)) return fail("BAD_REQUEST", "tryPolicies expects a load history and the policies to backtest");
  // This thread has no other latency-sensitive work.
  lowerThreadPriority(lowestPriority);
  const beganMs = performance.now();
  const trial = tryPolicies(input, hash, () => performance.now() - beganMs > budgetMs);
  return ok({ trial, tookMs: Math.round(performance.now() - beganMs) });
}

/** A shallow check suffices: the input comes from the leader on the same host. */
function isOwnPast(input: unknown): input is PolicyTrialInput {
  return typeof input === "object" && input !== null && "pasts" in input && "policy" in input && "changes" in input;
}
