// A plain NATS client can do what the library can do with the same role, and no more.

import assert from "node:assert/strict";
import type { Fields } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import { type Client, type EmbeddedCluster, startCluster, type UserLogin } from "../../../cluster/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { collect } from "../../../tools/lab/workload/run.js";
import { hangMs } from "../../hang.js";
import { type LibraryCall, libraryCalls } from "./library-calls.js";
import { type ContentType, contentTypes, openPlainClient, type PlainClient } from "./plain-client.js";

const roles = ["writer", "reader"] as const;
type Role = (typeof roles)[number];
const forbidden = { code: "FORBIDDEN" };
const exactJson = "application/vnd.foreshard+json";

describe("plain NATS clients", () => {
  let cluster: EmbeddedCluster;
  let admin: Client;
  let partitions = 0;
  const logins = new Map<string, Pick<UserLogin, "user" | "pass">>();
  const opened: { close(): Promise<void> }[] = [];
  const loginOf = (user: string) => logins.get(user) ?? assert.fail(`no user ${user}`);
  const put = (table: string) => ({ table, op: "put", key: "k", doc: {} });

  async function plain(user: string, type: ContentType = exactJson): Promise<PlainClient> {
    const client = await openPlainClient(cluster.url, loginOf(user), type);
    opened.push(client);
    return client;
  }

  async function check(db: Client, role: Role, { run, after }: LibraryCall): Promise<void> {
    const partition = `p${++partitions}`;
    const key = (sort: string) => [partition, sort];
    const before = { a: 1, b: 2, c: 3 };
    await admin
      .table("orders")
      .batch(Object.entries(before).map(([sort, n]) => ({ op: "put", key: key(sort), doc: { n } })));
    const result = run({ db, orders: db.table("orders"), rival: admin.table("orders"), partition, key });
    const isRefused = role === "reader" && after !== undefined;
    await (isRefused ? assert.rejects(result, forbidden) : result);
    const rows = await collect(admin.table("orders").scan({ partition }));
    const found = Object.fromEntries(rows.map(({ key, doc }) => [[key].flat()[1], doc.n]));
    assert.deepEqual(found, isRefused ? before : (after ?? before));
  }

  before(async () => {
    // As on a NATS server that someone else manages, this user has only the subjects that it was granted.
    const publish = ["foreshard.query._cluster.transact:stock:prices", "foreshard.query._cluster.view"];
    const direct = ["foreshard.query.stock.read.*", "foreshard.query.stock.write.*"];
    logins.set("granted", { user: "granted", pass: "granted-secret" });
    cluster = await startCluster({ nodes: 2, users: [{ ...loginOf("granted"), publish: [...publish, ...direct] }] });
    admin = await cluster.connect();
    opened.push(admin);
    const key = { partition: "string", sort: "string" } as const;
    await admin.admin.createTable({ name: "orders", key, fragments: 2, tenantKey: "partition", schema: {} });
    await admin.admin.createTable({ name: "typed", key: { partition: "any", sort: "any" }, fragments: 2 });
    await admin.admin.createIndex({ table: "typed", name: "code", fields: ["code"], unique: true });
    for (const name of ["stock", "prices", "secrets"]) await admin.admin.createTable({ name, fragments: 1 });
    await admin.table("prices").put("tea", { cents: 300 });
    for (const role of roles) {
      const tables = ["orders", "stock", "typed"];
      const { user, pass } = await admin.admin.addUser({ user: role, role, tables, reads: ["prices"] });
      logins.set(role, { user, pass });
    }
  });
  after(async () => {
    await Promise.all(opened.map((client) => client.close()));
    await cluster?.stop();
  });

  for (const role of roles) {
    describe(`the library as a ${role}`, () => {
      let db: Client;
      before(async () => {
        db = await cluster.connect(loginOf(role));
        opened.push(db);
      });
      for (const [name, call] of Object.entries(libraryCalls)) it(name, () => check(db, role, call));
    });

    for (const type of contentTypes)
      describe(`a ${role} with ${type}`, () => {
        let client: PlainClient;
        before(async () => {
          client = await plain(role, type);
        });
        for (const [name, call] of Object.entries(libraryCalls))
          it(name, async () => {
            client.sent.clear();
            await check(createClient(client.call, client.close), role, call);
            if (role === "writer") assert.deepEqual(client.sent, new Set(call.requests));
          });
      });
  }

  it("cannot reach another table through a transaction", async () => {
    for (const [user, subject] of [
      ["writer", "foreshard.query._cluster.transact"],
      ["granted", "foreshard.query._cluster.transact:stock:prices"],
    ] as const) {
      const { call } = await plain(user);
      const checkOf = (table: string) => ({ table, op: "check", key: "none", ifVersion: 0 });
      assert.deepEqual(await call(subject, { ops: [put("stock"), checkOf("prices")] }), { committed: true });
      for (const step of [
        put("prices"),
        put("secrets"),
        checkOf("secrets"),
        { table: "secrets", op: "checkRange", rows: [] },
      ])
        await assert.rejects(call(subject, { ops: [put("stock"), step] }), forbidden);
      for (const other of ["_cluster.transact:_all:", "_cluster.transact:secrets:", "secrets.transact"])
        await assert.rejects(call(`foreshard.query.${other}`, { ops: [put("secrets")] }), forbidden);
    }
    const { call } = await plain("granted");
    await assert.rejects(call("foreshard.query._cluster.transact", { ops: [put("secrets")] }), forbidden);
    assert.deepEqual([await admin.table("secrets").get("k"), await admin.table("prices").get("k")], [null, null]);
  });

  it("do not inherit the tables of an earlier user of their account", async () => {
    for (const table of ["secrets", "stock"]) {
      logins.set("next", await admin.admin.addUser({ user: "next", role: "writer", tables: [table] }));
      const client = await plain("next");
      const result = client.call("foreshard.query._cluster.transact", {
        ops: [{ table: "secrets", op: "delete", key: "k" }],
      });
      await (table === "secrets" ? result : assert.rejects(result, forbidden));
      await client.close();
      await admin.admin.removeUser("next");
    }
  });

  for (const type of [exactJson, "application/msgpack"] as const)
    it(`get the types of keys, documents, groups, changes and errors with ${type}`, async () => {
      const { call } = await plain("writer", type);
      const ask = (op: string, body: Fields) => call(`foreshard.query.typed.${op}`, body);
      const at = new Date(Date.UTC(2026, 2, 1, 12));
      const key = [[at, type], Buffer.of(1, 2)];
      const doc = { code: type, at, text: at.toISOString(), bytes: Buffer.of(0), inner: { $date: "x" }, big: 1e20 };
      const { cursor } = await ask("watch", {});
      const { version } = await ask("put", { key, doc });
      const { row } = await ask("get", { key });
      assert.deepEqual(row, { key, version, doc });
      assert.deepEqual((await ask("watch", { cursor, waitMs: 20_000 })).changes, [row]);
      await ask("put", { key: row.key, doc: row.doc });
      const query = { filter: { at, code: type }, groupBy: ["at", "inner"], aggregates: [{ fn: "max", field: "at" }] };
      assert.deepEqual((await ask("aggregate", query)).groups, [{ max_at: at, group: { at, inner: doc.inner } }]);
      await assert.rejects(ask("insert", { key: [1, 1], doc }), ({ detail }: { detail: Fields }) => {
        assert.deepEqual(detail.rowKey, key);
        return true;
      });
    });

  it("still get dates as text with application/json", async () => {
    const { call } = await plain("writer", "application/json");
    const request = { key: "dated", doc: { at: new Date(0) }, returnDoc: true };
    assert.deepEqual((await call("foreshard.query.stock.put", request)).doc, { at: "1970-01-01T00:00:00.000Z" });
  });

  it("appear in the audit log when they delete a range, as the library does", async () => {
    const { call } = await plain("writer");
    const library = await cluster.connect(loginOf("writer"));
    opened.push(library);
    const keys = ["x/1", "x/2", "y/1"].map((text) => text.split("/"));
    await admin.table("orders").batch(keys.map((key) => ({ op: "put", key, doc: {} })));
    await call("foreshard.query.orders.deleteRange", { partition: "x" });
    await library.table("orders").deleteRange({ filter: { $tenant: "y" } });
    const newest = async () =>
      (await admin.cluster.audit(4)).entries.flatMap(({ user, op, what, phase }) =>
        phase === "decided" ? [{ user, op, ...what }] : [],
      );
    await until(async () => (await newest()).some((entry) => "tenant" in entry && entry.tenant === "y"), hangMs);
    assert.deepEqual(await newest(), [
      { user: "writer", op: "deleteRange", table: "orders", tenant: "y", deleted: 1 },
      { user: "writer", op: "deleteRange", table: "orders", partition: "x", deleted: 2 },
    ]);
  });

  it("leave range deletes to the library if its user lacks their subject", async () => {
    const library = await cluster.connect(loginOf("granted"));
    opened.push(library);
    await library.table("stock").put("old", { isOld: true });
    assert.deepEqual(await library.table("stock").deleteRange({ filter: { isOld: true } }), { deleted: 1 });
  });

  it("send and receive cluster operations that match the schemas", async () => {
    const { username: user, password: pass } = new URL(cluster.url);
    logins.set("client", { user, pass: decodeURIComponent(pass) });
    const { call } = await plain("client");
    await call("foreshard.query._cluster.createTable", { name: "made", fragments: 1 });
    for (const op of ["tables", "nodes", "users", "audit"]) await call(`foreshard.query._cluster.${op}`, {});
  });
});
