import assert from "node:assert/strict";
import { readdirSync, readlinkSync } from "node:fs";
import { startCluster } from "../../../cluster/embedded/embedded.js";
import { until } from "../../../cluster/nats-server/until.js";
import { hangMs } from "../../hang.js";

function openLogsIn(folder: string): number {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${fd}`);
      return path.startsWith(folder) && path.endsWith("host.log");
    } catch {
      return false;
    }
  }).length;
}

describe("nodes in one thread", () => {
  it("lose no write and leave no log file open when they are killed in turn", async () => {
    const cluster = await startCluster({ nodes: 3, nodeThreads: 1 });
    try {
      const db = await cluster.connect();
      await db.admin.createTable({ name: "rows", fragments: 6 });
      const table = db.table("rows");
      const keys: string[] = [];
      for (const node of [...cluster.nodes, ...cluster.nodes]) {
        const added = Array.from({ length: 200 }, (_, at) => `k${keys.length + at}`);
        const writes = added.map((key) => table.put(key, { key }, { deadlineMs: hangMs }));
        await writes[0];
        assert.ok(await until(() => cluster.kill(node), hangMs));
        await Promise.all(writes);
        keys.push(...added);
        const rows = await Promise.all(keys.map((key) => table.get(key, { deadlineMs: hangMs })));
        assert.deepEqual(
          rows.map((row) => row?.doc),
          keys.map((key) => ({ key })),
        );
      }
      assert.ok(await until(() => openLogsIn(`${cluster.dataDir}/nodes`) === 3, hangMs));
    } finally {
      await cluster.stop();
    }
  });
});
