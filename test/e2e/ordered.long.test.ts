// Ordered queries, grouping and case-insensitive indexes on real servers: in the library, as JSON and on the command line.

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
import { collect } from "../../scripts/lab/combined/run.js";
import { must } from "../results.js";

const program = new URL("../../scripts/foreshard.js", import.meta.url).pathname;
const orderBy = { field: "amount", direction: "desc" } as const;
const count = 600;
const amounts = Array.from({ length: count }, (_, n) => count - 1 - n);

describe("ordered queries", () => {
  let folder: string;
  let cluster: RunningCluster;
  let db: Client;

  async function foreshard(...args: string[]): Promise<string> {
    const env = { ...process.env, FORESHARD_URL: cluster.natsUrl };
    return (await promisify(execFile)(process.execPath, [program, ...args], { env })).stdout;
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
    const url = new URL(cluster.natsUrl);
    const nats = await natsConnect({ servers: url.host, user: url.username, pass: url.password });
    try {
      const json = headers();
      json.set("Content-Type", "application/json");
      const body = JSON.stringify({ orderBy, limit: 1, cursor, fields: ["mail"] });
      const reply = await nats.request("foreshard.query.orders.scan", body, { headers: json, timeout: 10_000 });
      assert.deepEqual(reply.json<{ rows: { doc: object }[] }>().rows[0]?.doc, { mail: "B597@x" });
    } finally {
      await nats.close();
    }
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
});
