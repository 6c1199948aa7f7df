// What docs/develop/transactions.md promises about steps, functions, locks and limits.

import assert from "node:assert/strict";
import { faultIn } from "../../actors/router/faults.js";
import type { Client, Table } from "../../cluster/client/index.js";
import type { Fields } from "../../src/base/kernel/fields.js";
import { uncommittedVersion } from "../../src/data/fragment/step.js";
import { SimulatedCluster } from "../actors/router/simulated-cluster.js";
import { simulate } from "../cluster/backup/simulated.js";

async function newTable(db: Client): Promise<Table> {
  await db.admin.createTable({ name: "t", partitioning: "range", splitAt: ["m"] });
  await db.table("t").batch(["a", "x"].map((key) => ({ op: "put", key, doc: { n: 0 } })));
  return db.table("t");
}

describe("the manual on transactions", function () {
  this.timeout(120_000);

  it("lets a run read inconsistent rows, but returns only the result of a consistent one", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      const runs: unknown[] = [];
      const result = await db.transact(async (tx) => {
        const a = await tx.table("t").get("a");
        if (runs.length === 0) await table.batch(["a", "x"].map((key) => ({ op: "put", key, doc: { n: 1 } })));
        const seen = `${a?.doc.n} ${(await tx.table("t").get("x"))?.doc.n}`;
        runs.push(seen);
        return seen;
      });
      assert.deepEqual([runs, result], [["0 1", "1 1"], "1 1"]);
    }));

  it("accepts both conditions in each kind of step, and checks a row without writing it", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      const other = { table: "t", op: "change", key: "x", change: { n: { add: 1 } } } as const;
      const steps = [
        { op: "check" },
        { op: "put", doc: { n: 0 } },
        { op: "update", patch: {} },
        { op: "change", change: { n: { add: 0 } } },
        { op: "delete" },
      ] as const;
      for (const step of steps) {
        const { version } = (await table.get("a")) ?? assert.fail();
        const run = (terms: object) => db.transact([other, { table: "t", key: "a", ...step, ...terms }]);
        for (const wrong of [{ ifVersion: version + 1 }, { if: { n: 1 } }])
          await assert.rejects(run(wrong), { code: "CONFLICT" });
        await run({ ifVersion: version, if: { n: 0 } });
        assert.equal((await table.get("a"))?.version === version, step.op === "check");
      }
      assert.equal((await table.get("x"))?.doc.n, steps.length);
    }));

  it("shows a function its own write with a placeholder version", () =>
    simulate(async ({ db }) => {
      await newTable(db);
      const row = await db.transact(async (tx) => {
        await tx.table("t").put("b", { n: 7 });
        return tx.table("t").get("b");
      });
      assert.deepEqual([row?.doc, row?.version], [{ n: 7 }, uncommittedVersion]);
    }));

  it("fails a function that runs for longer than its priority, and names the row and the attempts", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      let runs = 0;
      const work = db.transact(
        async (tx) => {
          runs++;
          await tx.table("t").get("a");
          const startMs = performance.now();
          await table.put("a", { n: runs }, { deadlineMs: 10_000 });
          assert.ok(performance.now() - startMs < 3300, "a writer waits for at most three seconds");
          await tx.table("t").put("x", {});
        },
        { deadlineMs: 15_000 },
      );
      await assert.rejects(work, ({ code, detail }: { code: string; detail: Fields }) => {
        assert.deepEqual([code, detail.rowKey, detail.attempts], ["CONFLICT", "a", runs]);
        return true;
      });
    }));

  it("counts each scan and each other read row as a step, and limits the bytes", () =>
    simulate(async ({ db }) => {
      await newTable(db);
      const keys = Array.from({ length: 998 }, (_, n) => `k${n}`);
      const run = (scans: number) =>
        db.transact(async (tx) => {
          await tx.table("t").getMany(keys);
          for (let n = 0; n < scans; n++) await tx.table("t").scan({ prefix: `s${n}` });
          await tx.table("t").put("x", {});
        });
      await run(1);
      await assert.rejects(run(2), { message: /1,?000/ });
      const write = (kib: number) =>
        db.transact(["a", "x"].map((key) => ({ table: "t", op: "put", key, doc: { text: "_".repeat(kib * 512) } })));
      await write(383);
      await assert.rejects(write(385), { code: "TOO_LARGE" });
    }));

  describe("with lost messages", () => {
    let cluster: SimulatedCluster;
    before(() => {
      cluster = new SimulatedCluster();
      cluster.create("t", ["m"]);
    });
    after(() => cluster.world.close());

    it("releases the locks of a crashed router after about three seconds", () => {
      cluster.loses = ({ kind }) => kind === "end";
      cluster.ok("_cluster", "transact", { ops: ["a", "x"].map((key) => ({ table: "t", op: "put", key, doc: {} })) });
      const startMs = cluster.world.clock.nowMs;
      cluster.killRouter();
      const locks = (): number => (cluster.ok("_cluster", "transactions", {}).rows as unknown[]).length;
      assert.equal(locks(), 2);
      while (locks() > 0 && cluster.world.clock.nowMs - startMs < 10_000) cluster.pass(100);
      assert.ok(cluster.world.clock.nowMs - startMs < 4000, `${cluster.world.clock.nowMs - startMs} ms`);
    });

    it("lets the oldest function go first", () => {
      const exclusive = { exclusive: true, holdMs: 3000 };
      const [older, younger] = ["b", "c"].map((key) => {
        cluster.pass(10);
        return cluster.ok("t", "reserve", { keys: [key], ...exclusive }).reservation;
      });
      const reserve = (key: string, reservation: unknown): unknown =>
        faultIn(cluster.send("t", "reserve", { keys: [key], ...exclusive, reservation, deadlineMs: 300 })())?.code;
      assert.notEqual(reserve("b", younger), undefined);
      assert.equal(reserve("c", older), undefined);
    });
  });
});
