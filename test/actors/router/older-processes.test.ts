// A router on a ledger that an earlier release wrote.

import assert from "node:assert/strict";
import { incidentMeanings } from "../../../cluster/monitoring/messages/incidents.js";
import { minClusterVersion, protocolVersion } from "../../../src/base/config/versions.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { execOf, ScriptedWorld } from "./scripted-world.js";

describe("a router on the ledger of an earlier release", () => {
  for (const version of [2, 3])
    it(`passes on only what the raise needs at cluster version ${version}`, () => {
      const world = new ScriptedWorld().begin(version);
      world.append({ kind: "leaderElected", term: 1, member: "c1", protocolVersion });
      world.table({ name: "orders" });
      const put = () => world.ask(subjects.query("orders", "put"), { key: "a", doc: {} });
      const view = world.ask(subjects.cluster("view"), { partition: 0, seq: 0, skip: 0 });
      for (const id of [put(), view, world.ask(subjects.cluster("createTable"), { name: "more" })]) {
        assert.equal(world.fault(id).code, "UNAVAILABLE");
        assert.match(world.fault(id).message, /foreshard upgrade status/);
      }
      world.ask(subjects.cluster("releaseVersion"), {});
      world.ask(subjects.cluster("removeNode"), { node: "n3" });
      const asked = world.asks.splice(0).map(({ body }) => fieldsOf(body).kind);
      assert.deepEqual(asked, ["releaseVersion", "removeNode"]);
      world.append({ kind: "clusterVersionRaised", version: minClusterVersion });
      put();
      assert.equal(execOf(world.onlyAsk).parts.length, 1);
    });

  it("lists an incident as replicaRebuilt only if a leader of 0.2 has dropped its subtype", () => {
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

  it("waits for the ledger instead of reporting an empty cluster", () => {
    const world = new ScriptedWorld();
    const tables = world.ask(subjects.cluster("tables"), {});
    world.pass(10_000);
    assert.equal(world.fault(tables).code, "DEADLINE_EXCEEDED");
  });
});
