// Tests what the monitor derives from heartbeats.

import assert from "node:assert/strict";
import { createReplicas } from "../../../../cluster/monitoring/collector/replicas.js";
import type { Heartbeat } from "../../../../src/api/protocol/control.js";

const heartbeat: Heartbeat = {
  ...{ kind: "heartbeat", node: "n1", incarnation: "a", zone: "", weight: 1, storeId: "s", bootCount: 1, viewSeq: 1 },
  ...{ statuses: [], all: false, incidents: [], leaving: false },
};

describe("heartbeats", () => {
  it("provide a node's capacity once it is measured or configured", () => {
    const replicas = createReplicas(() => true);
    const tell = (power: Heartbeat["power"]) => replicas.take({ ...heartbeat, power }, 0);
    assert.equal(replicas.capacityOf("n1"), undefined);
    tell({ qps: 1, capacityQps: 5000, basis: "assumed" });
    assert.equal(replicas.capacityOf("n1"), undefined);
    tell({ qps: 1, capacityQps: 500, basis: "configured" });
    assert.equal(replicas.capacityOf("n1"), 500);
    tell(undefined);
    assert.equal(replicas.capacityOf("n1"), 500);
  });
});
