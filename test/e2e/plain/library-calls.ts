// Every data operation of the client library, with the plain requests that carry it. Tests check that the list is
// complete, and run each entry through the library and through a plain client.

import assert from "node:assert/strict";
import type { Client, Key, Table, Transaction, TransactionTable } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { DataOperationName } from "../../../src/api/protocol/data-operations.js";
import { collect } from "../../../tools/lab/workload/run.js";
import { hangMs } from "../../hang.js";

/** The user may write `orders` and `stock` if it is a writer, and only read `prices`. */
export interface Scene {
  readonly db: Client;
  readonly orders: Table;
  /** The same table for another user. */
  readonly rival: Table;
  /** A partition of `orders` with the rows `a`, `b` and `c`, whose field `n` is 1, 2 and 3. */
  readonly partition: string;
  key(sort: string): Key;
}

export interface LibraryCall {
  readonly requests: readonly DataOperationName[];
  /** Throws if a result is wrong. */
  run(scene: Scene): Promise<unknown>;
  /** For a write: `n` by sort key afterwards. */
  readonly after?: Readonly<Record<string, number>>;
}

const same = (actual: unknown, expected: unknown): void => assert.deepEqual(actual, expected);
const numbers = (rows: readonly ({ readonly doc: Record<string, unknown> } | null)[]) => rows.map((row) => row?.doc.n);
const hourMs = 3_600_000;
const unchanged = { a: 1, b: 2, c: 3 };

function inTransaction(work: (orders: TransactionTable, scene: Scene) => Promise<unknown>): LibraryCall["run"] {
  return (scene) => scene.db.transact((tx) => work(tx.table("orders"), scene), { deadlineMs: 30_000 });
}

