import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { loadHash } from "../../../../cluster/platform/hash.js";
import { Layer } from "../../../../cluster/store/overlay.js";
import { commitsOf } from "../../../../cluster/store/rocksdb/commits.js";
import { Digests } from "../../../../cluster/store/rocksdb/digests.js";
import { Instance } from "../../../../cluster/store/rocksdb/instance.js";
import { InstanceKeys } from "../../../../cluster/store/rocksdb/stored-keys.js";
import { tuning } from "../../../../cluster/store/rocksdb/tuning.js";
import { emptyBytes } from "../../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";
import { rowKey, rowRange, rowValue, tablePrefix } from "../../../../src/data/fragment/layout.js";
import { decodeBucket } from "../../../../src/data/fragment/range-digests.js";

const hash = await loadHash();
const prefix = tablePrefix(0, 1);
const rowsOf = (version: number): StoreWrite[] =>
  Array.from({ length: 60 }, (_, at) => ({
    key: rowKey(prefix, Uint8Array.of(at)),
    value: version > 1 && at % 5 === 0 ? undefined : rowValue(version, Uint8Array.of(at)),
  }));

describe("the digests of a store on RocksDB", () => {
  const { slowMs } = tuning.oldValues;
  afterEach(() => Object.assign(tuning.oldValues, { slowMs }));

  /** Stores rows, and replaces them by `next` if given. Returns their digest, and how many reads were concurrent. */
  async function bucketsOf(first: readonly StoreWrite[], next?: readonly StoreWrite[]) {
    const folder = mkdtempSync(join(tmpdir(), "foreshard-digests-"));
    const instance = new Instance(folder, "");
    try {
      instance.write(
        first.map(({ key }) => key),
        first.map(({ value }) => value ?? null),
      );
      let loads = 0;
      instance.load = async (key) => {
        loads++;
        return instance.get(key);
      };
      const [keys, digests, layer] = [new InstanceKeys([], () => instance), new Digests(hash), new Layer()];
      digests.load(keys);
      digests.buckets.align(rowRange(prefix, { from: emptyBytes, to: undefined }));
      const writes: StoreWrite[] = [];
      while (digests.buckets.hasWork) {
        writes.push(...digests.scan(keys, []).writes);
        digests.logged();
      }
      layer.add(next ?? [], []);
      if (next !== undefined)
        writes.push(...(await digests.update(keys, [], commitsOf(layer.writes.pack(), []), undefined)));
      const stored = writes.flatMap(({ key, value }) => (value && decodeBucket({ key, value })) ?? []);
      return { digest: stored.findLast(({ digest }) => digest.rows > 0)?.digest, loads };
    } finally {
      instance.close();
      rmSync(folder, { recursive: true });
    }
  }

  for (const [disk, limitMs, loads] of [
    ["directly while they are cached", Number.POSITIVE_INFINITY, 0],
    ["concurrently once nine of them have waited for the disk", -1, 51],
  ] as const)
    it(`read old values ${disk}, and equal those of a scan`, async () => {
      Object.assign(tuning.oldValues, { slowMs: limitMs });
      const { digest } = await bucketsOf(rowsOf(2));
      assert.equal(digest?.rows, 48);
      assert.deepEqual(await bucketsOf(rowsOf(1), rowsOf(2)), { digest, loads });
    });
});
