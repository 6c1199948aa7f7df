// Continuous and incremental backups whose cluster is replaced by an earlier copy of its data folder.

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { readCatalog, writeCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { GuardedCluster } from "../../../e2e/guarded-cluster.js";
import { hangMs } from "../../../hang.js";
import { backUp as backUpOnce, restore, rowsOf } from "../support.js";
import { Commands, moment } from "./support.js";

describe("a backup of a cluster that was rolled back", () => {
  let bench: GuardedCluster;
  let commands: Commands | undefined;
  beforeEach(() => {
    bench = new GuardedCluster();
  });
  afterEach(() => {
    commands?.close();
    return bench.close();
  });

  it("restores the states before and after the rollback, and never a mixture", () => rollBack({ hasReported: true }));

  it("does so although it has not reported since the copy was taken", () => rollBack({ hasReported: false }));

  async function rollBack({ hasReported }: { readonly hasReported: boolean }): Promise<void> {
    await bench.begin({ nodes: 1, forecasters: 0 });
    const root = await bench.folder();
    const [folder, copy] = [join(root, "backup"), join(root, "copy")];
    await bench.client.admin.createTable({ name: "notes", fragments: 1 });
    await bench.cluster.stop();
    await cp(bench.cluster.dataDir, copy, { recursive: true });

    async function backUp() {
      const startMs = Date.now();
      commands = new Commands(bench.cluster.natsUrl);
      const stop = await commands.backUp(folder);
      const isListed = async () => (await bench.client.cluster.backups()).some((one) => one.reportedAtMs > startMs);
      assert.ok(await until(isListed, hangMs, 100));
      const state = { rows: await rowsOf(bench.client, "notes"), atMs: await moment() };
      assert.equal((await stop()).code, 0);
      return state;
    }

    await bench.restart();
    await bench.client.table("notes").put("undone", {});
    const before = await backUp();
    const parent = await backUpOnce(bench.client, root);
    const catalog = await readCatalog(folder);
    assert.ok(catalog !== undefined);
    if (!hasReported) await writeCatalog(folder, { ...catalog, reportedMs: undefined });
    await bench.restart({ dataDir: copy });
    // Both the log and the ledger grow beyond the backup's positions, which therefore look valid.
    for (let n = 0; n < 10; n++) {
      await bench.client.table("notes").put(`new${n}`, {});
      await bench.client.admin.setQuota({ group: "other", perSecond: 100 + n });
    }
    for (const [name, { rows, atMs }] of Object.entries({ before, after: await backUp() })) {
      await restore(bench.client, folder, { notes: name }, { tables: ["notes"], atMs });
      assert.deepEqual(await rowsOf(bench.client, name), rows, name);
    }
    await restore(bench.client, await backUpOnce(bench.client, root, ["notes"], parent), { notes: "incremental" });
    assert.deepEqual(await rowsOf(bench.client, "incremental"), await rowsOf(bench.client, "notes"));
  }
});
