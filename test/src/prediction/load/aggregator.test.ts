import { deepStrictEqual, ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { hashRange } from "../../../../src/data/table/key.js";
import { createLoadAggregator, partsOfKey, rateIn, seriesKey } from "../../../../src/prediction/load/aggregator.js";
import { mergeValues, splitValues, widthOf } from "../../../../src/prediction/load/inherit.js";
import { noLoad, type Sample } from "../../../../src/prediction/load/sample.js";

function sample(interval: number, counts: Readonly<Record<string, number>>, more: Partial<Sample> = {}): Sample {
  return {
    node: "n1",
    incarnation: "i1",
    interval,
    intervalMs: 1000,
    spanMs: 1000,
    part: 0,
    parts: 1,
    load: noLoad,
    cells: Object.entries(counts).map(([group, count]) => ({
      fragment: 16,
      table: 1,
      group,
      ops: [{ kind: 0, count, bytes: 0, serviceMs: 0 }],
    })),
    ...more,
  };
}

const slotMs = 5000;
const start = 1_000_000;
const shop = seriesKey(16, "shop");

describe("load aggregator", () => {
  it("turns samples into queries per second by slot, each slot once and in order", () => {
    const aggregator = createLoadAggregator(slotMs, 1000);
    aggregator.close(start * 1000);
    for (let second = 0; second < 10; second++) aggregator.take(sample(start + second, { shop: second < 5 ? 20 : 40 }));
    deepStrictEqual(aggregator.close((start + 5) * 1000 + 999), []);
    const [first, ...none] = aggregator.close((start + 6) * 1000);
    ok(first);
    deepStrictEqual(none, []);
    strictEqual(rateIn(first, slotMs, shop, ["n1"]), 20);
    const [second] = aggregator.close((start + 11) * 1000);
    ok(second);
    strictEqual(rateIn(second, slotMs, shop, ["n1"]), 40);
    deepStrictEqual(aggregator.close((start + 11) * 1000), []);
  });

  it("distinguishes missing samples from zero load, and compensates for them", () => {
    const aggregator = createLoadAggregator(slotMs, 0);
    aggregator.close(start * 1000);
    for (let second = 0; second < 4; second++) aggregator.take(sample(start + second, { shop: 20 }));
    aggregator.take(sample(start, {}, { node: "n2" }));
    const [slot] = aggregator.close((start + 5) * 1000);
    ok(slot);
    strictEqual(rateIn(slot, slotMs, shop, ["n1"]), 20);
    strictEqual(rateIn(slot, slotMs, seriesKey(16, "quiet"), ["n1", "n3"]), 0);
    // One second out of five is too little coverage, and a silent node yields a gap.
    strictEqual(rateIn(slot, slotMs, shop, ["n2"]), Number.NaN);
    strictEqual(rateIn(slot, slotMs, shop, ["n3"]), Number.NaN);
  });

  it("sums a fragment's load over nodes", () => {
    const aggregator = createLoadAggregator(slotMs, 0);
    aggregator.close(start * 1000);
    for (let second = 0; second < 5; second++) {
      aggregator.take(sample(start + second, { shop: 20 }));
      aggregator.take(sample(start + second, { shop: 5 }, { node: "n2" }));
    }
    const [slot] = aggregator.close((start + 5) * 1000);
    ok(slot);
    strictEqual(rateIn(slot, slotMs, shop, ["n1", "n2"]), 25);
  });

  it("detects duplicate, late and misdated samples", () => {
    const aggregator = createLoadAggregator(slotMs, 0);
    aggregator.close(start * 1000);
    strictEqual(aggregator.take(sample(start, { shop: 1 })).kind, "counted");
    strictEqual(aggregator.take(sample(start, { shop: 1 })).kind, "duplicate");
    strictEqual(aggregator.take(sample(start, { shop: 1 }, { part: 1, parts: 2 })).kind, "counted");
    strictEqual(aggregator.take(sample(start, { shop: 1 }, { incarnation: "i2" })).kind, "counted");
    strictEqual(aggregator.take(sample(start + 3600, { shop: 1 })).kind, "stray");
    strictEqual(aggregator.take(sample(start - 3600, { shop: 1 })).kind, "stray");
    aggregator.close((start + 5) * 1000);
    const late = aggregator.take(sample(start + 1, { shop: 10 }));
    ok(late.kind === "late");
    strictEqual(late.slot.counts.get(shop), 13);
  });

  it("is independent of sample order and duplicates", async () => {
    const seconds = Array.from({ length: 15 }, (_, index) => index);
    await fc.assert(
      fc.property(
        fc.shuffledSubarray(
          [...seconds, ...seconds].map((second, index) => [second, index] as const),
          {
            minLength: 30,
          },
        ),
        (order) => {
          const aggregator = createLoadAggregator(slotMs, 0);
          aggregator.close(start * 1000);
          for (const [second] of order.filter(([second]) => second < 15))
            aggregator.take(sample(start + second, { shop: second + 1 }));
          const rates = aggregator.close((start + 15) * 1000).map((slot) => rateIn(slot, slotMs, shop, ["n1"]));
          deepStrictEqual(rates, [3, 8, 13]);
        },
      ),
      { numRuns: 20 },
    );
  });

  it("names a series by fragment and group, whatever the group is called", () => {
    deepStrictEqual(partsOfKey(seriesKey(32, "a/b")), { fragment: 32, group: "a/b" });
  });
});

describe("load history after splits and merges", () => {
  it("is divided into parts that add up", async () => {
    const value = fc.double({ min: 0, max: 1e6, noNaN: true });
    const values = fc.array(fc.oneof(value, fc.constant(Number.NaN)), { maxLength: 20 });
    await fc.assert(
      fc.property(values, fc.double({ min: 0, max: 1, noNaN: true }), (parent, upper) => {
        const heirs = [1 - upper, upper].map((share) => splitValues(parent, share));
        const whole = mergeValues(heirs.map((child) => ({ first: 7, values: child })));
        strictEqual(parent.length === 0 || whole.first === 7, true);
        parent.forEach((was, at) => {
          const is = whole.values[at] ?? 0;
          ok(Number.isNaN(was) ? Number.isNaN(is) : Math.abs(is - was) <= 1e-3 + 1e-5 * was, `${is} was ${was}`);
        });
      }),
    );
  });

  it("is summed over all slots of any part", () => {
    const merged = mergeValues([
      { first: 10, values: [1, 2, Number.NaN] },
      { first: 11, values: [10, Number.NaN, 30] },
    ]);
    strictEqual(merged.first, 10);
    deepStrictEqual([...merged.values], [1, 12, Number.NaN, 30]);
    deepStrictEqual(mergeValues([]).values.length, 0);
  });

  it("uses the width of key ranges", () => {
    const widths = hashRange(4).map(({ from, to }) => widthOf(from, to));
    for (const width of widths) ok(Math.abs(width - 0.25) < 1e-6, `${width}`);
    strictEqual(widthOf(new Uint8Array(0), undefined), 1);
  });
});
