// Rows for stores of either engine, and ways to read them.

import assert from "node:assert/strict";
import { MessageChannel } from "node:worker_threads";
import { until } from "../../../cluster/nats-server/until.js";
import { withStoreSnapshot } from "../../../cluster/runtime/workers/store-reader.js";
import { IoBudget } from "../../../cluster/store/io.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import type { StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { ok } from "../../../src/base/kernel/fault.js";
import type { Store } from "../../../src/data/fragment/store.js";
import { hangMs } from "../../hang.js";
import { must } from "../../results.js";

export const keyOf = (space: number, n: number): Uint8Array => Uint8Array.of(space, n >> 16, n >> 8, n);
export const keyspace = (space: number): StoreClear => ({ from: Uint8Array.of(space), to: Uint8Array.of(space + 1) });
export const rowsOf = (space: number, count: number, bytes: number): StoreWrite[] =>
  Array.from({ length: count }, (_, n) => ({ key: keyOf(space, n), value: new Uint8Array(bytes).fill(n) }));

export function durably(store: NodeStore, writes: StoreWrite[], clears: StoreClear[] = []): Promise<void> {
  return new Promise((resolve, reject) =>
    store.commit(writes, clears, (why) => (why === undefined ? resolve() : reject(new Error(why.message))), true),
  );
}

/** A new store is on LMDB, as during an upgrade. */
export async function openOnLmdb(dir: string, id = "id"): Promise<NodeStore> {
  return must(await openStore(dir, () => id, { mayRollBack: true }));
}

export async function eventually(holds: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(await until(async () => holds(), hangMs, 1), String(holds));
}

export function contentsOf(store: Store): string[] {
  const entries = [...store.range(Uint8Array.of(2), Uint8Array.of(0xff), false)];
  return entries.map(({ key, value }) => Buffer.concat([key, value]).toString("latin1"));
}

/** Reads the store in `dir` as a worker thread does. */
export async function asJob<T>(dir: string, read: (store: Store) => T, budget = IoBudget.of()): Promise<T> {
  const flag = new Int32Array(new SharedArrayBuffer(4));
  const store = { dir, budget: budget.cells, port: new MessageChannel().port1, stop: flag, activity: flag };
  return must(await withStoreSnapshot(store, 0, (rows) => ok(read(rows)), "compare")) as T;
}

export function assertHolds({ store }: NodeStore, rows: readonly StoreWrite[]): void {
  assert.ok(rows.length > 0);
  for (const { key, value = new Uint8Array() } of rows)
    assert.ok(Buffer.from(value).equals(store.get(key) ?? new Uint8Array()), `row ${key.join(".")}`);
}
