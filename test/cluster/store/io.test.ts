import assert from "node:assert/strict";
import { IoAccount, IoBudget } from "../../../cluster/store/io.js";
import { spareReadsOf } from "../../../src/prediction/load/disk.js";
import { eventually } from "./support.js";

describe("the account of a store's loads", () => {
  const bytesPerSecond = 1e6;
  /** Ends once the load has been outstanding for as long as one that waits for the disk. */
  const slowly = (io: IoAccount) => () => eventually(() => io.counters().stalledMs > 2).then(() => 0);

  it("reports a stall only while a load is outstanding", async () => {
    const io = new IoAccount(IoBudget.of());
    await io.load({}, slowly(io));
    await io.load({}, () => Promise.reject(new Error("EIO")));
    assert.deepEqual([io.counters().stalledMs, io.counters().diskReads], [0, 2]);
  });

  it("slows background work for a request, but not for a flush", async () => {
    const io = new IoAccount(IoBudget.of(bytesPerSecond));
    const chargeMs = (): number => {
      const budget = new IoBudget(io.budget.cells.slice());
      const [first = 0, second = 0] = [1, 2].map(() => budget.reserve(bytesPerSecond, 0));
      return Math.round(second - first);
    };
    await io.load({}, slowly(io));
    assert.equal(chargeMs(), 1000);
    await io.load({ isRequested: true }, slowly(io));
    assert.equal(chargeMs(), 4000);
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

  it("gives copies the node's share, and lets none of them wait or owe more than half a second", () => {
    const budget = IoBudget.of(1e6);
    budget.setShare(0.25);
    const delays = Array.from({ length: 5 }, () => budget.reserveForCopy(1e5, 0));
    assert.deepEqual([delays, budget.reserve(0, 0), budget.bytesPerSecond], [[0, 400, 500, 500, 500], 800, 250_000]);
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
