// Finds the ranges of positions that can contain rows of a tenant. They may contain other rows too.

import { limits } from "../config/limits.js";
import { type Bytes, compareBytes, emptyBytes, joinBytes } from "../kernel/bytes.js";
import type { Result } from "../kernel/fault.js";
import type { Hash } from "../kernel/hash.js";
import { type KeyedTable, rangeOfPartition, rangeOfPrefix } from "./key.js";
import type { KeyValue, Position, PositionRange, TenantKey } from "./table.js";
import { hashBytes, separatorOf, type TenantTable, tenantOfKey, tupleCode } from "./tenant.js";
import { afterWholeValues, keyWriter, writeKeyValue, writtenBytes } from "./tuple.js";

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

/**
 * Narrows a range so that its bounds contain no key of another tenant, and can go into the tenant's cursor. The range
 * keeps all rows of the tenant. Its bounds may cross if it has none.
 */
export function withoutForeignKeys(table: TenantTable, tenant: string, { from, to }: PositionRange): PositionRange {
  const headBytes = table.partitioning === "hash" ? hashBytes : 0;
  const inward = (bound: Position, isStart: boolean): Position => {
    if (bound.length <= headBytes) return bound;
    const head = bound.subarray(0, headBytes);
    const edges = ownEdges(table, tenant, head);
    const passed = edges.filter((edge) => compareBytes(edge, bound) <= 0).length;
    if (passed % 2 === 1) return bound;
    return isStart ? (edges[passed] ?? afterWholeValues(head)) : (edges[passed - 1] ?? head);
  };
  return { from: inward(from, true), to: to && inward(to, false) };
}

/** The starts and ends, in order, of the tenant's ranges after `head`: one for each key type and depth of tuples. */
function ownEdges({ tenantKey = "partition" }: TenantTable, tenant: string, head: Bytes): readonly Position[] {
  const separator = separatorOf(tenantKey);
  const bytes = Uint8Array.from(tenant.slice(2).match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
  const values: readonly KeyValue[] =
    separator === undefined ? [tenant, Number(tenant), new Date(tenant), bytes] : [tenant + separator];
  const edges = values.flatMap((value) => {
    const writer = keyWriter();
    if (writeKeyValue(writer, value) !== undefined || tenantOfKey(tenantKey, value) !== tenant) return [];
    // A prefix lacks the string's terminator.
    const start = writtenBytes(writer).subarray(0, separator === undefined ? undefined : -1);
    return Array.from({ length: limits.keyDepth + 1 }, (_, depth) =>
      joinBytes(head, new Uint8Array(depth).fill(tupleCode), start),
    );
  });
  return [...edges, ...edges.map(afterWholeValues)].sort(compareBytes);
}

function ifValid(range: Result<PositionRange>): PositionRange | undefined {
  return range.ok ? range.value : undefined;
}
