// A primary's background work on its rows: it deletes expired ones, and counts them for its status and for quotas.

import { none } from "../../../src/base/kernel/effect.js";
import {
  applyRules,
  keep,
  type Owner,
  type Rules,
  untilEmptied,
  whileServing,
  whileServingRange,
} from "../core/owner.js";
import { reschedule } from "../core/scheduler.js";
import { resetUsage } from "./quota-usage.js";
import { recountIfSuspect, startRecount } from "./recount.js";
import { $counts, $ttl, type Counts, createCounts, createTtlScan, type TtlScan, type WithUpkeep } from "./state.js";
import { restartTtlScan } from "./ttl.js";

export { countFlight, type GrowthGuard, growthGuard, usageJob } from "./quota-usage.js";
export { correctCounts, recountChanges, recountJob } from "./recount.js";
export type { WithUpkeep } from "./state.js";
export { expiryJob, hasExpiredRows, takeExpired, trackExpiry, trackTtlAndLocks } from "./ttl.js";

export const upkeepOwner = {
  create: () => ({ [$ttl]: createTtlScan(), [$counts]: createCounts() }),
  transition(state, event) {
    if (event !== "emptied") reschedule(state, "ttl");
    return [
      ...applyRules(state, event, ttlRules, state[$ttl], createTtlScan()),
      ...applyRules(state, event, countsRules, state[$counts], createCounts()),
    ];
  },
  messages: {
    recount(state) {
      if (state.mode.kind === "serving") startRecount(state);
      return none;
    },
  },
} satisfies Owner<WithUpkeep>;

const ttlRules: Rules<WithUpkeep, TtlScan> = {
  dueMs: {
    ...whileServing,
    split: restartTtlScan,
    merged: restartTtlScan,
    opened: restartTtlScan,
    loadEnded: restartTtlScan,
  },
  cursor: whileServingRange,
  aheadMs: whileServingRange,
  found: whileServingRange,
  restUntilMs: whileServingRange,
  deleteAtMs: whileServingRange,
  isMarked: untilEmptied,
};

const countsRules: Rules<WithUpkeep, Counts> = {
  recount: {
    ...whileServing,
    split: recountIfSuspect,
    merged: recountIfSuspect,
    opened: recountIfSuspect,
    loadEnded: recountIfSuspect,
  },
  // The counts name the range and the primary that they are for.
  usage: { ...keep, opened: resetUsage, loadEnded: resetUsage },
};
