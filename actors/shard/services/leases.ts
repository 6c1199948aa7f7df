// What a node learns from the replies to its heartbeats: its leases (I7) and cluster time.

import { ClusterClock } from "../../../src/base/kernel/cluster-clock.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type FragmentId, partitionOfFragment } from "../../../src/base/names/subjects.js";

export class Leases {
  /** By control partition, on the host's monotonic clock. */
  private readonly endsMs: number[] = [];
  /** The epoch of each shard's latest reassignment, which may still be in its mailbox. */
  private readonly assignedEpochs = new Map<FragmentId, number>();

  untilMs(partition: number): number {
    return this.endsMs[partition] ?? Number.NEGATIVE_INFINITY;
  }

  set(partition: number, untilMs: number): void {
    this.endsMs[partition] = untilMs;
  }

  noteEpoch(fragment: FragmentId, epoch: number): void {
    this.assignedEpochs.set(fragment, epoch);
  }

  /** A lease is valid for the node's view, so it does not cover a shard that has not seen the latest epoch. */
  shardUntilMs(fragment: FragmentId, epoch: number): number {
    const isOutdated = (this.assignedEpochs.get(fragment) ?? 0) > epoch;
    return isOutdated ? Number.NEGATIVE_INFINITY : this.untilMs(partitionOfFragment(fragment));
  }

  release(fragment: FragmentId): void {
    this.assignedEpochs.delete(fragment);
  }
}

/** Cluster time by control partition. Arguments named `nowMs` are times of the host's monotonic clock. */
export class NodeClock {
  private readonly clocks: ClusterClock[] = [];
  private wallOffsetMs = 0;

  noteWallClock({ nowMs, wallMs }: Context): void {
    this.wallOffsetMs = wallMs - nowMs;
  }

  wallMs(nowMs: number): number {
    return nowMs + this.wallOffsetMs;
  }

  /** Until a leader has reported the time, this is the wall clock. */
  timeMs(partition: number, nowMs: number): number {
    const wallMs = this.wallMs(nowMs);
    return this.clocks[partition]?.at(nowMs, wallMs) ?? wallMs;
  }

  /** The times of the partitions up to the last one whose leader has replied, with 0 for an unknown one. */
  timesMs(nowMs: number): number[] {
    const timesMs: number[] = [];
    for (const clock of this.clocks) timesMs.push(clock?.isSet === true ? clock.at(nowMs, this.wallMs(nowMs)) : 0);
    return timesMs;
  }

  of(partition: number): Readonly<Omit<ClusterClock, "synchronize">> | undefined {
    return this.clocks[partition];
  }

  synchronize(partition: number, timeMs: number, pendingJumpMs: number, nowMs: number, askedAtMs: number): void {
    const clock = this.clocks[partition] ?? new ClusterClock();
    this.clocks[partition] = clock;
    clock.synchronize(timeMs, nowMs, askedAtMs);
    clock.pendingJumpMs = pendingJumpMs;
  }
}
