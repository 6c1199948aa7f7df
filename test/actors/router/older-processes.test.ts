// Requests that processes of release 0.2 cannot execute safely are rejected.

import assert from "node:assert/strict";
import { incidentMeanings } from "../../../cluster/monitoring/messages/incidents.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { legacyIncarnation } from "../../../src/data/legacy/processes.js";
import { ScriptedWorld } from "./scripted-world.js";

describe("a router beside processes of release 0.2", () => {
  it("drops a table only with force while such a node is up", () => {
    const world = new ScriptedWorld().begin();
    world.table({ name: "orders" });
    world.append({ kind: "nodeUp", node: "n2", incarnation: legacyIncarnation("2"), bootCount: 2 });
    const drop = world.ask(subjects.cluster("dropTable"), { name: "orders" });
    assert.equal(world.fault(drop).code, "NOT_POSSIBLE");
    assert.match(world.fault(drop).message, /node n2 runs an earlier version \(0.2\)/);
    world.ask(subjects.cluster("dropTable"), { name: "orders", force: true });
    assert.deepEqual(
      world.asks.map(({ body }) => body),
      [{ kind: "dropTable", name: "orders", force: true }],
    );
  });

  it("lists an incident as replicaRebuilt only if such a leader has dropped its subtype", () => {
    const world = new ScriptedWorld().begin();
    const stored = { node: "n1", what: "replicaRebuilt", outcome: "noticed", fragments: [], note: "closed" } as const;
    world.append(
      { kind: "incidentReported", incident: { ...stored, atMs: 2, subtype: "replicaClosed" } },
      { kind: "incidentReported", incident: { ...stored, atMs: 1 } },
    );
    assert.deepEqual(world.body(world.ask(subjects.cluster("incidents"), {})).incidents, [
      { ...stored, atMs: 2, what: "replicaClosed" },
      { ...stored, atMs: 1 },
    ]);
    assert.match(incidentMeanings.replicaRebuilt?.is ?? "", /release 0\.2/);
  });

  it("waits for the ledger instead of reporting an empty cluster, as such a router can", () => {
    const world = new ScriptedWorld();
    const tables = world.ask(subjects.cluster("tables"), {});
    world.pass(10_000);
    assert.equal(world.fault(tables).code, "DEADLINE_EXCEEDED");
  });

  it("reports that the leader is too old", () => {
    const world = new ScriptedWorld().begin();
    const hold = world.ask(subjects.cluster("holdVersion"), {});
    assert.match(world.fault(hold).message, /leader .* runs an earlier version/);
    assert.equal(world.asks.length, 0);
  });
});
