// The columns in which the command line and the dashboard show query statistics.

import type { QueryShapeInfo } from "../../client/index.js";

export const queryHeads = ["total ms", "calls", "p99 ms", "examined", "returned", "table", "tenant", "query"] as const;

export function queryCells(query: QueryShapeInfo): string[] {
  const { totalMs, calls, p99Ms, rowsExamined, rowsReturned, table, tenant, tenantShare = 0, shape } = query;
  return [
    ...[totalMs.toFixed(1), String(calls), p99Ms.toFixed(1), String(rowsExamined), String(rowsReturned), table],
    tenant === undefined ? "" : `${tenant} (${Math.round(100 * tenantShare)} %)`,
    shape,
  ];
}
