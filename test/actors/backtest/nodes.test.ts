// Tests the rules of the node-count backtest: billing, overload, the optimum, the rivals and the recommendation.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { cheapestFixedSize, fixedRun, optimalRun } from "../../../actors/backtest/nodes/hindsight.js";
import { type Scaler, type Scenario, simulate, storageNodesOf } from "../../../actors/backtest/nodes/model.js";
import { recommend } from "../../../actors/backtest/nodes/recommendation.js";
import { resizeLasting } from "../../../actors/backtest/nodes/resize-cost.js";
import { timetableVariants, tune, tuneReactive } from "../../../actors/backtest/nodes/rivals.js";

const stepMs = 3_600_000;
const resize = { ...resizeLasting(stepMs), copyShare: 0 };

function scenarioOf(load: readonly number[], more: Partial<Scenario> = {}): Scenario {
  const conditions = { stepMs, startMs: 0, least: 2, most: 12, budget: 0, resize };
  return { ...conditions, load: Float64Array.from(load), initialNodes: 2, learningSteps: 0, ...more };
}

const ordering =
  (orders: readonly number[]): Scaler =>
  ({ step, ordered }) =>
    orders[step] ?? ordered;

const office = (days: number): number[] => Array.from({ length: 24 * days }, (_, at) => (at % 24 >= 16 ? 3.5 : 1));

