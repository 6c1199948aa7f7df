// Tests that the leader creates log streams as nodes are added, and assigns fragments only to those that exist.

import assert from "node:assert/strict";
import { streams } from "../../../src/base/names/subjects.js";
import { createTable, Sim } from "./world.js";

function clusterOf(nodes: number, prepare: (sim: Sim) => void = () => undefined): Sim {
  const sim = new Sim({ initialLogGroups: 2 });
  prepare(sim);
  sim.startMember("c1");
  for (let number = 1; number <= nodes; number++) sim.startNode(`n${number}`);
  sim.pass(5000);
  return sim;
}

function groupsOfNewTable(sim: Sim, name: string): number[] {
  const before = new Set(sim.view().fragments.keys());
  assert.ok("done" in sim.admin(createTable(name, 16)));
  const added = [...sim.view().fragments.values()].filter(({ id }) => !before.has(id));
  return [...new Set(added.map(({ group }) => group))].sort((a, b) => a - b);
}

describe("leader: log streams", () => {
  it("creates one for each node beyond the initial ones, and no more", () => {
    const sim = clusterOf(4);
    assert.deepEqual(groupsOfNewTable(sim, "t"), [0, 1, 2, 3]);
    sim.pass(20_000);
    assert.deepEqual(sim.streams.creations, [streams.log(2), streams.log(3)]);
  });

  it("shares the existing streams while a creation fails, and retries with backoff", () => {
    const sim = clusterOf(3, ({ streams }) => {
      streams.canCreate = false;
    });
    assert.deepEqual(groupsOfNewTable(sim, "t"), [0, 1]);
    sim.pass(20_000);
    assert.equal(sim.streams.creations.length, 3);
    sim.streams.canCreate = true;
    sim.until("the third stream", () => sim.view().logStreams.has(2));
    assert.deepEqual(groupsOfNewTable(sim, "u"), [0, 1, 2]);
  });

  it("uses the streams that an older release has created", () => {
    const sim = clusterOf(3, ({ streams }) => streams.absent.clear());
    sim.until("all streams", () => sim.view().logStreams.size === 16);
    assert.deepEqual(groupsOfNewTable(sim, "t"), [0, 1, 2]);
  });
});
