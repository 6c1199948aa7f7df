// Reads a table's journal through a router in a small simulated cluster.

import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { decodeJournalPage } from "../../../src/data/fragment/journal.js";
import { must } from "../../results.js";
import { SmallCluster } from "../node/small-cluster.js";

interface Reply {
  readonly pages: readonly Uint8Array[];
  readonly cursor: string;
  readonly more: boolean;
}

const keys = ["a", "b", "c"];
const rowsPerKey = 5;

/** Concurrent writes, of which the primary combines two into one record. */
function writeLargeRows(cluster: SmallCluster, key: string): void {
  const doc = { pad: "x".repeat(0.9 * limits.documentBytes) };
  let answered = 0;
  for (let row = 0; row < rowsPerKey; row++)
    cluster.world.network.ask("u0", subjects.query("t", "put"), { key: `${key}${row}`, doc }, 10_000, () => answered++);
  cluster.until("the writes", () => answered === rowsPerKey);
}

describe("router: journal", () => {
  for (const written of [["a"], ["b"], ["c"], keys])
    it(`passes a record that exceeds the usual size of a reply, written to ${written.join(", ")}`, () => {
      const cluster = new SmallCluster();
      cluster.createTable("t", keys.slice(1));
      for (const key of keys) cluster.put("t", key, 0);
      const [{ id } = assert.fail()] = cluster.admin("journalTables").tables as { id: number }[];
      const read = (from: string): Reply =>
        cluster.admin("journal", { table: "t", id, detail: "rows", from }) as unknown as Reply;
      let reply = read("now");
      assert.equal(reply.more, false);
      cluster.world.log.conditions.syncMs = 100;
      for (const key of written) writeLargeRows(cluster, key);

      const pages: Uint8Array[] = [];
      do {
        const from = reply.cursor;
        reply = read(from);
        assert.ok(reply.cursor !== from || !reply.more, "the journal makes no progress");
        assert.ok(reply.pages.reduce((sum, { length }) => sum + length, 0) <= limits.replyBytes);
        pages.push(...reply.pages);
      } while (reply.more);
      assert.ok(pages.some(({ length }) => length > limits.replyBytes / 2));
      const events = pages.flatMap((page) => must(decodeJournalPage(page)).entries.flatMap((entry) => entry.events));
      assert.equal(events.length, written.length * rowsPerKey);
      const ended = new Set(reply.pages.map((page) => must(decodeJournalPage(page)).fragment));
      assert.equal(ended.size, keys.length, "the last reply must show when each log was at its end");
      cluster.close();
    });
});
