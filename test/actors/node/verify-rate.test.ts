import assert from "node:assert/strict";
import type { NodeState } from "../../../actors/node/state.js";
import { createVerifyRound, onVerifyDone, verifyTick } from "../../../actors/node/verify.js";

/** The comparisons started in ten seconds at this CPU use, after an idle minute. */
function comparisons(cpuUsed: number, saturatedMs: number): number {
  const fragments = Array.from({ length: 20 }, (_, fragment) => fragment);
  const pressure = { cpuUsed: 0, cpuAvailable: 0.1, saturatedMs: 0 };
  const state = {
    config: {},
    power: { power: { pressure } },
    verifying: createVerifyRound(),
    shards: new Map(fragments.map((fragment) => [fragment, { actor: "shard" }])),
    shared: { statuses: new Map(fragments.map((fragment) => [fragment, { fragment, state: "serving", bytes: 1e5 }])) },
  } as unknown as NodeState;
  let started = 0;
  for (let second = 0; second < 70; second++) {
    if (second === 60) Object.assign(pressure, { cpuUsed, saturatedMs });
    started += verifyTick(state).filter(({ kind }) => kind === "tell").length;
    onVerifyDone(state, state.verifying.current ?? -1);
  }
  return started;
}

describe("background replica comparisons", () => {
  it("slow down as soon as the node is busy, and stop while it is saturated", () => {
    assert.deepEqual([comparisons(0.01, 0), comparisons(0.1, 0), comparisons(0.1, 1000)], [10, 3, 0]);
  });
});
