// Adds the operations of one part of a request to the query statistics. A call is one operation on one fragment.

import type { Op, OpResult } from "../../data/query/exec.js";
import { type ShapedOp, shapeOf } from "../../data/query/shape.js";
import type { QueryStatistics, ShapeCounters, TableIdentity } from "./query-statistics.js";
import type { TenantGroup } from "./tenant-group.js";
import { estimatedWork, returnedRows } from "./work.js";

/** Watches are left out, because they mostly wait. */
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

  /** The filter has treated a list as a single value. */
  ranIntoList(op: Op): void {
    if (op.op !== "changes") this.countersOf(op).runsIntoList = true;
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
