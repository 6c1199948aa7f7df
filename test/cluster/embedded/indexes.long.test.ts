// Creating, querying and dropping indexes on a real cluster, including invalid requests.

import assert from "node:assert/strict";
import { type Client, type EmbeddedCluster, type Filter, startCluster } from "../../../cluster/index.js";

describe("indexes", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 3 });
    db = await cluster.connect();
  });
  after(() => cluster?.stop());

  async function keysOf(table: string, filter: Filter): Promise<unknown[]> {
    const keys: unknown[] = [];
    for await (const { key } of db.table(table).scan({ filter, limit: 7 })) keys.push(key);
    return keys.sort();
  }

  it("are built from existing rows and then used by queries", async () => {
    await db.admin.createTable({ name: "users", fragments: 4 });
    const users = db.table("users");
    const names = Array.from({ length: 400 }, (_, n) => `u${n}`);
    await Promise.all(
      names.map((name, n) =>
        users.put(name, { email: `${name}@x`, tags: [n % 50, "all"], address: { city: `c${n % 40}` } }),
      ),
    );
    assert.match(
      (await db.cluster.explain("users", { email: "u7@x" })).why,
      /^all rows are read.* users has no index.* foreshard index create users by-email email$/,
    );
    const made = await db.admin.createIndex({ table: "users", name: "by-mail", fields: ["email"] });
    assert.deepEqual([made.state, made.rows, made.totalRows], ["ready", 400, 400]);
    await db.admin.createIndex({ table: "users", name: "by-city", fields: "address.city" });
    await db.admin.createIndex({ table: "users", name: "by-tag", fields: ["tags", "email"] });
    assert.deepEqual((await db.cluster.explain("users", { "address.city": { in: ["c1"] } })).indexes, ["by-city"]);
    assert.deepEqual(await keysOf("users", { email: "u7@x" }), ["u7"]);
    assert.deepEqual((await keysOf("users", { "address.city": "c7" })).length, 10);
    assert.deepEqual((await keysOf("users", { tags: { contains: 7 } })).length, 8);
    const count = { filter: { tags: { contains: 7 } }, aggregates: [{ fn: "count" as const }] };
    const { groups, rowsSeen } = await users.aggregate(count);
    assert.deepEqual([groups[0]?.count, rowsSeen], [8, 8]);
    await users.update("u7", { email: "other@x" });
    assert.deepEqual(
      [await keysOf("users", { email: "u7@x" }), await keysOf("users", { email: "other@x" })],
      [[], ["u7"]],
    );
  });

  it("reject invalid definitions with a remedy", async () => {
    const options = { table: "users", name: "by-mail", fields: ["email"] };
    await db.admin.createIndex(options);
    const refusals: readonly (readonly [object, string, RegExp])[] = [
      [{ name: "again" }, "EXISTS", /by-mail.* users.* covers email/],
      [{ fields: ["age"] }, "EXISTS", /by-mail already, on email.* drop/],
      [{ name: "none", fields: [] }, "BAD_REQUEST", /1 to 4 fields/],
      [{ name: "bad", fields: ["a..b"] }, "BAD_REQUEST", /"a\.\.b" has an empty part/],
      [{ name: "bad name", fields: ["a"] }, "BAD_NAME", /name/],
      [{ table: "nobody" }, "UNKNOWN_TABLE", /nobody/],
      [{ name: "only", unique: "partition" }, "NOT_POSSIBLE", /hash table.* sort key/],
    ];
    for (const [change, code, message] of refusals)
      await assert.rejects(db.admin.createIndex({ ...options, ...change }), { code, message });
    await assert.rejects(db.admin.dropIndex("users", "none"), { code: "NOT_FOUND", message: /it has by-mail/ });
    // The field is missing in all rows, or has mixed types.
    await db.admin.createIndex({ table: "users", name: "later", fields: ["later"] });
    const kinds = [1, "1", null, true, new Date(1), { x: 1 }, [1, [1]], new Uint8Array([1])];
    const users = db.table("users");
    await Promise.all(kinds.map((later, n) => users.put(`kind${n}`, { later })));
    assert.deepEqual(await keysOf("users", { later: 1 }), ["kind0"]);
    assert.deepEqual(await keysOf("users", { later: { ge: "" } }), ["kind1"]);
    assert.deepEqual(await keysOf("users", { later: { eq: { x: 1 } } }), ["kind5"]);
    await db.admin.dropIndex("users", "later");
    assert.deepEqual(await keysOf("users", { later: 1 }), ["kind0"]);
  });

  it("enforce uniqueness in a single fragment, and name the conflicting rows", async () => {
    await db.admin.createTable({ name: "people", fragments: 1 });
    const people = db.table("people");
    await Promise.all(["ada", "eve"].map((name) => people.put(name, { email: "a@x" })));
    const unique = { table: "people", name: "by-mail", fields: ["email"], unique: true };
    await assert.rejects(db.admin.createIndex(unique), {
      code: "NOT_POSSIBLE",
      message: /rows "(ada|eve)" and "(ada|eve)"/,
    });
    assert.deepEqual(await db.cluster.indexes("people"), []);
    await people.delete("eve");
    await db.admin.createIndex(unique);
    await assert.rejects(people.insert("eve", { email: "a@x" }), {
      code: "EXISTS",
      message: /row "ada" has it already/,
    });
    const tries = await Promise.allSettled(
      Array.from({ length: 20 }, (_, n) => people.insert(`p${n}`, { email: "same@x" })),
    );
    assert.equal(tries.filter(({ status }) => status === "fulfilled").length, 1);
    const [only] = await db.cluster.fragments("people");
    await assert.rejects(db.admin.split({ table: "people", fragment: only?.id ?? 0 }), {
      code: "NOT_POSSIBLE",
      message: /by-mail.*drop the index, split the fragment/,
    });
  });

  it("enforce uniqueness across fragments while rows swap values and expire", async () => {
    await db.admin.createTable({ name: "accounts" });
    const accounts = db.table<{ email: string; n?: number }>("accounts");
    await Promise.all(Array.from({ length: 100 }, (_, n) => accounts.put(`old${n}`, { email: `old${n}@x` })));
    const unique = { table: "accounts", name: "by-mail", fields: ["email"], unique: true };
    assert.equal((await db.admin.createIndex(unique)).state, "ready");
    const taken = (key: string) => ({
      code: "EXISTS",
      message: new RegExp(`by-mail .* email, and row "${key}" has it`),
    });
    await assert.rejects(accounts.insert("ada", { email: "old7@x" }), taken("old7"));
    const tries = await Promise.allSettled(
      Array.from({ length: 20 }, (_, n) => accounts.insert(`p${n}`, { email: "same@x" })),
    );
    assert.equal(tries.filter(({ status }) => status === "fulfilled").length, 1);
    const { version } = await accounts.insert("ada", { email: "ada@x" });
    const changed = await accounts.update("ada", { email: "eve@x" }, { ifVersion: version });
    assert.deepEqual(await accounts.get("ada"), { key: "ada", version: changed.version, doc: { email: "eve@x" } });
    await accounts.insert("eve", { email: "ada@x" });
    const swap = [
      ["ada", "ada@x"],
      ["eve", "eve@x"],
    ].map(([key = "", email]) => ({ table: "accounts", op: "update" as const, key, patch: { email } }));
    await db.transact(swap);
    await assert.rejects(accounts.put("bob", { email: "eve@x" }), taken("eve"));
    await accounts.delete("eve");
    await accounts.put("bob", { email: "eve@x" }, { ttlMs: 1 });
    await accounts.put("bea", { email: "eve@x" });
    const rows = ["r1", "r2", "r3", "r2"].map((key, n) => ({
      op: "put" as const,
      key: ["acme", key],
      doc: { email: `r${n}` },
    }));
    await db.admin.createTable({ name: "staff", key: { partition: "string", sort: "string" } });
    await db.admin.createIndex({ table: "staff", name: "by-mail", fields: ["email"], unique: true });
    const versions = (await db.table("staff").batch(rows)).versions;
    const now = await db.table("staff").getMany(rows.map(({ key }) => key));
    assert.deepEqual(
      versions,
      now.map((row) => row?.version),
    );
    const twice = ["x", "y"].map((key) => ({ table: "accounts", op: "insert" as const, key, doc: { email: "x@x" } }));
    await assert.rejects(db.transact(twice), { code: "EXISTS", message: /^ops\[1\]: .*row "x" has it/ });
  });

  it("keep unique values in a hidden table that is dropped with its parent", async () => {
    const names = async () => (await db.cluster.tables()).map(({ name }) => name);
    assert.ok(!(await names()).some((name) => name.includes("by-mail")));
    await assert.rejects(db.table("accounts--by-mail").put("x", {}), { code: "UNKNOWN_TABLE" });
    await assert.rejects(db.admin.dropTable("accounts--by-mail"), { code: "UNKNOWN_TABLE" });
    await db.admin.dropTable("accounts");
    assert.ok(!(await db.cluster.fragments()).some(({ table }) => table.startsWith("accounts")));
    await db.admin.createTable({ name: "accounts" });
    await Promise.all(["a", "b"].map((key) => db.table("accounts").put(key, { email: "a@x" })));
    await assert.rejects(
      db.admin.createIndex({ table: "accounts", name: "by-mail", fields: ["email"], unique: true }),
      {
        code: "NOT_POSSIBLE",
        message: /"a" and "b".* same email/,
      },
    );
    assert.deepEqual(await db.cluster.indexes("accounts"), []);
  });

  it("enforce uniqueness within a partition key", async () => {
    await db.admin.createTable({ name: "members", key: { partition: "string", sort: "string" } });
    await db.admin.createIndex({ table: "members", name: "by-mail", fields: ["email"], unique: "partition" });
    const members = db.table("members");
    await members.put(["acme", "1"], { email: "a@x" });
    await members.put(["blue", "1"], { email: "a@x" });
    await assert.rejects(members.put(["acme", "2"], { email: "a@x" }), { code: "EXISTS" });
  });
});
