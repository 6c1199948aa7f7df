// The tuning values of monitoring, and the relations between them.

import { defaultTiming, limits } from "../../src/base/config/limits.js";
import { invariant } from "../../src/base/kernel/invariant.js";

/** How often figures are collected, and how long they count. */
export const collectorTuning = {
  /** How long a polled reply is reused. */
  freshMs: 900,
  slowEveryMs: 5_000,
  requestTimeoutMs: 1_500,
  jetStreamFreshMs: 5_000,
  hostsFreshMs: 900,
  statsTimeoutMs: 500,
  /** A node without a heartbeat for this long is left out of the health verdict. */
  maxHeartbeatAgeMs: 3_000,
  /**
   * Minimum interval between forecast aggregations. Each one reads every series, and with a thousand series some forecast
   * changes every second.
   */
  aggregateIntervalMs: 5_000,
  /** The pause after an aggregation is this multiple of its duration, up to half a minute. */
  pauseFactor: 50,
  maxPauseMs: 30_000,
  /** A node is left out after this many intervals without a sample. */
  silentIntervals: 3,
  /** Forecasts expire after this many forecast steps without an update. */
  staleSlots: 6,
  /** How long a scrape waits for fresh figures. */
  scrapeWaitMs: 40,
} as const;

invariant(
  collectorTuning.statsTimeoutMs < collectorTuning.hostsFreshMs,
  "a poll of the hosts ends before the next is due",
);
invariant(
  collectorTuning.maxHeartbeatAgeMs > 4 * defaultTiming.heartbeatMs,
  "an idle node may lose a heartbeat and stay in the verdict",
);

/** The values beyond which `doctor` and the dashboard report a problem. */
export const thresholds = {
  /** Locks are normally released within milliseconds, or by recovery within seconds. */
  longLockMs: 10_000,
  stalledMoveMs: 10 * 60_000,
  minFreeBytes: 2 * 1024 ** 3,
  maxSkewMs: 2_000,
  maxHeartbeatSeconds: 3,
  maxLeaseSeconds: 5,
  maxLoopDelaySeconds: 0.2,
  /** A backup reports every 10 seconds. */
  lateBackupMs: 30_000,
  veryLateBackupMs: 300_000,
  natsStorageShare: 0.8,
  maxPublicationLagMs: 30_000,
} as const;

invariant(thresholds.minFreeBytes > limits.diskFloorBytes, "a filling disk is reported before moves stop");
invariant(
  thresholds.maxLeaseSeconds * 1000 > 2 * defaultTiming.leaderLeaseMs,
  "an ordinary election causes no warning",
);
invariant(thresholds.lateBackupMs < thresholds.veryLateBackupMs, "a late backup is a warning first");
