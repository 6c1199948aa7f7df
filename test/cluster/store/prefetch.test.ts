// Uncached reads, judged by the major page faults of the reading thread.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { IoBudget } from "../../../cluster/store/io.js";
import { PageReader, ReadError } from "../../../cluster/store/page-reader.js";
import { type NodeStore, openStore, type Snapshot } from "../../../cluster/store/store.js";
import { tuning } from "../../../cluster/store/tuning.js";
import { joinBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreRead } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import { spanOf } from "../../../src/data/fragment/store.js";
import { spareReadsOf } from "../../../src/prediction/load/disk.js";
import { must } from "../../results.js";
import { asJob, contentsOf, durably, eventually, evict, keyOf, rowsOf } from "./compaction-support.js";

const rows = 12_000;
const longKeys = 2400;
const majorFaults = (): number => Number(readFileSync("/proc/thread-self/stat", "utf8").split(") ")[1]?.split(" ")[9]);

/** The count includes the program's own pages, of which a few may be uncached. */
function assertNoFaultsSince(before: number): void {
  assert.ok(majorFaults() - before <= 3, `${majorFaults() - before} major faults`);
}

function randomRead(random: Random): StoreRead {
  const first = random.below(rows);
  const [from, to] = [keyOf(0x10, first), keyOf(0x10, first + random.below(60))];
  if (random.next() < 0.4) return from;
  return {
    from,
    to,
    reverse: random.next() < 0.5,
    maxEntries: 1 + random.below(60),
    maxBytes: 1 + random.below(50_000),
  };
}

