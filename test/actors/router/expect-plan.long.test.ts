// The planner's and the autoscaler's part of the answer to an announcement, on simulated nodes of 200 requests/s.

import assert from "node:assert/strict";
import type { ExpectedLoad } from "../../../actors/router/expected-load.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const dayMs = 86_400_000;

/** The tenant has rows in a table of the last control partition. */
function shop(partitions: number) {
  const cluster = new SimulatedCluster(undefined, { nodes: 4, partitions, ceilingQps: 200, sampleIntervalMs: 1000 });
  const admin = (op: string, body: Fields): Fields => cluster.ok("_cluster", op, body);
  const table = ["a", "b", "c", "d", "e"].find((name) => {
    admin("createTable", { name, partitioning: "range", tenantKey: "prefix:/" });
    return (admin("table", { name }).table as Fields).partition === partitions - 1;
  });
  assert.ok(table !== undefined);
  for (let batch = 0; batch < 5; batch++) {
    const ops = Array.from({ length: 100 }, (_, at) => ({
      op: "put",
      key: `acme/${1000 + 100 * batch + at}`,
      doc: {},
    }));
    cluster.ok(table, "batch", { ops });
  }
  cluster.pass(30_000);
  const expect = (body: Fields) => admin("expect", { tenant: "acme", for: "10m", ...body }) as unknown as ExpectedLoad;
  return { cluster, admin, table, expect };
}

describe("the plan for an announced event", () => {
  it("is previewed weeks ahead and carried out by the leader of another control partition", () => {
    const { cluster, table, expect } = shop(2);
    const { fits, summary, steps, fromMs } = expect({ at: "+21d", rate: 250, dryRun: true });
    assert.equal(fits, true, summary);
    assert.ok(steps.some(({ kind, pieces = 0 }) => kind === "split" && pieces >= 3));
    assert.ok(steps.every((step) => step.table === table && step.startMs > fromMs - dayMs && step.startMs < fromMs));
    assert.match(expect({ at: "+21d", rate: 500, dryRun: true }).warnings.join(), /each of the 2 control partitions/);
    assert.equal(cluster.fragments(table).length, 1);
    expect({ at: "+90s", rate: 250 });
    cluster.pass(85_000);
    assert.ok(cluster.fragments(table).length >= 3);
  });

  it("says that a load exceeds the cluster, and when autoscaling would add nodes", () => {
    const { cluster, admin, expect } = shop(1);
    const event = { at: "+21d", rate: 1200, dryRun: true };
    const fixed = expect(event);
    assert.deepEqual([fixed.fits, fixed.scaling], [false, null]);
    assert.match(fixed.summary, /needs [78] nodes.* has 4; add/);
    admin("setPolicy", { policy: { mode: "predictive", scaling: { minNodes: 4, maxNodes: 10 } } });
    cluster.pass(5000);
    const { fits, scaling, nodesNeeded, fromMs, summary } = expect(event);
    assert.deepEqual([fits, scaling?.nodes], [true, nodesNeeded], summary);
    assert.ok(scaling !== null && scaling.readyMs < fromMs);
    assert.ok(Math.abs(fromMs - scaling.atMs - dayMs) < 1000, "a day ahead, because there is no history");
  });
});
