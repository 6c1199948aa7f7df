// Autoscaling removes a node of a real cluster and brings it back, on a parked folder that is intact or damaged.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../../cluster/nats-server/until.js";
import { GuardedCluster } from "./guarded-cluster.js";

const keys = Array.from({ length: 200 }, (_, key) => key);
const marker = "a text that can be found in the store's file";

describe("a node that returns after scale-in", function () {
  this.timeout(180_000);
  const cluster = new GuardedCluster();
  const expected = new Map<number, number>();
  const parkedFile = (): string => join(cluster.cluster.dataDir, "parked", "n2", "store", "data.mdb");

  before(async () => {
    await cluster.begin({ nodes: "1..2", sampleInterval: 200, replicas: 1 });
    for (const name of ["rows", "dropped"]) {
      await cluster.client.admin.createTable({ name, fragments: 8, key: "number" });
      await Promise.all(keys.map((key) => cluster.client.table(name).put(key, { n: 0, marker })));
    }
    for (const key of keys) expected.set(key, 0);
    await scaleTo(2);
  });
  after(() => cluster.close());

  async function scaleTo(count: number): Promise<void> {
    const { admin, cluster: info } = cluster.client;
    await admin.setPolicy({ scaling: { leastNodes: count, mostNodes: count } });
    const isThere = async (): Promise<boolean> => {
      const { nodes } = await info.nodes();
      const isSettled = count === 1 ? existsSync(parkedFile()) : (await info.moves()).length === 0;
      return isSettled && nodes.length === count && nodes.every(({ replicas }) => replicas >= 6);
    };
    assert.ok(await until(isThere, 80_000, 100), `${count} nodes: ${cluster.notices.slice(-4)}`);
  }
  async function rowsOf(name: string): Promise<Map<number, unknown>> {
    const rows = await cluster.client.table(name).getMany(keys);
    return new Map(keys.flatMap((key) => (rows[key] ? [[key, rows[key].doc.n] as const] : [])));
  }
  const incidents = async (): Promise<string[]> => (await cluster.client.cluster.incidents()).map(({ what }) => what);

  it("serves the current rows, and none that was deleted or dropped meanwhile", async () => {
    const { admin } = cluster.client;
    await scaleTo(1);
    assert.ok((await readFile(parkedFile())).includes(marker));
    for (const key of keys.filter((one) => one % 5 === 0)) {
      await cluster.client.table("rows").delete(key);
      await cluster.client.table("rows").put(key + 1, { n: 1, marker });
      expected.delete(key);
      expected.set(key + 1, 1);
    }
    await admin.dropTable("dropped");
    await admin.createTable({ name: "dropped", fragments: 8, key: "number" });
    await scaleTo(2);
    assert.deepEqual([await rowsOf("rows"), await rowsOf("dropped"), await incidents()], [expected, new Map(), []]);
  });

  it("reports damaged rows and copies them again", async () => {
    await scaleTo(1);
    const file = await readFile(parkedFile());
    for (let at = file.indexOf(marker); at >= 0; at = file.indexOf(marker, at)) file.write("A", at);
    await writeFile(parkedFile(), file);
    await scaleTo(2);
    assert.deepEqual([await rowsOf("rows"), new Set(await incidents())], [expected, new Set(["parkedDamaged"])]);
  });

  it("starts empty if its store cannot be opened", async () => {
    await scaleTo(1);
    await truncate(parkedFile(), 5000);
    await scaleTo(2);
    assert.ok(cluster.notices.some((notice) => notice.includes("the parked folder of n2 is unusable")));
    assert.deepEqual(await rowsOf("rows"), expected);
  });
});
