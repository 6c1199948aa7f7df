// Tests the computation of the target node count.

import assert from "node:assert/strict";
import fc from "fast-check";
import { quantileCount } from "../../../src/forecast/quantiles.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { cheapestSchedule } from "../../../src/scaling/schedule.js";
import { defaultTargetOptions, targetNodes } from "../../../src/scaling/target.js";
import { noMemory, type Outlook, type ScalingInput, wantedNodes } from "../../../src/scaling/wanted.js";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/** An exact forecast in half-hour steps. */
function sure(loads: readonly number[]): Outlook {
  return {
    endsMs: loads.map((_, step) => (step + 1) * 30 * minuteMs),
    quantiles: loads.flatMap((load) => new Array<number>(quantileCount).fill(load)),
  };
}

/** A constant forecast whose 90 % quantile is `spread` above the median. */
function uncertain(load: number, spread: number): Outlook {
  const row = [-1, -1, -0.5, 0, 0.5, 1, 1.3, 2].map((offset) => load * (1 + offset * spread));
  return { ...sure(new Array<number>(12).fill(load)), quantiles: new Array<number[]>(12).fill(row).flat() };
}

const needs: ScalingInput = {
  nowMs: 100 * hourMs,
  load: 450,
  outlook: sure(new Array<number>(12).fill(450)),
  nodeLoad: 100,
  risk: 0.05,
  horizonMs: 6 * hourMs,
  startMs: 2 * minuteMs,
  moveMs: 20 * minuteMs,
  movedAtOnce: 4,
  least: 1,
  most: 20,
  present: 5,
  memory: noMemory(99 * hourMs),
};

