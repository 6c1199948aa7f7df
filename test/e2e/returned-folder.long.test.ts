// Cursors and connected clients of a cluster that returns to an earlier copy of its data folder.

import assert from "node:assert/strict";
import { cp } from "node:fs/promises";
import { join } from "node:path";
import { type Client, connect } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

async function readFeed(client: Client, table: string, cursor?: string): Promise<{ keys: unknown[]; cursor: string }> {
  const keys: unknown[] = [];
  for await (const batch of client
    .table(table)
    .watch({ waitMs: 0, ...(cursor && { cursor }) })
    .batches()) {
    keys.push(...batch.changes.map(({ key }) => key));
    if (batch.more !== true) return { keys, cursor: batch.cursor };
  }
  return assert.fail("the feed ended");
}

describe("a cluster that returned to a copy of its data folder", () => {
  const bench = new GuardedCluster();
  /** Clients with a view from the undone history. Each test takes its own, because using one refreshes it. */
  const connected: Client[] = [];
  let used = 0;
  const cursors = new Map<string, string>();
  const note = async (name: string, table = name) => cursors.set(name, (await readFeed(bench.client, table)).cursor);
  const idsOf = async (table: string) => (await bench.client.cluster.fragments(table)).map(({ id }) => id);

  async function staleClient(): Promise<Client> {
    const client = connected[used++] ?? assert.fail();
    const isBack = () =>
      client.cluster.ping().then(
        () => true,
        () => false,
      );
    assert.ok(await until(isBack, hangMs, 100));
    return client;
  }

  async function mergeAll(table: string): Promise<void> {
    const [left = 0, right = 0] = await idsOf(table);
    await bench.client.admin.merge({ table, left, right });
  }

  before(async () => {
    await bench.begin({ nodes: 1, forecasters: 0 });
    const port = Number(new URL(bench.cluster.natsUrl).port);
    for (const name of ["notes", "merged", "split"])
      await bench.client.admin.createTable({ name, partitioning: "range", splitAt: ["m"] });
    await note("common", "notes");
    await bench.cluster.stop();
    const copy = join(await bench.folder(), "copy");
    await cp(bench.cluster.dataDir, copy, { recursive: true });

    await bench.restart({ port });
    for (const name of ["notes", "merged"]) {
      await bench.client.table(name).put("undone", {});
      await note(name);
    }
    await bench.client.admin.createTable({ name: "again", partitioning: "hash", fragments: 1 });
    await bench.client.admin.createTable({ name: "salaries", fragments: 1 });
    await bench.client.admin.split({ table: "split", fragment: (await idsOf("split"))[1] ?? 0, at: "t" });
    await note("split");
    await note("again");
    for (let n = 1; n <= 80; n++) await bench.client.admin.setQuota({ group: "other", perSecond: n });
    for (let n = 0; n < 5; n++) connected.push(await connect({ servers: bench.cluster.natsUrl }));
    for (const client of connected) cursors.set("kept", (await readFeed(client, "kept")).cursor);

    await bench.restart({ dataDir: copy });
    for (const key of ["x", "y", "z"]) await bench.client.table("notes").put(key, {});
    await bench.client.table("merged").put("x", {});
    await mergeAll("merged");
    await bench.client.admin.createTable({ name: "again", partitioning: "range" });
    await bench.client.admin.createTable({ name: "comments", fragments: 1 });
    // The ledger passes all cursors but that of `kept`, and stays behind the connected clients.
    for (let n = 1; n <= 20; n++) await bench.client.admin.setQuota({ group: "other", perSecond: n });
  });

  after(async () => {
    for (const client of connected) await client.close();
    await bench.close();
  });

  it("rejects the cursors from after the copy", async () => {
    for (const table of ["notes", "merged", "split", "again", "kept"])
      await assert.rejects(readFeed(bench.client, table, cursors.get(table)), { code: "BAD_CURSOR" }, table);
  });

  it("continues a cursor from before the copy", async () => {
    assert.deepEqual((await readFeed(bench.client, "notes", cursors.get("common"))).keys, ["x", "y", "z"]);
  });

  it("serves a client that had seen a split", async () => {
    await (await staleClient()).table("split").put("z", { n: 1 });
    assert.deepEqual((await bench.client.table("split").get("z"))?.doc, { n: 1 });
  });

  it("writes to a table that reuses a name and an id by its new definition", async () => {
    await (await staleClient()).table("again").put("a", { n: 1 });
    assert.deepEqual((await bench.client.table("again").get("a"))?.doc, { n: 1 });
  });

  it("does not write to another table through a reused id", async () => {
    await assert.rejects((await staleClient()).table("salaries").put("a", {}), { code: "UNKNOWN_TABLE" });
    assert.deepEqual((await bench.client.table("comments").page()).rows, []);
  });

  it("accepts a new cursor from a client with an old view", async () => {
    for (const table of ["merged", "split"]) {
      const { cursor } = await readFeed(bench.client, table);
      await bench.client.table(table).put("y", {});
      assert.deepEqual((await readFeed(await staleClient(), table, cursor)).keys, ["y"]);
    }
  });
});
