// Row expiry (TTL) on a real cluster.

import assert from "node:assert/strict";
import { startCluster } from "../../../cluster/index.js";

describe("expired rows", () => {
  it("become invisible, are deleted from the store, and are reported to watchers", async () => {
    await using cluster = await startCluster();
    const db = await cluster.connect();
    const options = { name: "sessions", ttlMs: 3_600_000, ifAbsent: true, fragments: 1 };
    await db.admin.createTable(options);
    await db.admin.createTable(options);
    await assert.rejects(db.admin.createTable({ ...options, ttlMs: 5 }), { code: "TABLE_EXISTS" });
    const sessions = db.table("sessions");
    await sessions.put("kept", { user: 1 });
    const feed = sessions.watch({ waitMs: 500 });
    const changes = feed[Symbol.asyncIterator]();
    const first = changes.next();
    // The first poll returns only a cursor; no later change is missed.
    while (feed.cursor === undefined) await sessions.get("kept");
    await sessions.put("brief", { user: 2 }, { ttlMs: 300 });
    const seen: unknown[] = [];
    for (let next = await first; next.done !== true; next = await changes.next()) {
      seen.push([next.value.key, next.value.doc]);
      if (next.value.doc === null) break;
    }
    assert.deepEqual(seen, [
      ["brief", { user: 2 }],
      ["brief", null],
    ]);
    assert.equal(await sessions.get("brief"), null);
    const { rows } = await sessions.page();
    assert.deepEqual(
      rows.map((row) => row.key),
      ["kept"],
    );
    assert.ok(rows[0]?.expiresAt instanceof Date);
    await sessions.insert("brief", { again: true });
  });
});
