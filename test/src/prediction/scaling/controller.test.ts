// Tests the scaling controller on synthetic loads.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { daySlots } from "../../../../src/prediction/forecast/horizons.js";
import { HistoryFeed } from "../../../../src/prediction/scaling/history-feed.js";
import { LoadRegression } from "../../../../src/prediction/scaling/regression.js";
import { noisy, ScaledCluster, slotMs } from "./scaled-cluster.js";

const wave = (slot: number): number => 7 - 4.5 * Math.cos((2 * Math.PI * slot) / daySlots);
/** From 12:00 to 16:00. */
const shift = (slot: number): number => (slot % daySlots >= 144 && slot % daySlots < 192 ? 14.5 : 3.3);

describe("the scaling controller", () => {
  it("follows a daily cycle for a quarter less than a fixed cluster", () => {
    const { meanNodes, overloaded } = new ScaledCluster(noisy(wave), 4).run(1);
    assert.ok(meanNodes < 0.75 * 12, `${meanNodes}`);
    assert.deepEqual(overloaded, []);
  });

  it("uses fewer nodes for a larger budget", () => {
    const cost = (overloadBudget: number): number =>
      new ScaledCluster(noisy(wave, 0.3), 3.5, { overloadBudget }).run(0.5).meanNodes;
    assert.ok(cost(0.02) < 0.95 * cost(0.0005));
  });

  it("starts early enough for growth that needs several rounds of copies", () => {
    const cluster = new ScaledCluster(noisy(shift, 0.01), 5, { moveMs: 3_600_000 });
    const [first] = cluster.decide({ present: 4 }).plan;
    assert.ok(first !== undefined && first.inSlots > 72 && first.inSlots <= 144 - 24, JSON.stringify(first));
    assert.deepEqual(cluster.run(1).overloaded, []);
  });

  describe("with a daily job of an hour", () => {
    const [usual, today] = [156, 7 * daySlots];
    const withJob = (start: number) =>
      new ScaledCluster(
        noisy((slot) => {
          const since = slot < today ? (slot % daySlots) - usual : slot - today - start;
          return since >= 0 && since < 12 ? 11 : 3.5;
        }, 0.02),
        7,
        { moveMs: 900_000 },
      );

    it("keeps the nodes if the job is an hour late", () => {
      assert.deepEqual(withJob(usual + 12).run(1).overloaded, []);
    });

    it("says that it waits if the job does not come, and removes the nodes later", () => {
      const cluster = withJob(daySlots);
      cluster.run((usual + 14) / daySlots);
      const { wanted, why } = cluster.decide();
      assert.ok(wanted >= 11, `${wanted}`);
      assert.match(why, /forecast has not come yet/);
      cluster.run(0.125);
      assert.ok(cluster.decide().wanted <= 7);
    });

    it("removes no node during a job that is an hour early", () => {
      const { removed } = withJob(usual - 12).run(1);
      assert.deepEqual(
        removed.filter((slot) => slot >= today + usual - 12 && slot < today + usual),
        [],
      );
    });
  });

  it("holds the cheapest fixed size for noise, or if resizes are too slow, and says so", () => {
    for (const cluster of [
      new ScaledCluster(
        noisy(() => 10, 0.19),
        4,
      ),
      new ScaledCluster(noisy(wave, 0.03), 5, { moveMs: 8 * 3_600_000 }),
    ]) {
      const { wanted, why } = cluster.decide({ present: 15 });
      assert.equal(wanted, 12);
      assert.match(why, /fixed size.* not have paid/);
    }
  });

  it("holds a fixed size if scaling would have saved nodes but exceeded the budget, and says so", () => {
    const random = seededRandom(2);
    const nightly = Array.from({ length: 8 }, (_, day) => day * daySlots + 12 + random.below(48));
    const burst = (slot: number): number => (nightly.some((at) => slot >= at && slot < at + 3) && slot > 900 ? 11 : 0);
    const cluster = new ScaledCluster(
      noisy((slot) => Math.max(wave(slot), burst(slot)), 0.01),
      5.25,
    );
    const { wanted, why } = cluster.decide();
    const { scaled, fixed } = cluster.controller.review ?? assert.fail();
    assert.ok(scaled.nodeHours < 0.95 * fixed.nodeHours && scaled.overloadShare > 0.002, JSON.stringify(scaled));
    assert.deepEqual([wanted, /not have kept the overload budget/.test(why)], [12, true]);
  });

  it("does not start scaling because of a jump that a fixed size would have followed as quickly", () => {
    const steps = [11, 3, 2, 2, 2, 3.5, 3.5, 2, 2, 2, 2, 2, 2, 2, 2, 5.5, 2, 2, 11.5];
    const cluster = new ScaledCluster((slot) => steps[Math.floor(slot / daySlots)] ?? 0, 18.5, { moveMs: 7_200_000 });
    cluster.decide();
    assert.equal(cluster.controller.review?.pays, false);
  });

  it("gives an overload of last week half the weight in the fixed size", () => {
    const heldAfter = (days: number): number | undefined => {
      const isPeak = (slot: number): boolean => slot < 3 * daySlots && slot >= daySlots && slot % daySlots < 5;
      const cluster = new ScaledCluster((slot) => (isPeak(slot) ? 11.5 : 5.5), days);
      cluster.decide();
      return cluster.controller.review?.heldNodes;
    };
    assert.deepEqual([heldAfter(6), heldAfter(13)], [12, 6]);
  });

  it("plans little more than the fixed size after bursts that it would have served", () => {
    const random = seededRandom(5);
    const burst = (slot: number): number => (slot >= 5 * daySlots && slot % 24 < 2 ? 10 * random.next() : 0);
    const cluster = new ScaledCluster(
      noisy((slot) => Math.max(wave(slot), burst(slot)), 0.03),
      5.75,
      { moveMs: 1_800_000, overloadBudget: 0.003 },
    );
    const { wanted, plan } = cluster.decide();
    assert.deepEqual([cluster.controller.review?.pays, cluster.controller.review?.heldNodes], [true, 12]);
    assert.ok(Math.max(wanted, ...plan.map(({ nodes }) => nodes)) <= 15, JSON.stringify(plan));
  });

  it("keeps no more reserve after a burst that the fixed size would not have served either", () => {
    const costAfter = (burst: number): number => {
      const load = (slot: number): number => (slot >= 1300 && slot < 1312 ? burst : wave(slot));
      return new ScaledCluster(noisy(load, 0.1), 6, { moveMs: 3_600_000 }).run(1).meanNodes;
    };
    const [withinMaximum, beyondMaximum] = [costAfter(18), costAfter(23)];
    assert.ok(withinMaximum <= beyondMaximum, `${withinMaximum} against ${beyondMaximum}`);
  });

  it("keeps headroom above the fixed size while the load of a large cluster grows", () => {
    const growing = (slot: number): number => 6 * wave(slot) * 1.05 ** (slot / daySlots);
    const cluster = new ScaledCluster(noisy(growing), 5, { most: 200 });
    cluster.run(0.25);
    assert.deepEqual(cluster.run(1.5).overloaded, []);
  });

  it("replays the history again when resizes become faster", () => {
    const { controller, conditions } = new ScaledCluster(noisy(wave), 4);
    const pays = [8 * 3_600_000, 60_000].map((moveMs) => {
      controller.decide({ ...conditions, moveMs }, { present: 12 });
      return controller.review?.pays;
    });
    assert.deepEqual(pays, [false, true]);
  });

  it("adds nodes for the current load without any history, at most doubling them", () => {
    const cluster = new ScaledCluster(wave, 0);
    assert.deepEqual(
      [0, 4.2, 50].map((load) => cluster.decide({ present: 4, load }).wanted),
      [4, 5, 8],
    );
  });

  it("removes no node during a resize or after an overload", () => {
    const cluster = new ScaledCluster(noisy(wave), 4);
    assert.ok(cluster.decide().wanted < 12);
    assert.equal(cluster.decide({ isResizing: true }).wanted, 12);
    cluster.decide({ load: 13 });
    assert.match(cluster.decide().why, /overloaded recently/);
  });

  it("waits for the load to fall rather than begin a scale-in with a small part of it", () => {
    const cluster = new ScaledCluster(noisy(wave), 4);
    const planned = cluster.decide({ present: 20 }).wanted;
    const wantedAt = (load: number): number => cluster.decide({ present: 20, load }).wanted;
    assert.deepEqual([18.5, planned + 0.5, planned - 0.5].map(wantedAt), [20, planned + 1, planned]);
  });

  it("removes no node if a quarter of the last day is missing, or for 30 minutes after an overload", () => {
    const withGap = (slots: number): ScaledCluster => {
      const load = noisy(wave);
      const isMissing = (slot: number): boolean => slot >= 4.2 * daySlots && slot < 4.2 * daySlots + slots;
      return new ScaledCluster((slot) => (isMissing(slot) ? Number.NaN : load(slot)), 5);
    };
    const { wanted, why } = withGap(daySlots / 4 + 2).decide();
    assert.deepEqual([wanted, why], [12, "the load history has a gap; keeping the node count"]);
    const cluster = withGap(daySlots / 4 - 2);
    assert.ok(cluster.decide().wanted < 12);
    cluster.decide({ load: 13 });
    for (let minutes = 5; minutes <= 30; minutes += 5) {
      cluster.controller.observe(wave(0));
      assert.equal(cluster.decide().wanted < 12, minutes === 30, `after ${minutes} minutes`);
    }
  });

  it("plans for the maximum if the load exceeds it", () => {
    assert.equal(new ScaledCluster(noisy(shift), 4.55, { most: 8 }).decide({ present: 8, load: 0 }).wanted, 8);
  });

  it("keeps the bounds and the storage floor at any size", () => {
    const random = seededRandom(3);
    const cluster = new ScaledCluster(noisy(wave), 3.25, { nodeLoad: 0.02, most: 700 });
    for (let turn = 0; turn < 100; turn++) {
      const [present, floor] = [1 + random.below(800), random.below(700)];
      const { wanted, plan } = cluster.decide({ present, floors: new Float64Array(daySlots).fill(floor) });
      assert.ok(wanted >= Math.max(3, floor) && wanted <= 700, `${wanted} from ${present} with a floor of ${floor}`);
      assert.ok((plan.at(-1)?.nodes ?? present) >= floor && plan.every(({ nodes }) => nodes >= 3 && nodes <= 700));
    }
    assert.equal(cluster.controller.review?.pays, true);
  });
});

describe("the load history", () => {
  it("gives the same prediction in hindsight, also once the oldest slots are overwritten", () => {
    const [regression, load] = [new LoadRegression(), noisy(wave)];
    const predictions = new Map<number, number>();
    for (let slot = 0; slot < 58 * daySlots; slot++) {
      const value = load(slot);
      regression.observe(value, value);
      if (slot > 50 * daySlots) predictions.set(slot, regression.predict(slot, 1 + (slot % daySlots)));
    }
    for (const [slot, root] of predictions) {
      assert.equal(regression.predict(slot, 1 + (slot % daySlots)), root);
      assert.ok(Math.abs(root ** 2 - wave(2 * slot + 1)) < 0.6);
    }
  });

  it("is read again after an import, but not when it merely continues", () => {
    const feed = new HistoryFeed(slotMs);
    const controllerAfter = (first: number, end: number): unknown => {
      const loads = Float32Array.from({ length: end - first }, (_, at) => wave(first + at));
      feed.take({ slotMs, first, loads, nodes: loads });
      return feed.controller;
    };
    const controller = controllerAfter(100, 200);
    assert.ok(controllerAfter(101, 203) === controller && controllerAfter(0, 204) !== controller);
  });
});
