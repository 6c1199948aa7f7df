// The indexes of a node's tables, and the limits that the background work of all its shards on them shares.

import { type ActorId, type Effects, none, type StoreClear, type StoreWrite } from "../../../src/base/kernel/effect.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { clearedRows } from "../../../src/data/fragment/layout.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { Indexes } from "../../../src/data/indexes/entries.js";
import { orphanWrites } from "../../../src/data/indexes/orphans.js";
import { Budget } from "../../../src/data/query/budget.js";
import { shardTuning } from "../tuning.js";

const { fragmentsAtOnce, requestTimeoutMs, turnTimeoutMs } = shardTuning.uniqueBackfills;

export class NodeIndexes {
  /** The work of all index maintenance so far. */
  readonly work = new Budget();
  readonly permits = new BackfillPermits();
  /** Earliest start of the next batch of index work. */
  nextSliceAtMs = 0;
  private readonly byPrefix = new Map<number, Indexes>();
  private readonly sweepers = new Map<number, FragmentId>();

  constructor(private readonly store: Store) {}

  /** Undefined if the table has no indexes. */
  of(prefix: number): Indexes | undefined {
    return this.byPrefix.get(prefix);
  }

  /** Takes effect for all shards at once, so that none reads an index that another is clearing. */
  define(prefix: number, indexes: Indexes | undefined): void {
    if (indexes === undefined) this.byPrefix.delete(prefix);
    else this.byPrefix.set(prefix, indexes);
  }

  /** Of the tables that have indexes. */
  prefixes(): Iterable<number> {
    return this.byPrefix.keys();
  }

  /** Table prefixes that may have orphaned index entries, and the fragment that sweeps each (0 if none). */
  get sweeps(): ReadonlyMap<number, FragmentId> {
    return this.sweepers;
  }

  /** Requests a sweep for the index entries of the rows among `clears`, which one local shard will run. */
  requestSweep(prefix: number, clears: readonly StoreClear[]): StoreWrite[] {
    const ranges = clearedRows(clears);
    if (ranges.length === 0) return [];
    this.assignSweep(prefix, 0);
    return orphanWrites(this.store, prefix, ranges);
  }

  assignSweep(prefix: number, sweeper: FragmentId): void {
    this.sweepers.set(prefix, sweeper);
  }

  endSweep(prefix: number): void {
    this.sweepers.delete(prefix);
  }

  release(fragment: FragmentId): void {
    for (const [prefix, sweeper] of this.sweepers) if (sweeper === fragment) this.assignSweep(prefix, 0);
  }
}

/** A semaphore for background work on unique indexes. A permit is valid for one batch of rows, and expires. */
class BackfillPermits {
  private readonly active = new Map<FragmentId, number>();
  private readonly waiting = new Map<FragmentId, ActorId>();

  /** If no permit is free, queues the fragment and returns false. */
  take(fragment: FragmentId, shard: ActorId, nowMs: number): boolean {
    for (const [other, untilMs] of this.active) if (untilMs < nowMs) this.active.delete(other);
    if (this.active.has(fragment) || this.active.size < fragmentsAtOnce) {
      this.active.set(fragment, nowMs + requestTimeoutMs + turnTimeoutMs);
      this.waiting.delete(fragment);
      return true;
    }
    this.waiting.set(fragment, shard);
    return false;
  }

  isHeldBy(fragment: FragmentId): boolean {
    return this.active.has(fragment);
  }

  stopWaiting(fragment: FragmentId): void {
    this.waiting.delete(fragment);
  }

  /** Releases the fragment's permit and passes it to the next one that waits. */
  pass(fragment: FragmentId, nowMs: number): Effects {
    this.active.delete(fragment);
    const [next] = this.waiting;
    if (next === undefined) return none;
    const [successor, shard] = next;
    this.waiting.delete(successor);
    this.active.set(successor, nowMs + turnTimeoutMs);
    return [{ kind: "tell", to: shard, message: { kind: "claimsTurn" } }];
  }
}
