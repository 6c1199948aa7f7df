import assert from "node:assert/strict";
import { startCluster } from "../../../cluster/index.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { Bench } from "../nats-server/support.js";

describe("scaling bounds set as a policy", function () {
  this.timeout(120_000);
  const bench = new Bench();
  after(() => bench.close());

  it("survive a restart with the same options, and yield to new options", async () => {
    const dataDir = await bench.folder();
    async function leastAfterStart(mostNodes: number): Promise<unknown> {
      const options = { dataDir, nodes: 1, mostNodes, forecasters: 1 };
      const cluster = await startCluster(options);
      try {
        const db = await cluster.connect();
        const [plan] = await db.cluster.plan();
        await db.admin.setPolicy({ scaling: { leastNodes: 2 } });
        return fieldsOf(fieldsOf(plan?.policy).scaling).leastNodes;
      } finally {
        await cluster.stop();
      }
    }
    assert.deepEqual([await leastAfterStart(2), await leastAfterStart(2), await leastAfterStart(3)], [1, 2, 1]);
  });
});
