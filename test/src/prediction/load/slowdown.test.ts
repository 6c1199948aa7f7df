import { ok, strictEqual } from "node:assert/strict";
import * as fc from "fast-check";
import { createCapacityMeter } from "../../../../src/prediction/load/capacity.js";
import { loadKinds } from "../../../../src/prediction/load/kinds.js";
import { createSlowdown, minShare } from "../../../../src/prediction/load/slowdown.js";

describe("a node that is slower than its load explains", () => {
  it("has less capacity from the second slow interval on, and gets it back step by step", () => {
    const slowdown = createSlowdown();
    const note = (readMs: number | undefined, use = 0.3): number => slowdown.note({ readMs, use });
    for (let interval = 0; interval < 20; interval++) strictEqual(note(1), 1);
    strictEqual(note(200), 1);
    const ill = note(200);
    ok(ill < 0.2 && ill >= minShare, `${ill}`);
    const unasked = note(undefined);
    ok(unasked > ill && unasked < ill * 1.1, `${unasked} after ${ill}`);
    const shares = Array.from({ length: 12 }, () => note(1));
    ok(shares.every((share, at) => share >= (shares[at - 1] ?? unasked) && share <= (shares[at - 1] ?? unasked) * 1.3));
    strictEqual(shares.at(-1), 1);
  });

  it("regains its full capacity when idle", () => {
    const slowdown = createSlowdown();
    for (const readMs of [1, 500, 500]) slowdown.note({ readMs, use: 0.3 });
    const shares = Array.from({ length: 60 }, () => slowdown.note({ readMs: undefined, use: 0 }));
    ok((shares[0] ?? 1) < 0.2);
    strictEqual(shares.at(-1), 1);
  });

  it("is distinguished from a busy, a consistently slow or a slightly slower node", () => {
    const busy = createSlowdown();
    busy.note({ readMs: 1, use: 0.5 });
    for (let interval = 0; interval < 9; interval++) strictEqual(busy.note({ readMs: 500, use: 0.95 }), 1);
    const steady = createSlowdown();
    for (let interval = 0; interval < 9; interval++) strictEqual(steady.note({ readMs: 300, use: 0.2 }), 1);
    const fast = createSlowdown();
    for (const readMs of [0, 0.01, 2, 5, 8, 9]) strictEqual(fast.note({ readMs, use: 0.2 }), 1);
  });

  it("is distinguished from one whose requests wait for their turn at a low configured limit", () => {
    const shareWith = (spacingMs: number): number => {
      const slowdown = createSlowdown();
      return Math.min(...[1, 25, 25, 25].map((readMs) => slowdown.note({ readMs, use: 0.6, spacingMs })));
    };
    strictEqual(shareWith(50), 1);
    ok(shareWith(0) < 0.5);
  });

  it("reports between 10 % and 100 % of its capacity", async () => {
    const interval = fc.record({
      readMs: fc.option(fc.double({ min: 0, max: 1e6, noNaN: true }), { nil: undefined }),
      use: fc.double({ min: 0, max: 3, noNaN: true }),
    });
    await fc.assert(
      fc.property(fc.array(interval), (intervals) => {
        const slowdown = createSlowdown();
        for (const one of intervals) {
          const share = slowdown.note(one);
          ok(share >= minShare && share <= 1, String(share));
        }
      }),
    );
  });

  it("reports both its reduced and its healthy capacity", () => {
    const counts = loadKinds.map((_, kind) => (kind === 0 ? 1000 : 0));
    const work = { spanMs: 10_000, cpuMs: 100, counts, readMs: 1 };
    const meter = createCapacityMeter({ kind: "queries", perSecond: 500 });
    for (let interval = 0; interval < 5; interval++) meter.note(work);
    strictEqual(meter.power.capacityQps, 500);
    strictEqual(meter.power.wellQps, undefined);
    for (let interval = 0; interval < 2; interval++) meter.note({ ...work, readMs: 100 });
    ok(meter.power.capacityQps < 100, `${meter.power.capacityQps}`);
    strictEqual(meter.power.wellQps, 500);
  });
});
