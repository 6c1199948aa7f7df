import assert from "node:assert/strict";
import { compareBytes, joinBytes } from "../../../../src/base/kernel/bytes.js";
import type { StoreClear, StoreWrite } from "../../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { allRows, DigestBuckets } from "../../../../src/data/fragment/digest-buckets.js";
import { rowKey } from "../../../../src/data/fragment/layout.js";
import {
  bucketKey,
  bucketRange,
  bucketsIn,
  decodeBucket,
  RangeDigest,
  rangeDigest,
  type StoredBucket,
} from "../../../../src/data/fragment/range-digests.js";
import { testHash } from "../../../hash.js";
import { bucketFaults } from "../../../sim/check/digests.js";
import { SimStore } from "../../../sim/store.js";

const keyOf = (n: number, prefix = 7): Uint8Array => rowKey(prefix, Uint8Array.of(n));
const between = (from: number, to: number): StoreClear => ({ from: keyOf(from), to: keyOf(to) });
const rowsOf = (count: number, prefix = 7): StoreWrite[] =>
  Array.from({ length: count }, (_, n) => ({ key: keyOf(n, prefix), value: Uint8Array.of(n, 1) }));

function settle(store: SimStore): void {
  for (let scans = 0; store.digests.hasWork; scans++) {
    assert.ok(scans < 200, "the scans end");
    store.flush();
  }
}

function storeWith(rows: readonly StoreWrite[]): SimStore {
  const store = new SimStore("disk");
  store.digests.align(between(0, 200));
  settle(store);
  store.commit(rows, [], undefined);
  return store;
}

/** Checks the maintained digest against the rows, and returns how many rows it had to hash. */
function rowsRead({ bare }: SimStore, range: StoreClear): number {
  let read = 0;
  const maintained = rangeDigest(bare, range, bucketsIn(bare, range), testHash, () => ++read < 0);
  assert.equal(maintained.text, rangeDigest(bare, range, [], testHash).text);
  return read;
}

