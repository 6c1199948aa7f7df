// Takes full and incremental backups under load and restores them. Restored rows enter the history as reads that were
// made during the backup.

import { type Interval, type Read, rowId, stampOf } from "./model.js";
import { describeOperation, type Run, readsOfScan } from "./run.js";
import { droppedTable, pick, type Tenant } from "./scenario.js";

interface Backup extends Interval {
  readonly name: string;
  readonly tables: readonly { readonly name: string; readonly id: string }[];
}

export class Backups {
  private readonly taken: Backup[] = [];
  private names = 0;

  constructor(private readonly run: Run) {}

  async takeRepeatedly(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("backup");
    while (await run.pause(random, run.env.operatorMs * 1.5)) {
      const backup = await this.take(random.next() < 0.7, random.next() < 0.3);
      if (backup !== undefined && run.now() >= run.healthySinceMs && random.next() < 0.2) await this.restore(backup);
    }
  }

  /** Restores one backup that was taken under load, and the end of the incremental chain. */
  async finish(): Promise<void> {
    if (this.taken.length > 0) await this.restore(pick(this.run.random, this.taken));
    const last = await this.take(!this.run.env.losesLog, false);
    if (last !== undefined) await this.restore(last);
  }

  private async take(isIncremental: boolean, includesDropped: boolean): Promise<Backup | undefined> {
    const { run } = this;
    const name = `backup${++this.names}`;
    const tables = run.tables.filter((table) => table.name !== droppedTable || (includesDropped && table.isOpen));
    const names = tables.map((table) => table.name);
    const since = isIncremental ? this.taken.at(-1)?.name : undefined;
    const startMs = run.now();
    return run.using(tables, async () => {
      try {
        await run.env.backup(name, names, since);
      } catch (error) {
        const isDisturbed = startMs < run.healthySinceMs || tables.some(({ isOpen }) => !isOpen);
        const isExpected = isDisturbed || (since !== undefined && run.env.losesLog);
        run.expect("backups", isExpected, () => `${name}${since ? ` since ${since}` : ""} failed: ${error}`, 0);
        return undefined;
      }
      const backup = { name, tables: tables.map(({ name, id }) => ({ name, id })), ...run.since(startMs) };
      run.overlaps.record("backup", names, backup);
      run.env.log(() => `took ${name} since ${since}`);
      this.taken.push(backup);
      return backup;
    });
  }

  private async restore({ name, tables, startMs, endMs }: Backup): Promise<void> {
    const { run } = this;
    const suffix = `-copy${++this.names}`;
    try {
      await run.env.restore(name, new Map(tables.map((table) => [table.name, table.name + suffix])));
      const rows = await Promise.all(tables.map((table) => run.scan(table.name + suffix)));
      for (const tenant of run.tenants) {
        const reads = tables.flatMap(({ id }, at) => readsOfScan(tenant, id, rows[at] ?? []));
        run.recordEach(tenant, reads, { label: `restore of ${name}`, startMs, endMs, restoredMs: run.now() });
        checkAtomicity(run, name, tenant, reads);
      }
    } catch (error) {
      run.expect("backups", false, () => `the restore of ${name} failed: ${error}`);
    }
    for (const table of tables)
      await run.administer(() => run.db.admin.dropTable(table.name + suffix), "UNKNOWN_TABLE");
  }
}

/** Checks that a backup containing one write of a transaction has no older version of the transaction's other rows. */
export function checkAtomicity(
  run: Pick<Run, "expect">,
  name: string,
  { history }: Pick<Tenant, "history">,
  reads: readonly Read[],
): void {
  // An `updateFirst` with an unknown outcome is recorded once for each row that it may have chosen, with the same stamp.
  const writers = new Map(
    history.flatMap((write) => write.steps.map((step) => [`${rowId(step)} ${stampOf(step)}`, write] as const)),
  );
  const restored = new Map(
    reads.map((read) => [rowId(read), read.row && writers.get(`${rowId(read)} ${read.row.doc.stamp}`)]),
  );
  const torn = [...new Set(restored.values())].find((write) =>
    write?.steps.some((step) => step.op !== "check" && (restored.get(rowId(step)) ?? write).endMs < write.startMs),
  );
  run.expect("backups", !torn, () => `${name} has a part of ${torn && describeOperation(torn)}`);
}
