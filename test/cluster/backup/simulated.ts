// Runs the backup commands against a simulated cluster, in virtual time.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { runContinuousBackup } from "../../../cluster/backup/continuous/run.js";
import { openSnapshot } from "../../../cluster/backup/snapshot.js";
import { type Client, FaultError, type SavedLogins } from "../../../cluster/client/index.js";
import { backupChecks } from "../../../cluster/monitoring/health/backups.js";
import { loadHash } from "../../../cluster/platform/hash.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import { realCast } from "../../sim/actors.js";
import type { Shape } from "../../sim/cast.js";
import { Sessions } from "../../sim/combined/sessions.js";
import { VirtualTime } from "../../sim/combined/virtual-time.js";
import { profileOf } from "../../sim/profile.js";
import { Trace } from "../../sim/trace.js";
import { World } from "../../sim/world.js";

const shape: Shape = {
  ...{ nodes: 1, routers: 1, control: 1, partitions: 1, logGroups: 2, timing: defaultTiming },
  ...{ copyBounds: profileOf(1).copy, snapshotEvery: 50, logRetainBytes: 1e7, logTailKept: 1000 },
  ...{ routerRequests: 60, ceilingQps: undefined },
};

export async function simulate(
  test: (site: Site) => Promise<void>,
  changes: Partial<Shape> = {},
  seed = 1,
): Promise<void> {
  const hash = await loadHash();
  const world = new World({
    seed,
    shape: { ...shape, ...changes },
    cast: realCast(hash),
    trace: new Trace(undefined),
  });
  const time = new VirtualTime(world.clock, world.random.fork("process"));
  const root = mkdtempSync(join(tmpdir(), "foreshard-backup-"));
  const main = async (): Promise<void> => {
    world.open();
    await sleep(4000);
    const site = new Site(world, new Sessions(world, time, hash).library().client, root);
    await test(site).finally(() => site.stopBackup());
  };
  try {
    await time.run(main, 600_000, () => world.thrown.length > 0);
    assert.deepEqual(world.thrown, []);
  } finally {
    rmSync(root, { recursive: true, force: true });
  }
}

export class Site {
  readonly warnings: string[] = [];
  readonly folder: string;
  /** Stands in for the supervisor, which is not simulated. Undefined: it does not answer. */
  loginsRevision: string | undefined = "first";
  private stop = new AbortController();
  private running: Promise<unknown> | undefined;

  constructor(
    readonly world: World,
    readonly db: Client,
    readonly root: string,
  ) {
    this.folder = join(root, "continuous");
    const planning = db.admin.planning.bind(db.admin);
    const noHistory = { rollups: [], position: { created: "", seq: 0 }, more: false };
    db.admin.planning = async (op, body) => (op === "exportLoadHistory" ? noHistory : planning(op, body));
    db.admin.exportLogins = async (options) => {
      const revision = this.loginsRevision;
      if (revision === undefined) throw new FaultError({ code: "UNAVAILABLE", message: "no supervisor" });
      return revision === options?.unless ? undefined : ({ revision } as SavedLogins);
    };
  }

  async startBackup(tables?: readonly string[], retentionMs = 1_800_000): Promise<void> {
    this.stop = new AbortController();
    const options = { folder: this.folder, tables, retentionMs, rateBytes: 2 ** 30, signal: this.stop.signal };
    this.running = runContinuousBackup(this.db, { ...options, onWarning: (text) => this.warnings.push(text) });
    await Promise.race([this.running, sleep(3000)]);
  }

  async stopBackup(): Promise<void> {
    this.stop.abort();
    await this.running;
  }

  /** The leader's wall clock. */
  nowMs(): number {
    return this.world.seatsOf("control")[0]?.clock.wallMs() ?? 0;
  }

  /** Writes a row, and returns a time between that write and the next. */
  async put(table: string, key: string): Promise<number> {
    await this.db.table(table).put(key, {});
    await sleep(200);
    return sleep(200, this.nowMs());
  }

  async keysAt(table: string, atMs?: number, folder = this.folder): Promise<string> {
    const { tables } = await openSnapshot({ folder, atMs, tables: [table] }, await loadHash());
    const keys: unknown[] = [];
    for await (const rows of tables[0]?.contents() ?? []) keys.push(...rows.map(({ key }) => key));
    return keys.sort().join("");
  }

  async doctor(): Promise<string> {
    return backupChecks(await this.db.cluster.backups())
      .map(({ found }) => found)
      .join("\n");
  }
}
