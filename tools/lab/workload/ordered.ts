// The part of the combined workload for ordered queries. Besides running a table of its own, it reads ordered pages of
// the rows that the callers are writing, and adds what each page says about them to the tenant's history.

import type { Row } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Doc, Read } from "./model.js";
import { compareDocs, type OrderBy } from "./order-model.js";
import { OrderedTable } from "./ordered-table.js";
import { asFault, type Run, readsOfScan } from "./run.js";
import { droppedTable, keyText, pick } from "./scenario.js";

const deadlineMs = 20_000;

export class OrderedQueries {
  private readonly table: OrderedTable;

  constructor(private readonly run: Run) {
    this.table = new OrderedTable(run);
  }

  async drive(): Promise<void> {
    await Promise.all([this.table.drive(), this.readRepeatedly()]);
  }

  checkAtRest(): Promise<void> {
    return this.table.checkAtRest();
  }

  private async readRepeatedly(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("ordered reads");
    while (await run.pause(random, run.env.thinkMs * 2)) {
      const startMs = run.now();
      await this.readPage(random).catch((error: unknown) => {
        const { code, retry } = asFault(error);
        // During faults, a router may not know yet that the cluster version was raised.
        const isTemporary = retry !== "no" || code === "NOT_POSSIBLE";
        if (!isTemporary || (startMs >= run.healthySinceMs && code !== "OVERLOADED")) throw error;
      });
    }
  }

  private async readPage(random: Random): Promise<void> {
    const { run } = this;
    const tenant = pick(
      random,
      run.tenants.filter(({ isBulk }) => !isBulk),
    );
    const table = pick(
      random,
      run.tables.filter(({ name }) => name !== droppedTable),
    );
    const orderBy: OrderBy = { field: "n", direction: pick(random, ["asc", "desc"] as const) };
    const filter = { tenant: tenant.name };
    const startMs = run.now();
    const limit = pick(random, [1, 3, 100]);
    const { rows, cursor } = await run.db.table(table.name).page({ filter, orderBy, limit, deadlineMs });
    const label = `page by n ${orderBy.direction}`;
    const keys = rows.map(({ key }) => keyText(key));
    const isSorted = rows.every(({ doc }, at) => compareDocs(rows[at - 1]?.doc ?? doc, doc, orderBy) <= 0);
    const isDistinct = new Set(keys.filter((key) => tenant.keys.includes(key))).size === keys.length;
    run.expect("ordered", isSorted && isDistinct, () => `${label} of ${table.id} returned ${JSON.stringify(rows)}`);
    const all = readsOfScan(tenant, table.id, rows, filter);
    const reads = cursor === null ? all : upTo(rows.at(-1), all, orderBy, random.below(5));
    run.recordEach(tenant, reads, { label, ...run.since(startMs) });
    run.overlaps.record("ordered", [table.name], run.since(startMs));
  }
}

/** Of the rows that a partial page omits, it says only that none has a value `n` that sorts before its last row. */
function upTo(last: Row<Doc> | undefined, reads: readonly Read[], orderBy: OrderBy, n: number): Read[] {
  const isPassed = last !== undefined && compareDocs({ n }, last.doc, orderBy) < 0;
  return reads.flatMap((read) => (read.row !== null ? [read] : isPassed ? [{ ...read, filter: { n } }] : []));
}
