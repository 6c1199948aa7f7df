import assert from "node:assert/strict";
import type { LedgerEvent } from "../../../../src/control/ledger/event.js";
import { applyEvent, emptyView } from "../../../../src/control/ledger/fold.js";
import { decodeSnapshot, encodeSnapshot } from "../../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";
import { countsOf } from "../../../../src/control/placement/load.js";
import { repair } from "../../../../src/control/placement/repair.js";
import { createRing } from "../../../../src/control/placement/ring.js";
import { testHash } from "../../../hash.js";
import { must } from "../../../results.js";

/** One fragment of a table with three replicas, on nodes n1 to n3 in the given zones. */
function viewAfter(zones: readonly string[], ...events: readonly LedgerEvent[]): ClusterView {
  const view = { ...emptyView(0), clusterVersion: 3 };
  const replicas = ["n1", "n2", "n3"];
  for (const [at, node] of replicas.entries()) {
    applyEvent(view, { kind: "nodeJoined", node, zone: zones[at] ?? "", weight: 1, storeId: node, bootCount: 1 });
    applyEvent(view, { kind: "nodeUp", node, incarnation: "i", bootCount: 1 });
  }
  const table = { id: 1, name: "t", partitioning: "hash", key: { partition: "string" }, replicas: 3 } as const;
  const fragments = [{ id: 0, from: new Uint8Array(0), to: undefined, group: 0, replicas }];
  applyEvent(view, { kind: "tableCreated", table, fragments });
  applyEvent(view, { kind: "fragmentsActivated", activations: [{ fragment: 0, epoch: 1, lsn: 1 }] });
  for (const event of events) applyEvent(view, event);
  return must(decodeSnapshot(encodeSnapshot(view)));
}

const altered = (replicas: number): LedgerEvent => ({ kind: "tableAltered", table: 1, replicas });

function removedFrom(view: ClusterView): readonly string[] {
  const ring = createRing(
    [...view.nodes.values()].filter(({ state, draining }) => state === "up" && !draining),
    testHash,
  );
  return repair(view, countsOf(view), { ring, lost: () => false, inFlight: 8, limit: 8 }).remove.map(
    ({ node }) => node,
  );
}

describe("a draining node's replica that has nowhere to go", () => {
  it("is kept while another replica is down", () => {
    const drained: LedgerEvent = { kind: "nodeDraining", node: "n2", draining: true, by: "" };
    const down: LedgerEvent = { kind: "nodeDown", node: "n3", incarnation: "i", atMs: 1 };
    assert.deepEqual([removedFrom(viewAfter([], drained)), removedFrom(viewAfter([], drained, down))], [["n2"], []]);
  });
});

describe("a changed replica count", () => {
  it("removes the replica of a node that is down before a live one", () => {
    for (const node of ["n2", "n3"])
      assert.deepEqual(removedFrom(viewAfter([], { kind: "nodeDown", node, incarnation: "i", atMs: 1 }, altered(2))), [
        node,
      ]);
  });

  it("keeps the remaining replicas in different zones", () => {
    assert.deepEqual(removedFrom(viewAfter(["a", "a", "b"], altered(2))), ["n2"]);
    assert.deepEqual(removedFrom(viewAfter(["a", "b", "a"], altered(2))), ["n3"]);
  });

  it("is the new base of the replicas that the planner added", () => {
    const wantedAfter = (count: number, spare: number, replicas: number) => {
      const view = viewAfter([], { kind: "replicaCountChanged", fragment: 0, count, spare }, altered(replicas));
      return [view.fragments.get(0)?.replicasWanted, view.fragments.get(0)?.replicasSpare];
    };
    assert.deepEqual(wantedAfter(5, 2, 2), [4, 2]);
    assert.deepEqual(wantedAfter(5, 2, 4), [5, 1]);
    assert.deepEqual(wantedAfter(5, 2, 6), [0, 0]);
    assert.deepEqual(wantedAfter(5, 1, 2), [5, 1], "an operator's override stays");
  });
});
