// A cluster returns the space of a dropped table, also if its node is killed meanwhile.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../cluster/client/index.js";
import { startCluster } from "../../cluster/embedded/embedded.js";
import { until } from "../../cluster/nats-server/until.js";
import { allocatedBytes } from "../../tools/lab/live/disk-usage.js";
import { forEachOf } from "../../tools/lab/live/loops.js";
import { hangMs } from "../hang.js";

describe("compaction in a cluster", () => {
  const cleanups: (() => Promise<unknown>)[] = [];
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  it("frees the space of a dropped table, through kill -9 and under writes", async () => {
    const dataDir = await mkdtemp(join(tmpdir(), "foreshard-compaction-"));
    cleanups.push(() => rm(dataDir, { recursive: true, force: true }));
    const cluster = await startCluster({ dataDir, isolation: "processes", page: "127.0.0.1:0" });
    cleanups.push(() => cluster.stop());
    const db = await connect(cluster.url);
    cleanups.push(() => db.close());
    const doc = { text: randomBytes(75_000).toString("base64") };
    for (const [name, rows] of Object.entries({ kept: 300, dropped: 600 })) {
      await db.admin.createTable({ name, fragments: 2 });
      await forEachOf(rows, 8, (n) => db.table(name).put(`r${n}`, doc, { deadlineMs: hangMs }));
    }
    const fileBytes = (): Promise<number> =>
      allocatedBytes(join(dataDir, "nodes", "n1", "store", "rocksdb", "instances"));
    assert.ok(await until(async () => (await fileBytes()) > 50e6, hangMs));
    await db.admin.dropTable("dropped");
    await cluster.kill("n1");

    const kept = db.table("kept");
    let written = 0;
    const isCompacted = async (): Promise<boolean> => {
      await kept.put(`small${written}`, { n: written++ }, { deadlineMs: hangMs });
      return (await fileBytes()) < 40e6;
    };
    assert.ok(await until(isCompacted, 2 * hangMs, 20));
    for (let n = 0; n < 300; n++) assert.deepEqual((await kept.get(`r${n}`))?.doc, doc);
    for (let n = 0; n < written; n++) assert.deepEqual((await kept.get(`small${n}`))?.doc, { n });
    const metrics = async (): Promise<string> => (await fetch(new URL("/metrics", cluster.pageUrl))).text();
    for (const name of ["store", "lmdb"]) {
      const gauge = new RegExp(`^foreshard_${name}_used_bytes\\{node="n1"\\} [1-4]\\d{7}$`, "m");
      assert.ok(await until(async () => gauge.test(await metrics()), hangMs));
    }
  });
});
