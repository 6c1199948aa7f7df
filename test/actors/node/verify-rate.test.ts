import assert from "node:assert/strict";
import { unregisterShard } from "../../../actors/node/closed-replicas.js";
import { createScrubRound, scrubTick } from "../../../actors/node/scrub.js";
import type { NodeState } from "../../../actors/node/state.js";
import { createVerifyRound, onVerifyDone, verifyTick } from "../../../actors/node/verify.js";
import { createServices, type Services } from "../../../actors/shard/services/index.js";
import { SimStore } from "../../sim/store.js";

const idle = { cpuUsed: 0.01, saturatedMs: 0, shedQps: 0, disk: { backgroundReadsPerSecond: 0 } };
const busy = { ...idle, cpuUsed: 0.1 };
const saturated = { ...busy, saturatedMs: 1000 };
const shedding = { ...idle, shedQps: 5000 };
const scanning = { ...idle, disk: { backgroundReadsPerSecond: 900 } };
const slot = { actor: "shard", assignment: { peers: ["n2", "n3"] } };

function servingAll(fragments: readonly number[], bytes: number): Services {
  const services = createServices(new SimStore("s"));
  const counts = { epoch: 1, lsn: 1, markerLsn: 1, durableSeq: 1, rows: 0, bytes };
  for (const fragment of fragments) services.reports.amend({ fragment, state: "serving", sparse: false, ...counts });
  return services;
}

type Phase = readonly [ticks: number, load: typeof idle];
const comparisons = (...phases: readonly Phase[]): number[] => comparisonsOf(1000, phases);

/** The number of comparisons started in each phase. A tick is 0.8 s; all fragments become due after a minute. */
function comparisonsOf(bytes: number, phases: readonly Phase[]): number[] {
  const fragments = Array.from({ length: 20 }, (_, fragment) => fragment);
  const pressure = { ...idle, cpuAvailable: 0.1 };
  const state = {
    config: {},
    power: { power: { pressure } },
    verifying: createVerifyRound(),
    shards: new Map(fragments.map((fragment) => [fragment, slot])),
    services: servingAll(fragments, bytes),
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

  it("forget a replica that the node gives up", () => {
    const state = {
      config: {},
      power: { power: {} },
      verifying: createVerifyRound(),
      scrub: createScrubRound(),
      shards: new Map([0, 1].map((fragment) => [fragment, slot])),
      services: servingAll([0, 1], 0),
    } as unknown as NodeState;
    verifyTick(state);
    unregisterShard(state, 0);
    assert.deepEqual([...state.verifying.dueTicks.keys()], [1]);
  });

  it("resume, like scrubbing, when a shard is restarted during its turn", () => {
    const state = {
      config: { verify: { bytesPerSecond: 1e9, everyMs: 800 } },
      power: { power: {} },
      verifying: createVerifyRound(),
      scrub: createScrubRound(),
      shards: new Map([[0, slot]]),
      services: servingAll([0], 0),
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

  it("save up for the bytes that all replicas will read", () => {
    const phases = [75 + 295, 10, 3010].map((ticks): Phase => [ticks, idle]);
    assert.deepEqual(comparisonsOf(80 * 2 ** 20, phases), [0, 1, 10]);
  });

  it("wait for other background reads", () => {
    assert.deepEqual(comparisons([200, scanning], [37, idle], [10, idle]), [0, 0, 10]);
  });

  it("wait until a busy node has been idle for a while", () => {
    assert.deepEqual(comparisons([75, idle], [125, busy], [37, idle], [10, idle]), [0, 0, 0, 10]);
  });

  it("wait while a router sheds the node's requests, although the node has CPU to spare", () => {
    assert.deepEqual(comparisons([62, idle], [75, shedding], [37, idle], [10, idle]), [0, 0, 0, 10]);
  });

  it("run slowly on a node that stays busy for an hour, but not while it is saturated", () => {
    assert.deepEqual(comparisons([4575, busy], [48, busy], [48, saturated]), [0, 3, 0]);
  });
});
