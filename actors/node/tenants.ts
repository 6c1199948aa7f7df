// Divides a batch so that each part belongs to one tenant, and chooses the load series of a tenant's operations.
// - The operations of one tenant, and hence of one row, stay in order.
// - A batch for tables without a tenant key is left as it is.

import type { FragmentOps, Op } from "../../src/data/query/exec.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { Profile } from "../../src/prediction/forecast/profile.js";
import type { Cell } from "../../src/prediction/load/counter.js";
import { noTenant, type TenantGroup, tenantOfOp } from "../../src/prediction/load/tenant-group.js";
import type { Sampling } from "./sampling.js";
import type { NodeState, TenantParts } from "./state.js";

/** Returns undefined if no table of the batch has a tenant key. */
export function divideByTenant({ shards }: NodeState, given: readonly FragmentOps[]): TenantParts | undefined {
  if (given.every(({ fragment }) => shards.get(fragment)?.table.tenantKey === undefined)) return undefined;
  const parts: FragmentOps[] = [];
  const tenants: TenantGroup[] = [];
  const places = given.map((whole) => {
    const table = shards.get(whole.fragment)?.table;
    const own = new Map<TenantGroup, { readonly part: number; readonly ops: Op[] }>();
    return whole.ops.map((op) => {
      const tenant = table?.tenantKey === undefined ? noTenant : tenantOfOp(table, op);
      let found = own.get(tenant);
      if (found === undefined) {
        found = { part: parts.length, ops: [] };
        own.set(tenant, found);
        parts.push({ ...whole, ops: found.ops });
        tenants.push(tenant);
      }
      return { part: found.part, index: found.ops.push(op) - 1 };
    });
  });
  return { parts, tenants, places };
}

/**
 * Counts `work` for the tenant. Returns its own counters if it is among the largest, and otherwise its group's. Load that
 * a profile announces stays in the profile's series, where the forecaster compares the two.
 */
export function tenantCell(
  { counter, tenants }: Sampling,
  profiles: ReadonlyMap<string, Profile> | undefined,
  { fragment, table }: { readonly fragment: number; readonly table: Pick<TableDef, "id" | "name"> },
  group: string,
  tenant: TenantGroup,
  work: number,
): Cell {
  let isOwn = tenants.note(fragment, tenant, work);
  for (const profile of profiles?.values() ?? []) {
    if (profile.group !== tenant && profile.group !== group) continue;
    if (!profile.targets.some((target) => target.table === table.name)) continue;
    isOwn = profile.group === tenant;
    if (isOwn) break;
  }
  return counter.cell(fragment, table.id, isOwn ? tenant : group);
}

export function profilesOf({ partitions }: NodeState): ReadonlyMap<string, Profile> | undefined {
  return partitions[0]?.tail.view.profiles;
}
