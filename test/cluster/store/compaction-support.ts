// Stores with much free space, and a record of their compactions.

import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { join } from "node:path";
import { MessageChannel } from "node:worker_threads";
import { until } from "../../../cluster/nats-server/until.js";
import { advise } from "../../../cluster/platform/page-cache.js";
import { withStoreSnapshot } from "../../../cluster/runtime/workers/store-reader.js";
import { IoBudget } from "../../../cluster/store/io.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import { tuning } from "../../../cluster/store/tuning.js";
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

/** Creates a store that holds `kept`, and at least `freeMiB` of free pages. */
export async function createSparseStore(dir: string, kept: StoreWrite[], freeMiB: number): Promise<void> {
  const store = must(await openStore(dir, () => "id"));
  await durably(store, kept);
  await durably(store, rowsOf(0xf0, freeMiB, 2 ** 20));
  await durably(store, [], [keyspace(0xf0)]);
  await store.close(true);
}

/** Opens a store that checks its file constantly. `onEvent` receives the names of its log events. */
export async function openCompacting(dir: string, onEvent: (event: string) => void = () => {}): Promise<NodeStore> {
  return must(await openStore(dir, () => "other", { log: (_level, event) => onEvent(event), checkEveryMs: 5 }));
}

export async function compacted(store: NodeStore): Promise<void> {
  const isDone = async (): Promise<boolean> => {
    const { completed, isRunning } = store.figures().compaction;
    return completed > 0 && !isRunning;
  };
  assert.ok(await until(isDone, hangMs, 5), JSON.stringify(store.figures()));
}

export async function eventually(holds: () => boolean | Promise<boolean>): Promise<void> {
  assert.ok(await until(async () => holds(), hangMs, 1), String(holds));
}

/** Lets the tests of a suite treat stores of at least this size as large. */
export function largeFrom(bytes: number): void {
  const { smallStoreBytes } = tuning;
  before(() => void Object.assign(tuning, { smallStoreBytes: bytes }));
  after(() => void Object.assign(tuning, { smallStoreBytes }));
}

/** Drops a closed store from the page cache. */
export function evict(dir: string): void {
  const fd = openSync(join(dir, "data.mdb"), "r");
  advise(fd, "dontNeed");
  closeSync(fd);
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
