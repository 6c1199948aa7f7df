// Schedules all scans and aggregates of a node, one slice (batch of rows) at a time.
// - At most `maxTurns` slices are in the host's message queue, so other messages wait for no more than these, however
//   many scans are running.
// - Slices go alternately to the scan that has waited longest, so that short scans finish quickly, and to the one that
//   started first, so that under overload some scans finish instead of all missing their deadlines.

import type { ActorId, Effect, Effects } from "../../../src/base/kernel/effect.js";
import { shardTuning } from "../tuning.js";

const { maxTurns } = shardTuning.scans;

/** A scan of a shard. Ids increase with the start time. */
interface Turn {
  readonly shard: ActorId;
  readonly id: number;
}

export class ScanScheduler {
  private waiting: Turn[] = [];
  private granted: Turn[] = [];
  private prefersOldest = false;

  /** Whether a new scan may read its first batch of rows at once. */
  get hasFreeTurn(): boolean {
    return this.granted.length < maxTurns;
  }

  /** Queues a scan for its next batch of rows. */
  request(shard: ActorId, id: number): Effects {
    this.waiting.push({ shard, id });
    return this.grant();
  }

  /** Call when the `slice` message arrives, and `grant` after the slice has run. */
  release(id: number): void {
    this.granted = this.granted.filter((turn) => turn.id !== id);
  }

  grant(): Effects {
    const effects: Effect[] = [];
    while (this.hasFreeTurn) {
      const [turn] = this.waiting.splice(this.prefersOldest ? this.indexOfOldest() : 0, 1);
      if (turn === undefined) break;
      this.prefersOldest = !this.prefersOldest;
      this.granted.push(turn);
      effects.push({ kind: "tell", to: turn.shard, message: { kind: "slice", id: turn.id } });
    }
    return effects;
  }

  /**
   * Forgets a stopped shard. All other scans are rescheduled at the next deadline check, because a step that threw may
   * have scheduled some without sending their messages.
   */
  remove(shard: ActorId): void {
    this.waiting = [...this.granted, ...this.waiting].filter((turn) => turn.shard !== shard);
    this.granted = [];
  }

  private indexOfOldest(): number {
    return this.waiting.reduce((oldest, { id }, index, all) => (id < (all[oldest]?.id ?? id) ? index : oldest), 0);
  }
}
