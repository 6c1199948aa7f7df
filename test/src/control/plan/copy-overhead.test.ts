// Tests the trade-off between the overload that a copy causes and prevents.

import { strict as assert } from "node:assert";
import { type CaseFragment, gridOf, nodesOf, planFor, policyOf } from "./cases.js";

const minuteMs = 60_000;
const nodes = nodesOf({ n1: 100, n2: 100 });
const gib = 2 ** 30;
/** A copy lasts five minutes and takes a tenth of both ends. */
const rules = {
  minimumGainPerGib: 0,
  splits: false,
  // Leaves the decision to the forecast.
  reactive: { overloadShare: 1, floorShare: 0.99 },
  budget: { freeBytes: 2 ** 40 },
  prices: { copyBytesPerSecond: gib / 300, copyShare: 0.1 },
};

/** A light fragment and a heavy one on the first of two nodes. */
function plan(fullShare: number, light: number, heavy: number, heavyLater = heavy) {
  const fragments: CaseFragment[] = [
    { id: 1, places: ["n1"], bytes: gib, spread: 0, load: () => light },
    { id: 2, places: ["n1"], bytes: gib, spread: 0, load: (atMs) => (atMs > 10 * minuteMs ? heavyLater : heavy) },
    { id: 3, places: ["n2"], bytes: gib, spread: 0, load: () => 20 },
  ];
  return planFor(nodes, fragments, policyOf({ ...rules, fullShare }), 0, gridOf(12, 5 * minuteMs));
}

describe("plan: copies between nearly full nodes", () => {
  it("starts a copy only if it prevents more overload than it causes", () => {
    const { actions, rejected } = plan(0.85, 6, 92, 40);
    assert.deepEqual(actions, []);
    assert.ok(
      rejected.some(({ fragment, why }) => fragment === 1 && /less than its price/.test(why)),
      JSON.stringify(rejected),
    );
    assert.deepEqual(
      plan(0.85, 6, 92).actions.map(({ kind, fragment }) => [kind, fragment]),
      [["moveReplica", 1]],
    );
  });
});
