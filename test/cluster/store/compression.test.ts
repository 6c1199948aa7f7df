import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { open } from "lmdb";
import { bookkeeping } from "../../../cluster/store/identity.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import type { Database } from "../../../cluster/store/transactions.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import { type Store, salvage, walk } from "../../../src/data/fragment/store.js";
import { orderKeyOf, orderOf } from "../../../tools/lab/load/orders.js";
import { must } from "../../results.js";
import {
  asJob,
  assertHolds,
  compacted,
  contentsOf,
  durably,
  eventually,
  keyspace,
  largeFrom,
  openCompacting,
} from "./compaction-support.js";

const keyOf = (row: number): Buffer => Buffer.from(rowKey(1, Buffer.from(orderKeyOf(row))));
const ordersOf = (count: number, version = 1) =>
  Array.from({ length: count }, (_, row) => ({ key: keyOf(row), value: rowValue(version, pack(orderOf(row))) }));
const dictionaryKey = Buffer.concat([bookkeeping.dictionary, keyOf(0).subarray(0, 5)]);
const allRows = keyspace(0x10);

function walked(store: Store): string[] {
  const entries: string[] = [];
  walk(store, allRows.from, allRows.to, (entry) => entries.push(Buffer.from(entry).toString("latin1")) > 0);
  return entries;
}

describe("row compression", () => {
  let dir: string;
  let store: NodeStore;
  largeFrom(1);

  async function whileClosed<T>(act: (db: Database) => T): Promise<T> {
    await store.close(true);
    const db = open<Buffer, Buffer>({ path: dir, keyEncoding: "binary", encoding: "binary", overlappingSync: false });
    const result = await act(db);
    await db.close();
    store = must(await openStore(dir, () => "id"));
    return result;
  }
  const format = (): Promise<string> => whileClosed((db) => String(db.get(bookkeeping.format)));

  /** Stops the store in the middle of a conversion. */
  async function interruptConversion(): Promise<void> {
    await durably(store, ordersOf(4000));
    await store.close(true);
    store = await openCompacting(dir);
    store.store.allowCompression?.();
    await eventually(() => (store.store.io?.().backgroundReads ?? 0) >= 3);
    await store.close(true);
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "foreshard-compression-"));
    store = must(await openStore(dir, () => "id"));
  });
  afterEach(async () => {
    await store.close(false);
    await rm(dir, { recursive: true, force: true });
  });

  it("keeps the previous release's format until it is allowed", async () => {
    await durably(store, ordersOf(100));
    assert.equal(await format(), "2");
    store.store.allowCompression?.();
    await durably(store, ordersOf(100));
    assert.equal(await format(), "3");
    const dictionary = await whileClosed((db) => db.get(dictionaryKey));
    assert.ok(dictionary?.includes("customerId") && !dictionary.includes(orderOf(0).contact.email));
  });

  it("returns the same rows through every kind of read, and drops the dictionary with the table", async () => {
    const rows = [...ordersOf(1000), { key: keyOf(1000), value: new Uint8Array(300_000).fill(7) }];
    const { entries } = store.figures();
    store.store.allowCompression?.();
    store.commit(rows, []);
    const expected = contentsOf(store.store);
    await format();
    assert.ok(store.figures().usedBytes < 900_000, `${store.figures().usedBytes} bytes`);
    for (const read of [walked, contentsOf]) {
      assert.deepEqual(read(store.store), expected);
      assert.deepEqual(await asJob(dir, read), expected);
    }
    await format();
    assertHolds(store, rows);
    await durably(store, [], [allRows]);
    await eventually(() => store.figures().entries === entries);
    const others = ordersOf(200).slice(100);
    await durably(store, others);
    await format();
    assertHolds(store, others);
  });

  for (const [what, key] of [
    ["row", keyOf(99)],
    ["dictionary", dictionaryKey],
  ] as const)
    it(`detects a damaged ${what}`, async () => {
      store.store.allowCompression?.();
      await durably(store, ordersOf(100));
      const intact = walked(store.store);
      await whileClosed((db) => db.put(key, Buffer.from(db.get(key) ?? []).fill(0x55, 20, 24)));
      assert.notDeepEqual(await asJob(dir, walked), intact);
      assert.equal([...salvage(store.store, { ...allRows, from: keyOf(99) })][0]?.value.length, 0);
      assert.throws(() => store.store.get(keyOf(99)), /checksum mismatch/);
    });

  it("continues a conversion whose copy lacks the store's last transaction", async () => {
    await interruptConversion();
    cpSync(join(dir, "compacting"), join(dir, "earlier"), { recursive: true });
    store = await openCompacting(dir);
    store.commit(ordersOf(50, 2), []);
    await store.close(true);
    cpSync(join(dir, "earlier"), join(dir, "compacting"), { recursive: true });
    store = await openCompacting(dir);
    const { usedBytes } = store.figures();
    await compacted(store);
    assertHolds(store, [...ordersOf(50, 2), ...ordersOf(4000).slice(50)]);
    assert.deepEqual(store.store.takeIncidents?.(), []);
    assert.ok(store.figures().usedBytes < usedBytes / 2);
    assert.ok(await whileClosed((db) => db.doesExist(bookkeeping.converted)));
  });

  it("starts a conversion again if the store has changed without its copy", async () => {
    await interruptConversion();
    cpSync(join(dir, "compacting"), join(dir, "earlier"), { recursive: true });
    store = must(await openStore(dir, () => "id"));
    await durably(store, ordersOf(50, 2));
    await store.close(true);
    cpSync(join(dir, "earlier"), join(dir, "compacting"), { recursive: true });
    store = await openCompacting(dir);
    await compacted(store);
    assertHolds(store, ordersOf(50, 2));
    assert.deepEqual(
      store.store.takeIncidents?.().map(({ subtype }) => subtype),
      ["compactionInterrupted"],
    );
  });
});
