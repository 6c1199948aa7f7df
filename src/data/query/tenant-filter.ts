// The filter member `$tenant`, which selects the rows of one tenant by their keys.
// - It is allowed only at the top level, so it always restricts the whole filter, including the deletions of a watch.
// - It does not count towards the limits of a filter, so a node can add it to any filter.
// - `matches` sees only documents and ignores it. Code that reads rows must also apply `tenantTest`.

import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { isFields } from "../../base/kernel/fields.js";
import type { Position } from "../table/table.js";
import { type TenantTable, tenantAt } from "../table/tenant.js";
import { decodeFilter, type FilterOptions } from "./filter.js";
import type { Filter } from "./query.js";

/** Decodes the filter of a range. Unlike the condition of a write, it may contain `$tenant`. */
export function decodeRangeFilter(given: unknown, options?: FilterOptions): Result<Filter> {
  if (!isFields(given) || !Object.hasOwn(given, "$tenant")) return decodeFilter(given, options);
  const { $tenant: tenant, ...members } = given;
  if (typeof tenant !== "string" || tenant === "" || tenant.length > 2 * limits.keyBytes)
    return fail("BAD_FILTER", "filter.$tenant must be the name of a tenant, as a string that is not empty");
  if (Object.keys(members).length === 0) return ok(withTenant(undefined, tenant));
  const rest = decodeFilter(members, options);
  return rest.ok ? ok(withTenant(rest.value, tenant)) : rest;
}

/** `filter` must not name a tenant yet. */
export function withTenant(filter: Filter | undefined, tenant: string): Filter {
  const own = { op: "tenant", tenant } as const;
  return filter === undefined ? own : { op: "and", all: [own, filter] };
}

export function tenantOfFilter(filter: Filter | undefined): string | undefined {
  if (filter?.op === "tenant") return filter.tenant;
  if (filter?.op !== "and") return undefined;
  for (const part of filter.all) {
    const tenant = tenantOfFilter(part);
    if (tenant !== undefined) return tenant;
  }
  return undefined;
}

/** The filter without its conditions on documents. */
export function tenantPart(filter: Filter | undefined): Filter | undefined {
  const tenant = tenantOfFilter(filter);
  return tenant === undefined ? undefined : withTenant(undefined, tenant);
}

export type TenantTest = (position: Position) => boolean;

/** Undefined if the filter names no tenant. In a table without a tenant key, no row passes. */
export function tenantTest(table: TenantTable, filter: Filter | undefined): TenantTest | undefined {
  const tenant = tenantOfFilter(filter);
  return tenant === undefined ? undefined : (position) => tenantAt(table, position) === tenant;
}
