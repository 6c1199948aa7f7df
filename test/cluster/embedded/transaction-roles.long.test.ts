// Transactions of users with restricted roles and rates, on a real cluster.

import assert from "node:assert/strict";
import { headers, connect as natsConnect } from "nats";
import { faultIn } from "../../../actors/router/faults.js";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import type { Phase } from "../../../src/data/query/phase.js";
import type { WriteAct } from "../../../src/data/query/query.js";
import { must } from "../../results.js";

describe("transactions of restricted users", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  let writer: Client;
  let reader: Client;
  let raw: Awaited<ReturnType<typeof natsConnect>>;
  const deadlineMs = 30_000;

  async function rawCode(subject: string, body: unknown): Promise<string> {
    const head = headers();
    head.set("Content-Type", "application/msgpack");
    const { data } = await raw.request(subject, pack(body), { headers: head, timeout: 2 * deadlineMs });
    return faultIn(must(unpack(data)))?.code ?? "done";
  }

  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
    for (const name of ["prices", "orders"]) await db.admin.createTable({ name, fragments: 2 });
    await db.admin.createIndex({ table: "orders", name: "by-code", fields: ["code"], unique: true });
    await db.table("prices").put("tea", { cents: 300 });
    const shop = await db.admin.addUser({ user: "shop", role: "writer", tables: ["orders"], reads: ["prices"] });
    const report = await db.admin.addUser({ user: "report", role: "reader", tables: ["orders"] });
    writer = await cluster.connect({ user: shop.user, pass: shop.pass });
    reader = await cluster.connect({ user: report.user, pass: report.pass });
    raw = await natsConnect({ servers: new URL(cluster.url).host, user: shop.user, pass: shop.pass });
  });
  after(async () => {
    await Promise.all([raw?.close(), writer?.close(), reader?.close()]);
    await cluster?.stop();
  });

  it("let a writer read its read-only tables, and guard what it read", async () => {
    let calls = 0;
    await writer.transact(
      async (tx) => {
        const price = await tx.table("prices").get("tea");
        if (++calls === 1) await db.table("prices").put("tea", { cents: 400 });
        await tx.table("orders").put("o1", { ...price?.doc });
      },
      { deadlineMs },
    );
    assert.deepEqual([calls, (await db.table("orders").get("o1"))?.doc], [2, { cents: 400 }]);
  });

  it("fail with FORBIDDEN regardless of the position of the forbidden write", async () => {
    const steps = ["prices", "orders"].map((table) => ({ table, op: "put", key: "no", doc: {} }) as const);
    await assert.rejects(writer.transact(steps), { code: "FORBIDDEN" });
    await assert.rejects(writer.transact([...steps].reverse()), { code: "FORBIDDEN" });
    await assert.rejects(reader.table("orders").insert("no", { code: 1 }), { code: "FORBIDDEN" });
    for (const { table } of steps) assert.equal(await db.table(table).get("no"), null);
  });

  it("take only read locks through the check subject", async () => {
    const fragment = (await db.cluster.table("prices")).fragments[0]?.id ?? assert.fail("no fragment");
    const [id, position] = ["0".repeat(28), Uint8Array.of(1)];
    const prepare = { kind: "prepare", id, home: { table: "orders", tableId: 2, position } } as const;
    const cases: [WriteAct, Phase?][] = [
      ["delete"],
      ["delete", prepare],
      ["check", { ...prepare, others: [] }],
      ["check", { kind: "forget", id }],
    ];
    for (const [act, phase] of cases) {
      const op = {
        op: "write",
        requestId: id,
        steps: [{ act, position, document: emptyBytes }],
        ...(phase && { phase }),
      } as const;
      const body = encodeExec({ timeLeftMs: deadlineMs, parts: [{ fragment, epoch: 0, ops: [op] }] });
      assert.equal(await rawCode("foreshard.query.prices.check.n1", body), "FORBIDDEN");
    }
  });

  it("carry a spanning batch for a writer, and not for a reader", async () => {
    const keys = Array.from({ length: 20 }, (_, n) => `b${n}`);
    const ops = keys.map((key) => ({ op: "put", key, doc: { code: key } }) as const);
    await assert.rejects(reader.table("orders").batch(ops), { code: "FORBIDDEN" });
    const { versions } = await writer.table("orders").batch(ops, { deadlineMs });
    assert.deepEqual(
      versions,
      (await db.table("orders").getMany(keys)).map((row) => row?.version),
    );
  });

  it("use a table that was dropped and created again", async () => {
    await db.admin.dropTable("prices");
    await db.admin.createTable({ name: "prices", fragments: 2 });
    const check = { table: "prices", op: "check", key: "tea", ifVersion: 0 } as const;
    await writer.transact([check, { table: "orders", op: "put", key: "o2", doc: {} }], { deadlineMs });
  });

  it("never report a stored insert as beyond the rate quota", async () => {
    await db.admin.setQuota({ group: "shop", perSecond: 50 });
    const callers = Array.from({ length: 8 }, async (_, caller) => {
      for (let n = 0; n < 6; n++) {
        const key = `r${caller}.${n}`;
        const code = await rawCode("foreshard.query.orders.insert", { key, doc: { code: key }, deadlineMs });
        assert.equal(code, (await db.table("orders").get(key)) === null ? "OVERLOADED" : "done");
      }
    });
    await Promise.all(callers);
  });
});
