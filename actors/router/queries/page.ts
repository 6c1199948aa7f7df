// What all pages of a scan have in common: their size limits, and the plan that `explain` adds.

import { fault } from "../../../src/base/kernel/fault.js";
import type { FragmentId } from "../../../src/base/names/subjects.js";
import { maxPageBytes } from "../../../src/data/fragment/message-sizes.js";
import { explainPlan, withoutAdvice } from "../../../src/data/indexes/explain.js";
import type { Examined } from "../../../src/data/query/exec.js";
import { withWarnings } from "../../../src/data/query/list-warnings.js";
import type { TableDef } from "../../../src/data/table/table.js";
import type { RouterConfig } from "../config.js";
import type { QueryOf } from "../services.js";
import type { ScanRequest } from "./steps.js";
import { scanTuning } from "./tuning.js";

/**
 * Maximum row bytes in a node's reply or in a page sent over NATS. It leaves room for one more row of the maximum size,
 * and for JSON, which is larger than msgpack.
 */
export const maxReplyBytes = maxPageBytes();

export function pageBytesOf({ reach }: RouterConfig): number {
  return reach === "edge" ? scanTuning.edgePageBytes : maxReplyBytes;
}

export const noRoom = fault("OVERLOADED", "the router's reply buffers are full; try again later", {
  retryAfterMs: 50,
});

/** Whether a page reports `rowsExamined` as its progress. The count includes the rows of all tenants. */
export function countsRows(request: ScanRequest): boolean {
  return request.query.partial === true && !request.pending.isTenant;
}

export type ExaminedByFragment = Map<FragmentId, Examined>;

export function addExamined(all: ExaminedByFragment, fragment: FragmentId, more: Examined | undefined): void {
  if (more === undefined) return;
  const { rows = 0, entries = 0, indexes = [] } = all.get(fragment) ?? {};
  all.set(fragment, {
    rows: rows + more.rows,
    entries: entries + more.entries,
    indexes: [...new Set([...indexes, ...more.indexes])],
  });
}

/** The `plan` field of the reply, if it was requested. */
export function planField(table: TableDef, query: QueryOf<"scan">, all: ExaminedByFragment): { plan?: object } {
  if (query.explain !== true) return {};
  const fragments = [...all]
    .sort(([a], [b]) => a - b)
    .map(([fragment, { rows, entries, indexes }]) => ({ fragment, rowsExamined: rows, entriesRead: entries, indexes }));
  const indexes = [...new Set(fragments.flatMap((one) => one.indexes))];
  const usable = (table.indexes ?? []).filter(({ refused }) => refused === undefined);
  const plan = explainPlan(table, usable, query.filter, query.order);
  const unused = fragments.filter((one) => !one.indexes.some((name) => plan.indexes.includes(name))).length;
  const exception = `; ${unused} of ${fragments.length} fragments did not use it, because it is incomplete there or would not help`;
  const why = plan.indexes.length > 0 && unused > 0 ? plan.why + exception : plan.why;
  const rowsExamined = fragments.reduce((sum, one) => sum + one.rowsExamined, 0);
  const whole = { ...plan, indexes, why, rowsExamined, fragments };
  return { plan: withWarnings(query.warnings?.length ? withoutAdvice(whole) : whole, query.warnings) };
}
