// Measures the load on a node and its fragments, for the planner and for work that yields to requests.

import type { Context } from "../../../src/base/kernel/context.js";
import type { LogRecord } from "../../../src/base/kernel/effect.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { Op } from "../../../src/data/query/exec.js";
import type { Position } from "../../../src/data/table/table.js";
import { createKeyLoad, type KeyLoad } from "../../../src/prediction/load/keys.js";
import type { MovePacer } from "../../../src/prediction/load/move-pacer.js";
import { shardTuning } from "../tuning.js";

/** The position of a result in the node's reply. */
export interface Slot {
  readonly job: number;
  readonly part: number;
  readonly index: number;
}

/** Receives the work that only a shard can measure; see `src/prediction/load/work.ts`. */
export interface WorkSink {
  /** Called for each batch of rows, so that long and failed scans count too. */
  examined(slot: Slot, work: number, rows: number): void;
  ranIntoList?(slot: Slot): void;
  applied(fragment: FragmentId, work: number, isPrimary: boolean): void;
}

const { minDelayMs, stalledAfterMs } = shardTuning.following;
const busyUtilization = 0.7;

export class LoadMonitor {
  /** Recent CPU use, as a fraction of a core. The node sets this and the next four. */
  cpuUse = 0;
  /** Demand as a fraction of the capacity. */
  utilization = 1;
  /** The CPU quota in cores, if there is one. */
  cpuLimit: number | undefined;
  work: WorkSink | undefined;
  /** Is told of each chunk, because copies outside moves must yield to requests too. */
  pacer: MovePacer | undefined;
  /** Rows that this process has read for copies, catch-ups and digests. */
  rowsRead = 0;
  private readonly keyLoads = new Map<FragmentId, KeyLoad>();
  /** The last record of each log stream whose delivery is delayed, in host time. */
  private readonly backlogs = new Map<string, { readonly deliveredAtMs: number; readonly writtenAtMs: number }>();

  /** Whether the node would serve its requests without strain if there were no copies. */
  get hasHeadroom(): boolean {
    return this.utilization < busyUtilization;
  }

  /** Samples of the keys that were accessed on local primaries. */
  get keys(): ReadonlyMap<FragmentId, KeyLoad> {
    return this.keyLoads;
  }

  /** Counts one operation of a primary. Scans, aggregates and feeds have no key. */
  noteAccess(fragment: FragmentId, op: Op, nowMs: number): void {
    if (op.op === "get") this.keysOf(fragment).touch(op.position, nowMs, false);
    else if (op.op === "write")
      for (const { position, act } of op.steps)
        this.keysOf(fragment).touch(position, nowMs, act === "put" || act === "insert");
  }

  private keysOf(fragment: FragmentId): KeyLoad {
    let load = this.keyLoads.get(fragment);
    if (load === undefined) {
      load = createKeyLoad(fragment);
      this.keyLoads.set(fragment, load);
    }
    return load;
  }

  /** After a split, the sampled keys from `at` onwards belong to the child. */
  splitKeys(fragment: FragmentId, child: FragmentId, at: Position): void {
    const upper = this.keyLoads.get(fragment)?.splitOff(at, child);
    if (upper !== undefined) this.keyLoads.set(child, upper);
  }

  release(fragment: FragmentId): void {
    this.keyLoads.delete(fragment);
  }

  noteDelivery(stream: string, { timeMs }: LogRecord, { nowMs, wallMs }: Context): void {
    const delayMs = wallMs - timeMs;
    if (delayMs >= minDelayMs) this.backlogs.set(stream, { deliveredAtMs: nowMs, writtenAtMs: nowMs - delayMs });
    else if (this.backlogs.size > 0) this.backlogs.delete(stream);
  }

  forgetBacklog(stream: string): void {
    this.backlogs.delete(stream);
  }

  /**
   * Whether the subscription has yet to deliver records that were written before `beforeMs`. A follower then waits for
   * them: reading them one by one would cost an overloaded node several times as much, and they would still be
   * delivered. Clock skew against NATS can only change how a follower catches up, or make it wait as long as the skew.
   */
  isDeliveryDelayed(stream: string, beforeMs: number, nowMs: number): boolean {
    const backlog = this.backlogs.get(stream);
    return backlog !== undefined && backlog.writtenAtMs < beforeMs && nowMs - backlog.deliveredAtMs < stalledAfterMs;
  }

  isAnyDeliveryDelayed(beforeMs: number, nowMs: number): boolean {
    return [...this.backlogs.keys()].some((stream) => this.isDeliveryDelayed(stream, beforeMs, nowMs));
  }
}
