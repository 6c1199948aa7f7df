// Converts the bounds of a scan or aggregate into a range of positions. The default is the whole table.
// - In range tables, `from` (inclusive) and `to` (exclusive) are full or partition keys, and `prefix` applies to the
//   partition key.
// - With `partition`, in any table, all three apply to the sort key instead.

import { compareBytes, emptyBytes } from "../../base/kernel/bytes.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { fieldsOf } from "../../base/kernel/fields.js";
import type { Hash } from "../../base/kernel/hash.js";
import {
  decodeBound,
  decodeKeyValue,
  type KeyedTable,
  positionOfBound,
  rangeOfPartition,
  rangeOfPrefix,
} from "../table/key.js";
import type { KeyType, KeyValue, Position, PositionRange } from "../table/table.js";
import type { TenantTable } from "../table/tenant.js";
import { rangeOfTenant } from "../table/tenant-range.js";

export interface RangeOptions {
  readonly partition?: unknown;
  readonly from?: unknown;
  readonly to?: unknown;
  readonly prefix?: unknown;
  /** A `$tenant` in it may narrow the range. */
  readonly filter?: unknown;
}

/** Fails with BAD_REQUEST for incompatible options, or BAD_KEY for values of the wrong type. */
export function decodeRange(table: KeyedTable & TenantTable, words: RangeOptions, hash: Hash): Result<PositionRange> {
  const range = decodeBounds(table, words, hash);
  const { $tenant: tenant } = fieldsOf(words.filter);
  if (!range.ok || typeof tenant !== "string") return range;
  if (table.tenantKey === undefined) return noTenantKey;
  const own = rangeOfTenant(table, table.tenantKey, tenant, hash);
  return own === undefined ? range : ok(clipped(range.value, own));
}

export const noTenantKey = fail(
  "BAD_FILTER",
  "$tenant needs a table with a tenant key; set one with alterTable, or select rows by partition or prefix",
  { needs: "tenantKey" },
);

/** The part of `range` within `bounds`, which is empty if they do not overlap. */
function clipped(range: PositionRange, bounds: PositionRange): PositionRange {
  const from = compareBytes(range.from, bounds.from) > 0 ? range.from : bounds.from;
  const ends = [range.to, bounds.to].filter((end) => end !== undefined).sort(compareBytes);
  const [to] = ends;
  return { from, to: to !== undefined && compareBytes(to, from) < 0 ? from : to };
}

function decodeBounds(table: KeyedTable, words: RangeOptions, hash: Hash): Result<PositionRange> {
  const { partition, from, to, prefix } = words;
  const narrows = from !== undefined || to !== undefined || prefix !== undefined;
  if (prefix !== undefined && (from !== undefined || to !== undefined))
    return fail("BAD_REQUEST", "give either prefix, or from and to");
  if (partition !== undefined) return inPartition(table, words, narrows, hash);
  if (!narrows) return ok({ from: emptyBytes, to: undefined });
  if (table.partitioning === "hash")
    return fail(
      "BAD_REQUEST",
      "this table is partitioned by hash, so from, to and prefix apply only to sort keys; name a partition, or scan the whole table with a filter",
    );
  if (prefix !== undefined) return ofPrefix(emptyBytes, table.key.partition, prefix);
  return between(boundAt(table, from, "from", hash), boundAt(table, to, "to", hash), {
    from: emptyBytes,
    to: undefined,
  });
}

function inPartition(table: KeyedTable, words: RangeOptions, narrows: boolean, hash: Hash): Result<PositionRange> {
  const partition = decodeKeyValue(table.key.partition, words.partition, "partition");
  if (!partition.ok) return partition;
  const whole = rangeOfPartition(table, partition.value, hash);
  if (!whole.ok || !narrows) return whole;
  const { sort } = table.key;
  if (sort === undefined)
    return fail(
      "BAD_REQUEST",
      "this table has no sort key, so from, to and prefix cannot narrow a partition; leave them out, or use get",
    );
  if (words.prefix !== undefined) return ofPrefix(whole.value.from, sort, words.prefix);
  const bound = (given: unknown, name: string) => sortBound(table, partition.value, sort, given, name, hash);
  return between(bound(words.from, "from"), bound(words.to, "to"), whole.value);
}

type Bound = Result<Position | undefined>;

function boundAt(table: KeyedTable, given: unknown, name: string, hash: Hash): Bound {
  if (given === undefined) return ok(undefined);
  const values = decodeBound(table, given, name);
  return values.ok ? positionOfBound(table, values.value, hash) : values;
}

function sortBound(
  table: KeyedTable,
  partition: KeyValue,
  sort: KeyType,
  given: unknown,
  name: string,
  hash: Hash,
): Bound {
  if (given === undefined) return ok(undefined);
  const value = decodeKeyValue(sort, given, `${name} (a sort key, because partition is given)`);
  return value.ok ? positionOfBound(table, [partition, value.value], hash) : value;
}

function between(from: Bound, to: Bound, whole: PositionRange): Result<PositionRange> {
  if (!from.ok) return from;
  if (!to.ok) return to;
  if (from.value !== undefined && to.value !== undefined && compareBytes(from.value, to.value) > 0)
    return fail(
      "BAD_REQUEST",
      "from comes after to; from is inclusive, to exclusive, in key order also for a reverse scan",
    );
  return ok({ from: from.value ?? whole.from, to: to.value ?? whole.to });
}

function ofPrefix(before: Position, type: KeyType, given: unknown): Result<PositionRange> {
  if (type === "number" || type === "date")
    return fail("BAD_REQUEST", `prefix needs keys that are strings, bytes or tuples, not a ${type}; use from and to`);
  const prefix = decodeKeyValue(type, given, "prefix");
  return prefix.ok ? rangeOfPrefix(before, prefix.value) : prefix;
}
