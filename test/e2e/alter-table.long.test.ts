// Altering a table on a real cluster, through the library and the command line.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const program = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));
const dayMs = 86_400_000;

describe("altering a table", function () {
  this.timeout(300_000);
  const guarded = new GuardedCluster();
  const name = "sessions";
  /** Resolves to the output, or the error message. */
  const run = (...args: string[]): Promise<string> =>
    new Promise((resolve) => {
      const env = { ...process.env, FORESHARD_URL: guarded.cluster.natsUrl };
      execFile(process.execPath, [program, ...args], { env }, (error, out, err) => resolve(error ? err : out));
    });
  const daysLeft = async (key: string): Promise<number | undefined> => {
    const expiresAt = (await guarded.client.table(name).get(key))?.expiresAt;
    return expiresAt && Math.round((expiresAt.getTime() - Date.now()) / dayMs);
  };

  before(() => guarded.begin({ nodes: 2 }));
  after(() => guarded.close());

  it("changes the settings online, keeps them through a restart, and is audited", async () => {
    assert.match(await run("table", "create", name, "--fragments", "2", "--replicas", "1", "--ttl", "2d"), /is ready/);
    const put = (key: string) => guarded.client.table(name).put(key, {});
    await put("first");
    await guarded.client.admin.alterTable({ name, ttlMs: 5 * dayMs, tenantKey: "partition" });
    await put("second");
    const said = await run("table", "alter", name, "--ttl", "9d", "--replicas", "2", "--tenant-key", "none");
    assert.match(said, /^table sessions .*: TTL 9d, 2 replicas$/m);
    await put("third");
    const isCopied = async (): Promise<boolean> =>
      (await guarded.client.admin.alterTable({ name, replicas: 2 })).copies === 2;
    assert.ok(await until(isCopied, hangMs, 500));
    await guarded.restart();
    await put("fourth");
    assert.deepEqual(await Promise.all(["first", "second", "third", "fourth"].map(daysLeft)), [2, 5, 9, 9]);
    assert.match(
      await run("audit", "--limit", "500"),
      /alterTable name=sessions ttlMs=777600000 replicas=2 tenantKey=null +done/,
    );
  });

  it("sets partition splits on the command line, and keeps them through a restart", async () => {
    const layout = ["--key", "string,number", "--tenant-key", "partition", "--fragments", "1"];
    const isOn = async (table: string) => /, partition splits, /.test(await run("table", "describe", table));
    await run("table", "create", "usual", ...layout);
    await run("table", "create", "whole", ...layout, "--no-partition-splits");
    assert.deepEqual([await isOn("usual"), await isOn("whole")], [true, false]);
    assert.match(await run("table", "alter", "whole", "--partition-splits"), /was altered: .*partition splits/);
    assert.match(await run("table", "alter", "usual", "--no-partition-splits"), /was altered/);
    await guarded.restart();
    assert.deepEqual([await isOn("usual"), await isOn("whole")], [false, true]);
  });

  it("rejects other changes with the remedy", async () => {
    const request = { name, ttlMs: 1, partitioning: "range" };
    await assert.rejects(guarded.client.admin.alterTable(request), { code: "BAD_REQUEST", message: /another table/ });
    assert.match(await run("table", "alter", name, "--fragments", "4"), /use split and merge/);
    assert.match(await run("table", "alter", name, "--ttl", "3600"), /with a unit/);
  });
});
