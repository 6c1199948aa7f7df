// Read-only queries on a cluster view.

import { compareBytes, emptyBytes } from "../../base/kernel/bytes.js";
import type { NodeId } from "../../base/names/subjects.js";
import type { Position, PositionRange, TableDef } from "../../data/table/table.js";
import type { ClusterView, FragmentView } from "./view.js";

export function tableNamed(view: ClusterView, name: string): TableDef | undefined {
  const id = view.tableIds.get(name);
  return id === undefined ? undefined : view.tables.get(id);
}

/** Like `tableNamed`, but without hidden tables. */
export function userTableNamed(view: ClusterView, name: string): TableDef | undefined {
  const table = tableNamed(view, name);
  return table?.valuesOf === undefined ? table : undefined;
}

/** The hidden table with the progress of a table's range updates, if it has had any. Unique values have tuple keys. */
export function progressTableOf(view: ClusterView, name: string): TableDef | undefined {
  for (const table of view.tables.values())
    if (table.valuesOf === name && table.key.partition === "string") return table;
  return undefined;
}

/** The fragment whose range holds `position`; undefined when there is no such table. */
export function fragmentAt(view: ClusterView, tableId: number, position: Position): FragmentView | undefined {
  const order = view.order.get(tableId) ?? [];
  const id = order[slotOf(view, order, position)];
  return id === undefined ? undefined : view.fragments.get(id);
}

/**
 * Like `fragmentAt`, for the request path. It first searches an array of the bounds' leading bytes, because each step
 * through thousands of fragments would otherwise cost several cache misses.
 */
export class FragmentIndex {
  /** A split or merge replaces the table's `order`, and a fragment's lower bound never changes. */
  private readonly leads = new WeakMap<readonly number[], Float64Array>();

  at(view: ClusterView, tableId: number, position: Position): FragmentView | undefined {
    const order = view.order.get(tableId);
    if (order === undefined) return undefined;
    let leads = this.leads.get(order);
    if (leads?.length !== order.length) {
      leads = Float64Array.from(order, (id) => leadOf(view.fragments.get(id)?.from ?? emptyBytes));
      this.leads.set(order, leads);
    }
    const lead = leadOf(position);
    let low = 0;
    for (let high = leads.length; low < high;) {
      const middle = (low + high) >>> 1;
      if ((leads[middle] ?? 0) < lead) low = middle + 1;
      else high = middle;
    }
    const isTie = low < leads.length && leads[low] === lead;
    return isTie ? fragmentAt(view, tableId, position) : view.fragments.get(order[low - 1] ?? -1);
  }
}

function leadOf(position: Position): number {
  let lead = 0;
  for (let at = 0; at < 6; at++) lead = lead * 256 + (at < position.length ? (position[at] ?? 0) : 0);
  return lead;
}

/** Fragments that overlap `range`, in the order of their ranges. */
export function fragmentsIn(view: ClusterView, tableId: number, range: PositionRange): FragmentView[] {
  const order = view.order.get(tableId) ?? [];
  const found: FragmentView[] = [];
  if (range.to !== undefined && compareBytes(range.from, range.to) >= 0) return found;
  for (let at = Math.max(0, slotOf(view, order, range.from)); at < order.length; at++) {
    const fragment = view.fragments.get(order[at] ?? -1);
    if (fragment === undefined) continue;
    if (range.to !== undefined && compareBytes(fragment.from, range.to) >= 0) break;
    found.push(fragment);
  }
  return found;
}

/** Index in `order` of the last fragment that starts at or before `position`; -1 when none does. */
function slotOf(view: ClusterView, order: readonly number[], position: Position): number {
  let low = 0;
  let high = order.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const fragment = view.fragments.get(order[middle] ?? -1);
    if (fragment !== undefined && compareBytes(fragment.from, position) <= 0) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Fragments of which `node` holds a replica, by id. */
export function replicasOn(view: ClusterView, node: NodeId): FragmentView[] {
  return [...(view.held.get(node) ?? [])]
    .sort((a, b) => a - b)
    .flatMap((id) => {
      const fragment = view.fragments.get(id);
      return fragment === undefined ? [] : [fragment];
    });
}
