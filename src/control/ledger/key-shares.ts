// Divides the load of some keys among the fragments that hold them.

import type { FragmentId } from "../../base/names/subjects.js";
import type { Position } from "../../data/table/table.js";
import { afterWholeValues } from "../../data/table/tuple.js";
import { fragmentsIn } from "./lookup.js";
import type { ClusterView } from "./view.js";

/** Each position counts as 1. That of a partition key is shared equally by all fragments of the partition. */
export function sharesOfKeys(
  view: ClusterView,
  table: number,
  positions: readonly Position[],
): Map<FragmentId, number> {
  const shares = new Map<FragmentId, number>();
  for (const from of positions) {
    const holders = fragmentsIn(view, table, { from, to: afterWholeValues(from) });
    for (const { id } of holders) shares.set(id, (shares.get(id) ?? 0) + 1 / holders.length);
  }
  return shares;
}
