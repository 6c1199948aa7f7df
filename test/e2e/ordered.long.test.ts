// Ordered queries, lists, grouping and case-insensitive indexes on real servers: in the library, as JSON and on the
// command line.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { headers, connect as natsConnect } from "nats";
import { type Client, connect, FaultError, type Key } from "../../cluster/client/index.js";
import { startCluster } from "../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { collect } from "../../tools/lab/workload/run.js";
import { must } from "../results.js";

const program = new URL("../../scripts/foreshard.js", import.meta.url).pathname;
const orderBy = { field: "amount", direction: "desc" } as const;
const count = 600;
const amounts = Array.from({ length: count }, (_, n) => count - 1 - n);

describe("ordered queries", () => {
  let folder: string;
  let cluster: RunningCluster;
  let db: Client;

  function run(...args: string[]): Promise<{ stdout: string; stderr: string }> {
    const env = { ...process.env, FORESHARD_URL: cluster.natsUrl };
    return promisify(execFile)(process.execPath, [program, ...args], { env });
  }
  const foreshard = async (...args: string[]): Promise<string> => (await run(...args)).stdout;

  async function askJson(op: string, body: object): Promise<Fields> {
    const url = new URL(cluster.natsUrl);
    const nats = await natsConnect({ servers: url.host, user: url.username, pass: url.password });
    try {
      const json = headers();
      json.set("Content-Type", "application/json");
      return (
        await nats.request(`foreshard.query.${op}`, JSON.stringify(body), { headers: json, timeout: 30_000 })
      ).json();
    } finally {
      await nats.close();
    }
  }

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-e2e-"));
    const options = { dataDir: join(folder, "data"), port: 0, logGroups: 2, control: 1, durability: "interval" };
    cluster = must(await startCluster(must(decodeOptions(options))));
    db = await connect(cluster.natsUrl);
    const key = { partition: "string", sort: "date" } as const;
    await db.admin.createTable({ name: "orders", key, tenantKey: "partition", fragments: 4 });
    const put = (n: number) =>
      db.table("orders").put([`t${n % 6}`, new Date(n * 3_600_000)], { amount: n, mail: `${"aB"[n % 2]}${n}@x` });
    await Promise.all(amounts.map(put));
    await db.admin.createIndex({ table: "orders", name: "by-amount", fields: ["amount"] });
  });
  after(async () => {
    await db?.close();
    await cluster?.stop();
    if (folder !== undefined) await rm(folder, { recursive: true, force: true });
  });

  it("page through a table or a partition in the library", async () => {
    const orders = db.table("orders");
    const read = async (options: object) =>
      (await collect(orders.scan({ orderBy, limit: 70, ...options }))).map(({ doc }) => doc.amount);
    assert.deepEqual(await read({}), amounts);
    assert.deepEqual(await read({ level: "bounded", maxStaleMs: 1, maxRows: 75 }), amounts.slice(0, 75));
    assert.deepEqual(await read({ partition: "t2", maxRows: 3 }), [596, 590, 584]);
    const plan = await orders.explain({ orderBy, limit: 20 });
    assert.deepEqual([plan.indexes, plan.rowsExamined <= 4 * 21], [["by-amount"], true]);
  });

  it("explain with an index that was just created or dropped", async () => {
    const suggested = async () =>
      (await db.table("orders").explain({ orderBy: { field: "mail" }, deadlineMs: 30_000 })).suggestedIndex;
    assert.deepEqual(await suggested(), { fields: ["mail"] });
    await db.admin.createIndex({ table: "orders", name: "suggested", fields: ["mail"] });
    assert.equal(await suggested(), undefined);
    await db.admin.dropIndex("orders", "suggested");
    assert.deepEqual(await suggested(), { fields: ["mail"] });
  });

  it("accept the library's cursor in a JSON request", async () => {
    const { cursor } = await db.table("orders").page({ orderBy, limit: 2 });
    const { rows } = await askJson("orders.scan", { orderBy, limit: 1, cursor, fields: ["mail"] });
    assert.deepEqual((rows as { doc: object }[])[0]?.doc, { mail: "B597@x" });
  });

  it("find the row that has an address in another case", async () => {
    const index = { table: "orders", name: "by-mail", fields: ["mail"], unique: true, caseInsensitive: true };
    await db.admin.createIndex(index);
    const orders = db.table("orders");
    const error = await orders.insert(["new", new Date(0)], { mail: "b7@X" }).catch((thrown: unknown) => thrown);
    assert.ok(error instanceof FaultError && error.code === "EXISTS", String(error));
    const owner = await orders.get(error.detail.rowKey as Key);
    assert.equal(owner?.doc.mail, "B7@x");
    assert.deepEqual((await orders.page({ filter: { mail: { ieq: "b7@X" } } })).rows, [owner]);
  });

  it("sort, explain and group on the command line", async () => {
    const first = ["scan", "orders", "--limit", "1", "--order-by"];
    assert.match(await foreshard(...first, "amount:desc"), /"amount":599/);
    assert.match(await foreshard(...first, "mail", "--case-insensitive"), /"a0@x"/);
    assert.match(await foreshard(...first, "amount", "--explain"), /from index by-amount\n.*ROWS EXAMINED/s);
    const by = ["--by", "@tenant,@sort:year", "--time-zone", "Europe/Oslo"];
    assert.match(await foreshard("aggregate", "orders", "count", ...by), /t5\W+1969-12-31T23:00.*100/);
  });

  describe("on lists", () => {
    const filter = { rooms: { some: { kind: "bedroom", beds: { ge: 2 } } } };
    const query = { filter, orderBy: [{ field: "rating", direction: "desc" }, { field: "price" }] } as const;
    const listing = (rating: number, price: number, beds: number) => ({
      ...{ rating, price, tags: ["wifi", `t${rating}`] },
      rooms: [
        { kind: "bedroom", beds },
        { kind: "attic", beds: 3 },
      ],
    });
    const keysOf = (page: { readonly rows?: unknown }): unknown[] => (page.rows as Fields[]).map(({ key }) => key);
    const expected = ["b/1", "a/3", "a/1"];

    before(async () => {
      await db.admin.createTable({ name: "listings", tenantKey: "prefix:/", fragments: 3 });
      const rows = {
        "a/1": listing(4, 10, 2),
        "a/2": listing(5, 5, 1),
        "a/3": listing(5, 30, 2),
        "b/1": listing(5, 20, 4),
      };
      await Promise.all(Object.entries(rows).map(([key, doc]) => db.table("listings").put(key, doc)));
      for (const fields of [
        ["rooms.kind", "rooms.beds"],
        ["rating", "price"],
      ])
        await db.admin.createIndex({ table: "listings", name: `by-${fields[0]?.split(".")[0]}`, fields });
    });

    it("filter and sort through indexes, in the library and as JSON", async () => {
      const listings = db.table("listings");
      const first = await listings.page({ ...query, limit: 1 });
      const rest = await askJson("listings.scan", { ...query, cursor: first.cursor });
      assert.deepEqual([...keysOf(first), ...keysOf(rest)], expected);
      const [ordered, filtered] = [await listings.explain(query), await listings.explain({ filter })];
      assert.deepEqual(
        [ordered.indexes.slice(0, 1), filtered.indexes, filtered.rowsExamined],
        [["by-rating"], ["by-rooms"], 4],
      );
      assert.match(filtered.why, /looked up in index by-rooms/);
      const other = { ...query, orderBy: [{ field: "rating" }, { field: "price" }], cursor: first.cursor };
      await assert.rejects(listings.page(other), { code: "BAD_CURSOR" });
    });

    it("accept an empty $and only in reads", async () => {
      const everything = { filter: { $and: [] } };
      assert.equal(keysOf(await askJson("listings.scan", { ...everything, orderBy: [] })).length, 4);
      await assert.rejects(db.table("listings").deleteRange(everything), { code: "BAD_FILTER" });
      assert.equal(
        fieldsOf((await askJson("listings.deleteRange", { ...everything, all: true })).fault).code,
        "BAD_FILTER",
      );
    });

    it("show a tenant only its own rows and groups", async () => {
      const tenant = await connect(await db.admin.addTenantCredential({ tenant: "a" }));
      try {
        assert.deepEqual(keysOf(await tenant.table("listings").page(query)), ["a/3", "a/1"]);
        const groupBy = [{ field: "tags", each: true }];
        const { groups } = await tenant.table("listings").aggregate({ groupBy, aggregates: [{ fn: "count" }] });
        assert.deepEqual(
          groups.map(({ group, count }) => `${group.tags} ${count}`),
          ["t4 1", "t5 2", "wifi 3"],
        );
      } finally {
        await tenant.close();
      }
    });

    it("say where a path runs into a list", async () => {
      const mistaken = { "rooms.beds": 2 };
      const advice = /rooms is a list.*; write {"rooms":{"some":{"beds":{"eq":2}}}}/;
      assert.match((await db.table("listings").explain({ filter: mistaken })).why, advice);
      assert.match((await db.cluster.explain("listings", mistaken)).why, advice);
      assert.match((await run("scan", "listings", "--where", "rooms.beds = 2")).stderr, advice);
      const sorted = await run(
        "scan",
        "listings",
        "--filter",
        JSON.stringify(filter),
        "--order-by",
        "rating:desc,price",
      );
      assert.deepEqual([sorted.stdout.match(/^\S+/gm), sorted.stderr], [expected, ""]);
      assert.match(await foreshard("aggregate", "listings", "sum:rooms.beds", "--by", "rooms.kind:each"), /attic\W+12/);
    });

    it("change elements in transactions, and watch for them", async () => {
      const listings = db.table("listings");
      const { cursor } = await askJson("listings.watch", { filter, waitMs: 0 });
      const change = { rooms: { each: { beds: { add: 1 } }, where: { kind: "bedroom" } } };
      const seen = await db.transact(async (tx) => {
        await tx.table("listings").change("a/2", change);
        return keysOf(await tx.table("listings").page(query));
      });
      assert.deepEqual(seen, ["a/2", ...expected]);
      const { changes } = await askJson("listings.watch", { filter, cursor, waitMs: 20_000 });
      assert.deepEqual(keysOf({ rows: changes }), ["a/2"]);
      const first = await listings.updateFirst({ ...query, change: { rooms: { removeWhere: { kind: "bedroom" } } } });
      assert.deepEqual([first?.key, first?.doc.rooms], ["a/2", [{ kind: "attic", beds: 3 }]]);
      assert.deepEqual(await listings.deleteRange({ filter: { rooms: { every: { kind: "attic" } } } }), { deleted: 1 });
    });
  });
});
