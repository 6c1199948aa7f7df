// The part of a node's shared state that copies and index builds use.
// What is stored is read on first use and then kept in memory, because one step may change it several times.

import type { StoreWrite } from "../../src/base/kernel/effect.js";
import type { KeySorter } from "../../src/base/kernel/key-sorter.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { type ParkedRange, parkedWrite, prefixOfParked, readParked } from "../../src/data/fragment/parked.js";
import { coalesce } from "../../src/data/fragment/range.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { Position, PositionRange } from "../../src/data/table/table.js";
import { ChangeHistory } from "../../src/replication/tracking/change-history.js";

export interface SharedCopyState {
  /** Rows that this process has read for copies, catch-ups and digests. */
  rowsRead: number;
  /** The source of each copy that a local follower is receiving. */
  readonly copySources: Map<FragmentId, NodeId>;
  history?: ChangeHistory;
  parked?: readonly ParkedRange[];
  /** Derived from `parked`, by table prefix. */
  readonly parkedByTable: Map<number, readonly PositionRange[]>;
  /** Prefixes of tables whose parked rows have slowed a query since the last heartbeat. */
  readonly obstructed: Set<number>;
  /** The control partitions in which this node has or receives a fragment's only replica. Written by the node. */
  readonly soleReplicas: Set<number>;
  /** Local replicas that differ from the majority. Written by the shards. */
  readonly outvoted: Set<FragmentId>;
  indexRun?: IndexRun | undefined;
  /** The steps of all runs so far. They count as progress for the builds that wait. */
  indexRunSlices: number;
}

/** See `index-run.ts`. */
export interface IndexRun {
  readonly fragment: FragmentId;
  /** The next row to collect; undefined after the last. */
  cursor: Position | undefined;
  readonly entries: KeySorter;
  readonly deleted: Set<string>;
  isValid(): boolean;
}

interface Access {
  readonly shared: SharedCopyState;
  readonly store: Store;
}

export function historyOf({ shared, store }: Access): ChangeHistory {
  shared.history ??= new ChangeHistory(store);
  return shared.history;
}

export function parkedOf({ shared, store }: Access): readonly ParkedRange[] {
  shared.parked ??= readParked(store);
  return shared.parked;
}

/** A table's parked ranges in key order. */
export function parkedIn(access: Access, prefix: number): readonly PositionRange[] {
  const known = access.shared.parkedByTable.get(prefix);
  if (known !== undefined) return known;
  const ranges = coalesce(parkedOf(access).flatMap((one) => (prefixOfParked(one) === prefix ? one.range : [])));
  access.shared.parkedByTable.set(prefix, ranges);
  return ranges;
}

export function setParked(shared: SharedCopyState, ranges: readonly ParkedRange[]): StoreWrite {
  shared.parked = ranges;
  shared.parkedByTable.clear();
  return parkedWrite(ranges);
}
