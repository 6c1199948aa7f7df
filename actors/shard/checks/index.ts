// Finds damage: compares the replicas of a fragment, starts repairs, and scrubs the log.

import type { Verified } from "../../../src/api/protocol/fields.js";
import { type Effects, none, type WorldMessage } from "../../../src/base/kernel/effect.js";
import {
  applyRules,
  keep,
  type Owner,
  type Rules,
  untilEmptied,
  whenServingEnds,
  whileServing,
} from "../core/owner.js";
import { shardTuning } from "../tuning.js";
import { forgetDigest, onDigest } from "./digest.js";
import { onScrubTimer, startScrub } from "./scrub.js";
import { $checks, type Checks, createChecks, type WithChecks } from "./state.js";
import { endComparison, isOfComparison, onComparisonAnswer, onComparisonTimer, onOwnDigest } from "./verify.js";

export { alignDigests, digestTimeoutMs, onDigestRequest, startDigest } from "./digest.js";
export { onScrubRead } from "./scrub.js";
export type { WithChecks } from "./state.js";
export {
  acceptRepair,
  dropPairedRequest,
  reportRepair,
  retryComparison,
  startComparison,
  submitComparison,
  wantComparison,
} from "./verify.js";

const { slowComparisonMs } = shardTuning.following;

export const checksOwner = {
  create: () => ({ [$checks]: createChecks() }),
  transition: (state, event) => applyRules(state, event, rules, state[$checks], createChecks()),
  messages: { scrubLog: startScrub },
  timers: { comparison: onComparisonTimer, digest: forgetDigest, scrub: onScrubTimer },
  answers: {
    digest(state, ticket, outcome) {
      const run = state[$checks].comparison;
      return run !== undefined && isOfComparison(run, ticket) ? onComparisonAnswer(state, run, ticket, outcome) : none;
    },
  },
} satisfies Owner<WithChecks>;

const rules: Rules<WithChecks, Checks> = {
  // Digests refer to one LSN, so later range changes do not affect them.
  digest: untilEmptied,
  comparison: whenServingEnds(endComparison),
  wantVerify: whileServing,
  verified: whileServing,
  paired: keep,
  mismatchedMove: keep,
  // A repair outlasts the demotion and the copy that it causes.
  damage: keep,
  // A scrub checks the role after each read.
  scrub: keep,
  scrubbed: keep,
};

export function onDigestComputed(
  state: WithChecks,
  { ticket, outcome }: Extract<WorldMessage, { kind: "computed" }>,
): Effects {
  return onDigest(state, ticket, outcome) ? onOwnDigest(state) : none;
}

/** Whether this replica is known to differ from the majority. */
export function isDamaged(state: WithChecks): boolean {
  return state[$checks].damage !== undefined;
}

/** Whether the primary's next record should be a `verify` record. */
export function awaitsComparison(state: WithChecks): boolean {
  return state[$checks].wantVerify;
}

export function isComparisonSlow({ [$checks]: checks, stepAtMs }: WithChecks): boolean {
  return checks.comparison !== undefined && stepAtMs - checks.comparison.sinceMs > slowComparisonMs;
}

/** The result of the primary's last comparison. */
export function lastComparison(state: WithChecks): Verified | undefined {
  return state[$checks].verified;
}