describe("uncached store reads", () => {
  const { read: realRead } = PageReader.prototype;
  let dir: string;
  let store: NodeStore;
  const prefetch = (reads: readonly StoreRead[], background = false): Promise<void> =>
    new Promise((done) => store.prefetch(reads, background, done));
  const io = () => store.store.io?.() ?? assert.fail();

  function perform(read: StoreRead): void {
    if (read instanceof Uint8Array) return void store.store.get(read);
    let { maxEntries, maxBytes } = read;
    for (const { value } of store.store.range(read.from, read.to, read.reverse)) {
      maxBytes -= value.length;
      if (--maxEntries === 0 || maxBytes <= 0) return;
    }
  }
  function replaceRead(read: PageReader["read"]): void {
    PageReader.prototype.read = read;
  }

  before(async () => {
    // The system's temporary folder may be in memory.
    dir = await mkdtemp(fileURLToPath(new URL("./uncached-", import.meta.url)));
    const first = must(await openStore(dir, () => "id"));
    const large = new Uint8Array(9000);
    await durably(
      first,
      rowsOf(0x10, rows, 600).map((row, n) => (n % 50 === 0 ? { ...row, value: large } : row)),
    );
    // Few long keys fit in a branch.
    const padded = rowsOf(0x11, longKeys, 1000).map((row) => ({
      ...row,
      key: joinBytes(row.key, new Uint8Array(100)),
    }));
    await durably(first, padded);
    await first.close(true);
  });
  beforeEach(async () => {
    evict(dir);
    store = must(await openStore(dir, () => "id"));
  });
  afterEach(async () => {
    replaceRead(realRead);
    await store.close(false);
  });
  after(() => rm(dir, { recursive: true, force: true }));

  it("wait for the disk only if they were not prefetched", async () => {
    const random = seededRandom(3);
    const before = majorFaults();
    for (let n = 0; n < 150; n++) {
      const read = randomRead(random);
      if (store.store.isCached?.(read) === false) await prefetch([read]);
      assert.ok(store.store.isCached?.(read));
      perform(read);
    }
    assertNoFaultsSince(before);
    assert.ok(io().diskReads > 100);
    for (let n = 0; n < 50; n++) perform(randomRead(random));
    assert.ok(majorFaults() - before > 25);
  });

  it("are loaded completely if a span crosses many uncached branches", async () => {
    const read = spanOf({ from: keyOf(0x11, 0), to: keyOf(0x12, 0) }, longKeys);
    await prefetch([read]);
    assert.ok(store.store.isCached?.(read));
  });

  it("are loaded ahead of a job, within the background budget", async () => {
    const [before, budget] = [majorFaults(), IoBudget.of()];
    assert.equal((await asJob(dir, contentsOf, budget)).length, rows + longKeys);
    assertNoFaultsSince(before);
    assert.ok(budget.reads > 50);
  });

  it("run concurrently, and leave cached rows readable while the disk stalls", async () => {
    await prefetch([keyOf(0x10, 1)]);
    const stalled: (() => void)[] = [];
    replaceRead(function (this: PageReader, ...call) {
      return new Promise((resolve) => stalled.push(() => resolve(realRead.apply(this, call))));
    });
    const loading = prefetch([101, 201, 301].map((n) => keyOf(0x10, n)));
    await eventually(() => stalled.length === 3 && io().stalledMs > 0);
    assert.ok(store.store.isCached?.(keyOf(0x10, 1)));
    await prefetch([keyOf(0x10, 1)]);
    replaceRead(realRead);
    for (const resume of stalled) resume();
    await loading;
    assert.equal(io().stalledMs, 0);
  });

  it("stop the node after a read error, without marking the store as damaged", async () => {
    const messages: string[] = [];
    store.onFailure(({ message }) => messages.push(message));
    replaceRead(() => Promise.reject(new ReadError("EIO: i/o error, read")));
    await prefetch([keyOf(0x10, 5001)]);
    assert.match(messages.join(), /\(EIO.*check its disk/);
    replaceRead(realRead);
    await store.close(false);
    store = must(await openStore(dir, () => "id"));
    assert.equal(store.store.get(keyOf(0x10, 5001))?.length, 600);
  });

  it("slow background work for a request, but not for a flush", async () => {
    const snapshot = await new Promise<Snapshot | Fault>((open) => store.snapshot(open));
    assert.ok("budget" in snapshot);
    snapshot.release();
    const chargeMs = (): number => {
      const budget = new IoBudget(snapshot.budget.slice());
      const [first = 0, second = 0] = [1, 2].map(() => budget.reserve(tuning.background.bytesPerSecond, 0));
      return Math.round(second - first);
    };
    const { diskReads } = io();
    await durably(store, [{ key: keyOf(0x10, 3001), value: new Uint8Array(600) }]);
    assert.deepEqual([io().diskReads > diskReads, chargeMs()], [true, 1000]);
    await prefetch([keyOf(0x10, 7001)]);
    assert.equal(chargeMs(), 4000);
  });

  it("do not block a flush, a range deletion, or a read past buffered deletions", async () => {
    const before = majorFaults();
    const { entries } = store.figures();
    store.commit(
      rowsOf(0x10, 500, 0).map(({ key }) => ({ key, value: undefined })),
      [],
    );
    const span = { from: keyOf(0x10, 0), to: keyOf(0x11, 0), reverse: false, maxEntries: 10, maxBytes: 1e6 };
    await prefetch([span]);
    perform(span);
    await durably(store, [], [{ from: keyOf(0x10, 4000), to: keyOf(0x10, 9000) }]);
    await eventually(() => store.figures().entries === entries - 5500);
    assertNoFaultsSince(before);
    assert.ok(io().backgroundReads > 0);
  });
});

describe("background I/O budget", () => {
  it("is shared between threads, and falls to a quarter while requests wait for the disk", () => {
    const budget = IoBudget.of(1e6);
    const delaysAt = (nowMs: number) => [budget, new IoBudget(budget.cells)].map((one) => one.reserve(1e5, nowMs));
    assert.deepEqual(delaysAt(0), [0, 100]);
    budget.contend(1000);
    assert.deepEqual(delaysAt(1000), [0, 400]);
    assert.deepEqual(delaysAt(3000), [0, 100]);
  });

  it("takes an eighth of a slow disk that requests saturate", () => {
    const budget = IoBudget.of();
    // 64 queued reads at 100 a second.
    for (let n = 0; n < 300; n++) budget.observe(640);
    budget.contend(0);
    budget.reserve(4096, 0);
    assert.equal(Math.round(budget.reserve(4096, 0)), 80);
  });

  it("takes only the reads that requests leave of a known limit, but at least an eighth", () => {
    const rateBeside = (readsPerSecond: number, readLimit?: number): number => {
      const budget = IoBudget.of();
      budget.setSpareReads(spareReadsOf({ readsPerSecond, readLimit }));
      budget.contend(0);
      budget.reserve(4096, 0);
      return Math.round(1000 / budget.reserve(4096, 0));
    };
    assert.deepEqual([rateBeside(100, 400), rateBeside(400, 400), rateBeside(100)], [240, 50, 1024]);
  });

  it("does not take pauses of the event loop, or an earlier burst, for a slow disk", () => {
    const budget = IoBudget.of();
    for (let n = 0; n < 300; n++) budget.observe(100);
    for (let n = 0; n < 30; n++) budget.observe(n % 3 === 0 ? 100 : 1);
    budget.contend(0);
    budget.reserve(4096, 0);
    assert.equal(Math.round(budget.reserve(4096, 0)), 1);
  });
});
