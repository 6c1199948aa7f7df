import assert from "node:assert/strict";
import { type Bytes, compareBytes, emptyBytes, toHex } from "../../../../src/base/kernel/bytes.js";
import { KeySorter } from "../../../../src/base/kernel/key-sorter.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import type { Baseline } from "../../../../src/data/fragment/baseline.js";
import { contains } from "../../../../src/data/fragment/range.js";
import { zeroHash } from "../../../../src/data/fragment/record.js";
import type { PositionRange } from "../../../../src/data/table/table.js";
import { ChangeHistory, readPage } from "../../../../src/replication/tracking/change-history.js";
import { HistoryWalk } from "../../../../src/replication/tracking/history-walk.js";
import { encodeSummary, type Link, type LogPoint } from "../../../../src/replication/tracking/summary.js";
import { SimStore } from "../../../sim/store.js";

interface Head extends LogPoint {
  readonly range: PositionRange;
}

const prefix = 1;
const hourMs = 3_600_000;
const at = (key: number): Bytes => Uint8Array.of(key >> 8, key);
const start: Head = { fragment: 0, lsn: 0, hash: zeroHash, range: { from: emptyBytes, to: undefined } };
const parkedAt = (head: Head, newest = head): Baseline => ({ ...head, newestHash: newest.hash, indexes: [] });

class Host {
  readonly store = new SimStore("s");
  history = new ChangeHistory(this.store);
  private records = 0;

  write(head: Head, keys: readonly number[], link?: Link): Head {
    const lsn = Math.max(head.lsn, link?.lsn ?? 0) + 1;
    const hash = Uint8Array.of(0, 0, 0, 0, 0, 0, ...at(++this.records));
    const changes = keys.map((key) => ({ position: at(key), document: undefined }));
    const bytes = encodeSummary({ lsn, hash, previousHash: head.hash, changes }, link);
    const page = { fragment: head.fragment, firstLsn: lsn, lastLsn: lsn, bytes };
    this.store.commit([this.history.append(prefix, page)], [], undefined);
    return { ...head, lsn, hash };
  }

  split(head: Head, key: number): Head[] {
    const child = { ...head, fragment: this.records + 1, range: { from: at(key), to: head.range.to } };
    const left = { ...head, range: { from: head.range.from, to: at(key) } };
    return [this.write(left, []), this.write(child, [], { ...head, from: emptyBytes })];
  }

  merge(left: Head, right: Head): Head {
    const range = { from: left.range.from, to: right.range.to };
    return this.write({ ...left, range }, [], { ...right, from: right.range.from });
  }

  trim(wallMs: number, maxBytes: number): void {
    for (const effect of this.history.trim(wallMs, 8 * hourMs, maxBytes))
      if (effect.kind === "commit") this.store.commit(effect.writes, effect.clears ?? [], undefined);
  }

  walk(head: Head, baselines: readonly Baseline[], destination = new Host()): HistoryWalk {
    const walk = new HistoryWalk({ ...head, baselines, rows: 100, bytes: 1000, horizonMs: 0 });
    for (let point = walk.next; point !== undefined; point = walk.next) {
      const upTo = point;
      const pages = this.history.spansUpTo(prefix, upTo).map((span) => readPage(this.store, span, upTo));
      const page = walk.take(pages.find(({ length }) => length > 0) ?? emptyBytes);
      if (page === undefined) walk.skip();
      else destination.store.commit([destination.history.append(prefix, page)], [], undefined);
    }
    return walk;
  }
}

