// What docs/develop/tenants.md promises about selecting and charging tenants.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Key } from "../../cluster/client/index.js";
import { emptyBytes } from "../../src/base/kernel/bytes.js";
import type { Op } from "../../src/data/query/exec.js";
import { decodeRangeFilter } from "../../src/data/query/tenant-filter.js";
import { positionOf, rangeOfPrefix } from "../../src/data/table/key.js";
import { noTenant, tenantOfOp } from "../../src/prediction/load/tenant-group.js";
import { simulate } from "../cluster/backup/simulated.js";
import { testHash } from "../hash.js";

describe("the manual on tenants", function () {
  this.timeout(120_000);

  it("selects one tenant with $tenant in every operation on a range", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", tenantKey: "prefix:/", fragments: 2 });
      const table = db.table("t");
      const filter = { $tenant: "b" };
      const watch = table.watch({ filter, waitMs: 10 }).batches();
      await watch.next();
      for (const key of ["a/1", "b/1", "bb/1", "b"]) await table.put(key, { n: 0 });
      const keysOf = (rows: readonly { readonly key: Key }[] = []): Key[] => rows.map(({ key }) => key);
      assert.deepEqual(keysOf((await watch.next()).value?.changes), ["b/1"]);
      assert.deepEqual(keysOf((await table.page({ filter })).rows), ["b/1"]);
      assert.deepEqual(keysOf(await db.transact((tx) => tx.table("t").scan({ filter }))), ["b/1"]);
      assert.equal((await table.aggregate({ filter, aggregates: [{ fn: "count", as: "n" }] })).groups[0]?.n, 1);
      assert.equal((await table.updateFirst({ filter, patch: { n: 1 } }))?.key, "b/1");
      assert.equal((await table.updateRange({ filter, patch: { n: 2 } })).updated, 1);
      assert.equal((await table.deleteRange({ filter })).deleted, 1);
      assert.deepEqual(keysOf((await table.page()).rows).sort(), ["a/1", "b", "bb/1"]);
      await table.delete("a/1");
      const later = [await watch.next(), await watch.next()].flatMap(({ value }) => value?.changes ?? []);
      assert.deepEqual(keysOf(later.filter(({ doc }) => doc === null)), ["b/1"]);
    }));

  it("reads only the tenant's keys in each recommended layout", () =>
    simulate(async ({ db }) => {
      const layouts = [
        [{ tenantKey: "partition", key: { partition: "string", sort: "number" } }, (n: number): Key => [`${n}`, 1]],
        [{ tenantKey: "partition", key: { partition: "number", sort: "number" } }, (n: number): Key => [n, 1]],
        [{ tenantKey: "prefix:/", partitioning: "range" }, (n: number): Key => `${n}/1`],
        [{ tenantKey: "partition", partitioning: "range" }, (n: number): Key => `${n}`],
      ] as const;
      for (const [at, [layout, keyOf]] of layouts.entries()) {
        await db.admin.createTable({ name: `t${at}`, ...layout, fragments: 1 });
        for (const n of [1, 2, 20, 3]) await db.table(`t${at}`).put(keyOf(n), {});
        assert.equal((await db.table(`t${at}`).explain({ filter: { $tenant: "2" } })).rowsExamined, 1);
      }
    }));

  it("charges each listed request to the listed tenant", () => {
    const table = { partitioning: "range", key: { partition: "string" }, tenantKey: "prefix:/" } as const;
    const must = <T>(result: { ok: true; value: T } | { ok: false }): T => (result.ok ? result.value : assert.fail());
    const at = (key: string) => must(positionOf(table, [key], testHash));
    const filter = must(decodeRangeFilter({ $tenant: "c" }));
    const whole = { from: emptyBytes, to: undefined };
    const ops = [
      { op: "write", steps: [{ position: at("b/1") }, { position: at("a/1") }] },
      { op: "scan", ...whole, filter },
      { op: "scan", ...must(rangeOfPrefix(emptyBytes, "d/")) },
      { op: "scan", ...whole },
      { op: "changes", filter },
      { op: "get", position: at("plain") },
    ];
    const charged = ops.map((op) => tenantOfOp(table, op as Op));
    assert.deepEqual(charged, ["tenant:b", "tenant:c", "tenant:d", noTenant, noTenant, noTenant]);
  });

  async function servedOf(db: Client, table: string, key: string): Promise<number> {
    const gets = Array.from({ length: 40 }, () => db.table(table).get(key, { deadlineMs: 200 }));
    return (await Promise.allSettled(gets)).filter(({ status }) => status === "fulfilled").length;
  }

  it("limits a tenant in all tables together, and in addition to the caller's quota", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "a", tenantKey: "prefix:/", fragments: 1 });
      await db.admin.createTable({ name: "b", tenantKey: "partition", fragments: 1 });
      await db.admin.setQuota({ group: "tenant:acme", perSecond: 10 });
      await db.admin.setQuota({ group: "tenant:large", perSecond: 10_000 });
      await sleep(3000);
      const [first, second] = [await servedOf(db, "a", "acme/1"), await servedOf(db, "b", "acme")];
      assert.ok(first >= 5 && first < 20 && second < first / 2, `${first}, then ${second}`);
      assert.equal(await servedOf(db, "a", "large/1"), 40);
      await db.admin.setQuota({ group: "client", perSecond: 10 });
      await sleep(3000);
      assert.ok((await servedOf(db, "a", "large/1")) < 20);
    }));

  it("charges storage by key, without indexes, through a new tenant key, and for expired rows until they are deleted", () =>
    simulate(async ({ db }) => {
      await db.admin.createTable({ name: "t", fragments: 1 });
      await db.admin.setQuota({ group: "acme", rows: 2, keys: ["t:acme/*"] });
      const table = db.table("t");
      const used = async (): Promise<unknown> => {
        await sleep(2500);
        const [quota] = await db.cluster.quotas();
        return [quota?.rows.used, quota?.bytes.used];
      };
      await table.put("acme/1", { mail: "a" });
      const before = await used();
      await db.admin.createIndex({ table: "t", name: "mail", fields: "mail" });
      await db.admin.alterTable({ name: "t", tenantKey: "partition" });
      assert.deepEqual(await used(), before);
      // After this row is deleted, the next search for expired rows is ten seconds away.
      await table.put("other/2", {}, { ttlMs: 1 });
      await sleep(1000);
      await table.put("acme/2", {}, { ttlMs: 1 });
      await sleep(5);
      await assert.rejects(table.put("acme/3", {}), { code: "NOT_POSSIBLE" });
      await table.put("other/3", {});
      await sleep(15_000);
      await table.put("acme/3", {});
    }));
});
