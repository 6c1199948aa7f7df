import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { zstdCompressSync } from "node:zlib";
import { withChecksum } from "../../../../cluster/store/checksum.js";
import { bookkeeping } from "../../../../cluster/store/identity.js";
import { openDatabase } from "../../../../cluster/store/lmdb/file.js";
import type { NodeStore } from "../../../../cluster/store/store.js";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { rowKey, rowValue } from "../../../../src/data/fragment/layout.js";
import { type Store, salvage, walk } from "../../../../src/data/fragment/store.js";
import { orderKeyOf, orderOf } from "../../../../tools/lab/load/orders.js";
import { asJob, assertHolds, contentsOf, durably, keyspace, openOnLmdb } from "../support.js";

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

describe("the compressed rows of release 0.4", () => {
  const rows = ordersOf(100);
  let dir: string;
  let store: NodeStore;

  /** Stores the rows as that release does, except for the value at `damaged`. */
  async function openWithRows(damaged?: Buffer): Promise<void> {
    const db = openDatabase(dir);
    const dictionary = Buffer.concat([Buffer.alloc(8), pack(orderOf(1000))]);
    const put = (key: Buffer, stored: Buffer) => db.put(key, damaged?.equals(key) ? stored.fill(0x55, 20, 24) : stored);
    await db.put(bookkeeping.format, Buffer.from("3"));
    await db.batch(() => {
      put(dictionaryKey, withChecksum(dictionaryKey, dictionary));
      for (const { key, value } of rows) {
        const stored = withChecksum(key, zstdCompressSync(value, { dictionary }));
        stored.writeInt32BE(~stored.readInt32BE(stored.length - 4), stored.length - 4);
        put(key, stored);
      }
    });
    await db.close();
    store = await openOnLmdb(dir);
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "foreshard-compression-"));
  });
  afterEach(async () => {
    await store.close(false);
    await rm(dir, { recursive: true, force: true });
  });

  it("are returned by every kind of read, beside new ones", async () => {
    await openWithRows();
    const newer = ordersOf(10, 2);
    await durably(store, newer);
    const all = [...newer, ...rows.slice(10)];
    const expected = all.map(({ key, value }) => Buffer.concat([key, value]).toString("latin1")).sort();
    assertHolds(store, all);
    for (const read of [walked, contentsOf]) {
      assert.deepEqual(read(store.store), expected);
      assert.deepEqual(await asJob(dir, read), expected);
    }
  });

  for (const [what, key] of [
    ["row", keyOf(99)],
    ["dictionary", dictionaryKey],
  ] as const)
    it(`are not returned with a damaged ${what}`, async () => {
      await openWithRows(key);
      assert.ok((await asJob(dir, walked)).some((entry) => entry.endsWith("damaged")));
      assert.equal([...salvage(store.store, { ...allRows, from: keyOf(99) })][0]?.value.length, 0);
      assert.throws(() => store.store.get(keyOf(99)), /checksum mismatch/);
    });
});
