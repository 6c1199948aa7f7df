// Stores with much free space, and a record of their compactions.

import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import type { StoreClear, StoreWrite } from "../../../src/kernel/effect.js";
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

export function assertHolds({ store }: NodeStore, rows: readonly StoreWrite[]): void {
  assert.ok(rows.length > 0);
  for (const { key, value = new Uint8Array() } of rows)
    assert.ok(Buffer.from(value).equals(store.get(key) ?? new Uint8Array()), `row ${key.join(".")}`);
}
