import assert from "node:assert/strict";
import { goodputFindings, recoveryFinding } from "../../../../tools/lab/capacity/overload.js";
import { findCapacity, refineCapacity } from "../../../../tools/lab/experiment/ramp.js";
import { requirement } from "../../../../tools/lab/live/findings.js";
import { type Summary, summarize } from "../../../../tools/lab/load/statistics.js";
import { type Outcome, secondsOf } from "../load/answers.js";

/** One second of load on a server that rejects everything above its capacity. */
function stepAt(rate: number, capacity: number, latencyMs = 5): Summary {
  const outcome = (_: unknown, index: number): Outcome => [0, latencyMs, index < capacity ? undefined : "OVERLOADED"];
  return summarize(secondsOf(1, Array.from({ length: rate }, outcome)));
}

describe("open-loop statistics", () => {
  it("counts goodput when a reply arrives, and only within the deadline", () => {
    const outcomes: Outcome[] = [
      [900, 1100],
      [0, 1500],
    ];
    const [first, second] = secondsOf(2, outcomes, 1000).map((each) => summarize([each]));
    assert.deepEqual([first?.goodput, first?.errors, first?.maxMs, second?.goodput], [0, { LATE: 1 }, 1500, 1]);
  });

  it("does not let fast rejections meet a latency objective", () => {
    assert.ok(stepAt(1000, 995).overallP99Ms < 6);
    for (const capacity of [980, 0]) assert.equal(stepAt(1000, capacity).overallP99Ms, Number.POSITIVE_INFINITY);
  });

  it("does not accept an overload that the client failed to send", () => {
    const verdicts = (served: number, code: string): boolean[] => {
      const outcomes = Array.from({ length: 200 }, (_, at): Outcome => [at, at + 1, at < served ? undefined : code]);
      return goodputFindings(requirement, summarize(secondsOf(1, outcomes)), 100, 2).map(({ passed }) => passed);
    };
    assert.deepEqual(verdicts(70, "OVERLOADED"), [true, true]);
    assert.deepEqual(verdicts(69, "OVERLOADED"), [true, false]);
    assert.deepEqual(verdicts(100, "NOT_SENT"), [false, true]);
  });

  it("requires three consecutive normal seconds for recovery", () => {
    const recovers = (...latenciesMs: number[]): boolean => {
      const outcomes = latenciesMs.map((ms, second): Outcome => [second * 1000, second * 1000 + ms]);
      return recoveryFinding(secondsOf(outcomes.length, outcomes), 10).passed;
    };
    assert.equal(recovers(99, 99, 99, 99, 99, 9, 9, 9), true);
    assert.equal(recovers(9, 9, 99, 9, 9, 99, 9, 9), false);
  });
});

describe("load ramp", () => {
  const options = { startRate: 1000, objectiveMs: 100, resolution: 1.1, finalSteps: 7 };
  const assertNear = (capacity: number, actual: number): void =>
    assert.ok(capacity > actual / 1.1 && capacity <= actual / 0.99, `${capacity} for ${actual}`);

  it("finds capacities above and below the starting rate", async () => {
    for (const actual of [130, 1000, 7300]) {
      const { capacity, peak } = await findCapacity(async (rate) => stepAt(rate, actual), options);
      assertNear(capacity, actual);
      assert.equal(peak, actual);
    }
  });

  it("refines a capacity from a rate on either side of it", async () => {
    for (const actual of [600, 1000, 1700]) {
      const { capacity, steps } = await refineCapacity(async (rate) => stepAt(rate, actual), options);
      assertNear(capacity, actual);
      assert.ok(steps.every(({ offered }) => offered <= Math.max(1000, actual) * 1.12));
    }
  });

  it("continues after steps that fail only in their tail latency", async () => {
    let steps = 0;
    const measure = async (rate: number) => ({ ...stepAt(rate, 4000), ...(steps++ < 3 && { overallP99Ms: 900 }) });
    assertNear((await findCapacity(measure, options)).capacity, 4000);
  });

  it("recovers from a series of pauses during the descent", async () => {
    let steps = 0;
    const measure = async (rate: number) => {
      steps++;
      return { ...stepAt(rate, 1300), ...(steps > 3 && steps <= 7 && { overallP99Ms: 900 }) };
    };
    const { capacity, steps: all } = await findCapacity(measure, options);
    const firstMet = all[7]?.offered ?? Number.NaN;
    assert.ok(firstMet < 900, `${firstMet}`);
    assertNear(capacity, 1300);
  });

  it("rejects a rate at which the queue grows", async () => {
    const measure = async (rate: number) => {
      const goodput = Math.min(rate, 2000);
      return { ...stepAt(rate, rate), goodput, p50Ms: 3000 * (rate / goodput - 1) };
    };
    assertNear((await findCapacity(measure, options)).capacity, 2000);
  });

  it("accepts a step that ends during a short pause", async () => {
    const measure = async (rate: number) => ({ ...stepAt(rate, 2000), goodput: 0.9 * Math.min(rate, 2000) });
    assertNear((await findCapacity(measure, options)).capacity, 2000);
  });

  it("accepts such a step also if every request is slow", async () => {
    const measure = async (rate: number) => {
      const step = stepAt(rate, 2000, 200);
      return rate < 1200 ? step : { ...step, goodput: 0.93 * step.goodput };
    };
    assertNear((await findCapacity(measure, { ...options, objectiveMs: 1000 })).capacity, 2000);
  });

  it("fails if no rate meets the objective", () =>
    assert.rejects(
      findCapacity(async (rate) => stepAt(rate, rate, 200), options),
      /p99 exceeds 100 ms/,
    ));
});
