// Watches on a real cluster: across splits and merges, at the edge of a filter, and when the table is dropped.

import assert from "node:assert/strict";
import {
  type Change,
  type Client,
  type EmbeddedCluster,
  startCluster,
  type WatchOptions,
} from "../../../cluster/index.js";
import { hangMs } from "../../hang.js";

const slow = { deadlineMs: 30_000 };

describe("a watch", function () {
  this.timeout(3 * hangMs);
  let cluster: EmbeddedCluster;
  let db: Client;

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
  });
  after(() => cluster?.stop());

  async function drain(
    table: string,
    options: WatchOptions = {},
  ): Promise<{ changes: Change<object>[]; cursor: string }> {
    const changes: Change<object>[] = [];
    for await (const batch of db
      .table(table)
      .watch({ ...options, waitMs: 0 })
      .batches()) {
      changes.push(...batch.changes);
      if (batch.more !== true) return { changes, cursor: batch.cursor };
    }
    return assert.fail("the feed ended");
  }

  it("resumes from every earlier cursor after a series of merges and splits", async () => {
    const table = "line";
    await db.admin.createTable({ name: table, partitioning: "range", splitAt: ["c", "e"], ...slow });
    const idAt = async (index: number): Promise<number> => (await db.cluster.fragments(table))[index]?.id ?? -1;
    const merge = async (index: number) =>
      db.admin.merge({ table, left: await idAt(index), right: await idAt(index + 1), ...slow });
    const split = async (index: number, at: string) =>
      db.admin.split({ table, fragment: await idAt(index), at, ...slow });
    const steps = [
      () => merge(1),
      () => split(1, "d"),
      () => split(2, "f"),
      () => merge(1),
      () => merge(0),
      () => merge(0),
    ];
    const keys = [..."abcdef"];
    const cursors: string[] = [];
    const rounds = 4;
    let n = 0;
    for (const step of [...steps, async () => undefined]) {
      cursors.push((await drain(table)).cursor);
      // Concurrent writes to several fragments end up in shared log messages.
      for (let round = 0; round < rounds; round++, n++)
        await Promise.all(keys.map((key) => db.table(table).put(key, { n }, slow)));
      await step();
    }
    for (const [index, cursor] of cursors.entries()) {
      const { changes } = await drain(table, { cursor });
      const expected = Array.from({ length: n }, (_, value) => ({ n: value })).slice(index * rounds);
      for (const key of keys)
        assert.deepEqual(
          changes.filter((change) => change.key === key).map(({ doc }) => doc),
          expected,
          `${key} from cursor ${index}`,
        );
    }
  });

  it("reports a row that leaves the filter only if asked to", async () => {
    await db.admin.createTable({ name: "orders", fragments: 1, ...slow });
    const filter = { state: "open" };
    const { cursor } = await drain("orders", { filter });
    const opened = await db.table("orders").put("o1", { state: "open" }, slow);
    const sent = await db.table("orders").update("o1", { state: "sent" }, slow);
    const first = { key: "o1", version: opened.version, doc: { state: "open" } };
    assert.deepEqual((await drain("orders", { filter, cursor })).changes, [first]);
    assert.deepEqual((await drain("orders", { filter, cursor, unmatched: true })).changes, [
      first,
      { key: "o1", version: sent.version, doc: null, unmatched: true },
    ]);
  });

  it("names the cause when its table is dropped, and when it is created again", async () => {
    await db.admin.createTable({ name: "gone", fragments: 2, ...slow });
    const { cursor } = await drain("gone");
    const waiting = db.table("gone").watch({ cursor, waitMs: 20_000 }).batches().next();
    await Promise.all([assert.rejects(waiting, { code: "UNKNOWN_TABLE" }), db.admin.dropTable("gone")]);
    await db.admin.createTable({ name: "gone", fragments: 2, ...slow });
    await assert.rejects(drain("gone", { cursor }), { code: "BAD_CURSOR", message: /dropped/ });
  });
});
