import assert from "node:assert/strict";
import { fieldsOf } from "../../../../src/base/kernel/fields.js";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { streams, subjects } from "../../../../src/base/names/subjects.js";
import { pointOf, relationOf } from "../../../../src/control/ledger/history.js";
import type { Shape } from "../../../sim/cast.js";
import { nodes } from "../../node/small-cluster.js";
import { Outage } from "./outage.js";

function withOrders(shape: Partial<Shape> = {}, replicas = 3): Outage {
  const cluster = new Outage(shape);
  cluster.fill("orders", 10, replicas);
  return cluster;
}

function rowsOnDisks(cluster: Outage): readonly number[] {
  return nodes.map((node) => [...cluster.disk(node).range(Uint8Array.of(0x10), Uint8Array.of(0x11), false)].length);
}

describe("a lost ledger", () => {
  for (const holdVersion of [false, true])
    it(`is rebuilt after a clean stop, repeatedly${holdVersion ? ", at a held cluster version" : ""}`, () => {
      const cluster = withOrders({ holdVersion, control: 2 });
      cluster.admin("createIndex", { table: "orders", name: "n", fields: "n", unique: true });
      cluster.admin("setQuota", { group: "reports", perSecond: 5 });
      cluster.admin("revokeTenantCredentials", { tenant: "acme" });
      cluster.pass(3000);
      const before = cluster.viewOn("n1");
      for (let round = 0; round < 2; round++) {
        cluster.stop("cleanly");
        cluster.loseNats();
        cluster.start();
        cluster.assertRecovered();
      }
      cluster.pass(5000);
      const after = cluster.viewOn("n1");
      for (const field of ["tables", "quotas", "revocations", "clusterVersion"] as const)
        assert.deepEqual(after[field], before[field]);
      assert.equal(relationOf(pointOf(before), after), "included");
      const duplicate = cluster.request(subjects.query("orders", "put"), { key: "other", doc: { n: 3 } });
      assert.equal(fieldsOf(duplicate.fault).code, "EXISTS");
    });

  for (const lost of [/./, /(LEDGER|SNAPSHOT)_1/])
    it(`is rebuilt with two control partitions and a new node, if the streams ${lost} are lost`, () => {
      const cluster = withOrders({ partitions: 2, logGroups: 2 });
      for (const table of ["a", "b", "c"]) cluster.fill(table, 2);
      assert.ok([0, 1].every((partition) => cluster.viewOn("n1", partition).tables.size > 0));
      cluster.stop("cleanly");
      cluster.loseNats(lost);
      cluster.start("c1", "r1");
      cluster.world.addNode();
      cluster.pass(2500);
      cluster.start();
      cluster.assertRecovered();
      for (const partition of [0, 1]) assert.equal(cluster.viewOn("n4", partition).nodes.size, 4);
    });

  it("is rebuilt from a view of several parts, although the leader crashes meanwhile", () => {
    const cluster = withOrders({ control: 2 });
    const splitAt = Array.from({ length: 80 }, (_, at) => String(at).padStart(900, "0"));
    cluster.admin("createTable", {
      name: "wide",
      partitioning: "range",
      key: { partition: "string" },
      splitAt,
      replicas: 1,
    });
    cluster.stop("cleanly");
    cluster.loseNats();
    let isHalfway = false;
    cluster.onEffect = (_host, effect) => {
      isHalfway ||= effect.kind === "reply" && fieldsOf(effect.body).wantViewPart === 1;
    };
    cluster.start("c1", "r1", ...nodes);
    cluster.until("the second part is requested", () => isHalfway);
    cluster.stop("crash", "c1");
    cluster.start("c2");
    cluster.assertRecovered();
  });

  it("is rebuilt if its first records were trimmed and only the snapshots are lost", () => {
    const cluster = withOrders();
    for (const lost of [/./, /SNAPSHOT/]) {
      for (let quota = 1; quota <= 10; quota++) cluster.admin("setQuota", { group: "reports", perSecond: quota });
      cluster.stop("cleanly");
      cluster.loseNats(lost);
      cluster.start();
      cluster.assertRecovered();
    }
  });

  it("waits for a missing node, serving and deleting nothing", () => {
    const cluster = withOrders();
    cluster.stop("cleanly");
    cluster.loseNats();
    const rows = rowsOnDisks(cluster);
    cluster.start("c1", "r1", "n1", "n2");
    const { risks, tables } = cluster.untilState("waiting");
    assert.match(risks.join(), /missing nodes.*: n3$/);
    cluster.pass(15_000);
    assert.deepEqual([tables, cluster.scan("orders"), rowsOnDisks(cluster)], [["orders"], "UNAVAILABLE", rows]);
    cluster.stop("crash");
    cluster.start();
    cluster.assertRecovered();
  });

  it("is rebuilt without a node on request, which later brings back its only replicas", () => {
    const cluster = withOrders();
    cluster.fill("cache", 5, 1);
    const { primary } = cluster.fragment("cache");
    const others = nodes.filter((node) => node !== primary);
    cluster.pass(500);
    cluster.stop("cleanly", ...others);
    cluster.pass(3000);
    cluster.stop("cleanly");
    cluster.loseNats();
    cluster.start("c1", "r1", ...others);
    assert.match(cluster.untilState("waiting").risks.join(), /stay unavailable.*: cache$/);
    cluster.admin("recover", { from: "nodes" });
    cluster.assertRecovered(["orders"]);
    cluster.start();
    cluster.assertRecovered();
    cluster.untilRows(cluster.fragment("orders").id, 30);
  });

  for (const returning of nodes)
    for (const isRestarted of [false, true])
      it(`keeps later writes when ${returning} returns with more that were given up${isRestarted ? ", in a restart" : ""}`, () => {
        const cluster = withOrders();
        const others = nodes.filter((node) => node !== returning);
        cluster.pass(500);
        cluster.stop("cleanly", ...others);
        cluster.pass(3000);
        for (let n = 0; n < 30; n++) cluster.put("orders", `abandoned-${n}`, n);
        cluster.stop("cleanly");
        cluster.loseNats();
        cluster.start("c1", "r1", ...others);
        cluster.untilState("waiting");
        cluster.admin("recover", { from: "nodes" });
        cluster.assertRecovered();
        if (isRestarted) cluster.stop("cleanly");
        cluster.start();
        cluster.assertRecovered();
        cluster.untilRows(cluster.fragment("orders").id, 30);
      });

  it("neither reuses the ids of a table that only a missing node knew, nor deletes its rows", () => {
    const cluster = withOrders();
    cluster.pass(500);
    cluster.stop("cleanly", "n1", "n2");
    cluster.pass(3000);
    cluster.fill("salaries", 5, 1);
    cluster.stop("cleanly");
    const lost = cluster.viewOn("n3");
    cluster.loseNats();
    cluster.start("c1", "r1", "n1", "n2");
    cluster.untilState("waiting");
    cluster.admin("recover", { from: "nodes" });
    cluster.assertRecovered(["orders"]);
    cluster.fill("comments", 1);
    assert.ok(!lost.fragments.has(cluster.fragment("comments").id));
    assert.ok((cluster.viewOn("n1").tableIds.get("comments") ?? 0) >= lost.nextTableId);
    cluster.start();
    cluster.assertRecovered(["orders", "comments"]);
    assert.deepEqual([cluster.untilState("intact").nodes[2]?.state, rowsOnDisks(cluster)[2]], ["excluded", 15]);
  });

  it("needs confirmation after a crash, unless the NATS data is put back", () => {
    const cluster = withOrders();
    for (const isFound of [true, false]) {
      cluster.pass(2000);
      cluster.stop("crash");
      const putBack = cluster.world.log.copy();
      cluster.loseNats();
      cluster.start();
      cluster.untilState("waiting");
      cluster.stop("cleanly");
      if (isFound) putBack();
      cluster.start();
      if (!isFound) assert.match(cluster.untilState("waiting").risks.join(), /did not stop cleanly: n1, n2, n3$/);
      if (!isFound) cluster.admin("recover", { from: "nodes" });
      cluster.assertRecovered();
    }
  });

  it("is refused, and the rows are kept, if the disks were written by release 0.3", () => {
    const cluster = withOrders();
    cluster.stop("cleanly");
    const { createdMs, seq } = cluster.viewOn("n1");
    for (const node of nodes)
      cluster.disk(node).commit([{ key: Uint8Array.of(4, 0), value: pack([createdMs, seq]) }], [], undefined);
    const rows = rowsOnDisks(cluster);
    cluster.loseNats();
    cluster.start();
    assert.match(cluster.untilState("blocked").remedy, /Keep the nodes' folders/);
    assert.equal(fieldsOf(cluster.request(subjects.cluster("recover"), { from: "nodes" }).fault).code, "NOT_POSSIBLE");
    assert.deepEqual([cluster.scan("orders"), rowsOnDisks(cluster)], ["UNAVAILABLE", rows]);
  });

  it("is not suspected because of a disk of another cluster, even in a control partition without tables", () => {
    const shape = { partitions: 2, logGroups: 2 };
    const [cluster, other] = [withOrders(shape), new Outage(shape)];
    other.stop("crash");
    other.loseNats();
    for (const node of nodes) other.disk(node).wipe(`other-${node}`);
    other.start();
    other.pass(3000);
    other.fill("secrets", 3);
    other.pass(500);
    cluster.stop("cleanly");
    cluster.disk("n1").restore(other.disk("n1").copy());
    cluster.start();
    cluster.assertRecovered();
    assert.deepEqual([cluster.incidents().includes("n1 storeForeign"), rowsOnDisks(cluster)[0]], [true, 3]);
  });
});

describe("a rolled-back ledger", () => {
  for (const [what, stopped] of [
    ["after a restart", []],
    ["while the nodes keep running", ["c1"]],
  ] as const)
    it(`loses no write and mixes no tables ${what}`, () => {
      const cluster = withOrders({ logGroups: 3 }, 1);
      const putBack = cluster.world.log.copy();
      cluster.fill("salaries", 10);
      const { id, primary } = cluster.fragment("orders");
      cluster.admin("move", { table: "orders", fragment: id, to: nodes.find((node) => node !== primary) });
      cluster.pass(3000);
      assert.notEqual(cluster.fragment("orders").primary, primary);
      cluster.fill("orders", 10);
      cluster.stop("cleanly", ...stopped);
      putBack();
      cluster.start();
      assert.notEqual(cluster.scan("salaries"), "UNKNOWN_TABLE");
      cluster.assertRecovered();
      cluster.fill("comments", 0);
      assert.deepEqual(cluster.scan("comments"), []);
    });

  it("is detected although it has grown longer than the original", () => {
    const cluster = withOrders();
    const putBack = cluster.world.log.copy();
    cluster.fill("salaries", 10);
    cluster.stop("cleanly");
    putBack();
    while ((cluster.world.log.records(streams.ledger(0)).at(-1)?.seq ?? 0) <= cluster.viewOn("n1").seq + 2) {
      cluster.start("c1");
      cluster.pass(2500);
      cluster.stop("crash");
    }
    cluster.start();
    cluster.assertRecovered();
  });

  it("is not served by a node that is equally outdated and starts first", () => {
    const cluster = withOrders();
    cluster.stop("cleanly", "n3");
    cluster.pass(3000);
    const putBack = cluster.world.log.copy();
    cluster.fill("salaries", 10);
    cluster.fill("orders", 10);
    cluster.stop("cleanly");
    putBack();
    cluster.start("c1", "r1");
    cluster.pass(5000);
    cluster.start("n3");
    cluster.pass(1000);
    cluster.start();
    cluster.assertRecovered();
  });

  it("stops the cluster if both histories have been used, until an operator chooses", () => {
    const cluster = withOrders();
    cluster.stop("cleanly", "n3");
    const putBack = cluster.world.log.copy();
    cluster.pass(3000);
    cluster.fill("salaries", 10);
    cluster.stop("cleanly");
    const rows = rowsOnDisks(cluster).slice(0, 2);
    putBack();
    cluster.start("c1", "r1", "n3");
    cluster.pass(8000);
    cluster.fill("comments", 1);
    cluster.start();
    assert.match(cluster.untilState("blocked").remedy, /--keep-ledger/);
    assert.equal(cluster.scan("comments"), "UNAVAILABLE");
    cluster.admin("recover", { from: "ledger" });
    cluster.assertRecovered(["orders", "comments"]);
    assert.deepEqual(rowsOnDisks(cluster).slice(0, 2), rows);
  });

  it("is rebuilt if one record in the middle and the snapshots are lost", () => {
    const cluster = withOrders();
    cluster.fill("salaries", 10);
    cluster.stop("cleanly");
    cluster.loseNats(/SNAPSHOT/);
    assert.ok(cluster.world.log.loseOne(streams.ledger(0), 0.6) !== undefined);
    cluster.start();
    cluster.assertRecovered();
  });
});
