// Records and reports the node's query statistics. A call is one operation on one fragment.
// Time is derived from work, because an actor has no clock within a step, and a write mostly waits for its log.

import { explainPlan } from "../../src/indexes/explain.js";
import type { Effects, ReplyTo } from "../../src/kernel/effect.js";
import { tableNamed } from "../../src/ledger/lookup.js";
import type { QueryStatistics, ShapeCounters, TableIdentity } from "../../src/load/query-statistics.js";
import type { TenantGroup } from "../../src/load/tenant-group.js";
import { estimatedWork, returnedRows } from "../../src/load/work.js";
import { maxReportedShapes, type PeerAnswer, type PeerRequest, type ShapeReport } from "../../src/protocol/peer.js";
import type { Op, OpResult } from "../../src/query/exec.js";
import { type ShapedOp, shapeOf } from "../../src/query/shape.js";
import type { TableDef } from "../../src/table/table.js";
import type { NodeState } from "./state.js";

/** Records the operations of one part of a request. Watches are left out, because they mostly wait. */
export class QueryRecorder {
  private op: Op | undefined;
  private counters: ShapeCounters | undefined;

  constructor(
    private readonly statistics: QueryStatistics,
    private readonly table: TableIdentity,
    private readonly tenant: TenantGroup,
  ) {}

  /** Call for each slice of a scan, and each wait for the disk. */
  examined(op: Op, work: number, rows: number): void {
    if (op.op !== "changes") this.countersOf(op).addWork(this.tenant, work, rows);
  }

  finished(op: Op, result: OpResult, work: number, serviceMs: number): void {
    if (op.op === "changes") return;
    const counters = this.countersOf(op);
    const found = Number(result.op === "get" && result.row !== undefined);
    if (op.op === "write") counters.addWork(this.tenant, estimatedWork(op), op.steps.length);
    else counters.addWork(this.tenant, work, found);
    counters.rowsReturned += found + returnedRows(result);
    counters.latency.add(serviceMs, 1);
  }

  /** The slices of a scan, and the gets of a batch, share one lookup. */
  private countersOf(op: ShapedOp): ShapeCounters {
    const isSame = op === this.op || (op.op === "get" && this.op?.op === "get");
    if (!isSame || this.counters === undefined) this.counters = this.statistics.of(this.table, shapeOf(op));
    this.op = op;
    return this.counters;
  }
}

export function answerQueries(
  { queries, partitions, power }: NodeState,
  request: Extract<PeerRequest, { kind: "queries" }>,
  from: ReplyTo,
): Effects {
  const msPerWork = 1000 / (power.power.workPerCore ?? power.workPerSecond);
  const chosen = queries.largestFirst().flatMap((counters) => {
    const { id, name } = counters.table;
    const [table] = partitions.flatMap(({ tail }) => tableNamed(tail.view, name) ?? []);
    return table?.id === id && [null, table.valuesOf ?? name].includes(request.table) ? { counters, table } : [];
  });
  const reports = chosen.slice(0, maxReportedShapes).map(({ counters, table }) => reportOf(counters, table, msPerWork));
  if (request.reset) queries.forget(chosen.map(({ counters }) => counters));
  return [{ kind: "reply", to: from, body: { queries: reports } satisfies PeerAnswer }];
}

function reportOf(counters: ShapeCounters, table: TableDef, msPerWork: number): ShapeReport {
  const { shape, work, rowsExamined, rowsReturned, latency, tenants } = counters;
  const usable = (table.indexes ?? []).filter(({ refused }) => refused === undefined);
  return {
    table: table.valuesOf ?? table.name,
    shape: table.valuesOf === undefined ? shape.text : `unique index: ${shape.text}`,
    totalMs: work * msPerWork,
    rowsExamined,
    rowsReturned,
    latency: latency.entries(),
    tenants: [...tenants].map(([tenant, own]) => [tenant, own * msPerWork]),
    suggestedIndex: explainPlan(table, usable, shape.filter, shape.order).suggestedIndex ?? null,
  };
}
