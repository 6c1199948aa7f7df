// Table schemas on a simulated cluster of real actors.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const schema = { properties: { price: { type: "number" } }, type: "object" };

describe("a table with a schema", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  before(() => {
    cluster = new SimulatedCluster();
  });
  after(() => cluster.world.close());

  const ask = (op: string, body: Fields): Fields => cluster.ok("_cluster", op, body);
  const refusal = (table: string, op: string, body: Fields) => faultIn(cluster.send(table, op, body)());

  it("rejects the result of every kind of write, and nothing of its request is applied", () => {
    ask("createTable", { name: "t", partitioning: "range", splitAt: ["m"], schema });
    cluster.ok("t", "put", { key: "a", doc: { price: 1 } });
    const before = cluster.ok("t", "scan", {});
    const [doc, change] = [{ price: "cheap" }, { price: { set: "cheap" } }];
    const ops = (key: string) => [
      { op: "put", key: "b", doc: {} },
      { op: "put", key, doc },
    ];
    const writes: readonly (readonly [string, Fields])[] = [
      ["put", { key: "a", doc }],
      ["insert", { key: "b", doc }],
      ["update", { key: "a", patch: doc }],
      ["update", { key: "b", patch: doc, upsert: true }],
      ["change", { key: "a", change }],
      ["updateFirst", { change }],
      ["updateRange", { all: true, change }],
      ...["c", "x"].map((key) => ["batch", { ops: ops(key) }] as const),
      ...["c", "x"].map((key) => ["transact", { ops: ops(key).map((op) => ({ ...op, table: "t" })) }] as const),
    ];
    for (const [op, body] of writes) {
      const why = refusal("t", op, body);
      assert.deepEqual([op, why?.code, why?.detail?.field], [op, "BAD_DOCUMENT", "price"]);
      if ("ops" in body) assert.equal(why?.detail?.step, 1);
    }
    assert.deepEqual(cluster.ok("t", "scan", {}), before);
  });

  it("is accepted by ifAbsent with any schema, and keeps its own", () => {
    const table = { name: "t", partitioning: "range", splitAt: ["m"], ifAbsent: true };
    assert.equal(ask("createTable", { ...table, schema }).schemaDiffers, undefined);
    for (const other of [{}, { schema: { required: ["cost"] } }])
      assert.equal(ask("createTable", { ...table, ...other }).schemaDiffers, true);
    assert.equal(refusal("t", "put", { key: "a", doc: { price: "cheap" } })?.detail?.field, "price");
    assert.equal(refusal("_cluster", "createTable", { ...table, ttlMs: 5 })?.code, "TABLE_EXISTS");
  });

  it("answers every write and checks every row when the work takes several turns", () => {
    ask("createTable", { name: "slow", fragments: 1, schema: { properties: { v: { pattern: "[ab]{400}c|z" } } } });
    const doc = (end: string) => ({ v: "y".repeat(400) + end });
    for (const end of ["z", "!"]) {
      const replies = Array.from({ length: 12 }, (_, n) => cluster.send("slow", "put", { key: `${n}`, doc: doc(end) }));
      const codes = new Set(replies.map((reply) => faultIn(reply())?.code));
      assert.deepEqual(codes, new Set([end === "z" ? undefined : "BAD_DOCUMENT"]));
    }
    const counts: unknown[] = [];
    for (let cursor: unknown; cursor !== null;) {
      const step = cluster.ok("slow", "checkSchema", { cursor: cursor ?? null });
      counts.push(step.examined);
      cursor = step.cursor;
    }
    assert.deepEqual([counts[0], counts.at(-1)], [2, 12]);
  });

  it("reports older rows in steps, keeps them, and keeps the schema until it is removed", () => {
    cluster.create("old", ["0500"]);
    const rows = Array.from({ length: 900 }, (_, n) => [String(n).padStart(4, "0"), n % 300 === 7 ? "?" : n] as const);
    cluster.ok("old", "batch", { ops: rows.map(([key, price]) => ({ op: "put", key, doc: { price } })) });
    let step = ask("alterTable", { name: "old", schema });
    const keys = [step.violations];
    while (step.cursor !== null) {
      step = cluster.ok("old", "checkSchema", { cursor: step.cursor });
      keys.push(step.violations);
    }
    assert.deepEqual([keys.length, step.examined, step.violating], [3, 900, 3]);
    const message = "the table's schema is violated: price must be number";
    assert.deepEqual(
      keys.flat(),
      ["0007", "0307", "0607"].map((key) => ({ key, field: "price", message })),
    );
    assert.deepEqual(ask("alterTable", { name: "old", ttlMs: 1e9 }).schema, schema);
    assert.equal(refusal("old", "update", { key: "0007", patch: { other: 1 } })?.code, "BAD_DOCUMENT");
    cluster.ok("old", "delete", { key: "0307" });
    assert.equal(refusal("old", "checkSchema", { cursor: "x" })?.code, "BAD_CURSOR");
    assert.equal(ask("alterTable", { name: "old", schema: null }).schema, undefined);
    cluster.ok("old", "update", { key: "0007", patch: { other: 1 } });
    assert.equal(refusal("old", "checkSchema", {})?.code, "NOT_POSSIBLE");
  });
});
