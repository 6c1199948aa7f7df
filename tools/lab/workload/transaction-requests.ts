// Draws the requests that use range conditions, a function's own writes, and `updateFirst`, and describes their results
// to the reference model.

import { setTimeout as sleep } from "node:timers/promises";
import type { Row, ScanOptions, Transaction } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Doc, Filter, Read, Step } from "./model.js";
import { collect, type Run, readOf, readsOfScan } from "./run.js";
import { keyText, pick, type Tenant, type TestTable } from "./scenario.js";
import type { StepSource } from "./steps.js";

export interface Drawing {
  readonly run: Run;
  readonly random: Random;
  readonly tenant: Tenant;
  readonly source: StepSource;
}

/** One run of a function. It fills `reads` and `steps` as it goes, so that they also describe a run that throws. */
export interface FunctionRun {
  readonly tx: Transaction;
  readonly reads: Read[];
  readonly steps: Step[];
  write(step: Step): Promise<unknown>;
}

/** Scans, pauses, and writes. Two concurrent runs that both miss the other's write cannot be ordered. */
export async function scanAndWrite(drawing: Drawing, table: TestTable, run: FunctionRun): Promise<void> {
  const { random, tenant, source } = drawing;
  await scan(drawing, table, random.next() < 0.5 ? { tenant: tenant.name } : source.filter(), run);
  if (random.next() < 0.5) await sleep(random.next() ** 2 * drawing.run.env.thinkMs);
  await run.write(source.step(table, pick(random, ["put", "put", "delete"] as const)));
}

/** Alternates writes with reads, mostly of the rows that were just written. */
export async function writeAndRead(drawing: Drawing, tables: readonly TestTable[], run: FunctionRun): Promise<void> {
  const { random, tenant, source } = drawing;
  let key = pick(random, tenant.keys);
  for (let left = 1 + random.below(3); left > 0; left--) {
    const table = pick(random, tables);
    if (random.next() < 0.5) key = pick(random, tenant.keys);
    await run.write(source.step(table, undefined, key));
    if (random.next() < 0.4) await scan(drawing, table, source.filter(), run);
    else {
      const keys = [key, pick(random, tenant.keys)];
      const rows = await run.tx.table(table.name).getMany(keys.map((one) => table.key(one)));
      run.reads.push(...keys.map((one, at) => ({ ...readOf(table.id, one, rows[at]), afterSteps: run.steps.length })));
    }
  }
}

async function scan({ run, random, tenant }: Drawing, table: TestTable, filter: Filter, own: FunctionRun) {
  const order = pick<ScanOptions>(random, [{}, {}, { reverse: true }, { orderBy: { field: "n", direction: "desc" } }]);
  const rows = await collect(own.tx.table(table.name).scan({ filter, limit: pick(random, [2, 1000]), ...order }));
  const keys = rows.map(({ key }) => keyText(key));
  // By a field, a row can be met twice if it changes between two pages. That run is then repeated.
  const isDistinct = order.orderBy !== undefined || new Set(keys).size === keys.length;
  run.expect("model", isDistinct, () => `a function's scan repeated keys: ${keys}`);
  const afterSteps = own.steps.length;
  own.reads.push(...readsOfScan(tenant, table.id, rows, filter).map((read) => ({ ...read, afterSteps })));
}

export class FirstUpdate {
  readonly filter: Filter;
  readonly patch: Doc;

  constructor(
    private readonly drawing: Drawing,
    private readonly table: TestTable,
  ) {
    this.filter = drawing.source.filter();
    this.patch = { ...drawing.source.identity(), flag: drawing.random.next() < 0.3 };
  }

  stepAt(key: string): Step {
    return { table: this.table.id, key, op: "update", doc: this.patch, if: this.filter };
  }

  readOf(row: Row<Doc>): Read {
    return { ...readOf(this.table.id, keyText(row.key), row), afterSteps: 1 };
  }

  /** The rows that cannot have matched. Earlier rows may have been skipped as locked, unless the caller is alone. */
  unmatched(row: Row<Doc> | null, isAlone: boolean): Read[] {
    const { table, filter } = this;
    const isOrdered = isAlone && table.definition.partitioning === "range";
    const reads = readsOfScan(this.drawing.tenant, table.id, [], filter);
    return reads.filter(({ key }) => row === null || (isOrdered && key < keyText(row.key)));
  }
}
