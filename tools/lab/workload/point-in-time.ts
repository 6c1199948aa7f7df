// Runs a continuous backup with interruptions, and compares its state at random times with the history.

import { setTimeout as sleep } from "node:timers/promises";
import { type Catalog, readCatalog } from "../../../cluster/backup/continuous/catalog.js";
import { coverageOf, spansWithoutCopy } from "../../../cluster/backup/continuous/coverage.js";
import { pendingIn } from "../../../cluster/backup/continuous/recorder.js";
import { readRecords } from "../../../cluster/backup/record-file.js";
import { openSnapshot } from "../../../cluster/backup/snapshot.js";
import type { Row } from "../../../cluster/client/index.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { isRestorable } from "../../../src/control/ledger/backup-reports.js";
import { checkAtomicity } from "./backups.js";
import type { Doc, Interval } from "./model.js";
import { asFault, type Run, readsOfScan } from "./run.js";
import { droppedTable, pick, type Tenant, type TestTable } from "./scenario.js";

const name = "continuous";
/** Every sampled time is checked for partial transactions. The first few also enter the model. */
const samples = 12;
const modelledSamples = 3;
/** How far the time of a log record may be ahead of the cluster's clock. */
const leadMs = 100;
/** Much shorter than the outage after which the backup leaves a table behind. */
const probeMs = 2000;

interface SavedTable {
  readonly name: string;
  readonly id: string;
}

export class PointInTime {
  /** When each incarnation of a table is known to have existed. */
  private readonly lives = new Map<string, { readonly name: string; readonly startMs: number; endMs: number }>();
  private readonly warnings: string[] = [];

  constructor(private readonly run: Run) {}

  async recordWithInterruptions(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("pitr");
    const tables = run.tables.map((table) => table.name);
    do {
      const startMs = run.now();
      const backup = run.env.backUpContinuously(name, this.warnings);
      const untilMs = startMs + random.next() * 8 * run.env.operatorMs;
      while (run.now() < untilMs && (await run.pause(random, 100))) this.noteTables();
      await backup.stop(random.next() < 0.5).catch((error: unknown) => this.failed(startMs, error));
      run.overlaps.record("pitr", tables, run.since(startMs));
    } while (await run.pause(random, run.env.operatorMs / 2));
  }

  /** Counts the rows at intervals, which reaches the fragments that no caller uses. */
  async probe(table: TestTable): Promise<void> {
    const { run } = this;
    const query = { aggregates: [{ fn: "count" }], deadlineMs: probeMs } as const;
    for (; run.now() < run.healthySinceMs; await sleep(probeMs)) {
      const startMs = run.now();
      const counting = run.db.table(table.name).aggregate(query);
      await counting.catch((error: unknown) => run.outages.record([table], asFault(error).code, run.since(startMs)));
    }
  }

  /** Call when the cluster is healthy and the callers have stopped. */
  async check(): Promise<void> {
    const { run } = this;
    const all = await this.catchUp();
    const catalog = { ...all, spans: all.spans.filter(({ table }) => run.env.loadedTables?.test(table) !== true) };
    const random = run.random.fork("restore times");
    const times = await this.sampleTimes(catalog);
    const { gaps } = coverageOf(catalog);
    this.checkGaps(catalog);
    for (let sample = 0; sample < samples; sample++) {
      const atMs = sample === 1 ? catalog.coveredMs : pick(random, times);
      if (gaps.some(({ fromMs, toMs }) => fromMs < atMs && atMs <= toMs)) continue;
      const tables = this.tablesAt(atMs, catalog);
      const rows = sample === 0 ? await this.restore(tables, atMs) : await this.read(tables, atMs);
      for (const tenant of run.tenants) {
        const reads = tables.flatMap(({ id }, at) => readsOfScan(tenant, id, rows[at] ?? []));
        const label = `backup as of ${((atMs % 1e6) / 1000).toFixed(3)}`;
        checkAtomicity(run, label, tenant, reads);
        if (sample < modelledSamples)
          run.recordEach(tenant, reads, { label, ...this.intervalOf(tenant, atMs), restoredMs: run.now() });
      }
    }
    await run.retry(() => run.db.admin.reportBackup({ name: catalog.name, remove: true }));
  }

  /** A table that was unavailable for long has a gap if it took part in transactions meanwhile. No other gap is valid. */
  private checkGaps(catalog: Catalog): void {
    const { run } = this;
    const { skewMs, losesLog } = run.env;
    const spans = catalog.spans.map((span) => ({
      ...span,
      gaps: span.gaps?.filter(
        ({ fromMs, toMs }) => !run.outages.explains(span.table, { startMs: fromMs - skewMs, endMs: toMs + skewMs }),
      ),
    }));
    const { gaps } = coverageOf({ ...catalog, spans });
    run.expect("backups", gaps.length === 0 || losesLog, () =>
      [`the backup has gaps that no outage explains: ${JSON.stringify(gaps)}`, ...this.warnings].join("\n"),
    );
  }

