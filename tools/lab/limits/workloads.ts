// The workloads of the limits profile. Each fills its own tables, checks its replies, and returns the tables for the
// checks that apply to all.

import { limits } from "../../../src/base/config/limits.js";
import { pick } from "../workload/scenario.js";
import { type Group, probeBoundary } from "./boundary.js";
import { boundariesOf } from "./catalogue.js";
import { exhaustLogMoves, extendBackupChain } from "./counters.js";
import { changeHotRows, growUniqueValues, indexUnusualFields, queryUnderQuota, splitAtLongKeys } from "./growth.js";
import { fillForQueries } from "./query-limits.js";
import type { Context } from "./testbed.js";
import { type Layout, TrackedTable } from "./tracked-table.js";
import { writeUnicodeRows } from "./unicode-rows.js";

export type Workload = (context: Context) => Promise<readonly TrackedTable[]>;

const rangeLayout: Layout = { partitioning: "range", splitAt: ["8"] };

function boundaries(
  group: Group,
  layouts: readonly Layout[] = [{}],
  fill?: (table: TrackedTable) => Promise<void>,
): Workload {
  return async (context) => {
    const table = await TrackedTable.create(context, group, pick(context.random, layouts));
    await fill?.(table);
    for (const boundary of boundariesOf(group)) await probeBoundary(context, table, boundary);
    return [table];
  };
}

function hashOrRange(layout: Layout = {}): readonly Layout[] {
  return [layout, { ...rangeLayout, ...layout }];
}

export const workloads: Readonly<Record<string, Workload>> = {
  keys: boundaries("keys", hashOrRange({ key: "any" })),
  documents: boundaries("documents", hashOrRange()),
  expiringDocuments: boundaries("documents", hashOrRange({ ttlMs: limits.ttlMs })),
  requests: boundaries("requests"),
  queries: boundaries("queries", hashOrRange(), fillForQueries),
  definitions: boundaries("definitions"),
  text: writeUnicodeRows,
  largeReplies(context) {
    const rowBytes = pick(context.random, [5000, 20_000, limits.documentBytes - 10]);
    const rows = Math.ceil((4 * limits.replyBytes) / rowBytes);
    return changeHotRows(context, { fragments: 2, rows, rowBytes, changes: rows });
  },
  busyFragments: (context) =>
    changeHotRows(context, { fragments: 2, rows: 100, rowBytes: 2000 + context.random.below(1000), changes: 2000 }),
  cachedResults(context) {
    const rowBytes = 3000 + context.random.below(1000);
    const changes = Math.ceil((1.05 * limits.requestResultBytes) / rowBytes);
    return changeHotRows(context, { fragments: 1, rows: 100, rowBytes, changes });
  },
  uniqueValues: growUniqueValues,
  unusualFields: indexUnusualFields,
  rateQuota: queryUnderQuota,
  backupChain: extendBackupChain,
};

/** These affect the whole cluster, so each gets a cluster to itself. */
export const exclusiveWorkloads: Readonly<Record<string, Workload>> = {
  longBounds: (context) => splitAtLongKeys(context).then(() => []),
  logMoves: exhaustLogMoves,
  metadata: boundaries("metadata"),
  tables: (context) => boundaries("tables")(context).then(() => []),
  fragments: (context) => boundaries("fragments")(context).then(() => []),
  requestWindow: (context) =>
    changeHotRows(context, { fragments: 1, rows: 1000, rowBytes: 100, changes: limits.requestWindow - 1 }),
};
