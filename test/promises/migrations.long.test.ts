// What docs/develop/migrations.md promises about schema checks and the course of a range update.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { simulate } from "../cluster/backup/simulated.js";

const schema = { properties: { n: { type: "string" }, absent: { default: 1 } } };

describe("the manual on migrations", function () {
  this.timeout(120_000);

  it("lists 100 violations, reports all to onProgress, continues from a cursor, and can skip the check", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 2 });
      const table = db.table("t");
      await table.batch(Array.from({ length: 600 }, (_, n) => ({ op: "put", key: `${n}`, doc: { n } })));
      assert.equal((await db.admin.alterTable({ name: "t", schema, checkRows: false })).violating, undefined);
      const { violating, violations } = await db.admin.alterTable({ name: "t", schema });
      assert.deepEqual([violating, violations?.length], [600, 100]);
      const steps: { readonly count: number; readonly cursor: string | null }[] = [];
      await table.checkSchema({
        onProgress: (step) => steps.push({ count: step.violations.length, cursor: step.cursor }),
      });
      assert.equal(
        steps.reduce((sum, { count }) => sum + count, 0),
        600,
      );
      const rest = await table.checkSchema({ cursor: steps[0]?.cursor ?? assert.fail("a second step") });
      assert.equal(rest.violations.length, 100);
      assert.equal(rest.violating, 600);
    }));

  it("fills in no default, and tells a transaction function of a violation when it commits", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 1, schema });
      await db.table("t").put("a", {});
      assert.deepEqual((await db.table("t").get("a"))?.doc, {});
      let hasEnded = false;
      const work = db.transact(async (tx) => {
        await tx.table("t").put("a", { n: 1 });
        hasEnded = true;
      });
      await assert.rejects(work, { code: "BAD_DOCUMENT" });
      assert.ok(hasEnded);
    }));

  it("passes over a row that is inserted behind an update, and keeps unfinished progress beyond 30 days", () =>
    simulate(async ({ db, world }) => {
      await db.admin.createTable({ name: "t", partitioning: "range" });
      const table = db.table("t");
      for (const [key, n] of Object.entries({ b: 0, c: 9, d: 0 })) await table.put(key, { n });
      const update = () => table.updateRange({ change: { n: { add: 1, max: 5 } }, requestId: "raise" });
      await assert.rejects(update(), { code: "CONFLICT" });
      for (const { clock } of world.seats) clock.jumpWall(2 * limits.finishedUpdateMs);
      await sleep(60_000);
      for (const key of ["a", "c", "e"]) await table.put(key, { n: 0 });
      assert.deepEqual(await update(), { updated: 4 });
      assert.deepEqual(
        (await table.page()).rows.map(({ doc }) => doc.n),
        [0, 1, 1, 1, 1],
      );
    }));

  it("tests neither unique indexes nor quotas in a dry run", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 1 });
      await db.admin.createIndex({ table: "t", name: "n", fields: "n", unique: true });
      for (const n of [1, 2]) await db.table("t").put(`${n}`, { n });
      await db.admin.setQuota({ group: "small", bytes: 1, keys: ["t"] });
      const { updated, violating } = await db.table("t").updateRange({ patch: { n: 7, more: "text" }, dryRun: true });
      assert.deepEqual([updated, violating], [2, 0]);
    }));
});
