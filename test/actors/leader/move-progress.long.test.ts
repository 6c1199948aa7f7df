// Tests how the leader paces, reports and times the copies of a resize.

import assert from "node:assert/strict";
import type { MoveInfo } from "../../../cluster/client/index.js";
import { resizeLines } from "../../../scripts/cli/move-lines.js";
import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity-report.js";
import { createTable, Sim } from "./world.js";

const mib = 1024 * 1024;

/** Drains n1, which holds every fragment, onto n2, whose copies never end. */
function draining(fragments: number, { isParked = false, movePace = 1, qps = 0 } = {}) {
  const sim = new Sim();
  sim.startMember("c1");
  const source = sim.startNode("n1");
  source.power = { qps, capacityQps: 100, basis: "configured", movePace };
  sim.pass(3000);
  assert.ok("done" in sim.admin(createTable("users", fragments, 1)));
  const ids = [...sim.view().fragments.keys()];
  for (const id of ids) source.odd.set(id, { bytes: 4 * mib });
  const destination = sim.startNode("n2");
  const report = (status: Partial<ReplicaStatus>): void => {
    for (const id of ids) destination.odd.set(id, { state: "copying", ...status });
  };
  report({});
  sim.pass(1000);
  sim.admin({ kind: "drainNode", node: "n2", draining: true });
  if (isParked) destination.parked = ids;
  sim.pass(500);
  sim.admin({ kind: "drainNode", node: "n2", draining: false });
  assert.ok("done" in sim.admin({ kind: "drainNode", node: "n1", draining: true }));
  sim.pass(1000);
  return { sim, report };
}

describe("the copies of a resize", () => {
  it("follow the pace of their nodes, unless one is overloaded", () => {
    const options = [{}, { movePace: 0.5 }, { movePace: 0.125 }, { movePace: 0.125, qps: 120 }];
    assert.deepEqual(
      options.map((one) => draining(8, one).sim.view().moves.size),
      [4, 2, 1, 4],
    );
  });

  /** Four nodes join four others, and their copies never end. */
  function joining(powerOf: (node: number) => Partial<NodeCapacity>): Sim {
    const sim = new Sim();
    sim.startMember("c1");
    const start = (node: number) => {
      const one = sim.startNode(`n${node}`);
      one.power = { qps: 10, capacityQps: 100, basis: "configured", machine: "m", ...powerOf(node) };
      return one;
    };
    for (const node of [1, 2, 3, 4]) start(node);
    sim.pass(3000);
    assert.ok("done" in sim.admin(createTable("users", 32, 1)));
    for (const { odd } of [5, 6, 7, 8].map(start))
      for (const id of sim.view().fragments.keys()) odd.set(id, { state: "copying" });
    sim.pass(6000);
    return sim;
  }
  const movesWith = (power: Partial<NodeCapacity>): number => joining(() => power).view().moves.size;

  it("follow the slowest node of a shared machine, unless one is overloaded", () => {
    const apart = joining((node) => ({ machine: `m${node}`, movePace: 0.25 })).view().moves.size;
    assert.deepEqual([apart, movesWith({ movePace: 0.25 }), movesWith({ movePace: 0.25, qps: 120 })], [4, 2, 16]);
  });

  it("are one for each core of a shared machine that serves requests, even if a node is overloaded", () => {
    const cases = [
      { machineCores: 2 },
      { machineCores: 2, qps: 120 },
      { machineCores: 6 },
      { machineCores: 2, qps: 0 },
    ];
    assert.deepEqual(cases.map(movesWith), [2, 2, 6, 16]);
  });

  it("are more on a shared machine whose nodes have small quotas, and on separate machines", () => {
    const apart = joining((node) => ({ machine: `m${node}`, machineCores: 1 })).view().moves.size;
    assert.deepEqual([movesWith({ machineCores: 2, cpuLimit: 0.1 }), apart], [10, 16]);
  });

  it("are more at once if they land on parked rows", () => {
    assert.deepEqual(
      [false, true].map((isParked) => draining(192, { isParked }).sim.view().moves.size),
      [4, 16],
    );
  });

  it("report the time that remains, for each and for the whole drain", () => {
    const { sim, report } = draining(10);
    report({ progress: { rows: 1, totalRows: 4, bytes: mib, totalBytes: 4 * mib, lagLsn: 0, bytesPerSecond: mib } });
    sim.pass(500);
    const { moves } = sim.admin({ kind: "listMoves", history: false }) as unknown as { moves: MoveInfo[] };
    assert.equal(moves[0]?.remainingMs, 3000);
    assert.deepEqual(resizeLines(moves), ["draining n1: 36.0 MiB left in 10 replicas, about 9 s at 4.0 MiB/s"]);
  });

  it("expect the remaining replicas to catch up as quickly as the running ones", () => {
    const { sim, report } = draining(10, { isParked: true });
    report({ progress: { rows: 1, totalRows: 4, bytes: 1024, totalBytes: 4096, lagLsn: 0, bytesPerSecond: 1024 } });
    sim.pass(500);
    const { moves } = sim.admin({ kind: "listMoves", history: false }) as unknown as { moves: MoveInfo[] };
    assert.match(resizeLines(moves).join(), /about 9 s/);
  });

  it("time out only once they stop making progress", () => {
    const { sim, report } = draining(1);
    for (const status of [
      { transfer: { chunks: 1 } },
      { transfer: { chunks: 2 } },
      { state: "behind", lsn: 7 } as const,
    ]) {
      report(status);
      sim.pass(70_000);
    }
    assert.deepEqual([sim.view().moves.size, sim.view().pastMoves], [1, []]);
    sim.pass(50_000);
    assert.equal(sim.view().pastMoves[0]?.outcome, "failed");
  });
});
