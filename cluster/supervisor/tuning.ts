// The supervisor's tuning values, and the relations between them.

import { leaderTuning } from "../../actors/leader/tuning.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import { thresholds } from "../monitoring/tuning.js";

export const supervisorTuning = {
  /** How long a start waits for the nodes to be up, and then for all fragments to serve. */
  ready: { nodesMs: 60_000, fragmentsMs: 20_000 },
  /** How long a host may take to hand over its work before it stops. */
  leaveLimitMs: 20_000,
  /** Ledger records between two snapshots. */
  snapshotEvery: 512,
  /** A start that takes longer may be held up by a lost ledger. */
  suspectAfterMs: 3000,
  /** How long the hosts of an earlier run may take to exit. */
  pastHostExitMs: 5_000,
  /** How long to wait for a node that already has one of this machine's names. */
  nameProbeMs: 2_000,
  /** How long a rolling restart waits for one step, and then for the cluster to recover from it. */
  restartRecoveryMs: 120_000,
  /** The interval at which a rolling restart announces its progress, and the silence after which it counts as failed. */
  restartAnnounceMs: 1_000,
  restartSilenceMs: 60_000,
  /** How long a survey waits for machines that it does not expect. */
  surveyGraceMs: 500,
  /** How long `machineStatus` waits for a machine, a heartbeat or a lease renewal. */
  statusLimitMs: 6_000,
  /** Bounds of the interval at which the target node count is read. */
  minScalingPollMs: 250,
  maxScalingPollMs: 2_000,
  /** How long a start waits for processes of earlier releases to go. NATS lists a killed one for up to a minute. */
  earlierReleasesMs: 70_000,
  versionPollMs: 400,
  /**
   * Poll interval after the version is raised. Polling then only restores the required version if its stream was lost.
   */
  slowVersionPollMs: 10_000,
  /** How long a start waits for the cluster version to be raised. */
  raiseTimeoutMs: 10_000,
} as const;

invariant(
  supervisorTuning.suspectAfterMs < supervisorTuning.ready.nodesMs,
  "a lost ledger is reported before the start fails",
);
invariant(supervisorTuning.leaveLimitMs < supervisorTuning.restartRecoveryMs, "a rolling restart outlasts a handover");
invariant(
  supervisorTuning.snapshotEvery < leaderTuning.ledgerKept,
  "the ledger continues from the previous snapshot too",
);
invariant(supervisorTuning.versionPollMs < supervisorTuning.raiseTimeoutMs, "a start can see the version being raised");
invariant(supervisorTuning.statusLimitMs > thresholds.maxLeaseSeconds * 1000, "doctor can notice a late lease");
