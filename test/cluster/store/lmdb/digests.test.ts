import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { IoAccount, IoBudget } from "../../../../cluster/store/io.js";
import { StoreDigests } from "../../../../cluster/store/lmdb/digests.js";
import { Disk } from "../../../../cluster/store/lmdb/disk.js";
import { tuning } from "../../../../cluster/store/lmdb/tuning.js";
import { Upkeep } from "../../../../cluster/store/lmdb/upkeep.js";
import { Writer } from "../../../../cluster/store/lmdb/writer.js";
import { Layer } from "../../../../cluster/store/overlay.js";
import { getIn, rangeIn } from "../../../../cluster/store/reads.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { allRows } from "../../../../src/data/fragment/digest-buckets.js";
import { rowKey } from "../../../../src/data/fragment/layout.js";
import { bucketsIn } from "../../../../src/data/fragment/range-digests.js";
import type { Store } from "../../../../src/data/fragment/store.js";
import { testHash } from "../../../hash.js";
import { bucketFaults } from "../../../sim/check/digests.js";
import { asJob, durably, eventually, openOnLmdb } from "../support.js";

const keyOf = (n: number): Uint8Array => rowKey(7, Uint8Array.of(n >> 8, n));
const rowOf = (n: number, version: number): StoreWrite => ({ key: keyOf(n), value: new Uint8Array(300).fill(version) });
const countedRows = (store: Store): number => bucketsIn(store, allRows).reduce((sum, one) => sum + one.digest.rows, 0);

describe("the range digests of a store on LMDB", () => {
  const { clearSlice } = tuning;
  let dir: string;

  beforeEach(async () => {
    Object.assign(tuning, { clearSlice: 6 });
    dir = await mkdtemp(join(tmpdir(), "foreshard-digests-"));
  });
  afterEach(async () => {
    Object.assign(tuning, { clearSlice });
    await rm(dir, { recursive: true, force: true });
  });

  it("stay exact under deferred deletions, failed transactions and crashes", async () => {
    const random = seededRandom(5);
    const disk = new Disk({ dir, io: new IoAccount(IoBudget.of()), onDamage: () => undefined });
    const open = (): Writer => new Writer(disk, new StoreDigests(testHash, { rows: 8, bytes: 1e6 }));
    let writer = open();
    const store: Store = {
      get: (key) => getIn(disk.keys, [writer.cleared], key),
      range: (from, to, reverse) => rangeIn(disk.keys, [writer.cleared], from, to, reverse),
    };
    const full = new Error("the disk is full");
    const { write } = disk;
    let failures = 0;
    /** Fails some transactions before they begin. Returns whether `work` succeeded. */
    async function attempt(work: () => Promise<void>): Promise<boolean> {
      disk.write = (changes) => (random.next() < 0.2 ? Promise.reject(full) : write.call(disk, changes));
      const error = await work().catch((error: unknown) => error);
      disk.write = write;
      if (error !== undefined) assert.equal(error, full, `failure ${++failures}`);
      return error === undefined;
    }
    writer.digests.buckets.align(allRows);
    await writer.scan();
    await writer.scan();
    for (let round = 1; round <= 80; round++) {
      const [first, from] = [random.below(60), random.below(80)];
      const rows = Array.from({ length: 1 + random.below(30) }, () => rowOf(first + random.below(40), round));
      const layer = new Layer();
      layer.add(
        rows.map((row) => (random.next() < 0.1 ? { ...row, value: undefined } : row)),
        random.next() < 0.3 ? [{ from: keyOf(from), to: keyOf(from + random.below(50)) }] : [],
      );
      if (!(await attempt(() => writer.flush(layer)))) {
        const crashes = random.next() < 0.5;
        if (crashes) writer = open();
        await (crashes ? writer.recover() : writer.flush(layer));
        writer.digests.buckets.align(allRows);
      }
      for (let scans = 0; scans < 3; scans++) await attempt(() => writer.scan());
      if (random.next() < 0.3) await writer.sweep();
      assert.deepEqual(bucketFaults(store), [], `round ${round}`);
    }
    while (writer.needsScan) await writer.scan();
    assert.ok(failures > 10 && countedRows(store) > 0);
    assert.equal(countedRows(store), [...store.range(allRows.from, allRows.to, false)].length);
    await disk.close();
  });

  it("keep up with a sorted load between existing rows", async () => {
    const disk = new Disk({ dir, io: new IoAccount(IoBudget.of()), onDamage: () => undefined });
    const writer = new Writer(disk, new StoreDigests(testHash, { rows: 8, bytes: 1e6 }));
    const store: Store = {
      get: (key) => disk.keys.get(key),
      range: (from, to) => rangeIn(disk.keys, [], from, to, false),
    };
    const [batches, batchRows] = [6, 24];
    const flush = (first: number, count: number): Promise<void> => {
      const [layer, rows] = [new Layer(), Array.from({ length: count }, (_, at) => rowOf(first + at, 1))];
      layer.add(rows, []);
      return writer.flush(layer);
    };
    writer.digests.buckets.align(allRows);
    while (writer.needsScan) await writer.scan();
    await flush(1000, 1);
    for (let batch = 0; batch < batches; batch++) {
      await flush(batch * batchRows, batchRows);
      // A busy writer gives background work one turn between two flushes.
      let turns = 0;
      const exclusively = <T>(task: () => Promise<T>): Promise<T> => task().finally(() => turns++);
      const upkeep = new Upkeep({ writer, exclusively, isStopped: () => turns > 0, breakDown: assert.ifError });
      upkeep.start();
      await upkeep.ended();
    }
    const largest = Math.max(...bucketsIn(store, allRows).map(({ digest }) => digest.rows));
    assert.ok(largest <= batchRows, `a bucket has ${largest} rows`);
    assert.deepEqual([countedRows(store), bucketFaults(store)], [batches * batchRows + 1, []]);
    await disk.close();
  });

  it("are computed on request, and maintained after a restart without one", async () => {
    const first = await openOnLmdb(dir);
    const rows = Array.from({ length: 900 }, (_, n) => rowOf(n, 1));
    await durably(first, rows);
    assert.equal(countedRows(first.store), 0);
    first.store.digests?.align({ from: keyOf(0), to: keyOf(1000) });
    await eventually(() => countedRows(first.store) === 900);
    await first.close(true);
    const second = await openOnLmdb(dir);
    await durably(second, [rowOf(800, 2), rowOf(950, 2)]);
    assert.deepEqual(await asJob(dir, (store) => [countedRows(store), bucketFaults(store)]), [901, []]);
    await second.close(true);
  });
});
