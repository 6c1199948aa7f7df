// Finds the fragments that can hold a tenant's keys.

import { type FragmentId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { overlapsAny } from "../../src/data/fragment/range.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { tenantRanges } from "../../src/data/table/tenant-range.js";
import { tenantOfGroup } from "../../src/prediction/load/tenant-group.js";
import type { ForecasterState } from "./state.js";

/** Returns a test of fragments. It is true unless the group is a tenant's, and its keys are certainly elsewhere. */
export function placesOf(
  { tails, hash }: ForecasterState,
  group: string,
  tenant = tenantOfGroup(group),
): (fragment: FragmentId) => boolean {
  if (tenant === undefined) return () => true;
  const known = new Map<object, readonly PositionRange[] | undefined>();
  return (id) => {
    const view = tails[partitionOfFragment(id)]?.view;
    const fragment = view?.fragments.get(id);
    const table = fragment && view?.tables.get(fragment.table);
    if (fragment === undefined || table?.tenantKey === undefined) return true;
    if (!known.has(table)) known.set(table, tenantRanges(table, tenant, hash));
    const ranges = known.get(table);
    return ranges === undefined || overlapsAny(ranges, fragment);
  };
}
