// Divides a batch so that each part belongs to one tenant, and chooses the load series of a tenant's operations.
// - The operations of one tenant, and hence of one row, stay in order.
// - A batch for tables without a tenant key is left as it is.

import type { Cell } from "../../src/load/counter.js";
import { noTenant, type TenantGroup, tenantOfOp } from "../../src/load/tenant-group.js";
import type { FragmentOps, Op } from "../../src/query/exec.js";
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

/** Counts `work` for the tenant. Returns its own counters if it is among the largest, and otherwise its group's. */
export function tenantCell(
  { counter, tenants }: Sampling,
  { fragment, table }: { readonly fragment: number; readonly table: number },
  group: string,
  tenant: TenantGroup,
  work: number,
): Cell {
  return counter.cell(fragment, table, tenants.note(fragment, tenant, work) ? tenant : group);
}
