// Finds the ranges of positions that can contain rows of a tenant. They may contain other rows too.

import { limits } from "../../base/config/limits.js";
import { type Bytes, compareBytes, emptyBytes, joinBytes } from "../../base/kernel/bytes.js";
import type { Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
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
 * The ranges, in order, that hold all rows of a tenant: one for each key type and depth of tuples that can name it.
 * Undefined if the rows are scattered over the table.
 */
export function tenantRanges(
  table: KeyedTable & TenantTable,
  tenant: string,
  hash: Hash,
): readonly PositionRange[] | undefined {
  const { tenantKey, partitioning } = table;
  const type = table.key.partition;
  if (tenantKey === undefined) return [];
  const hasTuples = type === "tuple" || type === "any";
  if (partitioning === "hash" && (hasTuples || tenantKey !== "partition")) return undefined;
  if (hasTuples)
    return ownStarts(tenantKey, tenant, emptyBytes)
      .filter((from) => type === "any" || from[0] === tupleCode)
      .sort(compareBytes)
      .map((from) => ({ from, to: afterWholeValues(from) }));
  return leadingValues(tenantKey, tenant).flatMap(
    (value) =>
      ifValid(tenantKey === "partition" ? rangeOfPartition(table, value, hash) : rangeOfPrefix(emptyBytes, value)) ??
      [],
  );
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

/** The starts and ends, in order, of the tenant's ranges after `head`. */
function ownEdges({ tenantKey = "partition" }: TenantTable, tenant: string, head: Bytes): readonly Position[] {
  const starts = ownStarts(tenantKey, tenant, head);
  return [...starts, ...starts.map(afterWholeValues)].sort(compareBytes);
}

/** One start for each key type and depth of tuples. */
function ownStarts(tenantKey: TenantKey, tenant: string, head: Bytes): readonly Position[] {
  return leadingValues(tenantKey, tenant).flatMap((value) => {
    const writer = keyWriter();
    writeKeyValue(writer, value);
    // A prefix lacks the string's terminator.
    const start = writtenBytes(writer).subarray(0, tenantKey === "partition" ? undefined : -1);
    return Array.from({ length: limits.keyDepth + 1 }, (_, depth) =>
      joinBytes(head, new Uint8Array(depth).fill(tupleCode), start),
    );
  });
}

/** The valid key values that name the tenant, or with a prefix as the tenant key, the text that its keys start with. */
function leadingValues(tenantKey: TenantKey, tenant: string): readonly KeyValue[] {
  const separator = separatorOf(tenantKey);
  const bytes = Uint8Array.from(tenant.slice(2).match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
  const values: readonly KeyValue[] =
    separator === undefined ? [tenant, Number(tenant), new Date(tenant), bytes] : [tenant + separator];
  return values.filter(
    (value) => writeKeyValue(keyWriter(), value) === undefined && tenantOfKey(tenantKey, value) === tenant,
  );
}

function ifValid(range: Result<PositionRange>): PositionRange | undefined {
  return range.ok ? range.value : undefined;
}
