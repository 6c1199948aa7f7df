// The leader's configuration and its validation.

import type { HostSettings } from "../../src/api/options/derived.js";
import { limits, type Timing, timingError } from "../../src/base/config/limits.js";
import type { MemberId } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

export interface LogMovePace {
  /** How long a fragment must have had its primary before its log first moves. */
  readonly settleMs: number;
  /** How many records it must have logged in that time. */
  readonly minRecords: number;
}

export interface LeaderConfig extends HostSettings {
  readonly member: MemberId;
  /** Identifies this run of the process, as in `hostDied`. If absent, its exit does not end the lease early. */
  readonly incarnation?: string;
  readonly partition: number;
  readonly partitions: number;
  readonly logGroups: number;
  /** How many log streams exist from the start; absent: all. The leader creates the others as nodes are added. */
  readonly initialLogGroups?: number | undefined;
  readonly timing: Timing;
  /** Ledger records between two snapshots. */
  readonly snapshotEvery: number;
  /** The history per log group without `logRetention`, and the unit of the space for lagging replicas. */
  readonly logRetainBytes: number;
  /** Records that a log stream keeps whatever its size; absent: 1,000. */
  readonly logTailKept?: number;
  /** The smallest fragment whose next primary warms its cache before a planned handover; absent: 1 MiB. */
  readonly minWarmedBytes?: number;
  /** Overrides how soon a fragment's log follows its primary to another stream. */
  readonly logMovePace?: LogMovePace | undefined;
}

/** Returns a message if `config` is invalid. */
export function leaderConfigError(config: LeaderConfig): string | undefined {
  const { partition, partitions, logGroups } = config;
  if (partitions < 1 || partitions > limits.controlPartitions)
    return `control partitions must be from 1 to ${limits.controlPartitions}, not ${partitions}`;
  if (partition < 0 || partition >= partitions) return `there is no control partition ${partition} of ${partitions}`;
  if (logGroups < partitions)
    return `${logGroups} log groups are too few for ${partitions} control partitions: each needs one of its own`;
  if (config.snapshotEvery < 1) return "snapshotEvery must be at least 1";
  if ((config.leaseMs ?? Number.POSITIVE_INFINITY) < config.timing.nodeLeaseMs)
    return "leaseMs must be at least nodeLeaseMs, to which the heartbeats are timed";
  return timingError(config.timing);
}

/** The log streams that belong to this control partition. */
export function ownGroups({ partition, partitions, logGroups }: LeaderConfig): number[] {
  return Array.from({ length: logGroups }, (_, group) => group).filter((group) => group % partitions === partition);
}

/** The partition's log streams that have been created. Fragments are assigned only to these. */
export function createdGroups(config: LeaderConfig, { logStreams }: ClusterView): number[] {
  const { initialLogGroups = config.logGroups } = config;
  return ownGroups(config).filter((group) => group < initialLogGroups || logStreams.has(group));
}
