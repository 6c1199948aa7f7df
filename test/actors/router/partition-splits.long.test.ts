// A hash table that is split inside a partition: the setting, and what must not notice the split.

import assert from "node:assert/strict";
import { initialPartitionSplits } from "../../../actors/leader/partition-splits.js";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeLocations } from "../../../src/api/protocol/location-codec.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { sharesOfKeys } from "../../../src/control/ledger/key-shares.js";
import { tableNamed } from "../../../src/control/ledger/lookup.js";
import { positionOfBound } from "../../../src/data/table/key.js";
import type { KeyValue } from "../../../src/data/table/table.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("partition splits", function () {
  this.timeout(60_000);
  const key = { partition: "string", sort: "number" };
  const sorts = [1, 2, 3, 4, 5, 6];
  let cluster: SimulatedCluster;
  let [name, tables] = ["", 0];
  before(() => {
    cluster = new SimulatedCluster();
  });
  after(() => cluster.world.close());

  const ask = (op: string, body: Fields): Fields => cluster.ok("_cluster", op, body);
  const outcome = (op: string, body: Fields, table = "_cluster"): string => {
    const why = faultIn(cluster.send(table, op, body)());
    return why === undefined ? "ok" : `${why.code}: ${why.message}`;
  };
  const setting = (): unknown => (ask("table", { name }).table as Fields).partitionSplits;
  const split = (at: unknown): string =>
    outcome("split", { table: name, fragment: cluster.fragments(name).at(-1), at });
  const put = (at: unknown, doc: Fields, more: Fields = {}): string => outcome("put", { key: at, doc, ...more }, name);
  const keysOf = (rows: unknown): unknown[] => (rows as Fields[]).map((row) => row.key);

  function create(settings: Fields): void {
    name = `t${++tables}`;
    ask("createTable", { name, key, fragments: 1, ...settings });
  }

  /** The partition `acme` lies in three fragments. */
  function createSplit(): void {
    create({ tenantKey: "partition" });
    const keys = ["acme", "other"].flatMap((tenant) => sorts.map((n) => [tenant, n] as const));
    cluster.ok(name, "batch", { ops: keys.map((at) => ({ op: "put", key: at, doc: { n: at[1] } })) });
    assert.deepEqual([split(["acme", 3]), split(["acme", 5])], ["ok", "ok"]);
  }

  function createIndex(more: Fields = {}): unknown {
    ask("createIndex", { table: name, name: "mail", fields: "mail", unique: "partition", ...more });
    const state = (): unknown => (ask("indexes", { table: name }).indexes as Fields[])[0]?.state;
    for (let tries = 0; tries < 50 && state() === "building"; tries++) cluster.pass(100);
    return state();
  }

  it("are the default only for a hash table with a sort key and a tenant key", () => {
    const tenantKey = "partition";
    const cases = [{ tenantKey }, { partitionSplits: true }, {}, { tenantKey, partitionSplits: false }];
    const found = [...cases, { tenantKey, key: "string" }].map((settings) => {
      create(settings);
      return setting();
    });
    assert.deepEqual(found, [true, true, undefined, undefined, undefined]);
  });

  it("are rejected where they have no meaning, and compared by ifAbsent only if given", () => {
    assert.match(outcome("createTable", { name: "a", partitionSplits: true }), /^BAD_REQUEST: without a sort key/);
    const range = { name: "a", partitioning: "range", partitionSplits: false };
    assert.match(outcome("createTable", range), /^BAD_REQUEST: a range table/);
    create({ partitionSplits: true });
    assert.equal(outcome("createTable", { name, key, ifAbsent: true }), "ok");
    assert.match(outcome("createTable", { name, key, ifAbsent: true, partitionSplits: false }), /^TABLE_EXISTS/);
  });

  it("can be turned on, survive other alterations, and can be turned off after a merge", () => {
    create({});
    assert.equal(split(["acme", 3]), "ok");
    assert.match(split(["acme", 5]), new RegExp(`^NOT_POSSIBLE.*foreshard table alter ${name} --partition-splits`));
    assert.equal(ask("alterTable", { name, partitionSplits: true }).partitionSplits, true);
    ask("alterTable", { name, ttlMs: 1000 });
    assert.equal(split(["acme", 5]), "ok");
    const [, left, right] = cluster.fragments(name);
    const turnOff = (): string => outcome("alterTable", { name, partitionSplits: false });
    assert.match(turnOff(), new RegExp(`^NOT_POSSIBLE.*merge fragments ${left} and ${right}`));
    ask("merge", { table: name, left, right });
    assert.deepEqual([turnOff(), setting()], ["ok", undefined]);
  });

  it("let a split without a key halve a single partition, which otherwise names the remedy", () => {
    create({});
    cluster.ok(name, "batch", { ops: sorts.map((n) => ({ op: "put", key: ["acme", n], doc: {} })) });
    assert.equal(split("acme"), "ok");
    const keys = Array.from({ length: 900 }, (_, n) => ["acme", 1 + (n % 6)]);
    cluster.ok(name, "getMany", { keys });
    assert.match(split(undefined), /^NOT_POSSIBLE.*--partition-splits/);
    ask("alterTable", { name, partitionSplits: true });
    assert.equal(split(undefined), "ok");
    const { plan } = cluster.ok(name, "scan", { partition: "acme", explain: true });
    assert.equal((plan as { fragments: unknown[] }).fragments.length, 2);
  });

  it("keep scans, cursors and aggregates of a partition or tenant complete and in order", () => {
    createSplit();
    const all = sorts.map((n) => ["acme", n]);
    for (const range of [{ partition: "acme" }, { filter: { $tenant: "acme" } }]) {
      for (const order of [{}, { reverse: true }, { orderBy: { field: "n" } }]) {
        const keys: unknown[] = [];
        let cursor: unknown = null;
        do {
          const page = cluster.ok(name, "scan", { ...range, ...order, limit: 2, cursor });
          keys.push(...keysOf(page.rows));
          cursor = page.cursor;
        } while (cursor !== null);
        assert.deepEqual(keys, "reverse" in order ? all.toReversed() : all);
      }
      const aggregates = [{ fn: "sum", field: "n", as: "sum" }];
      const { groups } = cluster.ok(name, "aggregate", { ...range, aggregates, groupBy: [{ key: "partition" }] });
      assert.deepEqual(groups, [{ group: { partition: "acme" }, sum: 21 }]);
    }
    assert.deepEqual(keysOf(cluster.ok(name, "scan", { partition: "acme", from: 2, to: 6 }).rows), all.slice(1, 5));
    assert.equal(cluster.ok(name, "updateRange", { partition: "acme", change: { n: { add: 1 } } }).updated, 6);
    assert.equal(cluster.ok(name, "deleteRange", { partition: "acme" }).deleted, 6);
    assert.equal(keysOf(cluster.ok(name, "scan", {}).rows).length, 6);
  });

  it("spread the load that a profile declares for a partition key over its fragments", () => {
    createSplit();
    const view = cluster.views()[0] ?? assert.fail();
    const table = tableNamed(view, name) ?? assert.fail();
    const sharesOf = (...values: KeyValue[]): number[] => {
      const position = positionOfBound(table, values, hash);
      return [...sharesOfKeys(view, table.id, [position.ok ? position.value : assert.fail()]).values()];
    };
    assert.deepEqual([sharesOf("acme"), sharesOf("acme", 3), sharesOf("other")], [[1 / 3, 1 / 3, 1 / 3], [1], [1]]);
  });

  it("keep a batch atomic and applied once, and a watch from before a split complete", () => {
    createSplit();
    let { cursor } = cluster.ok(name, "watch", { waitMs: 0 });
    const ops = sorts.map((n) => ({ op: "change", key: ["acme", n], change: { n: { add: 10 } } }));
    assert.match(outcome("batch", { ops: [...ops, { op: "insert", key: ["acme", 6], doc: {} }] }, name), /^EXISTS/);
    const first = cluster.ok(name, "batch", { ops, requestId: "once" });
    assert.equal(split(["acme", 6]), "ok");
    assert.deepEqual(cluster.ok(name, "batch", { ops, requestId: "once" }), first);
    const seen: unknown[] = [];
    for (let round = 0; round < 6; round++) {
      const reply = cluster.ok(name, "watch", { cursor, waitMs: 50 });
      seen.push(...(reply.changes as { doc: Fields }[]).map(({ doc }) => doc.n));
      cursor = reply.cursor;
    }
    assert.deepEqual(seen.sort(), [11, 12, 13, 14, 15, 16]);
  });

  it("let concurrent updateFirst calls take different rows, and repeat their replies", () => {
    createSplit();
    const request = { partition: "acme", filter: { taken: { exists: false } }, patch: { taken: true } };
    const take = (): Fields[] =>
      sorts
        .map((n) => cluster.send(name, "updateFirst", { ...request, requestId: `r${n}` }))
        .map((reply) => reply().row as Fields);
    const rows = take();
    assert.deepEqual(
      keysOf(rows).map(String).sort(),
      sorts.map((n) => `acme,${n}`),
    );
    assert.deepEqual([take(), cluster.ok(name, "updateFirst", request)], [rows, { row: null }]);
  });

  it("keep values unique within the partition, and free in the others", () => {
    createSplit();
    put(["acme", 1], { mail: "old" });
    assert.equal(createIndex({ caseInsensitive: true }), "ready");
    assert.match(put(["acme", 6], { mail: ["x", "OLD"] }), /^EXISTS.*"acme" 1 has it/);
    assert.equal(put(["other", 6], { mail: "old" }), "ok");
    assert.equal(keysOf(cluster.ok(name, "scan", { filter: { mail: "old" } }).rows).length, 2);
    const racers = [2, 4, 6].map((n) => cluster.send(name, "put", { key: ["acme", n], doc: { mail: "race" } }));
    assert.deepEqual(racers.map((reply) => faultIn(reply())?.code).sort(), ["EXISTS", "EXISTS", undefined]);
    assert.equal(put(["acme", 1], { mail: "brief" }, { ttlMs: 10 }), "ok");
    cluster.pass(20);
    assert.deepEqual([put(["acme", 5], { mail: "brief" }), put(["acme", 3], { mail: "old" })], ["ok", "ok"]);
  });

  it("keep values and partition keys of any length unique", () => {
    create({ partitionSplits: true });
    assert.equal(createIndex({ fields: ["mail", "b", "c", "d"] }), "ready");
    const [partition, long, zeros] = ["p".repeat(1000), "v".repeat(5000), [new Uint8Array(5000)]];
    const insert = (at: unknown, mail: string): string =>
      put(at, { mail, b: zeros, c: zeros, d: zeros }).split(":")[0] ?? "";
    const [one, other] = [`${partition}1`, `${partition}2`];
    const results = [insert([one, 1], `${long}1`), insert([one, 2], `${long}2`), insert([other, 1], `${long}1`)];
    assert.deepEqual([...results, insert([one, 3], `${long}1`)], ["ok", "ok", "ok", "EXISTS"]);
  });

  it("hide the index from 0.2, and its values from 0.3 and 0.4, which would omit the partition key", () => {
    create({ partitionSplits: true });
    createIndex();
    const { view } = ask("view", { partition: 0 });
    const [, , , , tableLines] = view as unknown[][][];
    const tableLine = tableLines?.find((table) => table[1] === name) ?? [];
    const [line = []] = tableLine[10] as unknown[][];
    assert.deepEqual(tableLine[7], []);
    const decoded = decodeLocations(view);
    const [index] = (decoded.ok && decoded.value.tables.find((table) => table.name === name)?.indexes) || [];
    assert.deepEqual([line[3], line[8], index?.unique, index?.values], [null, null, "partition", `${name}--mail`]);
  });

  it("are neither allowed nor the default before the cluster version is raised", () => {
    const held = new SimulatedCluster(undefined, { holdVersion: true });
    try {
      held.ok("_cluster", "createTable", { name: "t", key, fragments: 1 });
      const why = faultIn(held.send("_cluster", "alterTable", { name: "t", partitionSplits: true })());
      assert.match(String(why?.message), /needs cluster version 5/);
      const table = {
        partitioning: "hash",
        key: { partition: "string", sort: "number" },
        tenantKey: "partition",
      } as const;
      const view = { ...(held.views()[0] ?? assert.fail()), clusterVersion: 4 };
      assert.deepEqual(initialPartitionSplits(view, table, undefined), { ok: true, value: undefined });
    } finally {
      held.world.close();
    }
  });

  it("find duplicates in different fragments while an index is built", () => {
    createSplit();
    for (const n of [1, 6]) put(["acme", n], { mail: "twice" });
    assert.equal(createIndex(), "refused");
  });

  it("are refused while one fragment enforces an index for each partition", () => {
    create({});
    assert.equal(createIndex(), "ready");
    assert.match(outcome("alterTable", { name, partitionSplits: true }), /^NOT_POSSIBLE: index mail.*drop the index/);
    ask("dropIndex", { table: name, name: "mail" });
    assert.equal(outcome("alterTable", { name, partitionSplits: true }), "ok");
  });
});
