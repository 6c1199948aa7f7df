// Autoscaling removes a node of a real cluster and brings it back, on a parked folder in various states.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readFile, rename, rm, truncate, utimes } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../../cluster/nats-server/until.js";
import { filesIn, flip, largestFileIn } from "../cluster/store/rocksdb/files.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const keys = Array.from({ length: 200 }, (_, key) => key);
const options = { nodes: "1..2", sampleInterval: 200, replicas: 1 };
const marker = "a text that can be found in the store's file";

describe("a node that returns after scale-in", function () {
  this.timeout(180_000);
  const cluster = new GuardedCluster();
  const expected = new Map<number, number>();
  const parkedFolder = (of: GuardedCluster): string => join(of.cluster.dataDir, "parked", "n2");
  const parkedFile = (): string => largestFileIn(parkedFolder(cluster), ".sst");

  before(async () => {
    await cluster.begin(options);
    for (const name of ["rows", "dropped"]) {
      await cluster.client.admin.createTable({ name, fragments: 8, key: "number" });
      await Promise.all(keys.map((key) => cluster.client.table(name).put(key, { n: 0, marker })));
    }
    for (const key of keys) expected.set(key, 0);
    await scaleTo(2);
  });
  after(() => cluster.close());

  async function scaleTo(count: number, scaled = cluster): Promise<void> {
    const { admin, cluster: info } = scaled.client;
    await admin.setPolicy({ scaling: { leastNodes: count, mostNodes: count } });
    const isThere = async (): Promise<boolean> => {
      const { nodes } = await info.nodes();
      const isSettled = count === 1 ? existsSync(parkedFolder(scaled)) : (await info.moves()).length === 0;
      return isSettled && nodes.length === count && nodes.every(({ replicas }) => replicas >= 6);
    };
    assert.ok(await until(isThere, 80_000, 100), `${count} nodes: ${scaled.notices.slice(-4)}`);
  }
  async function rowsOf(name: string): Promise<Map<number, unknown>> {
    const rows = await cluster.client.table(name).getMany(keys);
    return new Map(keys.flatMap((key) => (rows[key] ? [[key, rows[key].doc.n] as const] : [])));
  }
  const incidents = async (): Promise<string[]> => (await cluster.client.cluster.incidents()).map(({ what }) => what);
  async function waitForIncident(kind: string, text: RegExp): Promise<void> {
    const isReported = async (): Promise<boolean> =>
      (await cluster.client.cluster.incidents()).some(
        ({ node, what, note }) => node === "n2" && what === kind && text.test(note),
      );
    assert.ok(await until(isReported, hangMs, 100), `${kind}: ${text}`);
  }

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
    // The nodes are threads, so the block cache outlives them. It has nothing of the file that the stop has written.
    flip(filesIn(parkedFolder(cluster), ".sst").sort().at(-1) ?? assert.fail(), 10);
    await scaleTo(2);
    assert.deepEqual([await rowsOf("rows"), new Set(await incidents())], [expected, new Set(["parkedDamaged"])]);
  });

  it("starts empty if its store cannot be opened", async () => {
    await scaleTo(1);
    await truncate(parkedFile(), 500);
    cluster.notices.length = 0;
    await scaleTo(2);
    assert.ok(cluster.notices.some((notice) => notice.includes("the parked folder of n2 is unusable")));
    await waitForIncident("parkedDamaged", /folder of n2.* unusable/);
    assert.deepEqual(await rowsOf("rows"), expected);
  });

  it("starts empty after its folder has expired", async () => {
    await scaleTo(1);
    await utimes(parkedFolder(cluster), 0, 0);
    await waitForIncident("parkedDiscarded", /the parked folder of n2 was deleted.*--parked-hours/);
    assert.ok(!existsSync(parkedFolder(cluster)));
    await scaleTo(2);
    assert.deepEqual(await rowsOf("rows"), expected);
  });

  it("starts empty on a folder that another cluster has parked", async () => {
    const other = new GuardedCluster();
    try {
      await other.begin(options);
      await other.client.admin.createTable({ name: "rows", fragments: 8, key: "number" });
      await Promise.all(keys.map((key) => other.client.table("rows").put(key, { n: -1 })));
      await Promise.all([scaleTo(2, other).then(() => scaleTo(1, other)), scaleTo(1)]);
      await rm(parkedFolder(cluster), { recursive: true });
      await rename(parkedFolder(other), parkedFolder(cluster));
    } finally {
      await other.close();
    }
    await scaleTo(2);
    await waitForIncident("parkedDiscarded", /n2 belongs to another cluster/);
    assert.deepEqual(await rowsOf("rows"), expected);
  });
});
