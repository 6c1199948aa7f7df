// Counts a node's operations by table and query shape.
// Memory is bounded: when there are too many shapes, those with the least work are forgotten.

import type { QueryShape } from "../../data/query/shape.js";
import type { TableDef } from "../../data/table/table.js";
import { LatencyHistogram } from "./latency-histogram.js";
import { noTenant, type TenantGroup } from "./tenant-group.js";

export const maxShapes = 1000;
/** Forgetting many at once leaves new shapes time to accumulate work. */
const forgottenShapes = maxShapes / 5;
export const maxTenantsPerShape = 8;

export type TableIdentity = Pick<TableDef, "id" | "name">;

export class ShapeCounters {
  /** In the units of `work.ts`. */
  work = 0;
  rowsExamined = 0;
  rowsReturned = 0;
  runsIntoList = false;
  /** Has one entry for each call. */
  readonly latency = new LatencyHistogram();
  /** Lower bounds on the work of the largest tenants (Misra and Gries, 1982). */
  readonly tenants = new Map<TenantGroup, number>();

  constructor(
    readonly table: TableIdentity,
    readonly shape: QueryShape,
  ) {}

  addWork(tenant: TenantGroup, work: number, rowsExamined: number): void {
    this.work += work;
    this.rowsExamined += rowsExamined;
    if (tenant === noTenant) return;
    const { tenants } = this;
    tenants.set(tenant, (tenants.get(tenant) ?? 0) + work);
    if (tenants.size <= maxTenantsPerShape) return;
    const min = Math.min(...tenants.values());
    for (const [other, amount] of tenants) {
      if (amount > min) tenants.set(other, amount - min);
      else tenants.delete(other);
    }
  }
}

export class QueryStatistics {
  private readonly tables = new Map<string, Map<string, ShapeCounters>>();
  private size = 0;

  /** A table that has replaced one of the same name starts from zero. */
  of({ id, name }: TableIdentity, shape: QueryShape): ShapeCounters {
    const known = this.tables.get(name)?.get(shape.text);
    if (known?.table.id === id) return known;
    if (known === undefined && this.size >= maxShapes) this.forget(this.largestFirst().slice(-forgottenShapes));
    const counters = new ShapeCounters({ id, name }, shape);
    this.tables.set(name, (this.tables.get(name) ?? new Map()).set(shape.text, counters));
    if (known === undefined) this.size++;
    return counters;
  }

  largestFirst(): ShapeCounters[] {
    return [...this.tables.values()].flatMap((shapes) => [...shapes.values()]).sort((a, b) => b.work - a.work);
  }

  forget(all: readonly ShapeCounters[]): void {
    for (const { table, shape } of all) {
      const shapes = this.tables.get(table.name);
      if (shapes?.delete(shape.text) === true) this.size--;
      if (shapes?.size === 0) this.tables.delete(table.name);
    }
  }
}
