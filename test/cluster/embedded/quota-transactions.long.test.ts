// Quotas and record limits beside transactions and unique indexes, on a real cluster.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";

describe("transactions at their limits", function () {
  this.timeout(120_000);
  const options = { deadlineMs: 30_000 };
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 3 });
    db = await cluster.connect();
  });
  after(() => cluster?.stop());

  const put = (table: string, key: string, doc = {}) => ({ table, op: "put", key, doc }) as const;
  const range = (length: number): number[] => Array.from({ length }, (_, n) => n);
  async function untilCounted(group: string, rows: number): Promise<void> {
    while ((await db.cluster.quotas()).find((quota) => quota.group === group)?.rows.used !== rows) await pause(20);
  }

  it("fill a quota exactly through a unique index, and can then delete", async () => {
    await db.admin.createTable({ name: "users", fragments: 3 });
    await db.admin.createIndex({ table: "users", name: "mail", fields: ["mail"], unique: true });
    await db.admin.setQuota({ group: "users", rows: 6, keys: "users" });
    const users = db.table("users");
    for (const n of range(6)) await users.put(`u${n}`, { mail: n }, options);
    await assert.rejects(users.put("late", { mail: 9 }, options), { code: "NOT_POSSIBLE" });
    await users.put("u1", { mail: 8 }, options);
    await users.delete("u0", options);
    await untilCounted("users", 5);
    await users.put("late", { mail: 9 }, options);
    await untilCounted("users", 6);
  });

  it("commit when the commit needs more than one record", async () => {
    for (const name of ["jobs", "pages"]) await db.admin.createTable({ name, fragments: 1 });
    const keys = range(900).map((n) => String(n).padEnd(100, "."));
    const pages = db.table("pages");
    await Promise.all(keys.map((key) => pages.put(key, { text: "x".repeat(390) }, options)));
    for (const [n, home] of [put("jobs", "j"), put("pages", "index")].entries()) {
      const updates = keys.map((key) => ({ table: "pages", op: "update", key, patch: { n } }) as const);
      await db.transact([home, ...updates, put("jobs", "last")], options);
      for (const row of await Promise.all(keys.map((key) => pages.get(key, options)))) assert.equal(row?.doc.n, n);
    }
  });
});