describe("maintained range digests", () => {
  it("equal those of the rows under random writes, deletions, splits, scans and crashes", () => {
    for (let seed = 1; seed <= 8; seed++) {
      const random = seededRandom(seed);
      const store = storeWith([]);
      const anyRange = (from = random.below(100)): StoreClear => between(from, from + random.below(40));
      for (let round = 0; round < 80; round++) {
        const writes = Array.from({ length: random.below(20) }, () => ({
          key: keyOf(random.below(100)),
          value: random.next() < 0.3 ? undefined : new Uint8Array(1 + random.below(9)).fill(round),
        }));
        store.commit(writes, random.next() < 0.15 ? [anyRange()] : [], undefined);
        if (random.next() < 0.03) store.digests.align(anyRange());
        if (random.next() < 0.03) store.digests.rebuild(anyRange());
        if (random.next() < 0.1) store.crash();
        if (random.next() < 0.7) store.flush();
        assert.deepEqual(bucketFaults(store), [], `seed ${seed}, round ${round}`);
        rowsRead(store, anyRange());
      }
      settle(store);
      assert.equal(rowsRead(store, between(0, 200)), 0, `seed ${seed}`);
    }
  });

  it("depend on every position and value, but not on the order of writes or the table prefix", () => {
    const digestOf = (rows: readonly StoreWrite[]): string => {
      const store = storeWith(rows);
      return rangeDigest(store, allRows, bucketsIn(store, allRows), testHash).text;
    };
    const rows = rowsOf(30);
    assert.equal(digestOf(rowsOf(30, 8).reverse()), digestOf(rows));
    const swapped = [0, 1].map((n) => ({ key: keyOf(n), value: Uint8Array.of(1 - n, 1) }));
    assert.notEqual(digestOf([...rows, ...swapped]), digestOf(rows));
  });

  it("need no scan after a copy, and read one bucket at most after a split", () => {
    const store = storeWith(rowsOf(120));
    assert.deepEqual([store.digests.hasWork, rowsRead(store, between(0, 200))], [false, 0]);
    assert.equal(rowsRead(store, between(0, 63)), 3);
    store.digests.align(between(63, 200));
    settle(store);
    assert.deepEqual([rowsRead(store, between(0, 63)), rowsRead(store, between(63, 200))], [0, 0]);
  });

  it("cover earlier rows once they are allowed, and continue that after a restart", () => {
    const store = new SimStore("disk");
    store.commit(rowsOf(120), [between(0, 200)], undefined);
    store.flush();
    assert.equal(store.size, 120);
    store.digests.align(between(0, 200));
    for (let scans = 0; scans < 10; scans++) store.flush();
    store.crash();
    const left = rowsRead(store, allRows);
    assert.ok(left > 0 && left < 120, `${left} rows`);
    settle(store);
    assert.equal(rowsRead(store, allRows), 0);
  });

  it("keep the bounds of parked rows in a new process, which has not been told of them", () => {
    const { from, to } = bucketRange(allRows);
    const buckets = new DigestBuckets(testHash, { rows: 100, bytes: 10_000 });
    buckets.load(storeWith(rowsOf(3)).bare.range(from, to, false));
    assert.ok(buckets.hasWork, "the gaps around the rows are unknown");
    while (buckets.hasWork) {
      buckets.nextScan()?.end();
      assert.deepEqual(buckets.takeWrites(), []);
    }
    buckets.align(between(0, 200));
    buckets.applyRequests();
    assert.deepEqual([buckets.takeWrites(), buckets.hasWork], [[], false]);
  });

  for (const [count, reads] of [
    [63, 63],
    [200, 64],
  ] as const)
    it(`read ${reads} old values for ${count} replaced rows of 200, and catch up on any others with one scan`, () => {
      const buckets = new DigestBuckets(testHash);
      const rows = rowsOf(200).map(({ key }) => ({ key, value: Uint8Array.of(1) }));
      const stored = new Map<string, StoredBucket | undefined>();
      let [oldReads, scans] = [0, 0];
      const commit = (): void => {
        for (const { key, value } of buckets.takeWrites())
          stored.set(String(key), value && decodeBucket({ key, value }));
      };
      const scan = (): void => {
        for (let next = buckets.nextScan(); next !== undefined; next = buckets.nextScan()) {
          const { from, to } = next.span;
          for (const row of rows)
            if (compareBytes(from, row.key) <= 0 && compareBytes(row.key, to) < 0) next.visit(row);
          next.end();
          commit();
          scans++;
        }
      };
      buckets.align(between(0, 200));
      buckets.applyRequests();
      commit();
      scan();
      scans = 0;
      for (const row of rows.slice(0, count)) {
        row.value = Uint8Array.of(2);
        buckets.write(row.key, row.value, () => (++oldReads > 0 ? Uint8Array.of(1) : undefined));
      }
      commit();
      assert.deepEqual(
        [oldReads, buckets.hasWork, [...stored.values()].some(Boolean)],
        [reads, false, reads === count],
      );
      for (let transactions = 0; transactions < 32; transactions++) commit();
      scan();
      const wanted = new RangeDigest();
      for (const { key, value } of rows) wanted.count(joinBytes(key, value), testHash);
      assert.deepEqual([scans, [...stored.values()].map((one) => one?.digest)], [Number(reads < count), [wanted]]);
    });

  it("divide as rows arrive, merge as they leave, and vanish with the last", () => {
    const store = storeWith(rowsOf(120).reverse());
    settle(store);
    assert.equal(bucketsIn(store, allRows).length, 19);
    const deletions = rowsOf(120).flatMap(({ key }, n) => (n % 40 === 0 ? [] : { key, value: undefined }));
    store.commit(deletions, [], undefined);
    assert.equal(bucketsIn(store, allRows).length, 1);
    store.commit([], [between(0, 200)], undefined);
    assert.equal(store.size, 0);
  });

  it("recover from a damaged bucket and from the repair of a damaged row", () => {
    const store = storeWith(rowsOf(30));
    store.commit([{ key: bucketKey(keyOf(0)), value: Uint8Array.of(1) }], [], undefined);
    store.flush();
    assert.equal(rowsRead(store, allRows), 6);
    store.crash();
    assert.ok(store.flipBit(0.5, 3) !== undefined);
    assert.equal(bucketFaults(store.bare).length, 1);
    store.commit(rowsOf(30), [], undefined);
    settle(store);
    assert.equal(rowsRead(store, allRows), 0);
  });
});