describe("target node count", () => {
  it("is constant under constant load", () => {
    const { wanted, next } = wantedNodes(needs);
    assert.deepEqual({ wanted, next }, { wanted: 5, next: undefined });
  });

  it("rises just early enough to fill the new nodes", () => {
    const loads = [450, 450, 450, 450, 880, 880, 880, 880, 880, 880, 880, 880];
    const before = wantedNodes({ ...needs, outlook: sure(loads) });
    assert.deepEqual([before.wanted, before.next?.nodes], [5, 9]);
    const leadMs = 2 * hourMs - ((before.next?.atMs ?? 0) - needs.nowMs);
    assert.equal(leadMs, 22 * minuteMs, "to start, and to fill four side by side");
    assert.equal(wantedNodes({ ...needs, outlook: sure(loads.slice(4)) }).wanted, 9);
  });

  it("rises while the nodes can still spare the capacity for copies", () => {
    const ramp = { ...needs, load: 250, outlook: sure([250, 250, 480, 490, 600, 600, 600, 600, 600, 600, 600, 600]) };
    const filledAfter = (copyShare: number): number => {
      const { next } = wantedNodes({ ...ramp, least: 5, moveMs: 30 * minuteMs, copyShare });
      assert.equal(next?.nodes, 6);
      return (next.atMs - needs.nowMs) / minuteMs + 32;
    };
    assert.deepEqual([filledAfter(0), filledAfter(0.3)], [120, 60]);
  });

  it("falls only once the remaining nodes can spare the capacity for copies", () => {
    const evening = { ...needs, load: 360, least: 4, outlook: sure([360, ...new Array<number>(11).fill(200)]) };
    assert.equal(wantedNodes(evening).wanted, 4);
    const { wanted, next } = wantedNodes({ ...evening, copyShare: 0.3 });
    assert.deepEqual([wanted, next], [5, { nodes: 4, atMs: needs.nowMs + 30 * minuteMs }]);
  });

  it("rises for the current load even if the copies will overload the nodes", () => {
    const outlook = sure(new Array<number>(12).fill(700));
    assert.equal(wantedNodes({ ...needs, load: 700, outlook, copyShare: 0.9 }).wanted, 7);
  });

  it("falls for a long trough but not a short one", () => {
    const lull = [200, 200, 450, 450, 450, 450, 450, 450, 450, 450, 450, 450];
    assert.equal(wantedNodes({ ...needs, load: 200, outlook: sure(lull) }).wanted, 5);
    const night = new Array<number>(12).fill(90);
    assert.equal(wantedNodes({ ...needs, load: 90, outlook: sure(night) }).wanted, 1);
  });

  it("follows a short trough if nodes fill quickly", () => {
    const outlook = sure([200, 200, 450, 450, 450, 450, 450, 450, 450, 450, 450, 450]);
    const measured = { ...needs, load: 200, outlook, memory: noMemory(needs.nowMs) };
    const wantedAt = (moveMs: number): number => wantedNodes({ ...measured, moveMs }).wanted;
    assert.deepEqual([wantedAt(minuteMs), wantedAt(30 * minuteMs)], [3, 5]);
  });

  it("leaves as much headroom as the forecast's errors require", () => {
    const wantedAt = (spread: number): number =>
      wantedNodes({ ...needs, outlook: uncertain(450, spread), nodeLoad: 100, fullShare: 0.85 }).wanted;
    assert.deepEqual([0, 0.1, 0.5, 1].map(wantedAt), [5, 5, 7, 9]);
  });

  it("removes fewer nodes if both the capacity and the forecast are uncertain", () => {
    const wantedAt = (uncertainty: number, spread: number): number =>
      wantedNodes({ ...needs, present: 11, outlook: uncertain(450, spread), uncertainty, fullShare: 0.85 }).wanted;
    assert.deepEqual([wantedAt(2, 0), wantedAt(1, 0.7), wantedAt(2, 0.7)], [9, 8, 9]);
    assert.deepEqual([wantedAt(1.8, 0), wantedAt(1, 0.7), wantedAt(1.8, 0.7)], [8, 8, 9]);
  });

  it("adds nodes earlier if the capacity is uncertain, and keeps them when the load falls a little", () => {
    const wantedAt = (load: number, present: number, uncertainty: number): number =>
      wantedNodes({ ...needs, load, outlook: uncertain(load, 0), present, uncertainty, fullShare: 0.85 }).wanted;
    assert.deepEqual([wantedAt(450, 5, 1), wantedAt(450, 5, 1.6)], [5, 6]);
    assert.deepEqual([wantedAt(360, 6, 1.6), wantedAt(330, 6, 1.6)], [6, 5]);
  });

  it("leaves room for a drain at the current load, even if less was forecast", () => {
    const wantedAt = (load: number): number => wantedNodes({ ...needs, load, outlook: uncertain(330, 0.1) }).wanted;
    assert.deepEqual([wantedAt(330), wantedAt(380)], [4, 5]);
  });

  it("adds only the missing nodes for a load within the forecast's interval", () => {
    const { memory } = wantedNodes({ ...needs, load: 1150, present: 12, nowMs: needs.nowMs - 72 * hourMs });
    assert.equal(wantedNodes({ ...needs, load: 320, present: 3, outlook: uncertain(250, 0.15), memory }).wanted, 4);
  });

  it("does not flap under constant load near a threshold", () => {
    for (let level = 100; level < 400; level += 5) {
      const random = seededRandom(level);
      let [present, came, memory] = [5, 0, needs.memory];
      for (let look = 0; look < 24 * 12; look++) {
        // Consecutive forecasts differ by a few percent.
        const foreseen = level * (0.96 + 0.08 * random.next());
        const answer = wantedNodes({
          ...{ ...needs, nowMs: needs.nowMs + look * 5 * minuteMs, load: level, present, memory },
          outlook: sure(new Array<number>(12).fill(foreseen)),
        });
        if (answer.wanted > present) came++;
        ({ wanted: present, memory } = answer);
      }
      assert.equal(came, 0, `nodes came under ${level}, after others had gone`);
    }
  });

  it("jumps to the recent peak when load exceeds the forecast, and stays for an hour", () => {
    const quiet = sure(new Array<number>(12).fill(250));
    const { memory } = wantedNodes({ ...needs, load: 1150, present: 12, nowMs: needs.nowMs - 72 * hourMs });
    const surprised = wantedNodes({ ...needs, load: 350, present: 3, outlook: quiet, memory });
    assert.equal(surprised.wanted, 12);
    const later = { ...needs, load: 350, present: 12, outlook: quiet, memory: surprised.memory };
    assert.equal(wantedNodes({ ...later, nowMs: needs.nowMs + 50 * minuteMs }).wanted, 12);
    assert.ok(wantedNodes({ ...later, nowMs: needs.nowMs + 70 * minuteMs }).wanted < 12);
    const unforeseen = wantedNodes({ ...needs, load: 350, present: 3, outlook: undefined, memory });
    assert.equal(unforeseen.wanted, 12, "without a forecast, too");
  });

  it("anticipates growth that is faster than forecast", () => {
    const quiet = sure(new Array<number>(12).fill(350));
    const wantedAfter = (loads: readonly number[]): number => {
      let answer = wantedNodes({ ...needs, outlook: quiet });
      loads.forEach((load, at) => {
        const nowMs = needs.nowMs + (at + 1) * 5 * minuteMs;
        answer = wantedNodes({ ...needs, nowMs, load, outlook: quiet, memory: answer.memory });
      });
      return answer.wanted;
    };
    assert.equal(wantedAfter([300, 390, 480]), 7);
    assert.equal(wantedAfter([300, 300, 480]), 5, "what went up once may be noise");
    assert.equal(wantedAfter([150, 240, 330]), 4, "forecast growth triggers no extra scale-out");
  });

  describe("on a ramp that the forecast did not expect", () => {
    /** After a quiet weekend, the median is low and the highest quantile is too wide to show a miss. */
    const row = [100, 120, 140, 150, 160, 200, 300, 5000];
    const outlook = { ...sure(new Array<number>(12).fill(0)), quantiles: new Array<number[]>(12).fill(row).flat() };
    const noisyRamp = [120, 160, 150, 200, 240, 230, 280];

    /** The node count after each load, at intervals of five minutes. Three days ago, the load was `earlierPeak`. */
    function course(loads: readonly number[], earlierPeak: number): number[] {
      const longAgoMs = needs.nowMs - 300 * hourMs;
      const earlier = { ...needs, load: earlierPeak, nowMs: needs.nowMs - 72 * hourMs, memory: noMemory(longAgoMs) };
      let answer = { ...wantedNodes(earlier), wanted: 3 };
      return loads.map((load, at) => {
        const [nowMs, { wanted: present, memory }] = [needs.nowMs + at * 5 * minuteMs, answer];
        answer = wantedNodes({ ...needs, least: 3, moveMs: 28 * minuteMs, nowMs, load, outlook, present, memory });
        return answer.wanted;
      });
    }

    it("adds the nodes that it needs by the time they are filled", () => {
      assert.deepEqual(course(noisyRamp, 800), [3, 3, 3, 3, 4, 4, 5]);
    });

    it("adds no more than the load has recently needed", () => {
      assert.equal(course(noisyRamp, 400).at(-1), 4);
    });

    it("keeps them for an hour, although the ramp pauses", () => {
      const later = course([...noisyRamp, ...new Array<number>(24).fill(150)], 800).slice(noisyRamp.length);
      assert.deepEqual(new Set(later.slice(0, 11)), new Set([5]));
      assert.equal(later.at(-1), 3);
    });

    it("ignores a single step", () => {
      assert.deepEqual(new Set(course([150, 150, 150, 150, 150, 280, 280, 280], 800)), new Set([3]));
    });
  });

  it("never falls without a forecast, or below the load or the minimum", () => {
    const load = fc.double({ min: 0, max: 5000, noNaN: true });
    const needed = fc.record({
      load,
      loads: fc.option(fc.array(load, { minLength: 12, maxLength: 12 }), { nil: undefined }),
      present: fc.integer({ min: 0, max: 30 }),
      least: fc.integer({ min: 1, max: 9 }),
      most: fc.integer({ min: 9, max: 30 }),
      moveMs: fc.integer({ min: 0, max: 2 * hourMs }),
    });
    fc.assert(
      fc.property(needed, ({ loads, ...given }) => {
        const outlook = loads === undefined ? undefined : sure(loads);
        const { wanted, why } = wantedNodes({ ...needs, ...given, outlook });
        assert.ok(wanted >= given.least && wanted <= given.most, `${wanted}`);
        assert.ok(wanted >= Math.min(given.most, Math.ceil(given.load / needs.nodeLoad - 1e-6)), `${wanted}: ${why}`);
        if (outlook === undefined) assert.ok(wanted >= Math.min(given.present, given.most), `${wanted}: ${why}`);
        assert.ok(why.length > 10);
      }),
    );
  });

  it("is unchanged by an invalid forecast", () => {
    const { wanted } = wantedNodes({ ...needs, outlook: sure(new Array<number>(12).fill(Number.NaN)) });
    assert.equal(wanted, needs.present);
  });
});

