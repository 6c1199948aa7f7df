import assert from "node:assert/strict";
import { goodputFindings, recoveryFinding } from "../../../../tools/lab/capacity/overload.js";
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
