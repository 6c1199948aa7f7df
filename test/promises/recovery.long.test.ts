// What docs/operate/recovery.md promises about failed nodes, leases and clocks.

import assert from "node:assert/strict";
import { defaultTiming } from "../../src/base/config/limits.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { Outage } from "../actors/leader/recovery/outage.js";
import { logServer } from "../sim/log.js";

describe("the manual on failures", function () {
  this.timeout(120_000);
  let cluster: Outage;
  afterEach(() => cluster.close());

  const nowMs = (): number => cluster.world.clock.nowMs;
  const query = (op: string, body: Fields): Fields => cluster.request(subjects.query("t", op), body);

  function cutOff(node: string): void {
    const { network, seats } = cluster.world;
    for (const other of [logServer, ...seats.map(({ name }) => name)]) {
      network.block(node, other);
      network.block(other, node);
    }
  }

  it("fails over a crashed process at once under a long lease, and an unreachable node only after the lease", () => {
    cluster = new Outage({ leaderSettings: () => ({ leaseMs: 5000 }) });
    cluster.world.supervision = { restartMinMs: 4000, restartMaxMs: 4000, tellsDeath: 1 };
    cluster.fill("t", 3);
    const crash = (node: string): void =>
      cluster.world.crash(cluster.world.seats.find(({ name }) => name === node) ?? assert.fail(), "by the test");
    const [crashMs = 0, cutMs = 0] = [crash, cutOff].map((fail) => {
      cluster.pass(8000);
      const { primary } = cluster.fragment("t");
      const startMs = nowMs();
      fail(primary);
      cluster.put("t", "probe", 1, { deadlineMs: 9000 });
      assert.notEqual(cluster.fragment("t").primary, primary);
      return nowMs() - startMs;
    });
    assert.ok(crashMs < defaultTiming.nodeLeaseMs && cutMs > 4500 && cutMs < 7000, `${crashMs} and ${cutMs} ms`);
  });

  it("serves `any` reads, and fragments with another primary, before an unreachable node has failed over", () => {
    cluster = new Outage({ leaderSettings: () => ({ leaseMs: 20_000 }) });
    cluster.createTable("t", ["h", "p"]);
    for (const key of ["a", "i"]) cluster.put("t", key, 1);
    cluster.pass(1000);
    const { primary } = cluster.fragment("t");
    assert.notEqual(cluster.fragment("t", 1).primary, primary);
    cutOff(primary);
    cluster.put("t", "i", 2);
    for (let n = 0; n < 3; n++) assert.deepEqual(fieldsOf(query("get", { key: "a", level: "any" }).row).doc, { n: 1 });
    assert.notEqual(query("get", { key: "a", deadlineMs: 500 }).fault, undefined);
    assert.equal(cluster.fragment("t").primary, primary);
  });

  it("rebuilds a lost node's replicas 10 s after its lease of 1.5 s has expired, and then removes the node", () => {
    cluster = new Outage({ nodes: 4 });
    cluster.fill("t", 3);
    const { id, primary } = cluster.fragment("t");
    const spare = ["n1", "n2", "n3", "n4"].find((node) => cluster.status(node, id) === undefined) ?? assert.fail();
    const startMs = nowMs();
    cutOff(primary);
    cluster.until("the rebuild", () => cluster.status(spare, id)?.rows === 3);
    assert.ok(Math.abs(nowMs() - startMs - 12_000) < 1000, `${nowMs() - startMs} ms`);
    cluster.admin("removeNode", { node: primary });
    assert.equal((cluster.admin("nodes").nodes as Fields[]).length, 3);
    cluster.assertRecovered();
  });

  describe("when the log has lost records, and the only replica with the last write is down", () => {
    beforeEach(() => {
      cluster = new Outage({ nodes: 4 });
      cluster.fill("t", 3);
      cluster.pass(1000);
    });

    /** Returns that replica's node, once the cluster has had time to rebuild its replicas on the spare node. */
    function loseLogAndPrimary(): string {
      const { primary, epoch } = cluster.fragment("t");
      const { network, log } = cluster.world;
      for (const node of ["n1", "n2", "n3", "n4"]) if (node !== primary) network.block(logServer, node);
      cluster.fill("t", 1);
      cluster.pass(100);
      cluster.disk(primary).flush();
      cluster.stop("crash", primary);
      log.loseTail(streams.log(0), 2);
      network.heal();
      cluster.pass(60_000);
      assert.ok(cluster.fragment("t").epoch - epoch < 20, "the replicas take turns slowly");
      assert.notEqual(query("get", { key: "0-t-0", deadlineMs: 500 }).fault, undefined);
      assert.match(cluster.incidents().join(), /logGap/);
      return primary;
    }

    it("keeps the fragment closed until the node returns, and loses nothing", () => {
      const node = loseLogAndPrimary();
      cluster.start(node);
      cluster.assertRecovered();
    });

    it("also waits for a node that has returned since a forced recovery gave it up", () => {
      const { id, primary: node } = cluster.fragment("t");
      cluster.stop("cleanly");
      cluster.loseNats();
      cluster.start("c1", "r1", ...["n1", "n2", "n3", "n4"].filter((other) => other !== node));
      cluster.untilState("waiting");
      cluster.admin("recover", { from: "nodes" });
      cluster.assertRecovered();
      cluster.start(node);
      cluster.pass(5000);
      cluster.admin("move", { table: "t", fragment: id, to: node });
      cluster.until("the handover", () => cluster.fragment("t").primary === node);
      cluster.pass(3000);
      cluster.fill("t", 2);
      cluster.pass(1000);
      assert.equal(loseLogAndPrimary(), node);
    });

    it("opens the fragment without that write once the node is removed", () => {
      const node = loseLogAndPrimary();
      cluster.admin("removeNode", { node });
      cluster.put("t", "after", 1, { deadlineMs: 9000 });
      assert.deepEqual(cluster.scan("t"), ["0-t-0", "1-t-1", "2-t-2", "after"]);
    });
  });

  it("refills a replaced disk, which can then serve alone", () => {
    cluster = new Outage();
    cluster.fill("t", 5);
    const { id, primary } = cluster.fragment("t");
    cluster.stop("crash", primary);
    cluster.disk(primary).wipe("replacement");
    cluster.fill("t", 1);
    cluster.start(primary);
    cluster.untilRows(id, 6);
    cluster.pass(3000);
    cluster.stop("crash", ...["n1", "n2", "n3"].filter((node) => node !== primary));
    cluster.assertRecovered();
  });

  it("counts a TTL that is set during a clock jump from the later of the two times", () => {
    cluster = new Outage();
    cluster.fill("t", 1);
    const hourMs = 3_600_000;
    const expiryAfterJump = (byMs: number): number => {
      for (const { clock } of cluster.world.seats) clock.jumpWall(byMs);
      cluster.pass(2000);
      cluster.put("t", "k", 1, { ttlMs: 60_000 });
      return Number(fieldsOf(query("get", { key: "k" }).row).expiresAt);
    };
    const usual = expiryAfterJump(0);
    const hours = [hourMs, -2 * hourMs].map((byMs) => Math.round((expiryAfterJump(byMs) - usual) / hourMs));
    assert.deepEqual(hours, [1, 0]);
  });
});