  private failed(startMs: number, error: unknown): void {
    const { run } = this;
    run.expect("backups", startMs < run.healthySinceMs, () => `the continuous backup failed: ${error}`, 0);
  }

  private noteTables(): void {
    const nowMs = this.run.now();
    for (const { name, id, isOpen } of this.run.tables)
      if (isOpen) this.lives.set(id, { name, startMs: this.lives.get(id)?.startMs ?? nowMs, endMs: nowMs });
  }

  /** Runs the backup until it covers the present. */
  private async catchUp(): Promise<Catalog> {
    const { run } = this;
    const goalMs = run.now() + run.env.skewMs + leadMs;
    const backup = run.env.backUpContinuously(name, this.warnings);
    try {
      for (; run.now() < goalMs + 60_000; await sleep(500)) {
        const catalog = await readCatalog(run.env.backupFolder(name));
        if (catalog === undefined) continue;
        const coverage = coverageOf(catalog);
        if (isRestorable(coverage) && coverage.coveredUntilMs >= goalMs) return catalog;
      }
      throw new Error(`the continuous backup did not catch up: ${await this.describeLag(goalMs)}`);
    } finally {
      await backup.stop(false);
    }
  }

  private async describeLag(goalMs: number): Promise<string> {
    const { run } = this;
    const catalog = await readCatalog(run.env.backupFolder(name));
    if (catalog === undefined) return "it has no catalog";
    const pending = pendingIn(catalog);
    return JSON.stringify({
      behindMs: goalMs - catalog.coveredMs,
      lastPassBehindMs: goalMs - (pending?.passMs ?? 0),
      withoutCopy: spansWithoutCopy(catalog).map(({ table }) => table),
      lockedSources: pending?.locks.map(([, { source }]) => source),
      sources: catalog.positions.map(({ source, name }) => `${source} ${name}`),
      reports: await run.db.cluster.backups().catch(String),
    });
  }

  /** The times directly after recorded changes, at which a transaction is most likely to be cut. */
  private async sampleTimes(catalog: Catalog): Promise<number[]> {
    const { oldestMs } = coverageOf(catalog);
    const times = new Set([oldestMs, catalog.coveredMs]);
    for (const file of catalog.spans.flatMap(({ changes }) => changes))
      for await (const block of readRecords(this.run.env.backupFolder(name), file, true))
        for (const { timeMs = 0 } of block) if (timeMs >= oldestMs) times.add(timeMs + 1);
    return [...times];
  }

  /** The dropped table is included if it certainly existed, and the backup has read it that far. */
  private tablesAt(atMs: number, { spans }: Catalog): SavedTable[] {
    const marginMs = this.run.env.skewMs + leadMs;
    const isRead = spans.some(
      ({ table, bases, end }) =>
        table === droppedTable && (bases[0]?.fromMs ?? atMs) < atMs && atMs <= (end?.coveredMs ?? atMs),
    );
    const dropped = [...this.lives]
      .filter(
        ([, life]) => life.name === droppedTable && life.startMs + marginMs < atMs && atMs < life.endMs - marginMs,
      )
      .map(([id]) => ({ name: droppedTable, id }));
    return [...this.run.tables.filter((table) => table.name !== droppedTable), ...(isRead ? dropped : [])];
  }

  /** A write that was in progress at `atMs` may be included, although reads saw it only later. */
  private intervalOf({ history }: Tenant, atMs: number): Interval {
    const { run } = this;
    const marginMs = run.env.skewMs + leadMs;
    const begun = history.filter(({ steps, startMs }) => steps.length > 0 && startMs <= atMs + marginMs);
    const endMs = Math.max(atMs + marginMs, ...begun.map((write) => Math.min(write.endMs, run.now())));
    return { startMs: atMs - marginMs, endMs };
  }

  private async read(tables: readonly SavedTable[], atMs: number): Promise<Row<Doc>[][]> {
    const folder = this.run.env.backupFolder(name);
    const snapshot = await openSnapshot({ folder, atMs, tables: tables.map((table) => table.name) }, await loadHash());
    const all: Row<Doc>[][] = [];
    for (const table of tables) {
      const rows: Row<object>[] = [];
      for await (const block of snapshot.tables.find(({ entry }) => entry.name === table.name)?.contents() ?? [])
        rows.push(...block);
      all.push(rows.filter(({ expiresAt }) => (expiresAt?.getTime() ?? atMs) >= atMs) as Row<Doc>[]);
    }
    return all;
  }

  private async restore(tables: readonly SavedTable[], atMs: number): Promise<Row<Doc>[][]> {
    const { run } = this;
    const copies = new Map(tables.map((table) => [table.name, `${table.name}-past`]));
    await run.env.restore(name, copies, atMs);
    const rows = await Promise.all([...copies.values()].map((copy) => run.scan(copy)));
    for (const copy of copies.values()) await run.administer(() => run.db.admin.dropTable(copy), "UNKNOWN_TABLE");
    return rows;
  }
}
