// What docs/develop/change-feeds.md promises about filters, cursors and control messages.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Publisher } from "../../cluster/changes/publisher.js";
import { initialMetadata } from "../../cluster/changes/setup.js";
import { operationOf } from "../../src/api/protocol/operations.js";
import { maxRememberedMerges } from "../../src/data/query/cursor.js";
import { simulate } from "../cluster/backup/simulated.js";
import { MemoryStream } from "../cluster/changes/memory-stream.js";
import { pageText } from "../project/docs/pages.js";

const page = pageText("docs/develop/change-feeds.md");

describe("the manual on change feeds", function () {
  this.timeout(120_000);

  it("reports every deletion despite a filter, and with unmatched a row that never matched", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 1 });
      const table = db.table("t");
      await table.put("a", { n: 0 });
      const feeds = [false, true].map((unmatched) =>
        table.watch({ filter: { n: 9 }, unmatched, waitMs: 10 }).batches(),
      );
      for (const feed of feeds) await feed.next();
      await table.put("b", { n: 1 });
      await table.delete("a");
      const seen = await Promise.all(feeds.map(async (feed) => (await feed.next()).value?.changes));
      const lines = seen.map((changes) => changes?.map(({ key, doc, unmatched }) => `${key} ${doc} ${unmatched}`));
      assert.deepEqual(lines, [["a null undefined"], ["b null true", "a null undefined"]]);
    }));

  it("sends begin, all rows and ready when the publisher cannot continue from its cursor", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 1 });
      const stream = new MemoryStream(await initialMetadata(db, { table: "t", past: false, before: false }));
      await db.admin.dropTable("t");
      await db.admin.createTable({ name: "t", fragments: 1 });
      await db.table("t").put("missed", {});
      const publisher = new Publisher("t", { source: db, stream });
      await sleep(10_000);
      await publisher.stop();
      const sent = stream.bodies<{ note?: string; key?: string }>().map(({ note, key }) => note ?? key);
      assert.deepEqual(sent, ["begin", "missed", "ready"]);
    }));

  it("names the merges that a cursor survives, and the default size of a stream", () => {
    assert.ok(page.includes(`last ${maxRememberedMerges.toLocaleString("en")} merges`));
    const { maxBytes } = operationOf("publishChanges").body.parse({ table: "t" });
    assert.ok(page.includes(`holds ${Number(maxBytes) / 2 ** 20} MiB`));
  });
});
