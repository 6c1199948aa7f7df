// Tests that no node is declared down while it holds a lease (I7), whatever lengths the control hosts are given.

import assert from "node:assert/strict";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { decodeSnapshot, encodeSnapshot } from "../../../src/control/ledger/snapshot.js";
import { type ScriptedNode, Sim, timing } from "./world.js";

function isDown(sim: Sim, { id }: ScriptedNode): boolean {
  return sim.sharedView().nodes.get(id)?.state === "down";
}

describe("the length of node leases", () => {
  it("lets a node be silent for as long as configured", () => {
    const sim = new Sim();
    sim.startMember("c1", false, 8000);
    const node = sim.startNode("n1");
    sim.until("a long lease", () => node.answer?.leaseMs === 8000);
    node.mute = true;
    const tookMs = sim.until("the node is down", () => isDown(sim, node));
    assert.ok(tookMs > 8000 && tookMs < 9000, `took ${tookMs} ms`);
    const stored = decodeSnapshot(encodeSnapshot(sim.view()));
    assert.equal(stored.ok && stored.value.leaseMs, 8000);
  });

  for (const seed of [1, 2, 3])
    it(`is safe while leaders with different settings replace each other (seed ${seed})`, () => {
      const [sim, random] = [new Sim({ seed }), seededRandom(seed)];
      const nodes = ["n1", "n2", "n3"].map((id) => sim.startNode(id));
      const { onAppend } = sim.streams;
      sim.streams.onAppend = (stream) => {
        for (const node of nodes) assert.ok(!(isDown(sim, node) && node.holdsLease()), `${node.id} at ${sim.nowMs}`);
        onAppend(stream);
      };
      [12_000, 1500, 1500, 4000, 12_000, 4000, 1500, 1500].forEach((leaseMs, turn) => {
        const host = sim.startMember(`c${turn}`, false, leaseMs);
        sim.until("an election", () => sim.sharedView().leader === host.member);
        sim.pass(1000 + random.below(3000));
        for (const [at, node] of nodes.entries()) node.mute = at === turn >> 2 || random.below(4) === 0;
        if (random.below(2) === 0) host.cut = true;
        else host.deliver({ kind: "stop" });
      });
      sim.startMember("c9");
      sim.until("the default is stored again", () => sim.sharedView().leaseMs === timing.nodeLeaseMs);
      sim.until("a silent node is down", () => nodes.some((node) => isDown(sim, node)));
    });
});
