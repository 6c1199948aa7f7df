import assert from "node:assert/strict";
import { defaultPolicy } from "../../../../src/base/config/policy.js";
import { PeakMemory, peakKeptMs } from "../../../../src/control/plan/peaks.js";
import { gridOf, loadsOf, nodesOf } from "./cases.js";

const policy = defaultPolicy();
const quiet = [5, 5, 5];

function memoryOf(...rounds: readonly (readonly number[])[]) {
  const memory = new PeakMemory();
  const observe = (loads: readonly number[], nowMs = 0): void => {
    const fragments = loads.map((load, id) => ({ id, places: ["n1"], bytes: 0, load: () => load }));
    const grid = gridOf(1, 1000);
    const nodes = nodesOf({ n1: 100 });
    memory.observe({ nowMs, grid, nodes, fragments, moves: [], loads: loadsOf(fragments, grid, 0) }, policy);
  };
  for (const [at, loads] of rounds.entries()) observe(loads, at * 600_000);
  const peaks = (ids = [0, 1, 2]) =>
    memory
      .scenariosFor({ nodes: nodesOf({ n1: 100 }), fragments: ids.map((id) => ({ id, places: [], bytes: 0 })) })
      .map(({ kind, loads }) => [kind, ...Array.from(loads, Math.round)]);
  return { memory, observe, peaks };
}

describe("the planner's memory of peaks", () => {
  it("keeps each peak at its height, although the load rose and fell gradually", () => {
    const wave = [40, 60, 90, 130, 190, 280, 230, 190, 150, 110, 80, 50, 20].map((load) => [load, 5, 5]);
    assert.deepEqual(memoryOf(quiet, ...wave, [5, 5, 200], quiet).peaks(), [
      ["past", 280, 5, 5],
      ["past", 5, 5, 200],
    ]);
  });

  it("notices that a peak has returned, also a higher one, and takes its latest height", () => {
    for (const height of [250, 600])
      assert.deepEqual(memoryOf([280, 5, 5], quiet, [height, 5, 5], quiet).peaks(), [["recurring", height, 5, 5]]);
  });

  it("averages a peak over several rounds", () => {
    const { observe, peaks } = memoryOf([200, 200, 5]);
    observe([260, 150, 5], policy.roundMs);
    observe(quiet, 2 * policy.roundMs);
    assert.deepEqual(peaks(), [["past", 213, 189, 5]]);
  });

  it("has no peak for a load that is steady, however noisy", () => {
    assert.deepEqual(memoryOf([50, 60, 70], [60, 50, 80], [45, 65, 60], [50, 60, 70]).peaks(), []);
  });

  it("follows splits and merges", () => {
    const { memory, peaks } = memoryOf([280, 5, 5], quiet);
    memory.split(0, 3, 0.25);
    memory.merge(1, 2);
    assert.deepEqual(peaks([0, 3, 1]), [["past", 210, 70, 10]]);
  });

  it("forgets a peak that has not returned for a day", () => {
    const { observe, peaks } = memoryOf([280, 5, 5]);
    observe(quiet, peakKeptMs(policy) - 1);
    assert.equal(peaks().length, 1);
    observe(quiet, peakKeptMs(policy));
    assert.deepEqual(peaks(), []);
  });
});
