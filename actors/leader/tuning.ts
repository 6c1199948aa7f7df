// The leader's tuning values, and the relations between them. For the timing of leases, see `src/base/config/limits.ts`.

import { defaultTiming, limits } from "../../src/base/config/limits.js";
import { invariant } from "../../src/base/kernel/invariant.js";

export const leaderTuning = {
  /** Interval of the periodic work while the cluster is changing, settled and idle. */
  tickMs: 200,
  settledTickMs: 400,
  idleTickMs: 800,
  /** In an idle cluster, the other ticks only check the leases. */
  idleWorkEveryMs: 2000,
  /** How long after the last ledger record a cluster counts as settled. */
  settledAfterMs: 2000,
  maxQueuedCommands: 256,
  /** Maximum delay before a change is in a snapshot, which is the ledger's second copy. */
  snapshotPauseMs: 10_000,
  firstSnapshotMs: 500,
  /** Ledger records that are kept before the newest snapshot. */
  ledgerKept: 1000,
  /** No further command is added to a record once its commands reach this size. */
  commandsBytes: 64 * 1024,
  incidentsAtOnce: 4,
  /** Deduplication window for incidents, which nodes resend until they are acknowledged. */
  sameIncidentMs: 60_000,
  maxQueuedIncidents: 1000,
  /** How long a gap in the ledger is attributed to slow delivery. */
  gapTimeoutMs: 3000,
  electionRetryMs: 100,
  /** How long a node's report of its disk counts. Longer than the pause between full heartbeats when idle. */
  reportValidMs: 8000,
  /** Maximum changes per record, except for retries and for restarts, whose node may get a lease by this record. */
  primaryChangesAtOnce: 2000,
  balancePauseMs: 1000,
  /** The pause between primaries of a fragment that none of its replicas could open. Each keeps trying meanwhile. */
  retryClosedMs: 5000,
  /** Minimum uptime before a node receives primaries for balance, which excludes flapping nodes. */
  minUptimeMs: 3000,
  /** The same for a node that was cut off. Its NATS server may cause an election, during which no primary can open. */
  reconnectedMs: 10_000,
  /** Replica reports and repairs per record. */
  reportsAtOnce: 2000,
  repairsAtOnce: 256,
  repairPauseMs: 500,
  rebuildsPerNode: 8,
  /** How long a stalled disk is reported before primaries move. A process that was frozen reports one briefly. */
  confirmStallMs: 2000,
  /** How long the disk must work again before the node gets primaries back. */
  stallRecoveryMs: 10_000,
  /** How long a merge waits for the seal of its right fragment to arrive through the log. */
  sealTimeoutMs: 3000,
  maxConcurrentSplits: 64,
} as const;

invariant(
  leaderTuning.tickMs <= leaderTuning.settledTickMs && leaderTuning.settledTickMs <= leaderTuning.idleTickMs,
  "a quieter cluster ticks less often",
);
invariant(leaderTuning.idleTickMs <= leaderTuning.idleWorkEveryMs, "periodic work needs a tick");
invariant(leaderTuning.firstSnapshotMs < leaderTuning.snapshotPauseMs, "a term begins with an early snapshot");
invariant(2 * leaderTuning.commandsBytes <= limits.recordBytes, "commands leave room in a record for other events");
invariant(leaderTuning.gapTimeoutMs > 2 * defaultTiming.askTimeoutMs, "a read is retried before records count as lost");

export const leaseTuning = {
  /** How many further default lease periods a node with a small CPU quota can stay silent. */
  stallLeases: 2,
  /** How long the nodes of a recovered view may take to request a lease. */
  rejoinMs: 10_000,
  /** How many exits of processes are remembered, so that their leases need not be waited for. */
  maxDeadProcesses: 1000,
} as const;

invariant(
  (1 + leaseTuning.stallLeases) * defaultTiming.nodeLeaseMs < defaultTiming.rebuildAfterMs,
  "a stall is shorter than an outage that causes a rebuild",
);

