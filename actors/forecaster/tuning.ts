// The forecaster's tuning values, and the relations between them.

import { limits } from "../../src/base/config/limits.js";
import { invariant } from "../../src/base/kernel/invariant.js";

/** How forecasters find each other. */
export const memberTuning = {
  aliveEveryMs: 1000,
  /** A forecaster without peers only needs to be found by one whose heartbeats it has missed. */
  aliveAloneEveryMs: 4000,
  /** A forecaster that is silent for this long is considered down. */
  timeoutMs: 3500,
  maxMembers: 64,
  /** Series come and go, so the cache of their owners is cleared periodically. */
  ownersTtlMs: 60_000,
} as const;

invariant(memberTuning.timeoutMs > 3 * memberTuning.aliveEveryMs, "two lost heartbeats do not reassign series");

/** How much is done in one turn of the event loop. */
export const turnTuning = {
  adoptions: 12,
  observations: 3,
  pauseMs: 1,
  drawings: 12,
} as const;

/** When and how models are fitted. */
export const fitTuning = {
  /** Sample intervals between two fits of a series: an hour at 10 s. */
  samplesPerFit: 360,
  /** Series per worker job. Each needs a spare block, so this many never expire. */
  batchSize: 8,
  spareTtlMs: 60_000,
  batchTimeoutMs: 60_000,
  /** After this many failed rebuilds, a series starts without history. */
  maxRebuildAttempts: 3,
  /** A fitted series that lags by more slots than this is discarded. */
  maxLagSlots: 12,
  /** A series with fewer slots is refitted whenever due, because its seasons have yet to be detected. */
  coldStartSlots: 240,
} as const;

invariant(fitTuning.maxLagSlots < limits.forecastSlotsWaiting, "the slots that a fit misses can be buffered");

/** How new series learn from established ones. */
export const priorTuning = {
  /** Minimum history of a series from which a prior is learned. */
  matureSlots: 120,
  maxDonors: 8,
  /** If a table has fewer established series than this, its prior also uses those of other tables. */
  minDonors: 3,
  stretchesEach: 3,
  /** Length of a replayed segment. A prior matters only in the first slots of a series. */
  stretchSlots: 36,
  /** A series with fewer slots is rebuilt when a prior arrives. */
  newbornSlots: 12,
  /** Lifetime of a prior, in refit intervals. */
  fitsPerPool: 24,
  maxPools: 256,
} as const;

invariant(priorTuning.minDonors <= priorTuning.maxDonors, "a table can have enough donors");
invariant(
  priorTuning.stretchesEach * priorTuning.stretchSlots <= priorTuning.matureSlots,
  "a donor's history holds all of its segments",
);
invariant(priorTuning.newbornSlots <= priorTuning.stretchSlots, "a prior covers the age at which it is applied");
