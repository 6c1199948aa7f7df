import assert from "node:assert/strict";
import { addIncident, type Incident, incidentsKept } from "../../../../src/control/ledger/incidents.js";

const refusal: Incident = { atMs: 0, node: "n1", what: "logGap", outcome: "refused", fragments: [16], note: "" };

describe("the list of incidents", () => {
  it("evicts open incidents last, once no process of release 0.3 remains", () => {
    const oldest = [3, 4].map((clusterVersion) => {
      const view = { clusterVersion, incidents: [refusal] };
      for (let atMs = 1; atMs <= incidentsKept; atMs++) addIncident(view, { ...refusal, atMs, outcome: "healed" });
      assert.equal(view.incidents.length, incidentsKept);
      return view.incidents[0]?.outcome;
    });
    assert.deepEqual(oldest, ["healed", "refused"]);
  });
});