describe("the cheapest schedule", () => {
  it("matches an exhaustive search", () => {
    const extraCost = fc.nat(9).map((price) => (from: number, to: number) => (to > from ? price : 2 * price));
    const one = fc.record({ ms: fc.integer({ min: 1, max: 9 }), need: fc.integer({ min: 0, max: 3 }), extraCost });
    const spans = fc.array(one, { minLength: 1, maxLength: 5 });
    fc.assert(
      fc.property(spans, fc.integer({ min: 0, max: 3 }), fc.integer({ min: 0, max: 9 }), (course, present, price) => {
        const change = (from: number, to: number): number => price + 2 * Math.abs(to - from);
        const tried = (at: number, from: number): number => {
          const span = course[at];
          if (span === undefined) return 0;
          let least = Number.POSITIVE_INFINITY;
          for (let to = span.need; to <= 3; to++)
            least = Math.min(
              least,
              to * span.ms + (to === from ? 0 : change(from, to) + span.extraCost(from, to)) + tried(at + 1, to),
            );
          return least;
        };
        const { nodes, cost } = cheapestSchedule(course, present, 3, change);
        assert.equal(cost, tried(0, present));
        assert.ok(nodes.every((count, at) => count >= (course[at]?.need ?? 0)));
      }),
    );
  });
});

describe("reactive autoscaling", () => {
  const shape = { ...defaultTargetOptions, target: 0.75, least: 1, most: 100 };

  it("aims for the target utilization and ignores deviations within the tolerance", () => {
    assert.equal(targetNodes(shape, 50 * 0.9, 50, 50, 0, []).wanted, 60);
    assert.equal(targetNodes(shape, 50 * 0.8, 50, 50, 0, []).wanted, 50);
  });

  it("counts starting nodes as idle and does not request them twice", () => {
    assert.equal(targetNodes(shape, 50 * 0.9, 50, 60, 0, []).wanted, 60);
  });

  it("scales in only after the stabilization window", () => {
    const first = targetNodes(shape, 50 * 0.9, 60, 60, 0, []);
    assert.equal(first.wanted, 60);
    const early = targetNodes(shape, 15, 60, 60, 2 * minuteMs, first.asked);
    assert.equal(early.wanted, 60);
    const late = targetNodes(shape, 15, 60, 60, 6 * minuteMs, early.asked);
    assert.equal(late.wanted, 20);
  });
});