export const moveTuning = {
  /** Maximum concurrent full copies in the cluster and on each node. */
  perCluster: 16,
  perNode: 4,
  /** Up to this fraction of the latency objective, a node runs all moves. Twice the latency halves them. */
  relaxedLatency: 0.125,
  /** A lower objective paces moves like this one, or the time of a synced write alone would slow every resize. */
  minObjectiveMs: 400,
  /** Copies may fill a node up to this fraction of its capacity. */
  maxUtilization: 0.9,
  /** Lets an empty node receive several copies at once, however small its quota. */
  maxScaledShare: 0.3,
  planPauseMs: 250,
  /** How many balancing moves are planned ahead. The most useful of them start first. */
  plannedMoves: 128,
  /** Minimum uptime before a node receives balancing moves, which excludes flapping nodes. */
  minUptimeMs: 3000,
  /** How long placement continues to be evened out after the last move or rebuild. */
  settlingMs: 30_000,
  /** Maximum handover attempts per move. */
  maxHandovers: 4,
  /**
   * Interval between comparison requests. It is short, so that an incomplete comparison is soon repeated; the primary
   * ignores requests while one is running.
   */
  comparePauseMs: 500,
  /** Factor on the expected copy time, which allows for restarts. */
  timeoutFactor: 8,
  /** Minimum timeout of a phase, in multiples of `rebuildAfterMs`. */
  minRebuildPeriods: 20,
} as const;

invariant(
  moveTuning.perNode <= moveTuning.perCluster && moveTuning.perCluster <= moveTuning.plannedMoves,
  "enough moves are planned to fill every slot",
);
invariant(moveTuning.perCluster < limits.movesUnderWay, "automatic moves leave room for manual ones");
invariant(moveTuning.minUptimeMs < moveTuning.settlingMs, "a new node qualifies for moves before placement stops");

/** Shares are of the maximum size of a fragment. */
export const sizingTuning = {
  /** Pause between rounds, which visit every fragment. */
  pauseMs: 250,
  pauseMsPerFragment: 0.5,
  /** Neighbours up to this size together are merged. A growing key gets its next range beyond it. */
  smallShare: 0.25,
  /**
   * The planner undoes a split by load only up to this size. The halves may be parked on different nodes, each of which
   * would have to copy the other half when it returns.
   */
  maxRejoinedBytes: 8 * 1024 * 1024,
  /** The intended final size of a range that a growing key fills. */
  targetShare: 0.75,
  /** The next range begins at least this much growth ahead of the writes, which leaves time to place it. */
  minLeadShare: 0.25,
  /** A key is extrapolated over at most this multiple of the observed growth. */
  maxExtrapolation: 6,
  /** How long after its split the next range may be moved. */
  placementMs: 300_000,
  /** The next move of a range that is being placed starts within this time, if there is one. */
  nextMoveMs: 3000,
  /** The factor by which a fragment must grow after a user's merge or a rejected split before it is split by size. */
  regrowth: 1.5,
  maxConcurrentMerges: 4,
} as const;

invariant(sizingTuning.smallShare < 0.5, "the half of a split by size is not small");
invariant(
  sizingTuning.targetShare + sizingTuning.minLeadShare <= 1,
  "a range that is split ahead stays within the limit",
);

export const logTuning = {
  /** The default history per log group, which is kept after all replicas have applied it. */
  retainBytes: 32 * 1024 * 1024,
  /** Records that a stream keeps whatever its size. */
  tailKept: 1000,
  /** A stream is trimmed to this share of its limit, so that it is not trimmed at every poll. */
  keptShare: 0.75,
  /** History takes at most this share of the sum of the log's size and the free space on its disk. */
  diskShare: 0.25,
  /** The share of a stream that expires at a time. Each step costs the read of one record. */
  expiryStep: 1 / 16,
  /** Stream size, in multiples of the default history, beyond which lagging replicas are ignored. */
  maxLagFactor: 4,
  /** Replaces `maxLagFactor` if ignoring the lagging replicas would leave only one replica. */
  lastReplicaLagFactor: 16,
  checkpointsAtOnce: 64,
  /** How long a fragment is unavailable before other logs leave its stream. */
  pinnedAfterMs: 3000,
  pollIntervalMs: 250,
  /** Polling interval of a stream, multiplied by the number of log groups. */
  usedPauseMs: 300,
  emptyPauseMs: 900,
  /** Streams that this leader has not created are still polled, because an older release creates all of them. */
  absentPauseMs: 60_000,
  /** Pause before the creation of a stream is tried again. It doubles up to the maximum. */
  firstRetryMs: 5000,
  maxRetryMs: 300_000,
} as const;

invariant(
  logTuning.keptShare < 1 && 1 < logTuning.maxLagFactor && logTuning.maxLagFactor < logTuning.lastReplicaLagFactor,
  "a growing stream gives up history first, then a lagging replica, and the second copy last",
);
invariant(logTuning.pollIntervalMs <= logTuning.usedPauseMs, "every stream can be polled when it is due");
invariant(
  logTuning.pinnedAfterMs > defaultTiming.nodeLeaseMs + defaultTiming.askTimeoutMs,
  "an ordinary failover moves no log",
);
