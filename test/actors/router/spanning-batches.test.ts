// A batch behaves alike however its table is split, also when that changes between its tries or phases.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("a batch that spans fragments", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  beforeEach(() => {
    cluster = new SimulatedCluster();
  });
  afterEach(() => cluster.world.close());

  const keys = ["c", "x", "a", "n", "e", "z"];
  const adds = keys.map((key) => ({ op: "change", key, change: { n: { add: 1 } }, upsert: true }));
  const batch = { ops: [...adds, { op: "delete", key: "p" }], requestId: "once", returnDoc: true };
  const split = (at = "d"): Fields =>
    cluster.ok("_cluster", "split", { table: "t", fragment: cluster.fragments("t")[0], at });
  const merge = (): Fields => {
    const [left, right] = cluster.fragments("t");
    return cluster.ok("_cluster", "merge", { table: "t", left, right });
  };

  function assertAppliedOnce(reply: Fields): void {
    assert.equal(faultIn(reply), undefined);
    const stored = keys.map((key) => cluster.get("t", key));
    assert.deepEqual(
      stored.map((row) => row?.doc),
      keys.map(() => ({ n: 1 })),
    );
    assert.deepEqual(
      (reply.rows as Fields[]).slice(0, -1),
      stored.map((row) => ({ version: row?.version, doc: row?.doc })),
    );
  }

  for (const [start, cuts] of [
    ["one fragment", []],
    ["two fragments", ["m"]],
  ] as const)
    it(`repeats the reply that it got in ${start} after splits, merges and later writes`, () => {
      cluster.create("t", cuts);
      const first = cluster.ok("t", "batch", batch);
      assertAppliedOnce(first);
      cluster.ok("t", "put", { key: "x", doc: { n: 7 } });
      for (const reshape of [() => {}, split, merge, ...cuts.map(() => merge), split]) {
        reshape();
        cluster.pass(500);
        assert.deepEqual(cluster.ok("t", "batch", batch), first);
      }
      assert.deepEqual(cluster.get("t", "x")?.doc, { n: 7 });
      assert.equal(faultIn(cluster.send("t", "batch", { ...batch, ops: adds })())?.code, "BAD_REQUEST");
    });

  for (const [name, reshape] of Object.entries({ split, merge }))
    for (const homeEnds of [false, true])
      for (const routerDies of [false, true])
        it(`reports true versions after a ${name} ${homeEnds ? "during" : "before"} its second phase${routerDies ? " and its router's death" : ""}`, () => {
          cluster.create("t", ["m"]);
          let ends = 0;
          cluster.loses = ({ kind }) => kind === "end" && (!homeEnds || ends++ > 0);
          const reply = cluster.send("t", "batch", batch);
          cluster.pass(200);
          assert.ok(cluster.lost > 0);
          reshape();
          if (routerDies) cluster.killRouter();
          cluster.loses = () => false;
          assertAppliedOnce(routerDies ? cluster.ok("t", "batch", batch) : reply());
        });

  it("fails with the error of its first failing step, and writes nothing", () => {
    cluster.create("t");
    cluster.ok("t", "put", { key: "b", doc: {} });
    const ops = [
      { op: "put", key: "a", doc: {} },
      { op: "update", key: "x", patch: {} },
      { op: "insert", key: "b", doc: {} },
    ];
    const whole = cluster.send("t", "batch", { ops })();
    assert.equal(faultIn(whole)?.code, "NOT_FOUND");
    split();
    assert.deepEqual(cluster.send("t", "batch", { ops })(), whole);
    assert.equal(cluster.get("t", "a"), null);
  });

  it("returns rows that are too large to be remembered, and the final state of a row that it names twice", () => {
    cluster.create("t", ["m"]);
    const text = "x".repeat(10_000);
    const ops = [
      { op: "put", key: "a", doc: {} },
      { op: "put", key: "x", doc: { text } },
      { op: "update", key: "a", patch: { text } },
    ];
    const { rows } = cluster.ok("t", "batch", { ops, returnDoc: true });
    assert.deepEqual(
      rows,
      ops.map(({ key }) => ({ version: cluster.get("t", key)?.version, doc: { text } })),
    );
  });

  it("shares its receipts with a single write that a unique index turns into a transaction", () => {
    cluster.create("t", ["m"]);
    cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
    cluster.pass(3000);
    const phases = new Set<string>();
    cluster.loses = ({ kind }) => {
      phases.add(kind);
      return false;
    };
    const request = { key: "a", change: { n: { add: 1 } }, upsert: true, requestId: "once", returnDoc: true };
    const reply = cluster.ok("t", "change", request);
    assert.deepEqual(reply, { version: cluster.get("t", "a")?.version, doc: { n: 1 } });
    assert.ok(phases.has("result"), "no rate limit refuses this phase");
    cluster.ok("t", "delete", { key: "a" });
    assert.deepEqual(cluster.ok("t", "change", request), reply);
  });

  for (const length of [4, 1000])
    it(`numbers ${length} rows with unique values in one fragment in the batch's order, as version 0.2 assumes`, () => {
      cluster.create("t", ["m"]);
      cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
      cluster.pass(3000);
      const ops = Array.from({ length }, (_, n) => ({
        op: "put",
        key: `a${9999 - n}`,
        doc: { n, text: "x".repeat(330) },
      }));
      const reply = cluster.ok("t", "batch", { ops, requestId: "once" });
      const first = cluster.get("t", "a9999")?.version ?? 0;
      assert.deepEqual(
        reply.versions,
        ops.map((_, n) => first + n),
      );
      split("a9998");
      assert.deepEqual(cluster.ok("t", "batch", { ops, requestId: "once" }), reply);
    });

  it("succeeds when its locks need several log records", () => {
    cluster.create("t", ["m"]);
    const large = [...Array.from({ length: 350 }, (_, n) => `a${n}`.padEnd(1000, "k")), "x"];
    const { versions } = cluster.ok("t", "batch", { ops: large.map((key) => ({ op: "put", key, doc: {} })) });
    const rows = cluster.ok("t", "getMany", { keys: large }).rows as Fields[];
    assert.deepEqual(
      versions,
      rows.map(({ version }) => version),
    );
  });
});
