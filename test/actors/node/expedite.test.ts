import assert from "node:assert/strict";
import { defaultVerifyRate } from "../../../actors/node/verify.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { expeditedForMs } from "../../../src/replication/log/pull-pace.js";
import { nodes, SmallCluster } from "./small-cluster.js";

describe("batched log deliveries", () => {
  let cluster: SmallCluster;
  const expedited = new Set<string>();
  beforeEach(() => {
    cluster = new SmallCluster({ verify: defaultVerifyRate });
    cluster.world.log.batchesTails = true;
    cluster.createTable("t", []);
    cluster.pass(2 * expeditedForMs);
    expedited.clear();
    cluster.onEffect = (host, { kind }) => void (kind === "expedite" && expedited.add(host));
  });
  afterEach(() => cluster.close());

  it("are not expedited for writes and strong reads", () => {
    for (let n = 0; n < 50; n++) {
      cluster.put("t", `k${n}`, n);
      assert.deepEqual(cluster.get("t", `k${n}`), { n });
    }
    cluster.untilRows(cluster.fragment("t").id, 50);
    assert.deepEqual([...expedited], []);
  });

  it("are expedited on followers that serve reads", () => {
    const { primary } = cluster.fragment("t");
    for (let n = 0; n < 20; n++) cluster.request(subjects.query("t", "get"), { key: "a", level: "any" });
    assert.ok(expedited.size > 0 && !expedited.has(primary), [...expedited].join());
  });

  it("are expedited everywhere when the ledger changes", () => {
    cluster.createTable("other", []);
    cluster.until("all nodes", () => nodes.every((node) => expedited.has(node)));
  });
});
