// The rows that a node keeps without a replica, and the history of changes by which a copy brings them up to date.
// What is stored is read on first use and then kept in memory, because one step may change it several times.

import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { type ParkedRange, parkedWrite, prefixOfParked, readParked } from "../../../src/data/fragment/parked.js";
import { coalesce } from "../../../src/data/fragment/range.js";
import type { Store } from "../../../src/data/fragment/store.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { ChangeHistory } from "../../../src/replication/tracking/change-history.js";

export class ParkedRows {
  private changeHistory: ChangeHistory | undefined;
  private parked: readonly ParkedRange[] | undefined;
  private readonly byTable = new Map<number, readonly PositionRange[]>();
  private obstructed = new Set<number>();
  private readonly soleReplicas = new Set<number>();

  constructor(private readonly store: Store) {}

  get history(): ChangeHistory {
    this.changeHistory ??= new ChangeHistory(this.store);
    return this.changeHistory;
  }

  /** Oldest first. The list is replaced when it changes. */
  get ranges(): readonly ParkedRange[] {
    this.parked ??= readParked(this.store);
    return this.parked;
  }

  /** A table's parked ranges in key order. */
  rangesOf(prefix: number): readonly PositionRange[] {
    const known = this.byTable.get(prefix);
    if (known !== undefined) return known;
    const ranges = coalesce(this.ranges.flatMap((one) => (prefixOfParked(one) === prefix ? one.range : [])));
    this.byTable.set(prefix, ranges);
    return ranges;
  }

  /** The caller commits the returned write together with the rows and metadata that it changes. */
  replace(ranges: readonly ParkedRange[]): StoreWrite {
    this.parked = ranges;
    this.byTable.clear();
    return parkedWrite(ranges);
  }

  /** The table's parked rows have slowed a query down. */
  noteObstructed(prefix: number): void {
    this.obstructed.add(prefix);
  }

  takeObstructed(): ReadonlySet<number> {
    const { obstructed } = this;
    if (obstructed.size > 0) this.obstructed = new Set();
    return obstructed;
  }

  /** Whether this node has or receives the only replica of any fragment. */
  get hasSoleReplicas(): boolean {
    return this.soleReplicas.size > 0;
  }

  noteSoleReplicas(partition: number, hasAny: boolean): void {
    if (hasAny) this.soleReplicas.add(partition);
    else this.soleReplicas.delete(partition);
  }
}
