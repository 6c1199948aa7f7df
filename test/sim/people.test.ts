import assert from "node:assert/strict";
import { Outage } from "../actors/leader/recovery/outage.js";
import { primaryRows } from "./people.js";

describe("the checker of unique values", () => {
  it("reads no rows from a restarted primary that the ledger does not know yet", () => {
    const cluster = new Outage({ nodes: 3 });
    try {
      cluster.createTable("t", []);
      cluster.put("t", "a", 1);
      const { primary } = cluster.fragment("t");
      const views = [cluster.viewOn(primary)];
      assert.equal(primaryRows(cluster.world, views, "t")?.length, 1);
      cluster.stop("cleanly", primary);
      cluster.start(primary);
      assert.equal(primaryRows(cluster.world, views, "t"), undefined);
    } finally {
      cluster.close();
    }
  });
});
