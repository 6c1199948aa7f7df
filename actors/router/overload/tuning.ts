// The tuning values of flow control in routers and the client library.

import type { RouterConfig } from "../config.js";
import type { ShedCause } from "./rejections.js";

/** All that differs between admission control in a client and in a router. */
export interface AdmissionPolicy {
  /** The cause that a rejection names if this process cannot keep up. */
  readonly cause: ShedCause;
  /** Queries that one flow may queue. */
  readonly maxQueued: number;
  /** One flow may hold `greed / (greed + 1)` of the slots for requests in flight. */
  readonly greed: number;
}

export const admissionPolicies: Readonly<Record<RouterConfig["reach"], AdmissionPolicy>> = {
  /** A client serves one application, whose bursts must succeed without retries. */
  edge: { cause: "client", maxQueued: 262_144, greed: 8 },
  /** A router is shared. A flow stays below `limits.userShare`, which leaves room for its user's other flows. */
  core: { cause: "router", maxQueued: 16_384, greed: 2 },
};

export const admissionTuning = {
  /**
   * Queries started in one turn of the event loop, as a share of `limits.routerRequests`. More make larger batches. But
   * a router must start far fewer than it reads, or a flood would queue in NATS, where flows do not take turns.
   */
  startsPerTurn: 1 / 4,
  /** The cost of a rejection, relative to starting a query. */
  rejectionCost: 1 / 8,
  /** The intended time in the queue under overload. Longer queues cost garbage collection. */
  targetWaitMs: 100,
  /** A flow with fewer queued queries may wait longer, so that its bursts are not cut while many others flood. */
  smallBurst: { queries: 32, waitFactor: 4 },
  sweepIntervalMs: 200,
  /** Queries for a stalled node start only while less than this share of the slots and buffers is in use. */
  stalledShare: 1 / 2,
  /** A request that has waited is not started or sent with less time than this left. */
  executionReserveMs: 100,
  /** At least one in so many requests bypasses early shedding, as a sample of the others. */
  samplingPeriod: 64,
  maxEarlyFlows: 1024,
  maxIdleGroups: 1024,
} as const;

export const detectorTuning = {
  intervalMs: 500,
  /** Growth below this share of the served requests is noise. */
  minGrowth: 0.02,
  /** Overload begins when the backlog has grown for so many intervals and for this share of the deadline... */
  minGrowingIntervals: 3,
  growthShare: 0.3,
  /** ...and the expected wait exceeds this share of the deadline. */
  waitShare: 0.5,
  /** Overload ends when nothing has been shed for this long... */
  holdMs: 1000,
  /** ...or when there was no backlog for this share of an interval. Otherwise every burst would prolong it. */
  idleShare: 0.25,
} as const;

/**
 * The operations that one flow may have in flight to a node, as shares of `limits.routerRequests`, and the delay to
 * maintain at a saturated node. Writes get a longer delay, because their throughput depends most on the batch size.
 */
export const windowKinds = {
  read: { min: 1 / 128, initial: 1 / 8, max: 1 / 2, targetDelayMs: 250 },
  write: { min: 1 / 128, initial: 1 / 16, max: 1 / 2, targetDelayMs: 400 },
  scan: { min: 1 / 256, initial: 1 / 64, max: 1 / 64, targetDelayMs: 250 },
  prepare: { min: 1 / 256, initial: 1 / 64, max: 1 / 4, targetDelayMs: 400 },
} as const;

export const windowTuning = {
  /** A flow with less than this share of the open calls gets messages apart from the heavy flows... */
  lightShare: 1 / 8,
  /** ...if calls wait for the window, or a reply has taken this long within `backlogHoldMs`. */
  backlogLatencyMs: 20,
  backlogHoldMs: 1000,
  /** A flow with this share of the calls in flight is heavy. */
  heavyShare: 1 / 4,
  /** While a window shrinks, it keeps so many slots for each heavy call: too few for more of them, but enough for others. */
  slotsPerHeavyCall: 1.6,
  /** Under overload, the share of the router's requests that one flow may have waiting in one window. */
  maxWaitingShare: 1 / 8,
  /** A window is stalled once nothing has been served for this long... */
  stallMs: 250,
  /** ...unless nothing has been sent for longer than a timeout and its backoff. */
  maxRetryGapMs: 2500,
  /** How often throttled flows are checked. This is also their shortest pause. */
  pollMs: 10,
} as const;
