import assert from "node:assert/strict";
import { unregisterShard } from "../../../actors/node/closed-replicas.js";
import { createScrubRound, scrubTick } from "../../../actors/node/scrub.js";
import type { NodeState } from "../../../actors/node/state.js";
import { createVerifyRound, onVerifyDone, verifyTick } from "../../../actors/node/verify.js";
import { createSharedState } from "../../../actors/shard/shared-state.js";

const idle = { cpuUsed: 0.01, saturatedMs: 0, shedQps: 0 };
const busy = { ...idle, cpuUsed: 0.1 };
const saturated = { ...busy, saturatedMs: 1000 };
const shedding = { ...idle, shedQps: 5000 };

/** The number of comparisons started in each phase. A tick is 0.8 s; all fragments become due after a minute. */
function comparisons(...phases: readonly (readonly [ticks: number, load: typeof idle])[]): number[] {
  const fragments = Array.from({ length: 20 }, (_, fragment) => fragment);
  const pressure = { ...idle, cpuAvailable: 0.1 };
  const state = {
    config: {},
    power: { power: { pressure } },
    verifying: createVerifyRound(),
    shards: new Map(fragments.map((fragment) => [fragment, { actor: "shard" }])),
    shared: { statuses: new Map(fragments.map((fragment) => [fragment, { fragment, state: "serving", bytes: 1e5 }])) },
  } as unknown as NodeState;
  return phases.map(([ticks, load]) => {
    Object.assign(pressure, load);
    let started = 0;
    for (let tick = 0; tick < ticks; tick++) {
      started += verifyTick(state).filter(({ kind }) => kind === "tell").length;
      onVerifyDone(state, state.verifying.current ?? -1);
    }
    return started;
  });
}

describe("background replica comparisons", () => {
  it("start when they are due on an idle node", () => {
    assert.deepEqual(comparisons([75, idle], [10, idle]), [0, 10]);
  });

  it("resume, like scrubbing, when a shard is restarted during its turn", () => {
    const state = {
      config: { verify: { bytesPerSecond: 1e9, everyMs: 800 } },
      power: { power: {} },
      verifying: createVerifyRound(),
      scrub: createScrubRound(),
      shards: new Map([[0, { actor: "shard" }]]),
      shared: { ...createSharedState(), statuses: new Map([[0, { fragment: 0, state: "serving", bytes: 0 }]]) },
    } as unknown as NodeState;
    const started = (): number[] =>
      [verifyTick, scrubTick].map(
        (tick) => [...tick(state), ...tick(state)].filter(({ kind }) => kind === "tell").length,
      );
    assert.deepEqual(started(), [1, 1]);
    assert.deepEqual(started(), [0, 0]);
    unregisterShard(state, 0);
    assert.deepEqual(started(), [1, 1]);
  });

  it("wait until a busy node has been idle for a while", () => {
    assert.deepEqual(comparisons([75, idle], [125, busy], [37, idle], [10, idle]), [0, 0, 0, 10]);
  });

  it("wait while a router sheds the node's requests, although the node has CPU to spare", () => {
    assert.deepEqual(comparisons([62, idle], [75, shedding], [37, idle], [10, idle]), [0, 0, 0, 10]);
  });

  it("run slowly on a node that stays busy for an hour, but not while it is saturated", () => {
    assert.deepEqual(comparisons([4575, busy], [12, busy], [12, saturated]), [0, 3, 0]);
  });
});
