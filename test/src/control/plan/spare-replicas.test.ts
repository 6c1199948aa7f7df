// Tests the removal of read replicas.

import { strict as assert } from "node:assert";
import type { Action } from "../../../../src/control/plan/action.js";
import { type CaseFragment, gridOf, nodesOf, planFor, policyOf, walk } from "./cases.js";

const minuteMs = 60_000;
const nodes = nodesOf({ n1: 100, n2: 100, n3: 100 });

/** One hot key with a replica on every node, two of which were added for reads. */
function read(load: (atMs: number) => number, more: Partial<CaseFragment> = {}): CaseFragment {
  return { id: 1, places: ["n1", "n2", "n3"], spreadShare: 1, spare: 2, isSplittable: false, load, ...more };
}

function letGo(fragments: readonly CaseFragment[], given: object = {}, nowMs = 0): Action[] {
  const { actions } = planFor(nodes, fragments, policyOf(given), nowMs, gridOf(12, minuteMs));
  return actions.filter(({ kind }) => kind === "removeReplica");
}

describe("plan: read replicas", () => {
  it("removes one if the others can serve the forecast load, and gives the reason", () => {
    const [one, ...others] = letGo([read(() => 30)]);
    assert.deepEqual([one?.kind, one?.cause, others], ["removeReplica", "calm", []]);
    assert.notEqual(one?.from, "n1");
    assert.match(one?.why ?? "", /other replicas can serve/);
  });

  it("keeps it for a peak within the horizon, even one that is only possible", () => {
    assert.deepEqual(letGo([read((atMs) => (atMs > 6 * minuteMs ? 220 : 30))]), []);
    assert.deepEqual(letGo([read(() => 165, { spread: 0.3 })]), []);
    assert.equal(letGo([read(() => 165, { spread: 0 })]).length, 1);
  });

  it("keeps configured, new and moving replicas", () => {
    assert.deepEqual(letGo([read(() => 30, { spare: 0 })]), []);
    assert.deepEqual(letGo([read(() => 30, { places: ["n1"] })]), []);
    assert.deepEqual(letGo([read(() => 30, { movedMs: 0 })], { horizonMs: 30 * minuteMs }, 10 * minuteMs - 1), []);
    assert.equal(letGo([read(() => 30, { movedMs: 0 })], { horizonMs: 30 * minuteMs }, 10 * minuteMs).length, 1);
    assert.deepEqual(letGo([read(() => 30)], { mode: "reactive" }), []);
  });

  it("removes the replica whose load the others absorb best", () => {
    const fragments = [read(() => 120), { id: 2, places: ["n2"], load: () => 35 }];
    assert.equal(letGo(fragments)[0]?.from, "n2");
  });

  it("adds replicas before each daily peak and removes them after it", () => {
    const hour = 60 * minuteMs;
    const load = (atMs: number): number => (atMs % (12 * hour) >= 4 * hour && atMs % (12 * hour) < 6 * hour ? 150 : 20);
    const one = { ...read(load), places: ["n1"], spare: 0, spread: 0.02 };
    const policy = policyOf({ roundMs: 5 * minuteMs, horizonMs: 12 * minuteMs });
    const { begun, fragments } = walk(nodes, [one], policy, 3 * 12 * 12);
    const days = [0, 1, 2].map((day) =>
      begun.filter(({ atMs }) => Math.floor(atMs / (12 * hour)) === day).map(({ kind }) => kind),
    );
    for (const day of days) assert.deepEqual(day, ["addReplica", "removeReplica"]);
    assert.deepEqual(fragments[0]?.places, ["n1"]);
  });
});
