// What docs/develop/tables.md promises about writes, expiry, retries and alterations.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { AlterTableOptions } from "../../cluster/client/cluster-types.js";
import type { Client, Table } from "../../cluster/client/index.js";
import { limits } from "../../src/base/config/limits.js";
import { simulate } from "../cluster/backup/simulated.js";
import { codeIn, pageText, rowsUnder } from "../project/docs/pages.js";

const page = pageText("docs/develop/tables.md");
const listedUnder = (heading: string): unknown[] => rowsUnder(page, heading).map(([cell]) => codeIn(cell)[0]);
const hourMs = 3_600_000;

async function newTable(db: Client): Promise<Table> {
  await db.admin.createTable({ name: "t", partitioning: "range", splitAt: ["m"] });
  return db.table("t");
}

describe("the manual on tables", function () {
  this.timeout(120_000);

  /** Each write to the row `{a: 1, b: 1}`, and the document or error that it leaves. */
  const writes: Readonly<Record<string, readonly [(table: Table, key: string) => Promise<unknown>, unknown]>> = {
    put: [(table, key) => table.put(key, { c: 1 }), { c: 1 }],
    insert: [(table, key) => table.insert(key, {}), "EXISTS"],
    update: [(table, key) => table.update(key, { a: { $inc: 1 }, b: null }), { a: { $inc: 1 } }],
    change: [(table, key) => table.change(key, { a: { add: 2 } }), { a: 3, b: 1 }],
    modify: [(table, key) => table.modify(key, (doc) => ({ ...doc, a: 5 })), { a: 5, b: 1 }],
    delete: [(table, key) => table.delete(key), undefined],
    batch: [(table, key) => table.batch([key, "z"].map((one) => ({ op: "put", key: one, doc: {} }))), {}],
    updateRange: [(table, key) => table.updateRange({ partition: key, change: { a: { add: 1 } } }), { a: 2, b: 1 }],
  };

  it("gives each listed write its effect, and the row a higher version", () =>
    simulate(async ({ db }) => {
      assert.deepEqual(listedUnder("Writes"), Object.keys(writes));
      const table = await newTable(db);
      for (const [key, [write, expected]] of Object.entries(writes)) {
        const before = await table.insert(key, { a: 1, b: 1 });
        const code = await write(table, key).then(
          () => undefined,
          (error) => error.code,
        );
        const after = await table.get(key);
        assert.deepEqual(code ?? after?.doc, expected, key);
        const { version } = after ?? (await table.insert(key, {}));
        assert.equal(version > before.version, code === undefined, key);
      }
    }));

  it("raises the version for a write that changes nothing, and checks both conditions on every kind of write", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      const calls: readonly ((options: object) => Promise<{ readonly version: number }>)[] = [
        (options) => table.put("k", { a: 1 }, options),
        (options) => table.update("k", {}, options),
        (options) => table.change("k", { a: { add: 0 } }, options),
        (options) => table.touch("k", { ttlMs: hourMs, ...options }),
        (options) => table.delete("k", options),
      ];
      let { version } = await table.put("k", { a: 1 });
      for (const call of calls) {
        for (const wrong of [{ ifVersion: version + 1 }, { if: { a: 2 } }])
          await assert.rejects(call(wrong), { code: "CONFLICT" });
        const written = await call({ ifVersion: version, if: { a: 1 } });
        assert.ok(written.version > version);
        version = written.version;
      }
    }));

  it("keeps the expiry time through update and change, and only the document through touch", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      await table.put("k", { a: 1 }, { ttlMs: hourMs });
      const expiresAt = (await table.get("k"))?.expiresAt ?? assert.fail();
      await db.admin.alterTable({ name: "t", ttlMs: 2 * hourMs });
      await table.update("k", { b: 1 });
      await table.change("k", { a: { add: 1 } });
      assert.deepEqual((await table.get("k"))?.expiresAt, expiresAt);
      await table.touch("k", { ttlMs: 200 });
      assert.deepEqual((await table.get("k"))?.doc, { a: 2, b: 1 });
      await sleep(300);
      const { groups } = await table.aggregate({ aggregates: [{ fn: "count", as: "rows" }] });
      const seen = [await table.get("k"), (await table.page()).rows, groups[0]?.rows ?? 0];
      assert.deepEqual([...seen, await table.updateFirst({ patch: {} })], [null, [], 0, null]);
    }));

  it("applies a repeated write once for two minutes, and does not remember a null from updateFirst", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      const take = () => table.updateFirst({ patch: { taken: true }, requestId: "take" });
      assert.equal(await take(), null);
      const add = () => table.change("k", { n: { add: 1 } }, { upsert: true, requestId: "add" });
      await add();
      assert.equal((await take())?.key, "k");
      await sleep(115_000);
      await table.put("a", {});
      await add();
      assert.equal((await table.get("k"))?.doc.n, 1);
      assert.deepEqual([limits.requestWindow, limits.requestResultBytes], [65_536, 16 * 2 ** 20]);
    }));

  it("rejects a reused request id only in the fragment that remembers it", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      await table.put("a", {}, { requestId: "id" });
      await assert.rejects(table.put("b", {}, { requestId: "id" }), { code: "BAD_REQUEST" });
      await table.put("z", {}, { requestId: "id" });
      assert.deepEqual(
        (await table.page()).rows.map(({ key }) => key),
        ["a", "z"],
      );
    }));

  it("deletes all rows for an empty range", () =>
    simulate(async ({ db }) => {
      const table = await newTable(db);
      for (const key of ["a", "z"]) await table.put(key, {});
      assert.deepEqual([await table.deleteRange({}), (await table.page()).rows], [{ deleted: 2 }, []]);
    }));

  it("leaves omitted settings unchanged, removes a setting with null, and keeps rows that violate a schema", () =>
    simulate(async ({ db }) => {
      const settings = {
        ...{ ttlMs: hourMs, tenantKey: "partition", schema: { required: ["a"] } },
        ...{ partitionSplits: true, replicas: 2 },
      } as const;
      const names = Object.keys(settings) as (keyof typeof settings)[];
      assert.deepEqual(listedUnder("Alter a table"), names);
      await db.admin.createTable({ name: "t", key: { partition: "string", sort: "number" }, fragments: 1 });
      await db.table("t").put(["old", 1], {});
      const current = async (): Promise<unknown[]> => {
        const { table } = await db.cluster.table("t");
        return names.map((name) => table[name]);
      };
      const expected = await current();
      const removals = (["ttlMs", "tenantKey", "schema"] as const).map((name) => [name, null] as const);
      for (const [name, value] of [...names.map((one) => [one, settings[one]] as const), ...removals]) {
        await db.admin.alterTable({ name: "t", [name]: value });
        expected[names.indexOf(name)] = value ?? undefined;
        assert.deepEqual(await current(), expected, name);
        assert.deepEqual((await db.table("t").get(["old", 1]))?.doc, {});
      }
      for (const fixed of [{ key: "number" }, { partitioning: "range" }])
        await assert.rejects(db.admin.alterTable({ name: "t", ...fixed } as AlterTableOptions), /cannot change/);
    }));
});
