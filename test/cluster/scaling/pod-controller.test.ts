// Tests the StatefulSet controller's decisions. test/e2e/kubernetes runs it against a real API server.

import assert from "node:assert/strict";
import type { ScaleApi } from "../../../cluster/scaling/kubernetes-api.js";
import { joinGraceMs, podController } from "../../../cluster/scaling/pod-controller.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import { podNode } from "../../../src/prediction/scaling/stateful-set.js";

function controlled(replicas: number) {
  const world = { replicas, version: 1, nowMs: 0, asked: [] as string[], meanwhile: (): void => undefined };
  const api: ScaleApi = {
    read: async () => ok({ replicas: world.replicas, resourceVersion: String(world.version) }),
    async write(scale) {
      if (scale.resourceVersion !== String(world.version)) return fail("CONFLICT", "modified");
      world.replicas = scale.replicas;
      return ok(scale);
    },
  };
  const names = (ordinals: readonly number[]): string[] => ordinals.map((ordinal) => podNode("data", ordinal));
  let leader: { scaled: number; known: number[]; release: number[] } | undefined;
  const reconcile = podController("data", {
    api,
    nowMs: () => world.nowMs,
    async release(node) {
      world.asked.push(node);
      return ok(undefined);
    },
    async cluster() {
      world.meanwhile();
      if (leader === undefined) return fail("UNAVAILABLE", "no leader");
      return ok({
        figures: { scaled: leader.scaled, release: names(leader.release), why: "" },
        nodes: names(leader.known),
      });
    },
  });
  const countAfter = async (answer: typeof leader): Promise<number> => {
    leader = answer;
    await reconcile();
    return world.replicas;
  };
  return { world, countAfter };
}

describe("the StatefulSet controller", () => {
  it("adds pods at once, and stops only released pods from the end", async () => {
    const { countAfter } = controlled(1);
    assert.equal(await countAfter({ scaled: 3, known: [0], release: [] }), 3);
    assert.equal(await countAfter({ scaled: 0, known: [0, 1, 2], release: [0, 1] }), 3);
    assert.equal(await countAfter({ scaled: 0, known: [0, 1, 2], release: [0, 2] }), 2);
    assert.equal(await countAfter({ scaled: 0, known: [0, 1], release: [0, 1] }), 0);
  });

  it("gives a surplus pod time to join, and then stops it only once the leader has released it", async () => {
    const { world, countAfter } = controlled(3);
    assert.equal(await countAfter({ scaled: 1, known: [0], release: [] }), 3);
    world.nowMs = joinGraceMs - 1;
    assert.equal(await countAfter({ scaled: 1, known: [0], release: [] }), 3);
    assert.equal(world.asked.length, 0);
    world.nowMs = joinGraceMs;
    assert.equal(await countAfter({ scaled: 1, known: [0, 1], release: [] }), 3);
    assert.deepEqual(world.asked, ["data-2-n1"]);
    assert.equal(await countAfter({ scaled: 1, known: [0, 1, 2], release: [2] }), 2);
    assert.equal(await countAfter({ scaled: 1, known: [0], release: [] }), 2);
    assert.equal(world.asked.length, 1, "the wait begins again");
  });

  it("keeps a pod that joins just as its time runs out", async () => {
    const { world, countAfter } = controlled(2);
    await countAfter({ scaled: 1, known: [0], release: [] });
    world.nowMs = joinGraceMs;
    assert.equal(await countAfter({ scaled: 1, known: [0], release: [] }), 2, "this node list may be outdated");
    assert.equal(await countAfter({ scaled: 2, known: [0, 1], release: [] }), 2);
  });

  it("changes nothing without a leader, or if the StatefulSet changed meanwhile", async () => {
    const { world, countAfter } = controlled(1);
    assert.equal(await countAfter(undefined), 1);
    world.meanwhile = () => void world.version++;
    assert.equal(await countAfter({ scaled: 0, known: [0], release: [0] }), 1);
  });
});
