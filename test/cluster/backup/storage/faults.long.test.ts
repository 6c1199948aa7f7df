// Several processes write one continuous and one ordinary backup to a faulty bucket, and are stopped, frozen and killed.
// Whatever a backup has reported must be restorable, also after the last delayed request has arrived.
// BACKUP_SEEDS=FIRST-LAST chooses the seeds. With an even one, the tables are copied as checkpoints.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { shardTuning } from "../../../../actors/shard/tuning.js";
import { readCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { type Coverage, coverageOf } from "../../../../cluster/backup/continuous/coverage.js";
import { runWithStandby } from "../../../../cluster/backup/continuous/standby.js";
import { isOtherWriter } from "../../../../cluster/backup/faults.js";
import { checkClusterFiles } from "../../../../cluster/backup/restore-cluster.js";
import { openSnapshot } from "../../../../cluster/backup/snapshot.js";
import { takeBackup } from "../../../../cluster/backup/take.js";
import { loadHash } from "../../../../cluster/platform/hash.js";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { type Site, simulate } from "../simulated.js";
import { SimulatedFiles } from "../simulated-files.js";
import { FaultyBucket } from "./faulty-bucket.js";
import { MemoryBucket } from "./memory-bucket.js";

const [first = 1, last = first] = (process.env.BACKUP_SEEDS ?? "1-8").split("-").map(Number);
const tables = ["a", "b"];
const faultsMs = 120_000;
const recoveryMs = 120_000;
/** How far the time that a node gives a write can differ from the leader's. */
const skewMs = { behind: 20, ahead: shardTuning.clock.maxLeadMs + 20 };
const key = "0123456789abcdef0123456789abcdef";

interface Write {
  readonly sentMs: number;
  ackMs: number;
  /** All rows after the write. */
  readonly state: string;
}

function textOf(rows: ReadonlyMap<string, number>): string {
  return [...rows].sort().join(" ");
}

class Run {
  restores = 0;
  private readonly writes: Write[] = [{ sentMs: 0, ackMs: 0, state: "" }];
  private readonly errors: unknown[] = [];
  private readonly retentionMs: number;
  private reported: Coverage | undefined;
  private isOver = false;
  private processes = 0;

  constructor(
    private readonly site: Site,
    private readonly faults: FaultyBucket,
    private readonly random: Random,
  ) {
    this.retentionMs = random.next() < 0.5 ? 20_000 : 3_600_000;
  }

  async run(): Promise<void> {
    const { site, faults } = this;
    site.db.cluster.publications = async () => [];
    for (const name of tables) await site.db.admin.createTable({ name, fragments: 1 });
    const end = new AbortController();
    const services = [1, 2, 3].map(() => this.keepBackingUp(end.signal));
    const [writing, ordinary] = [this.keepWriting(), this.backUpOnce()];
    for (const endMs = performance.now() + faultsMs; performance.now() < endMs; await sleep(10_000)) await this.check();
    [this.isOver, faults.isCalm] = [true, true];
    await writing;
    for (const [nowMs, endMs] = [this.site.nowMs(), performance.now() + recoveryMs]; ; await sleep(1000)) {
      if ((this.reported?.coveredUntilMs ?? 0) > nowMs) break;
      assert.deepEqual(this.errors, []);
      assert.ok(performance.now() < endMs, "the backup catches up once the faults have ended");
    }
    const moment = await ordinary;
    end.abort();
    await Promise.all(services);
    await faults.settle();
    await this.check();
    await this.assertRestores("s3://reader/once", undefined, moment);
  }

  private async keepWriting(): Promise<void> {
    const { site, random } = this;
    const rows = new Map<string, number>();
    for (let n = 1; !this.isOver; n++, await sleep(1500 * random.next())) {
      const [key, isDelete] = [`k${Math.floor(20 * random.next())}`, random.next() < 0.2];
      // Large rows make files of several segments.
      const doc = { n, text: "x".repeat(random.next() < 0.1 ? 50_000 : 0) };
      const chosen = random.next() < 0.3 ? tables : [random.next() < 0.5 ? "a" : "b"];
      for (const table of chosen) isDelete ? rows.delete(`${table}/${key}`) : rows.set(`${table}/${key}`, n);
      const write = { sentMs: this.site.nowMs(), ackMs: Number.POSITIVE_INFINITY, state: textOf(rows) };
      this.writes.push(write);
      await site.db.transact(
        chosen.map((table) => (isDelete ? { op: "delete", table, key } : { op: "put", table, key, doc })),
      );
      write.ackMs = this.site.nowMs();
      if (random.next() < 0.05) site.loginsRevision = `revision ${n}`;
    }
  }

  /** One machine, whose process is stopped or killed now and then. */
  private async keepBackingUp(end: AbortSignal): Promise<void> {
    const { site, faults, random, retentionMs } = this;
    while (!end.aborted) {
      const [name, stop] = [`process${++this.processes}`, new AbortController()];
      const signal = AbortSignal.any([stop.signal, end]);
      const options = { folder: `s3://${name}/shop`, tables: undefined, retentionMs, rateBytes: 2 ** 30, signal };
      const running = runWithStandby(site.db, { ...options, onCovered: (coverage) => this.onReport(coverage) }).catch(
        (error: unknown) => this.errors.push(error),
      );
      await Promise.race([running, sleep(5000 + 50_000 * random.next())]);
      if (this.isOver) return void (await running);
      stop.abort();
      if (random.next() < 0.3) faults.kill(name);
      else await running;
    }
  }

  private onReport(coverage: Coverage): void {
    const { reported = coverage } = this;
    if (coverage.gaps.length > 0) this.errors.push("the backup has a gap");
    if (this.retentionMs > faultsMs && coverage.oldestMs !== reported.oldestMs)
      this.errors.push("the backup has given up times within its retention period");
    if (coverage.coveredUntilMs >= reported.coveredUntilMs) this.reported = coverage;
  }

  /** An impatient operator resumes the backup while earlier runs may be alive. Returns the period of its cut. */
  private async backUpOnce(): Promise<readonly [number, number]> {
    const runs: Promise<unknown>[] = [];
    await sleep(20_000);
    const fromMs = this.site.nowMs();
    let toMs: number | undefined;
    while (toMs === undefined && this.errors.length === 0) {
      const options = { folder: `s3://process${++this.processes}/once`, tables: undefined, since: undefined };
      const run = takeBackup(this.site.db, {
        ...options,
        resumes: true,
        rateBytes: 2 ** 30,
        stepBytes: 500,
        onProgress() {},
      }).then(
        () => {
          toMs ??= this.site.nowMs();
        },
        (error: unknown) => isOtherWriter(error) || /is not empty/.test(String(error)) || this.errors.push(error),
      );
      runs.push(run);
      await Promise.race([run, sleep(this.isOver ? recoveryMs : 15_000 * this.random.next())]);
      await sleep(100);
    }
    await Promise.all(runs);
    return [fromMs, toMs ?? fromMs];
  }

  private async check(): Promise<void> {
    assert.deepEqual(this.errors, []);
    const { reported } = this;
    const folder = "s3://reader/shop";
    const catalog = await readCatalog(folder);
    if (reported === undefined) return;
    const { oldestMs, coveredUntilMs } = coverageOf(catalog ?? assert.fail("the catalog is lost"));
    assert.ok(coveredUntilMs >= reported.coveredUntilMs, "the catalog covers what was reported");
    const earlierMs = Math.round(oldestMs + (coveredUntilMs - oldestMs) * this.random.next());
    for (const atMs of [Math.max(oldestMs, reported.coveredUntilMs), earlierMs])
      await this.assertRestores(folder, atMs, [atMs, atMs]);
  }

  /** The rows include every write acknowledged before `fromMs`, and none sent after `toMs`. */
  private async assertRestores(folder: string, atMs: number | undefined, [fromMs, toMs]: readonly [number, number]) {
    const rows = new Map<string, number>();
    for (const table of (await openSnapshot({ folder, atMs, tables }, await loadHash())).tables)
      for await (const block of table.contents())
        for (const { key, doc } of block) rows.set(`${table.entry.name}/${key}`, Object(doc).n);
    await checkClusterFiles(folder);
    const acknowledged = this.writes.findLastIndex(({ ackMs }) => ackMs < fromMs - skewMs.ahead);
    const valid = this.writes.slice(acknowledged).filter(({ sentMs }) => sentMs <= toMs + skewMs.behind);
    if (!valid.some(({ state }) => state === textOf(rows))) assert.equal(textOf(rows), valid[0]?.state);
    this.restores++;
  }
}

describe("backups in a faulty bucket", () => {
  const totals = new Map<string, number>();
  after(() => process.env.BACKUP_SEEDS !== undefined && console.log("\n ", [...totals].sort().join(" ")));

  for (let seed = first; seed <= last; seed++)
    it(`restore every write up to the reported time (BACKUP_SEEDS=${seed})`, () => {
      const random = seededRandom(seed);
      const bucket = Object.assign(new MemoryBucket(), { pageKeys: 10 });
      if (seed % 5 === 0) bucket.quirk = "unquotedTags";
      const faults = new FaultyBucket(bucket, random.fork("storage"));
      const movesFiles = seed % 2 === 0;
      const test = async (site: Site): Promise<void> => {
        const [run, files] = [new Run(site, faults, random.fork("workload")), new SimulatedFiles(site)];
        await (movesFiles ? files.during(() => run.run()) : run.run());
        assert.ok(run.restores >= 3 && faults.counts.size > 0);
        assert.equal(files.counts.read > 0, movesFiles);
        for (const [name, count] of [...faults.counts, ...Object.entries({ restores: run.restores, ...files.counts })])
          totals.set(name, (totals.get(name) ?? 0) + count);
      };
      return bucket.during(() => simulate(test, { movesFiles }, seed), seed % 3 === 0 ? key : undefined);
    });
});
