// Tests the placement of replicas for the next day.

import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import type { PlanInput } from "../../../../src/control/plan/input.js";
import { planRound } from "../../../../src/control/plan/plan.js";
import { gridOf, loadsOf, nodesOf, policyOf } from "./cases.js";

const hourMs = 3_600_000;
const steps = 48;
/** A copy of this size takes two hours. */
const bytes = 7200 * 16 * 2 ** 20;

interface Tenant {
  places: readonly string[];
  readonly peakHour: number;
  readonly peak: number;
}

/** Plans at midnight and completes each move, until there is none. Returns their reasons. */
function settle(tenants: readonly Tenant[], policy: object = {}, more: Partial<PlanInput> = {}): string[] {
  const grid = gridOf(2, hourMs / 2);
  const nodes = nodesOf({ n1: 100, n2: 100, n3: 100, n4: 100 });
  const loads = Float32Array.from(
    tenants.flatMap(({ peakHour, peak }) =>
      Array.from({ length: steps }, (_, step) => (Math.abs(step / 2 - peakHour) <= 1 ? peak : 1)),
    ),
  );
  const reasons: string[] = [];
  while (reasons.length < 30) {
    const fragments = tenants.map(({ places }, id) => ({ id, places, bytes, followerShare: 0.05, load: () => 1 }));
    const all = { ...loadsOf(fragments, grid, 0), day: () => ({ stepMs: hourMs / 2, steps, loads }) };
    const [action] = planRound(
      { nowMs: 0, grid, nodes, fragments, moves: [], loads: all, ...more },
      policyOf(policy),
    ).actions;
    if (action === undefined) return reasons;
    const tenant = tenants[action.fragment];
    assert.ok(action.kind === "moveReplica" && tenant !== undefined && !tenant.places.includes(action.to));
    tenant.places = tenant.places.map((node) => (node === action.from ? action.to : node));
    reasons.push(action.why);
  }
  return assert.fail("the moves do not end");
}

/** Six tenants peak together on n1 and n2, and six at another time on n3 and n4. All have the same primary there. */
function segregated(peak: number, hours = [9, 20]): Tenant[] {
  return hours.flatMap((peakHour, at) =>
    Array.from({ length: 6 }, () => ({ places: at === 0 ? ["n1", "n2"] : ["n3", "n4"], peakHour, peak })),
  );
}

describe("plan: the next day", () => {
  it("mixes tenants that peak at different times, hours ahead and with the fewest copies", () => {
    const tenants = segregated(38);
    const reasons = settle(tenants);
    assert.match(reasons[0] ?? "", /^n\d .* 12\d %.*handovers alone/);
    // A node can lead two of a group, so two of each group must be able to leave their pair of nodes.
    const mixed = tenants.filter(({ places }) => places.filter((node) => node <= "n2").length === 1);
    assert.deepEqual([reasons.length, ...mixed.map(({ peakHour }) => peakHour)], [4, 9, 9, 20, 20]);
  });

  it("copies nothing if handovers suffice, the excess is noise, or all nodes peak together", () => {
    for (const tenants of [segregated(25), segregated(29), segregated(38, [9, 9])])
      assert.deepEqual(settle(tenants), []);
  });

  it("starts no copy that would run into the peak", () => {
    assert.deepEqual(settle(segregated(38, [2, 20])), []);
  });

  it("respects the mode, the budget and the disks", () => {
    assert.deepEqual(settle(segregated(38), { mode: "reactive" }), []);
    assert.deepEqual(settle(segregated(38), { budget: { concurrentMoves: 0 } }), []);
    assert.deepEqual(settle(segregated(38), {}, { mayCopy: () => false }), []);
  });

  it("comes to rest for any tenants", () => {
    let moves = 0;
    for (let seed = 1; seed <= 12; seed++) {
      const random = seededRandom(seed);
      const tenants = Array.from({ length: 16 }, () => {
        const first = random.below(4);
        const places = Array.from({ length: 1 + (seed % 2) }, (_, at) => `n${1 + ((first + at) % 4)}`);
        return { places, peakHour: 6 + 5 * random.below(3), peak: 20 + random.below(50) };
      });
      moves += settle(tenants).length;
    }
    assert.ok(moves >= 12, `${moves} moves`);
  });
});
