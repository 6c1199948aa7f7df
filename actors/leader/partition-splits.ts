// Decides whether a hash table may be split inside a partition.
// Invariant: a partition spans fragments only while the table has the setting, and such a table has no index that a
// single fragment enforces for a partition.

import { supports } from "../../src/base/config/versions.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { TableDef } from "../../src/data/table/table.js";
import { hashBytes } from "../../src/data/table/tenant.js";

type Setting = Result<TableDef["partitionSplits"]>;
type Layout = Pick<TableDef, "partitioning" | "key" | "tenantKey">;

/**
 * The default is on only with a tenant key. Libraries of 0.1 and 0.2 reject a batch that spans fragments, and cannot
 * create such a table.
 */
export function initialPartitionSplits(view: ClusterView, table: Layout, given: boolean | undefined): Setting {
  if (given !== undefined) return chosen(view, table, given);
  const applies = table.partitioning === "hash" && table.key.sort !== undefined && table.tenantKey !== undefined;
  return ok((applies && supports(view, "partitionSplits")) || undefined);
}

export function alteredPartitionSplits(view: ClusterView, table: TableDef, given: boolean | undefined): Setting {
  if (given === undefined) return ok(table.partitionSplits);
  const setting = chosen(view, table, given);
  if (!setting.ok || setting.value === table.partitionSplits) return setting;
  const obstacle = given ? localIndex(table) : splitPartition(view, table);
  return obstacle === undefined ? setting : fail("NOT_POSSIBLE", obstacle);
}

function chosen(view: ClusterView, { partitioning, key }: Layout, isOn: boolean): Setting {
  if (partitioning === "range")
    return isOn ? ok(undefined) : fail("BAD_REQUEST", "a range table can be split at any key; omit partitionSplits");
  if (!isOn) return ok(undefined);
  if (key.sort === undefined)
    return fail("BAD_REQUEST", "without a sort key, a partition is one row and cannot be split; omit partitionSplits");
  return unsupportedByCluster(view, "partitionSplits", "partitionSplits") ?? ok(true);
}

function localIndex({ name, indexes = [] }: TableDef): string | undefined {
  const index = indexes.find(
    ({ unique, values, refused }) => unique === "partition" && values === undefined && refused === undefined,
  );
  return (
    index &&
    `index ${index.name} of table ${name} is unique within a partition and was created for partitions that lie in one fragment; drop the index, alter the table, and create the index again`
  );
}

function splitPartition({ order, fragments, splits }: ClusterView, { id, name }: TableDef): string | undefined {
  const ids = order.get(id) ?? [];
  if (ids.some((fragment) => splits.has(fragment))) return `table ${name} is being split; wait until that is done`;
  const at = ids.findIndex((fragment) => (fragments.get(fragment)?.from.length ?? 0) > hashBytes);
  if (at < 0) return undefined;
  return `table ${name} is split inside a partition; first merge fragments ${ids[at - 1]} and ${ids[at]}`;
}