export const libraryCalls: Readonly<Record<string, LibraryCall>> = {
  "Table.get": {
    requests: ["get"],
    async run({ orders, key }) {
      same((await orders.get(key("a"), { fields: ["n"] }))?.key, key("a"));
      // At this level, a follower may answer before it has the row.
      assert.ok(await until(async () => (await orders.get(key("a"), { level: "any" }))?.doc.n === 1, hangMs));
    },
  },
  "Table.getMany": {
    requests: ["getMany"],
    run: async ({ orders, key }) => same(numbers(await orders.getMany([key("b"), key("z")])), [2, undefined]),
  },
  "Table.put": {
    requests: ["put"],
    run: ({ orders, key }) => orders.put(key("a"), { n: 7 }, { if: { n: 1 }, ttlMs: hourMs }),
    after: { ...unchanged, a: 7 },
  },
  "Table.insert": {
    requests: ["insert"],
    async run({ orders, key }) {
      await orders.insert(key("d"), { n: 4 });
      await assert.rejects(orders.insert(key("d"), { n: 5 }), { code: "EXISTS" });
    },
    after: { ...unchanged, d: 4 },
  },
  "Table.update": {
    requests: ["update"],
    run: ({ orders, key }) => orders.update(key("d"), { n: 4 }, { upsert: true }),
    after: { ...unchanged, d: 4 },
  },
  "Table.change": {
    requests: ["change"],
    run: async ({ orders, key }) => same((await orders.change(key("a"), { n: { add: 4, max: 5 } })).doc, { n: 5 }),
    after: { ...unchanged, a: 5 },
  },
  "Table.modify": {
    requests: ["get", "put", "delete"],
    async run({ orders, key }) {
      await orders.modify(key("a"), (doc) => ({ n: Number(doc?.n) * 10 }));
      await orders.modify(key("b"), () => null);
    },
    after: { a: 10, c: 3 },
  },
  "Table.touch": {
    requests: ["change", "get"],
    async run({ orders, key }) {
      const expiresAt = new Date(Date.now() + hourMs);
      await orders.touch(key("a"), { expiresAt });
      same(new Date((await orders.get(key("a")))?.expiresAt ?? 0), expiresAt);
      await orders.touch(key("a"), { expiresAt: null });
      same((await orders.get(key("a")))?.expiresAt, undefined);
    },
    after: unchanged,
  },
  "Table.delete": { requests: ["delete"], run: ({ orders, key }) => orders.delete(key("a")), after: { b: 2, c: 3 } },
  "Table.batch": {
    requests: ["batch"],
    run: ({ orders, key }) =>
      orders.batch([
        { op: "delete", key: key("a") },
        { op: "change", key: key("b"), change: { n: { set: 0 } } },
      ]),
    after: { b: 0, c: 3 },
  },
  "Table.page": {
    requests: ["scan"],
    async run({ orders, partition }) {
      const query = { partition, orderBy: { field: "n", direction: "desc" }, limit: 2 } as const;
      const { rows, cursor } = await orders.page(query);
      same(numbers([...rows, ...(await orders.page({ ...query, cursor })).rows]), [3, 2, 1]);
    },
  },
  "Table.scan": {
    requests: ["scan"],
    run: async ({ orders, partition }) =>
      same(numbers(await collect(orders.scan({ filter: { $tenant: partition }, limit: 1, maxRows: 2 }))), [1, 2]),
  },
  "Table.explain": {
    requests: ["scan"],
    run: async ({ orders, partition }) =>
      same((await orders.explain({ partition, orderBy: { field: "n" } })).rowsExamined, 3),
  },
  "Table.aggregate": {
    requests: ["aggregate"],
    async run({ orders, partition }) {
      const aggregates = [{ fn: "count" }, { fn: "sum", field: "n" }] as const;
      const { groups } = await orders.aggregate({ partition, aggregates, groupBy: [{ key: "tenant" }] });
      same(groups, [{ count: 3, sum_n: 6, group: { tenant: partition } }]);
    },
  },
  "Table.count": {
    requests: ["aggregate"],
    run: async ({ orders, partition }) => same(await orders.count({ partition }), 3),
  },
  "Table.watch": {
    requests: ["watch"],
    async run({ orders, partition }) {
      const batches = orders.watch({ filter: { $tenant: partition }, waitMs: 0 }).batches();
      await batches.next();
      same((await batches.next()).value?.changes, []);
    },
  },
  "Table.deleteRange": {
    requests: ["deleteRange"],
    async run({ orders, partition }) {
      same(await orders.deleteRange({ partition, from: "c" }), { deleted: 1 });
      same(await orders.deleteRange({ filter: { $tenant: partition, n: 1 } }), { deleted: 1 });
    },
    after: { b: 2 },
  },
  "Table.updateRange": {
    requests: ["updateRange"],
    async run({ orders, partition }) {
      same(await orders.updateRange({ partition, filter: { n: { gt: 2 } }, change: { n: { add: 5 } } }), {
        updated: 1,
      });
    },
    after: { ...unchanged, c: 8 },
  },
  "Table.checkSchema": {
    requests: ["checkSchema"],
    run: async ({ orders }) => same((await orders.checkSchema()).violations, []),
  },
  "Table.updateFirst": {
    requests: ["updateFirst"],
    async run({ orders, partition }) {
      const first = { partition, orderBy: { field: "n", direction: "desc" }, change: { n: { set: 0 } } } as const;
      same((await orders.updateFirst({ ...first, filter: { n: { gt: 1 } } }))?.doc, { n: 0 });
      same(await orders.updateFirst({ partition, filter: { n: 9 }, patch: { n: 0 } }), null);
    },
    after: { ...unchanged, c: 0 },
  },
  "Client.transact with a range condition": {
    requests: ["scan", "transact"],
    async run({ db, orders, key, partition }) {
      const { rows } = await orders.page({ partition });
      const condition = { table: "orders", op: "checkRange", partition, rows } as const;
      await db.transact([condition, { table: "orders", op: "put", key: key("d"), doc: { n: 4 } }]);
      const stale = db.transact([condition, { table: "orders", op: "delete", key: key("a") }]);
      await assert.rejects(stale, { code: "CONFLICT" });
    },
    after: { ...unchanged, d: 4 },
  },
  "Client.transact with a function that scans a read-only table and writes": {
    requests: ["scan", "phantoms", "transact"],
    run: ({ db, key }) =>
      db.transact(async (tx) => tx.table("orders").put(key("d"), { n: (await tx.table("prices").scan()).length })),
    after: { ...unchanged, d: 1 },
  },
  "Client.transact with a function that reads its own writes": {
    requests: ["preview", "phantoms", "transact"],
    run: inTransaction(async (orders, { key, partition }) => {
      await orders.change(key("a"), { n: { add: 6 } });
      same(numbers([await orders.get(key("a")), ...(await orders.scan({ partition }))]), [7, 7, 2, 3]);
    }),
    after: { ...unchanged, a: 7 },
  },
  "Client.transact with a function that needs priority": {
    requests: ["get", "reserve", "transact"],
    async run({ db, rival, key }) {
      let runs = 0;
      const work = async (tx: Transaction) => {
        await tx.table("prices").get("tea");
        await tx.table("orders").get(key("a"));
        if (++runs < 3) await rival.put(key("a"), { n: 1 });
        await tx.table("orders").delete(key("b"));
      };
      await db.transact(work, { deadlineMs: 30_000 });
    },
    after: { a: 1, c: 3 },
  },
  "Client.transact": {
    requests: ["transact"],
    run: ({ db, key, partition }) =>
      db.transact([
        { table: "prices", op: "check", key: "tea", if: { cents: 300 } },
        { table: "stock", op: "put", key: partition, doc: {} },
        { table: "orders", op: "delete", key: key("a") },
      ]),
    after: { b: 2, c: 3 },
  },
  "TransactionTable.get": {
    requests: ["get", "phantoms"],
    run: inTransaction(async (orders, { key }) =>
      same(numbers(await Promise.all(["a", "y", "z"].map((sort) => orders.get(key(sort))))), [1, undefined, undefined]),
    ),
  },
  "TransactionTable.scan": {
    requests: ["scan", "phantoms"],
    run: inTransaction(async (orders, { partition }) => same(numbers(await orders.scan({ partition })), [1, 2, 3])),
  },
  "TransactionTable.getMany": {
    requests: ["get"],
    run: inTransaction(async (orders, { key }) => same(numbers(await orders.getMany([key("a"), key("b")])), [1, 2])),
  },
  "TransactionTable.page": {
    requests: ["scan", "phantoms"],
    run: inTransaction(async (orders, { partition }) =>
      same(numbers((await orders.page({ partition, limit: 2 })).rows), [1, 2]),
    ),
  },
  "TransactionTable.put": {
    requests: ["transact"],
    run: inTransaction((orders, { key }) => orders.put(key("a"), { n: 7 })),
    after: { ...unchanged, a: 7 },
  },
  "TransactionTable.insert": {
    requests: ["transact"],
    run: inTransaction((orders, { key }) => orders.insert(key("d"), { n: 4 })),
    after: { ...unchanged, d: 4 },
  },
  "TransactionTable.update": {
    requests: ["transact"],
    run: inTransaction((orders, { key }) => orders.update(key("a"), { n: 7 })),
    after: { ...unchanged, a: 7 },
  },
  "TransactionTable.change": {
    requests: ["transact"],
    run: inTransaction((orders, { key }) => orders.change(key("a"), { n: { add: 6 } })),
    after: { ...unchanged, a: 7 },
  },
  "TransactionTable.delete": {
    requests: ["transact"],
    run: inTransaction((orders, { key }) => orders.delete(key("a"))),
    after: { b: 2, c: 3 },
  },
};
