// Nothing that a client read from a dropped table is honoured by a new table of the same name.

import assert from "node:assert/strict";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";

describe("a replaced table", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let admin: Client;
  let db: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    [admin, db] = await Promise.all([cluster.connect(), cluster.connect()]);
  });
  after(() => cluster?.stop());

  async function create(name: string, n: number): Promise<number> {
    await admin.admin.createTable({ name, fragments: 1 });
    return (await admin.table(name).put("k", { n })).version;
  }

  async function replace(name: string, n: number): Promise<number> {
    await admin.admin.dropTable(name);
    return create(name, n);
  }

  it("has larger versions, so that an old ifVersion conflicts", async () => {
    const old = await create("versions", 1);
    assert.equal((await db.table("versions").get("k"))?.version, old);
    const current = await replace("versions", 2);
    await assert.rejects(db.table("versions").put("k", { n: 3 }, { ifVersion: old }), { code: "CONFLICT" });
    assert.ok(current > old && Number.isSafeInteger(current));
    await db.table("versions").put("k", { n: 3 }, { ifVersion: current });
  });

  it("is used with its new key types and tenant key by a client that cached the old ones", async () => {
    await create("keys", 1);
    await db.table("keys").get("k");
    await admin.admin.dropTable("keys");
    await admin.admin.createTable({ name: "keys", fragments: 1, key: { partition: "string", sort: "number" } });
    await db.table("keys").put(["k", 1], {});
    await assert.rejects(db.table("keys").get("k"), { code: "BAD_KEY" });
    await admin.admin.alterTable({ name: "keys", tenantKey: "partition" });
    assert.equal((await db.table("keys").page({ filter: { $tenant: "k" } })).rows.length, 1);
  });

  it("is read by its new tenant key in a client that cached the old one", async () => {
    await admin.admin.createTable({ name: "rekeyed", fragments: 4, tenantKey: "partition" });
    const table = db.table("rekeyed");
    for (const key of ["a/1", "a/2", "b-1"]) await table.put(key, {});
    await admin.admin.alterTable({ name: "rekeyed", tenantKey: "prefix:/" });
    assert.equal((await table.page({ filter: { $tenant: "a" } })).rows.length, 2);
    await admin.admin.alterTable({ name: "rekeyed", tenantKey: "prefix:-" });
    const { groups } = await table.aggregate({ aggregates: [{ fn: "count" }], groupBy: [{ key: "tenant" }] });
    assert.ok(groups.some(({ group }) => group?.tenant === "b"));
  });

  it("shows a transaction its own write with a default TTL that another client has just set", async () => {
    await create("timed", 1);
    await db.table("timed").get("k");
    await admin.admin.alterTable({ name: "timed", ttlMs: 3_600_000 });
    const own = await db.transact(async (tx) => {
      await tx.table("timed").put("new", {});
      return tx.table("timed").get("new");
    });
    assert.ok(own?.expiresAt instanceof Date);
  });

  it("begins above minVersion, while an unused name has small versions", async () => {
    await admin.admin.createTable({ name: "moved", fragments: 1, minVersion: 2 ** 52 });
    assert.ok((await db.table("moved").put("k", {})).version >= 2 ** 52);
    assert.ok((await create("unused", 1)) < 2 ** 20);
  });

  it("makes a transaction's function read again", async () => {
    await create("reads", 1);
    let calls = 0;
    await db.transact(
      async (tx) => {
        const table = tx.table<{ n: number }>("reads");
        const row = await table.get("k");
        if (calls++ === 0) await replace("reads", 100);
        await table.put("k", { n: (row?.doc.n ?? 0) + 1 });
      },
      { deadlineMs: 60_000 },
    );
    assert.deepEqual((await db.table("reads").get("k"))?.doc, { n: 101 });
  });

  it("does not answer from the old table's request ids", async () => {
    await create("ids", 1);
    const insert = () => db.table("ids").insert("other", {}, { requestId: "once" });
    await insert();
    await replace("ids", 2);
    await admin.table("ids").put("other", {});
    await assert.rejects(insert(), { code: "EXISTS" });
  });
});
