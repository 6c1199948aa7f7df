// Finds a range of positions that contains all rows of a tenant. It may contain other rows too.

import { emptyBytes } from "../kernel/bytes.js";
import type { Result } from "../kernel/fault.js";
import type { Hash } from "../kernel/hash.js";
import { type KeyedTable, rangeOfPartition, rangeOfPrefix } from "./key.js";
import type { PositionRange, TenantKey } from "./table.js";
import { separatorOf } from "./tenant.js";

/** Returns undefined if the tenant's rows may be anywhere, as in a hash table with a prefix as its tenant key. */
export function rangeOfTenant(
  table: KeyedTable,
  tenantKey: TenantKey,
  tenant: string,
  hash: Hash,
): PositionRange | undefined {
  const separator = separatorOf(tenantKey);
  const type = table.key.partition;
  if (separator !== undefined)
    return type === "string" && table.partitioning === "range"
      ? ifValid(rangeOfPrefix(emptyBytes, tenant + separator))
      : undefined;
  if (type === "string") return ifValid(rangeOfPartition(table, tenant, hash));
  return type === "number" ? ifValid(rangeOfPartition(table, Number(tenant), hash)) : undefined;
}

function ifValid(range: Result<PositionRange>): PositionRange | undefined {
  return range.ok ? range.value : undefined;
}
