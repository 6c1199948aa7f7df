// Tests the advice on the number of nodes.

import { strict as assert } from "node:assert";
import { advise } from "../../../../src/control/plan/advise.js";
import type { PlanNode } from "../../../../src/control/plan/input.js";
import { LoadModel } from "../../../../src/control/plan/load-model.js";
import { type CaseFragment, gridOf, loadsOf, nodesOf, planFragment, policyOf } from "./cases.js";

const minuteMs = 60_000;
const grid = gridOf(6, minuteMs);
const policy = policyOf();

function adviceFor(nodes: readonly PlanNode[], fragments: readonly CaseFragment[], given = policy) {
  const loads = loadsOf(fragments, grid, 0);
  return advise(
    new LoadModel({ nowMs: 0, grid, nodes, fragments: fragments.map(planFragment), moves: [], loads }, given),
  );
}

const three = nodesOf({ n1: 100, n2: 100, n3: 100 });
const rising: CaseFragment[] = ["n1", "n2"].map((node, at) => ({
  id: at + 1,
  places: [node],
  spread: 0,
  load: (atMs) => (atMs > 3 * minuteMs ? 225 : 50),
}));

describe("advise", () => {
  it("reports needed and present nodes for each step", () => {
    const advice = adviceFor(three, rising);
    assert.equal(advice.length, 6);
    const [first, last] = [advice[0], advice.at(-1)];
    assert.ok(first !== undefined && last !== undefined);
    assert.ok(Math.abs(first.nodesNeeded - 1) < 0.01, `${first.nodesNeeded}`);
    assert.ok(Math.abs(last.nodesNeeded - 4.5) < 0.01, `${last.nodesNeeded}`);
    assert.equal(last.nodesThere, 3);
    assert.equal(last.atMs, 5 * minuteMs);
  });

  it("needs more nodes for a wider forecast or a lower fullShare", () => {
    const needed = (fragments: readonly CaseFragment[], given = policy): number =>
      adviceFor(three, fragments, given).at(-1)?.nodesNeeded ?? 0;
    const vague = rising.map((one) => ({ ...one, spread: 0.3 }));
    assert.ok(needed(vague) > needed(rising));
    assert.ok(Math.abs(needed(rising, policyOf({ fullShare: 0.75 })) - 6) < 0.01);
  });

  it("excludes closed nodes and those of unknown capacity", () => {
    const nodes = [
      ...three,
      { id: "n4", zone: "", capacity: 0, isOpen: true },
      { id: "n5", zone: "", capacity: 500, isOpen: false },
    ];
    assert.equal(adviceFor(nodes, rising).at(-1)?.nodesThere, 3);
  });

  it("is empty without capacities, and needs no nodes without load", () => {
    for (const capacity of [0, Number.NaN, -5, Number.POSITIVE_INFINITY])
      assert.deepEqual(adviceFor(nodesOf({ n1: capacity }), rising), []);
    assert.deepEqual(adviceFor([], rising), []);
    assert.equal(adviceFor(three, []).at(-1)?.nodesNeeded, 0);
  });
});