describe("the change history", () => {
  it("yields exactly the changed keys across splits and merges, also on a node that has only received it", () => {
    for (let seed = 1; seed <= 20; seed++) {
      const random = seededRandom(seed);
      const [source, copied] = [new Host(), new Host()];
      const heads = [source.write(start, [])];
      const changed = new Set<number>();
      let baselines: Baseline[] = [];
      for (let step = 0; step < 80; step++) {
        if (step === 30) baselines = heads.filter((_head, n) => n % 3 !== 1).map((head) => parkedAt(head));
        const key = random.below(200);
        const index = heads.findIndex(({ range }) => contains(range, at(key)));
        const [head = start, right] = heads.slice(index);
        const choice = random.below(8);
        if (choice === 0 && compareBytes(head.range.from, at(key)) < 0)
          heads.splice(index, 1, ...source.split(head, key));
        else if (choice === 1 && right !== undefined) heads.splice(index, 2, source.merge(head, right));
        else {
          heads[index] = source.write(head, [key]);
          if (baselines.some(({ range }) => contains(range, at(key)))) changed.add(key);
        }
        source.trim(step * 200_000, 1e9);
      }
      const whole = heads.reduce((left, right) => source.merge(left, right));
      source.walk(whole, [], copied);
      for (const host of [source, copied]) {
        const walk = host.walk(whole, baselines);
        assert.deepEqual(walk.changed.take(200), [...changed].sort((a, b) => a - b).map(at), `seed ${seed}`);
        for (let key = 0; key < 200; key++) {
          const isReached = walk.reached.some((range) => contains(range, at(key)));
          assert.equal(
            isReached,
            baselines.some(({ range }) => contains(range, at(key))),
            `seed ${seed}, key ${key}`,
          );
        }
      }
    }
  });

  it("reaches no baseline that has rows of an abandoned history", () => {
    const host = new Host();
    const common = host.write(start, [1]);
    const abandoned = host.write(common, [2]);
    const kept = host.write(common, [3]);
    const head = host.write(kept, [4]);
    const baselines = [parkedAt(abandoned), parkedAt(common, abandoned), parkedAt(common, kept)];
    assert.deepEqual(
      baselines.map((one) => host.walk(head, [one]).reached.length),
      [0, 0, 1],
    );
  });

  it("is not used if most rows have changed, or if a page is truncated", () => {
    const host = new Host();
    const old = host.write(start, []);
    const head = host.write(old, [...Array(1100).keys()]);
    assert.deepEqual(host.walk(head, [parkedAt(old)]).reached, []);
    const walk = new HistoryWalk({ ...head, baselines: [parkedAt(old)], rows: 1, bytes: 1, horizonMs: 0 });
    const page = encodeSummary({
      ...head,
      previousHash: old.hash,
      changes: [{ position: at(1), document: undefined }],
    });
    assert.deepEqual([walk.take(page.subarray(0, -1)), walk.reached], [undefined, []]);
  });

  it("travels with a first copy only as far back as a later one could use it", () => {
    const carriedRecords = (keyOf: (record: number, n: number) => number): number => {
      const [host, copied] = [new Host(), new Host()];
      const heads = [host.write(start, [])];
      for (let record = 0; record < 30; record++) {
        const keys = Array.from({ length: 100 }, (_, n) => keyOf(record, n));
        heads.unshift(host.write(heads[0] ?? start, keys));
      }
      const [head = start] = heads;
      host.walk(head, [], copied);
      const reaching = (from: Host) => heads.filter((one) => from.walk(head, [parkedAt(one)]).reached.length > 0);
      assert.deepEqual(reaching(copied), reaching(host));
      const isCarried = (point: Head): boolean =>
        copied.history.spansUpTo(prefix, point).some((span) => readPage(copied.store, span, point).length > 0);
      return heads.filter(isCarried).length;
    };
    assert.deepEqual([carriedRecords((record, n) => 100 * record + n), carriedRecords((_record, n) => n)], [11, 31]);
  });

  for (const [limit, stepMs, maxBytes] of [
    ["age", hourMs, 1e9],
    ["size", 0, 600],
  ] as const)
    it(`is limited by ${limit}, across restarts`, () => {
      const host = new Host();
      const heads = [start];
      for (let step = 0; step < 30; step++) {
        heads.unshift(host.write(heads[0] ?? start, [step]));
        host.trim(step * stepMs, maxBytes);
        host.history = new ChangeHistory(host.store);
      }
      const reaches = (age: number) => host.walk(heads[0] ?? start, [parkedAt(heads[age] ?? start)]).reached.length;
      assert.deepEqual([reaches(7), reaches(12)], [1, 0]);
      assert.ok(host.store.size <= 12, `${host.store.size} entries`);
    });
});

describe("KeySorter", () => {
  it("merges its runs without duplicates", () => {
    const random = seededRandom(1);
    const keys = Array.from({ length: 14_000 }, () => at(random.below(20_000)));
    const sorter = new KeySorter();
    for (const key of keys) sorter.add(key);
    assert.deepEqual(
      [...sorter.take(10), ...sorter.take(keys.length)].map(toHex),
      [...new Set(keys.map(toHex))].sort(),
    );
  });
});
