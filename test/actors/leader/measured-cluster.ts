// A leader whose scripted nodes report measured load and capacity. It has no forecaster.

import assert from "node:assert/strict";
import type { PlanInfo } from "../../../cluster/client/index.js";
import type { Pressure } from "../../../src/prediction/load/pressure.js";
import { createTable, Sim } from "./world.js";

const workPerCore = 1000;

interface Load {
  /** Work per second of each of the 15 fragments. */
  readonly work: number;
  /** A different load that n1 reports. */
  readonly first?: Load;
  readonly cores?: readonly number[];
  readonly noise?: readonly number[];
  readonly uncertainty?: number;
  readonly bottleneck?: Pressure["bottleneck"];
  /** Further fields of each node's pressure, by its number from 0. */
  readonly pressureOf?: (node: number) => Partial<Pressure>;
}

export function cluster(nodes = 3, policy: object = {}) {
  const sim = new Sim();
  sim.startMember("c1");
  for (let at = 1; at <= nodes; at++) sim.startNode(`n${at}`);
  sim.until(
    "all nodes",
    () => [...sim.sharedView().nodes.values()].filter(({ state }) => state === "up").length === nodes,
  );
  assert.ok("done" in sim.admin(createTable("users", 15, 3)));
  assert.ok("done" in sim.admin({ kind: "setPolicy", change: policy, by: "ada" }));
  const primaries = (node: string) =>
    [...sim.sharedView().fragments.values()].filter(({ primary }) => primary === node).length;
  function run(seconds: number, given: Load): PlanInfo {
    const idle = { objectiveMs: 1000, latencyMs: 0, queueMs: 0, shedQps: 0, cpuUsed: 1, cpuAvailable: 1, appendMs: 0 };
    [...sim.nodes.values()].forEach((node, at) => {
      const { work, cores = [], noise = [], uncertainty = 1.25, bottleneck } = (at === 0 && given.first) || given;
      const demand = { qps: work / 10, work, spreadShare: 0, followerShare: 0, groups: [] };
      const perCore = workPerCore * (noise[at] ?? 1);
      const [load, capacityWork] = [primaries(node.id) * work, perCore * (cores[at] ?? 1)];
      node.power = {
        ...{ qps: load / 10, capacityQps: capacityWork / 10, basis: "learned", machine: "one" },
        ...{ work: load, capacityWork, workPerCore: perCore, uncertainty },
        pressure: {
          ...idle,
          cpuLimit: cores[at],
          bottleneck,
          saturatedMs: bottleneck === undefined ? 0 : 60_000,
          ...given.pressureOf?.(at),
        },
      };
      for (const id of sim.sharedView().fragments.keys()) node.odd.set(id, { rows: 100, demand });
    });
    sim.pass(seconds * 1000);
    const answer = sim.admin({ kind: "showPlan" });
    assert.ok("done" in answer);
    return answer.plan as unknown as PlanInfo;
  }
  function reportIntervals(...intervals: readonly number[]): void {
    for (const [at, node] of [...sim.nodes.values()].entries())
      node.signals = { intervalMs: 10_000, interval: intervals[at] };
  }
  return { sim, run, primaries, reportIntervals };
}
