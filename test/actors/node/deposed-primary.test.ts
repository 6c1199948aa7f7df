import assert from "node:assert/strict";
import { noLease } from "../../../actors/shard/core/answer.js";
import { decodeExecReply } from "../../../src/api/protocol/exec-codec.js";
import type { Request } from "../../../src/base/kernel/effect.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { must } from "../../results.js";
import { SmallCluster } from "./small-cluster.js";

describe("a primary that was replaced while it was unreachable", function () {
  this.timeout(60_000);

  it("serves no strong read under its node's new lease while its demotion is still queued", () => {
    const cluster = new SmallCluster();
    const { world } = cluster;
    cluster.createTable("t", []);
    cluster.put("t", "a", 1);
    const { primary } = cluster.fragment("t");
    let get: unknown;
    cluster.onMessage = (host, message) => {
      if (host !== primary) return message;
      const { subject = "", body } = message as Partial<Request>;
      if (subject === subjects.exec(primary)) get ??= body;
      const isDelayed = message.kind === "assign" || message.kind === "peer" || subject.startsWith("foreshard.log.");
      return isDelayed ? { kind: "woke", name: "none" } : message;
    };
    cluster.get("t", "a");

    for (const { name } of world.seatsOf("control")) world.network.block(primary, name);
    cluster.pass(4000);
    assert.notEqual(cluster.fragment("t").primary, primary);
    cluster.put("t", "a", 2);
    world.network.heal();
    cluster.pass(1500);

    const reply = must(decodeExecReply(cluster.request(subjects.exec(primary), get as Record<string, unknown>)));
    assert.equal(reply.results[0]?.[0]?.op, "fault");
    cluster.close();
  });

  it("serves no strong read after its node skipped both the demotion and a merge by loading a snapshot", () => {
    const cluster = new SmallCluster();
    const { world } = cluster;
    cluster.createTable("t", ["m"]);
    cluster.put("t", "x", 1);
    const [left, right] = [cluster.fragment("t", 0), cluster.fragment("t", 1)];
    const { primary } = right;
    cluster.untilRows(right.id, 1);
    let get: unknown;
    let missesLedger = true;
    cluster.onMessage = (host, message) => {
      if (host !== primary) return message;
      const { subject = "", body, stream } = message as Partial<Request> & { stream?: string };
      if (subject === subjects.exec(primary)) get ??= body;
      const isDelayed = ["assign", "peer", "checkpoint", "verify"].includes(message.kind) || stream === streams.log(0);
      return isDelayed || (missesLedger && stream === streams.ledger(0)) ? { kind: "woke", name: "none" } : message;
    };
    cluster.get("t", "x");

    const merge = { table: "t", left: left.id, right: right.id };
    world.network.ask("u0", subjects.cluster("merge"), merge, 10_000, () => undefined);
    cluster.pass(200);
    for (const { name } of world.seatsOf("control")) world.network.block(primary, name);
    cluster.pass(4000);
    assert.equal((cluster.admin("fragments", { table: "t" }).fragments as unknown[]).length, 1);
    cluster.put("t", "x", 2);
    // Enough ledger records for a snapshot.
    for (let table = 0; table < 25; table++) {
      cluster.createTable("filler", []);
      cluster.admin("dropTable", { name: "filler" });
    }
    missesLedger = false;
    world.network.heal();
    cluster.pass(2000);

    const reply = must(decodeExecReply(cluster.request(subjects.exec(primary), get as Record<string, unknown>)));
    assert.deepEqual(reply.results[0]?.[0], { op: "fault", fault: noLease() });
    cluster.close();
  });
});
