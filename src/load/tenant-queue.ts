// The queue of one client group, in which its tenants take turns by work (surplus round robin).
// - The items of one tenant stay in order. Without tenants, this is a FIFO queue.
// - A tenant takes memory only while it has queued items.

import { Fifo } from "../flow/fifo.js";
import type { TenantGroup } from "./tenant-group.js";

interface Lane<T> {
  readonly tenant: TenantGroup;
  readonly items: Fifo<T>;
  work: number;
  /** What remains of the tenant's turn. Always positive. */
  credit: number;
}

export class TenantQueue<T> {
  length = 0;
  work = 0;
  private readonly lanes = new Map<TenantGroup, Lane<T>>();
  private readonly turns = new Fifo<Lane<T>>();
  /** The work of a turn: at least that of any queued item. */
  private quantum = 0;

  constructor(private readonly workOf: (item: T) => number = () => 1) {}

  get tenants(): number {
    return this.lanes.size;
  }

  has(tenant: TenantGroup): boolean {
    return this.lanes.has(tenant);
  }

  /** An estimate of the work that would be served before a new item of this tenant. */
  aheadOf(tenant: TenantGroup): number {
    if (this.length === 0) return 0;
    const own = this.queuedBy(tenant) + this.work / this.length;
    return Math.min(this.work, own * this.lanes.size);
  }

  /**
   * The size to compare with a memory limit: the mean of the tenant's work and all work. Flooding tenants reach the
   * limit while there is room for others, and the queue stays within twice the limit.
   */
  backlogFor(tenant: TenantGroup): number {
    return (this.work + this.queuedBy(tenant)) / 2;
  }

  queuedBy(tenant: TenantGroup): number {
    return this.lanes.get(tenant)?.work ?? 0;
  }

  push(tenant: TenantGroup, item: T): void {
    const work = this.workOf(item);
    this.quantum = Math.max(this.length === 0 ? Number.MIN_VALUE : this.quantum, work);
    let lane = this.lanes.get(tenant);
    if (lane === undefined) {
      lane = { tenant, items: new Fifo(), work: 0, credit: this.quantum };
      this.lanes.set(tenant, lane);
      this.turns.push(lane);
    }
    lane.items.push(item);
    lane.work += work;
    this.work += work;
    this.length++;
  }

  /** The item that `shift` removes next. */
  get first(): T | undefined {
    return this.turns.first?.items.first;
  }

  /** Passes the turn to the next tenant that is ready. Returns false if there is none. */
  turnTo(isReady: (tenant: TenantGroup) => boolean): boolean {
    for (let left = this.turns.length; left > 0; left--) {
      if (isReady((this.turns.first as Lane<T>).tenant)) return true;
      this.rotate();
    }
    return false;
  }

  shift(): T | undefined {
    const lane = this.turns.first;
    const item = lane?.items.shift();
    if (lane === undefined || item === undefined) return undefined;
    lane.credit -= this.removed(lane, item);
    if (lane.items.length === 0) this.turns.shift();
    else if (lane.credit <= 0) {
      lane.credit += this.quantum;
      this.rotate();
    }
    return item;
  }

  /** Removes the newest item of the tenant with the most work. */
  popLargest(): T | undefined {
    let largest: Lane<T> | undefined;
    for (const lane of this.lanes.values()) if (lane.work > (largest?.work ?? -1)) largest = lane;
    const item = largest?.items.pop();
    if (largest === undefined || item === undefined) return undefined;
    this.removed(largest, item);
    this.dropEmptyTurns();
    return item;
  }

  /** Removes each tenant's oldest items for as long as they match. */
  shiftWhile(matches: (item: T) => boolean): T[] {
    const taken: T[] = [];
    for (const lane of this.lanes.values())
      for (let item = lane.items.first; item !== undefined && matches(item); item = lane.items.first) {
        lane.items.shift();
        this.removed(lane, item);
        taken.push(item);
      }
    this.dropEmptyTurns();
    return taken;
  }

  /** Removes and returns the matching items. */
  extract(matches: (item: T) => boolean): T[] {
    const taken: T[] = [];
    for (const lane of this.lanes.values())
      for (const item of lane.items.extract(matches)) {
        this.removed(lane, item);
        taken.push(item);
      }
    this.dropEmptyTurns();
    return taken;
  }

  /** The smallest value among each tenant's oldest item. */
  minOfOldest(value: (item: T) => number): number {
    let min = Number.POSITIVE_INFINITY;
    for (const { items } of this.lanes.values()) min = Math.min(min, value(items.first as T));
    return min;
  }

  private rotate(): void {
    if (this.turns.length > 1) this.turns.push(this.turns.shift() as Lane<T>);
  }

  private removed(lane: Lane<T>, item: T): number {
    const work = this.workOf(item);
    lane.work -= work;
    this.work = --this.length === 0 ? 0 : this.work - work;
    if (lane.items.length === 0) this.lanes.delete(lane.tenant);
    return work;
  }

  private dropEmptyTurns(): void {
    if (this.turns.length > this.lanes.size) this.turns.extract(({ items }) => items.length === 0);
  }
}
