// Tests the scaling of nodes that are the pods of a StatefulSet.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import type { ScaledNode } from "../../../../src/prediction/scaling/nodes.js";
import {
  figuresOf,
  nextScalingStep,
  type ScalingFigures,
  type ScalingStep,
} from "../../../../src/prediction/scaling/order.js";
import { podNode, statefulSetOf } from "../../../../src/prediction/scaling/stateful-set.js";

const order = { nodes: 0, atMs: 1, awaitedMs: 0, startMs: 0, why: "" };
const emptied = { drainedBy: "order", copies: 0 } as const;

function node(id: string, change: Partial<ScaledNode> = {}): ScaledNode {
  return { id, state: "up", drainedBy: "nobody", copies: 2, bytes: 400, isKept: false, ...change };
}
const machines = [0, 1, 2].map((ordinal) => node(podNode("main", ordinal), { isKept: true }));

/** Three machines, and a data pod for each argument that is not null. */
function cluster(...pods: readonly (Partial<ScaledNode> | null)[]): readonly ScaledNode[] {
  return [...machines, ...pods.flatMap((pod, ordinal) => (pod === null ? [] : node(podNode("data", ordinal), pod)))];
}

function figures(nodes: readonly ScaledNode[], wanted: number): ScalingFigures {
  return figuresOf({ ...order, nodes: wanted }, nodes);
}

function step(nodes: readonly ScaledNode[], wanted: number): ScalingStep {
  return nextScalingStep(order, { nodes: wanted, why: "" }, nodes, 1000, 60_000);
}

describe("scaling a StatefulSet", () => {
  it("drains the highest ordinals, and cancels the drains of the lowest", () => {
    assert.deepEqual(step(cluster({ bytes: 1 }, {}, {}), 4).drain, ["data-2-n1", "data-1-n1"]);
    const draining = cluster({ drainedBy: "order", copies: 1 }, { drainedBy: "order", copies: 9 });
    assert.deepEqual(step(draining, 4).undrain, ["data-0-n1"]);
  });

  it("releases an empty pod only if all higher ones are empty", () => {
    const early = figures(cluster(emptied, emptied, { drainedBy: "order" }), 3);
    assert.deepEqual([early.scaled, early.running, early.release, early.emptying], [3, 6, [], ["data-2-n1"]]);
    const late = figures(cluster({ drainedBy: "order" }, emptied, emptied), 3);
    assert.deepEqual([late.scaled, late.release], [1, ["data-1-n1", "data-2-n1"]]);
  });

  it("counts the ordinal of a lost, missing or manually drained pod as occupied", () => {
    const lost = cluster({ state: "lost", copies: 0 }, {}, {});
    assert.deepEqual([figures(lost, 6).scaled, figures(lost, 6).missing], [4, 1], "a replacement is requested");
    assert.deepEqual([figures(lost, 5).scaled, step(lost, 5).drain], [3, []]);
    assert.equal(figures(cluster(null, null, {}), 4).scaled, 3);
    assert.equal(figures(cluster({ drainedBy: "person", copies: 0 }, {}), 5).scaled, 3);
  });

  it("drains nothing while a pod that should stay is down", () => {
    assert.deepEqual(step(cluster({ state: "away", copies: 0 }, {}), 4).drain, []);
  });

  it("gives up a lost pod beyond the count once its replicas are rebuilt", () => {
    assert.deepEqual(step(cluster({}, { state: "lost" }), 4).drain, []);
    assert.deepEqual(step(cluster({}, { state: "lost", copies: 0 }), 4).drain, ["data-1-n1"]);
    const drained = cluster({}, { state: "lost", ...emptied });
    assert.deepEqual([step(drained, 4).remove, figures(drained, 4).scaled], [["data-1-n1"], 1]);
  });

  it("reactivates a machine that was drained before it was protected", () => {
    const nodes = [...cluster({}), node("main-3-n1", { isKept: true, ...emptied })];
    assert.deepEqual(step(nodes, 5).undrain, ["main-3-n1"]);
  });

  it("does not mistake other numbered machines for pods", () => {
    for (const names of [
      ["web-1-n1", "web-2-n1"],
      ["ip-10-0-0-17-n1", "ip-10-0-0-18-n1"],
      ["web-0-n1", "south-n1"],
    ]) {
      const nodes = [node("east-n1", { isKept: true }), ...names.map((name) => node(name))];
      assert.deepEqual([statefulSetOf(nodes), figures(nodes, 3).scaled], [undefined, 2]);
    }
  });

  it("never stops a pod that has replicas, however late the autoscaler acts, and reaches the target", async () => {
    const turn = fc.record({
      wanted: fc.integer({ min: 3, max: 8 }),
      acts: fc.boolean(),
      fault: fc.constantFrom("none", "none", "away", "lost"),
      victim: fc.nat(7),
    });
    await fc.assert(
      fc.property(fc.array(turn, { minLength: 1, maxLength: 40 }), (turns) => {
        const last = turns.at(-1)?.wanted ?? 3;
        const calm = Array.from({ length: 12 }, () => ({ wanted: last, acts: true, fault: "heals", victim: 0 }));
        const ordinalOf = ({ id, isKept }: ScaledNode): number => (isKept ? -1 : Number(id.split("-")[1]));
        let nodes = cluster();
        /** The answer that the autoscaler has read but not yet applied. */
        let read: number | undefined;
        for (const { wanted, acts, fault, victim } of [...turns, ...calm]) {
          const { drain, undrain, remove } = step(nodes, wanted);
          nodes = nodes.flatMap((one, index): ScaledNode[] => {
            if (remove.includes(one.id)) return [];
            const drainedBy = drain.includes(one.id) ? "order" : undrain.includes(one.id) ? "nobody" : one.drainedBy;
            const isHit = index === victim && (fault === "away" || fault === "lost");
            const state = isHit ? fault : fault === "heals" ? "up" : one.state;
            const copies = drainedBy === "nobody" && state === "up" ? 2 : Math.max(0, one.copies - 1);
            return [{ ...one, drainedBy, state, copies }];
          });
          read ??= figures(nodes, wanted).scaled;
          if (!acts) continue;
          const count = read;
          read = undefined;
          for (const one of nodes) if (ordinalOf(one) >= count) assert.deepEqual([one.id, one.copies], [one.id, 0]);
          const absent = Array.from({ length: count }, (_, ordinal) => podNode("data", ordinal)).filter(
            (id) => !nodes.some((one) => one.id === id),
          );
          nodes = [...nodes.filter((one) => ordinalOf(one) < count), ...absent.map((id) => node(id, { copies: 0 }))];
        }
        assert.deepEqual([nodes.length, figures(nodes, last).scaled], [last, last - 3]);
        assert.ok(nodes.every(({ drainedBy }) => drainedBy === "nobody"));
      }),
    );
  });
});
