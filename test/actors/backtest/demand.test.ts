// Tests the conversion of recorded load to simulated demand, and the queueing model.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { createDemand, type DemandOptions, shuffled } from "../../../actors/backtest/demand.js";
import { simulateQueue } from "../../../actors/backtest/queue.js";

const minuteMs = 60_000;
const hourMs = 3_600_000;
const shape: DemandOptions = {
  intervalMs: 5 * minuteMs,
  fragmentsPerSeries: 5,
  groupsPerSeries: 3,
  lagMs: hourMs,
  homeShare: 0.8,
};

describe("backtest: demand", () => {
  it("keeps the sizes of series without weights, and the steps of a recorded load", () => {
    const recorded = [
      { name: "large", values: Float64Array.of(90, 900) },
      { name: "small", values: Float64Array.of(10, 100) },
    ];
    const { parts, rate } = createDemand(
      recorded,
      { ...shape, fragmentsPerSeries: 1, groupsPerSeries: 1, isStepped: true },
      1000,
    );
    const rates = [4, 5].flatMap((minute) => parts.map((part) => Math.round(rate(part, minute * minuteMs))));
    assert.deepEqual(rates, [90, 10, 900, 100]);
  });

  it("splits the whole of a series over fragments and groups, and scales its peak", () => {
    const values = Float64Array.from({ length: 600 }, (_, at) => 100 + 80 * Math.sin(at / 20));
    const demand = createDemand([{ name: "a", values }], shape, 1000);
    assert.equal(demand.fragments, 5);
    assert.equal(demand.parts.length, 15);
    const totals = Array.from({ length: demand.slots }, (_, slot) =>
      demand.parts.reduce((sum, part) => sum + demand.rate(part, (slot + 0.5) * demand.intervalMs), 0),
    );
    assert.ok(Math.abs(Math.max(...totals) - 1000) < 10, `the peak is ${Math.max(...totals)}`);
    const shares = demand.parts.map(({ scale }) => scale);
    assert.ok(shares.every((scale) => scale > 0));
  });

  it("scales each series to its configured share", () => {
    const values = Float64Array.from({ length: 600 }, (_, at) => 100 + 80 * Math.sin(at / 20));
    const recorded = [
      { name: "alone", values, weight: 1 },
      { name: "one", values: values.map((value) => value * 50), weight: 0.5 },
      { name: "two", values: values.map((value) => value / 50), weight: 0.5 },
    ];
    const { parts, series } = createDemand(recorded, shape, 1000);
    const loadOf = (at: number): number =>
      parts
        .filter((part) => part.series === at)
        .reduce((sum, { scale }) => sum + scale * (series[at]?.values.reduce((a, b) => a + b, 0) ?? 0), 0);
    const [alone, one, two] = [loadOf(0), loadOf(1), loadOf(2)];
    assert.ok(alone > 0);
    assert.ok(Math.abs(one / alone - 0.5) < 1e-9 && Math.abs(two / alone - 0.5) < 1e-9);
  });

  it("shuffles hours and keeps every value", () => {
    const values = Float64Array.from({ length: 120 }, (_, at) => at);
    const mixed = shuffled({ name: "a", values }, 5 * minuteMs, 7);
    assert.deepEqual(
      [...mixed.values].sort((a, b) => a - b),
      [...values],
    );
    assert.notDeepEqual([...mixed.values], [...values]);
    assert.deepEqual([...shuffled({ name: "a", values }, 5 * minuteMs, 7).values], [...mixed.values]);
  });
});

describe("backtest: queue", () => {
  const rate = fc.double({ min: 0, max: 10_000, noNaN: true });
  const capacity = fc.double({ min: 1, max: 10_000, noNaN: true });
  it("serves, queues or rejects every request, and bounds the queue by the maximum wait", async () => {
    await fc.assert(
      fc.property(rate, capacity, fc.double({ min: 0.1, max: 1, noNaN: true }), (asked, there, share) => {
        const { backlog, refused } = simulateQueue(0, asked, there, share, 60);
        const served = asked * 60 - backlog - refused;
        assert.ok(served <= there * share * 60 + 1e-6 && served >= -1e-6);
        assert.ok(backlog <= there * share * 0.1 + 1e-9);
      }),
    );
  });

  it("waits grow with the load and shrink with the capacity", async () => {
    await fc.assert(
      fc.property(rate, rate, capacity, capacity, (one, other, low, high) => {
        const wait = (asked: number, there: number): number => simulateQueue(0, asked, there, 1, 60).p99Ms;
        const [less, more] = [Math.min(one, other), Math.max(one, other)];
        const [small, large] = [Math.min(low, high), Math.max(low, high)];
        assert.ok(wait(less, small) <= wait(more, small) + 1e-6);
        assert.ok(wait(less, large) <= wait(less, small) + 1e-6);
      }),
    );
  });
});