describe("backtest: node counts", () => {
  it("bills nodes that start, fill and drain, and gives them no load", () => {
    const run = simulate(
      scenarioOf([1, 3, 3, 3, 3, 1], { resize: { ...resize, startMs: stepMs } }),
      ordering([3, 3, 3, 2]),
    );
    assert.deepEqual([[...run.nodes], run.violations, run.resizes], [[2, 3, 3, 3, 3, 2], 3, 2]);
  });

  it("slows down copies that outnumber the serving nodes, and takes capacity for them", () => {
    assert.equal(simulate(scenarioOf([1, 7, 7, 7, 7]), ordering([8])).violations, 3);
    assert.equal(
      simulate(scenarioOf([2, 2, 2], { resize: { ...resize, copyShare: 0.1 } }), ordering([3])).violations,
      1,
    );
  });

  it("fills a node slowly the first time only", () => {
    const scenario = scenarioOf([1, 3, 3, 3, 3, 1, 3, 3, 3], { resize: { ...resize, firstMoveMs: 3 * stepMs } });
    assert.equal(simulate(scenario, ordering([3, 3, 3, 3, 2, 3])).violations, 3 + 1);
  });

  it("counts full disks as overload, and sizes the rivals for the data", () => {
    const stored = Float64Array.of(1, 1.6, 1.9, 2.4, 2.9);
    const scenario = scenarioOf([1, 1, 1, 1, 1], { stored, storageNodes: storageNodesOf(stored, 2) });
    assert.deepEqual([simulate(scenario, () => 2).violations, fixedRun(scenario, 2).violations], [2, 2]);
    assert.equal(cheapestFixedSize(scenario, 0), 5);
    assert.equal(tune(scenario, timetableVariants(scenario)).run.violations, 0);
  });

  it("finds the optimum of all possible orders", async () => {
    const loads = fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 4, maxLength: 4 });
    const all = Array.from({ length: 3 ** 6 }, (_, code) =>
      [...code.toString(3).padStart(6, "0")].map((digit) => 2 + Number(digit)),
    );
    const property = fc.property(loads, (load) => {
      const scenario = scenarioOf([1, 1, ...load, 1], { most: 4 });
      const runs = all.map((orders) => simulate(scenario, ordering(orders), 0)).filter((run) => run.violations === 0);
      assert.equal(optimalRun(scenario, 0).nodeHours, Math.min(...runs.map(({ nodeHours }) => nodeHours)));
    });
    await fc.assert(property, { numRuns: 15, seed: 1 });
  });

  it("tunes the timetable to the optimum of a repeating load, and Kubernetes to no worse than a fixed cluster", () => {
    const scenario = scenarioOf([...office(10), 1], { learningSteps: 8 * 24 + 2 });
    assert.equal(tune(scenario, timetableVariants(scenario)).run.nodeHours, optimalRun(scenario, 0).nodeHours);
    const { violations, nodeHours } = tuneReactive(scenario).run;
    assert.ok(violations === 0 && nodeHours <= fixedRun(scenario, 4).nodeHours);
  });

  it("lets the reactive rival follow a ramp by the minute, and fill its nodes to 95 %", () => {
    const quick = { resize: { ...resizeLasting(60_000), copyShare: 0 }, learningSteps: 24 };
    const ramped = tuneReactive(scenarioOf(office(2), quick)).run;
    assert.ok(ramped.violations === 0 && ramped.nodeHours < 0.8 * 4 * 24, `${ramped.nodeHours}`);
    const flat = tuneReactive(scenarioOf(Array(48).fill(4.4), { ...quick, fullShare: 0.85 })).run;
    assert.deepEqual([flat.violations, [...flat.nodes]], [0, Array(24).fill(4)]);
  });

  it("never lets a timetable see the future, even if a resize takes longer than a day", () => {
    for (const ms of [stepMs, 30 * stepMs]) {
      const known = office(9);
      const [low, high] = [0, 11].map((future) => {
        const scenario = scenarioOf([...known, future, future], { resize: resizeLasting(ms) });
        return timetableVariants(scenario).map((one) => simulate(scenario, one.scalerAt(1)).nodes.slice(0, -1));
      });
      assert.deepEqual(low, high);
    }
  });

  describe("recommendation", () => {
    function advice(
      load: readonly number[],
      cost: number,
      { violations = 0, heldViolations = 0, unknownShare = 0, initialNodes = 6, timetable = 1, reacting = 1 } = {},
    ): string {
      const scenario = scenarioOf(load, { initialNodes, learningSteps: 48, budget: 0.001 });
      const fixed = fixedRun(scenario, 4);
      const at = (share: number) => ({ ...fixed, nodeHours: share * fixed.nodeHours });
      const runs = {
        predictive: { ...at(cost), violations, copiedShare: 3 },
        held: { ...fixed, violations: heldViolations },
        timetable: { run: at(timetable) },
        kubernetes: { run: at(reacting) },
      };
      return recommend({ scenario, fixedNodes: 4, fixed, ...runs }, { unknownShare, bytes: 2 ** 30 }).text;
    }

    it("is to scale only for a clear saving within the budget", () => {
      assert.match(advice(office(12), 0.8), /^Scale predictively .* 20 % fewer/);
      assert.match(advice(office(12), 0.97, { initialNodes: 4 }), /^Stay at 4 nodes: .* only 3 %/);
      assert.match(advice(office(12), 0.8, { violations: 3 }), /^Run 4 nodes instead of 6: .* overloaded/);
      assert.match(advice(office(12), 0.8, { violations: 3, heldViolations: 3 }), /^Scale predictively/);
    });

    it("compares prediction with the best alternative, and says when that would do", () => {
      const clear = advice(office(12), 0.6, { timetable: 0.8, reacting: 0.9 });
      assert.match(clear, /^[^.]* 25 % fewer node-hours than the best alternative, a timetable, .* moved 3 GiB\.$/);
      assert.doesNotMatch(clear, /would do/);
      assert.match(advice(office(12), 0.8, { reacting: 0.79 }), /1.3 % more node-hours .* plain reacting would do/);
      assert.match(advice(office(12), 1, { reacting: 0.7 }), /saved nothing .* plain reacting took 30 % fewer/);
    });

    it("is never to shrink on a short or incomplete history, or below an earlier peak", () => {
      assert.match(advice(office(9), 0.5), /^Stay at 6 nodes.* 9 days.*too short/);
      assert.match(advice(office(12), 0.5, { unknownShare: 0.3 }), /^Stay at 6 nodes: about 30 %/);
      assert.match(advice([5.5, ...office(12)], 1), /^Stay at 6 nodes/);
      assert.match(advice(office(9), 1, { initialNodes: 3 }), /^Run 4 nodes instead of 3/);
    });
  });
});
