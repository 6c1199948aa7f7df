// What an application holds on to during a fault: a client, a watch cursor, a backup and a continuous backup of one
// table. Afterwards each must give the exact rows. Only a lost log entitles the cluster to reject a cursor or a backup.

import { readCatalog } from "../../../cluster/backup/continuous/catalog.js";
import { coverageOf } from "../../../cluster/backup/continuous/coverage.js";
import type { Client } from "../../../cluster/client/index.js";
import { backUp, expectFeed, expectReadable, expectRestorable } from "./audit.js";
import { splitLast } from "./placement.js";
import { allEnded, times } from "./sequences.js";
import type { Context } from "./testbed.js";
import { dropTable, TrackedTable } from "./tracked-table.js";
import { errorText, ignoring } from "./verdicts.js";

const rowsBefore = 20;
const ledgerRecords = 60;

export class Observers {
  private continuous:
    | { readonly folder: string; readonly verified: TrackedTable["rows"]; readonly atMs: number; kill(): void }
    | undefined;

  private constructor(
    private readonly context: Context,
    private readonly table: TrackedTable,
    private readonly client: Client,
    private readonly backup: string,
  ) {}

  /** Changes the rows and fragments of a range table, and observes the result. */
  static async open(context: Context, table: TrackedTable): Promise<Observers> {
    await table.grow(rowsBefore);
    await table.markFeed();
    const backup = await backUp(table);
    await splitLast(table, "8");
    const client = await context.bed.connect();
    await expectReadable(table, client);
    return new Observers(context, table, client, backup);
  }

  async backUpContinuously(): Promise<void> {
    const { bed, name, rows } = this.table;
    const folder = bed.newFolder("continuous");
    const { ended, kill } = bed.spawn(["backup", "--continuous", "--out", folder, "--tables", name]);
    await Promise.race([this.untilCovered(folder, Date.now()), ended]);
    const atMs = Date.now();
    await this.untilCovered(folder, atMs);
    this.continuous = { folder, verified: new Map(rows), atMs, kill };
  }

  async check(fault: string, losesLog: boolean): Promise<void> {
    const { table, client } = this;
    const { bed } = table;
    const { verdicts } = bed;
    const after = `after ${fault}`;
    await verdicts.check("recovery", `a client that stayed connected, ${after}`, () => expectReadable(table, client));
    if (await verdicts.check("recovery", `new writes ${after}`, () => this.overtake()))
      await Promise.all([
        verdicts.check("recovery", `a new table ${after}`, () => this.useNewTable()),
        verdicts.check("feeds", `an earlier cursor ${after}`, () =>
          expectFeed(table).catch(losesLog ? ignoring("BAD_CURSOR", "TRIMMED") : undefined),
        ),
        verdicts.check("backups", `an incremental backup ${after}`, () => this.expectIncrement(losesLog)),
        this.continuous && verdicts.check("backups", `the continuous backup ${after}`, () => this.expectContinuous()),
      ]);
    this.continuous?.kill();
    await client.close();
  }

  /** Makes the log and the ledger longer than before the fault, so that their lengths do not reveal a rollback. */
  private async overtake(): Promise<void> {
    const { table } = this;
    const { bed } = table;
    for (let perSecond = 1; perSecond <= ledgerRecords; perSecond++)
      await bed.retry(() => bed.request("foreshard.query._cluster.setQuota", { group: "unused", perSecond }));
    await table.grow(3 * rowsBefore);
  }

  private async useNewTable(): Promise<void> {
    const table = await TrackedTable.create(this.context, "new");
    await expectReadable(table);
    const expiresAt = new Date(Date.now() + 30 * 60_000);
    const rows = times(20, (n) => table.rowOfSize(100, { n }));
    await allEnded(
      rows.map((row) =>
        table.write([row], (target, options) => target.put(row.key, row.doc, { ...options, expiresAt })),
      ),
    );
    await expectReadable(table);
    await dropTable(table.bed, table.name);
  }

  private async expectIncrement(losesLog: boolean): Promise<void> {
    const folder = await backUp(this.table, this.backup).catch((error: unknown) => {
      if (!losesLog || !/full backup/.test(errorText(error))) throw error;
      return backUp(this.table);
    });
    await expectRestorable(this.table, folder);
  }

  private async expectContinuous(): Promise<void> {
    if (this.continuous === undefined) return;
    const { folder, verified, atMs } = this.continuous;
    const { bed, name } = this.table;
    const nowMs = Date.now() + 1;
    await this.untilCovered(folder, nowMs);
    await allEnded([
      expectRestorable(this.table, folder, nowMs),
      expectRestorable({ bed, name, rows: verified }, folder, atMs),
    ]);
  }

  private untilCovered(folder: string, atMs: number): Promise<void> {
    return this.table.bed.until(async () => {
      const catalog = await readCatalog(folder);
      if (catalog === undefined) return "the continuous backup has not started";
      const { oldestMs, coveredUntilMs } = coverageOf(catalog);
      const isCovered = coveredUntilMs > Math.max(oldestMs, atMs);
      return isCovered ? undefined : "the continuous backup does not reach the present";
    });
  }
}

export interface FaultContext extends Context {
  /** A range table that the fault may write. */
  readonly table: TrackedTable;
  /** The tables that must be intact afterwards. A fault may add to them. */
  readonly tables: TrackedTable[];
  readonly stallMs: number;
}

/** The interface of a fault in the limits profile. */
export interface Fault {
  /** Whether records may disappear from the log. */
  readonly losesLog?: true;
  /** Whether the cluster stays damaged, so that the next round needs a new one. */
  readonly isPermanent?: true;
  /** Injects the fault and takes the steps that the manual prescribes. The observers date from before the fault. */
  inject(context: FaultContext): Promise<Observers>;
}
