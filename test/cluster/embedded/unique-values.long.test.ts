// What counts as a duplicate, and when: the same answers for every table layout, on a real cluster.

import assert from "node:assert/strict";
import { type Client, type EmbeddedCluster, type Filter, startCluster } from "../../../cluster/index.js";

const key = { partition: "string", sort: "string" } as const;
const exists = { code: "EXISTS" };
const layouts = [
  { name: "one", fragments: 1, unique: true, keyOf: (row: string) => [row, "k"] },
  { name: "spread", fragments: 4, unique: true, keyOf: (row: string) => [row, "k"] },
  { name: "together", fragments: 2, unique: true, keyOf: (row: string) => ["p", row] },
  { name: "partition", fragments: 2, unique: "partition", keyOf: (row: string) => ["p", row] },
] as const;

describe("unique values", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
    await Promise.all(
      layouts.map(async ({ name, fragments, unique }) => {
        await db.admin.createTable({ name, fragments, key });
        const indexes = [["mail"], ["team", "nick"]];
        await Promise.all(
          indexes.map((fields) => db.admin.createIndex({ table: name, name: fields.join("-"), fields, unique })),
        );
      }),
    );
  });
  after(() => cluster?.stop());

  async function count(table: string, filter: Filter, client = db): Promise<number> {
    let rows = 0;
    for await (const _ of client.table(table).scan({ filter })) rows++;
    return rows;
  }

  /** The sweep pauses for 10 s after deleting a row, so rows that expire next stay stored. */
  async function pauseSweep(name: string): Promise<void> {
    const table = db.table(name);
    let isSwept = false;
    const deletion = async (): Promise<void> => {
      for await (const { doc } of table.watch()) if (doc === null) break;
    };
    const swept = deletion().finally(() => {
      isSwept = true;
    });
    for (let n = 0; !isSwept; n++) await table.put(["p", `sweep${n}`], {}, { ttlMs: 1 });
    await swept;
  }

  async function putExpired(name: string, row: string[], doc: Record<string, unknown>): Promise<void> {
    await db.table(name).put(row, doc, { ttlMs: 1 });
    while ((await db.table(name).get(row)) !== null);
  }

  for (const { name, keyOf } of layouts) {
    const put = (row: string, doc: Record<string, unknown>) => db.table(name).put(keyOf(row), doc);

    it(`${name}: nulls never clash, and scans find them`, async () => {
      for (const row of ["n1", "n2"]) await put(row, { mail: null, team: "t", nick: null });
      for (const row of ["n3", "n4"]) await put(row, { mail: [null, row] });
      assert.equal(await count(name, { mail: { eq: null } }), 2);
    });

    it(`${name}: a scalar clashes with a list member`, async () => {
      await put("list", { mail: ["a", "b"], team: ["t"], nick: "n" });
      await put("scalar", { mail: "c" });
      for (const doc of [{ mail: "a" }, { mail: ["d", "c"] }, { team: "t", nick: ["n"] }])
        await assert.rejects(put("third", doc), exists);
      assert.equal(await count(name, { mail: "a" }), 0);
      await put("list", { mail: "a" });
      assert.equal(await count(name, { mail: "a" }), 1);
      await put("third", { mail: "b", team: "t", nick: ["n"] });
      const race = await Promise.allSettled([put("r1", { mail: "r" }), put("r2", { mail: ["r"] })]);
      assert.equal(race.filter(({ status }) => status === "fulfilled").length, 1);
    });

    it(`${name}: a row that moves a value into or out of a list keeps it from the rest of its transaction`, async () => {
      const cases = [false, true].flatMap((wasList) => [false, true].map((isFirst) => ({ wasList, isFirst })));
      for (const [n, { wasList, isFirst }] of cases.entries()) {
        const mail = `kept${n}`;
        await put(`keeper${n}`, { mail: wasList ? [mail] : mail });
        const steps = [
          { table: name, op: "put", key: keyOf(`keeper${n}`), doc: { mail: wasList ? mail : [mail] } },
          { table: name, op: "put", key: keyOf(`taker${n}`), doc: { mail } },
        ] as const;
        await assert.rejects(db.transact(isFirst ? [...steps] : steps.toReversed()), exists, `case ${n}`);
      }
    });

    it(`${name}: only the result of a transaction or batch is checked`, async () => {
      // Row a starts with value x.
      const valid = [
        "delete a, insert b x",
        "insert b x, delete a",
        "insert b x, put a y",
        "insert b x, put b y",
        "insert b y, insert c y, delete b",
        "put b x, put c x, put a y, delete c",
      ];
      const invalid = ["delete a, insert b x, insert c x", "put a y, put b x, put a x"];
      const cases = [...valid, ...invalid].flatMap((text) => ["transact", "batch"].map((how) => ({ text, how })));
      await Promise.all(
        cases.map(async ({ text, how }, n) => {
          if (how === "batch" && name === "spread") return;
          await put(`a${n}`, { mail: `x${n}` });
          const steps = text.split(", ").map((step) => {
            const [op, row, mail] = step.split(" ");
            const key = keyOf(`${row}${n}`);
            return op === "insert" || op === "put"
              ? ({ op, key, doc: { mail: `${mail}${n}` } } as const)
              : ({ op: "delete", key } as const);
          });
          const done =
            how === "batch"
              ? db.table(name).batch(steps)
              : db.transact(steps.map((step) => ({ table: name, ...step })));
          await (valid.includes(text) ? assert.doesNotReject(done, text) : assert.rejects(done, exists, text));
          assert.equal(await count(name, { mail: `x${n}` }), 1, text);
        }),
      );
    });
  }

  it("of several expired rows are free for one write", async () => {
    await pauseSweep("together");
    await putExpired("together", ["p", "e1"], { mail: "old" });
    await putExpired("together", ["p", "e2"], { team: "old", nick: "old" });
    await db.table("together").insert(["q", "heir"], { mail: "old", team: "old", nick: "old" });
    await assert.rejects(db.table("together").put(["p", "e1"], { mail: "old" }), exists);
  });

  it("of many expired rows are free for one batch", async () => {
    await db.admin.createTable({ name: "many", fragments: 2, key });
    await db.admin.createIndex({ table: "many", name: "mail", fields: ["mail"], unique: true });
    await pauseSweep("many");
    const rows = (partition: string) =>
      Array.from({ length: 100 }, (_, n) => ({ op: "put" as const, key: [partition, `${n}`], doc: { mail: [n] } }));
    await db.table("many").batch(rows("p").map((step) => ({ ...step, ttlMs: 1 })));
    while ((await db.table("many").get(["p", "99"])) !== null);
    await db.table("many").batch(rows("q"), { deadlineMs: 60_000 });
    await assert.rejects(db.table("many").put(["p", "7"], { mail: 7 }), exists);
  });

  it("are taken by a row that had expired when the index was built and is written again", async () => {
    await db.admin.createTable({ name: "late", fragments: 2, key });
    await pauseSweep("late");
    await putExpired("late", ["p", "ada"], { mail: "x" });
    await putExpired("late", ["p", "long"], { mail: "x".repeat(2000) });
    await db.admin.createIndex({ table: "late", name: "mail", fields: ["mail"], unique: true });
    await db.table("late").put(["p", "ada"], { mail: "x" });
    assert.equal(await count("late", { mail: "x" }, await cluster.connect()), 1);
    await assert.rejects(db.table("late").insert(["q", "zoe"], { mail: "x" }), exists);
  });

  it("follow the current index, whichever one a client has cached", async () => {
    const stale = await cluster.connect();
    await stale.table("spread").put(["s1", "k"], { mail: "s", phone: 1 });
    await db.admin.dropIndex("spread", "mail");
    await db.admin.createIndex({ table: "spread", name: "mail", fields: ["phone"], unique: true });
    const insert = (doc: Record<string, unknown>) =>
      stale.transact([{ table: "spread", op: "insert", key: ["s2", "k"], doc }]);
    await assert.rejects(insert({ mail: "other", phone: 1 }), exists);
    await insert({ mail: "s", phone: 2 });
  });

  it("are stored in a table that cannot be indexed", async () => {
    const table = (await db.cluster.fragments()).find(({ table }) => table.startsWith("together--"))?.table;
    assert.ok(table !== undefined);
    const unknown = { code: "UNKNOWN_TABLE" };
    await assert.rejects(db.admin.createIndex({ table, name: "i", fields: ["owner"] }), unknown);
    await assert.rejects(db.admin.dropIndex(table, "i"), unknown);
    await assert.rejects(db.cluster.indexes(table), unknown);
    await assert.rejects(db.cluster.explain(table, { owner: 1 }), unknown);
  });
});
