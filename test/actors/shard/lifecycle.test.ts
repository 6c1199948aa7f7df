import assert from "node:assert/strict";
import { fragment, get, put, servingAlone } from "./replica-world.js";

describe("shard: state that must not outlive its purpose", () => {
  it("a seal ends the running comparison", () => {
    const { n1 } = servingAlone();
    n1.tell({ kind: "verify" });
    n1.tell({
      kind: "assign",
      assignment: { epoch: 1, primary: "n1", activatedLsn: 1, livePeers: [], peers: [], seal: true },
    });
    assert.ok(n1.reports.includes("verifyDone"));
  });

  it("a demoted primary passes on its turn to backfill unique indexes", () => {
    const { n1 } = servingAlone();
    const { permits } = n1.services.indexes;
    const granted = [fragment, 98, 99].map((one) => permits.take(one, "other", n1.clockMs));
    assert.deepEqual(granted, [true, true, false]);
    n1.assign(2, "n2", ["n2"]);
    assert.deepEqual([permits.isHeldBy(fragment), permits.isHeldBy(99)], [false, true]);
  });

  it("a replica that is being replaced does not report the digests of its old rows", () => {
    const { n1, n2 } = servingAlone();
    n1.assign(1, "n1", ["n2"]);
    n1.tell({ kind: "verify" });
    n2.tail();
    for (const node of [n1, n2]) node.digests();
    const [ask] = n1.asks;
    assert.ok(ask !== undefined);
    assert.match(JSON.stringify(n2.answerTo(ask)), /"ready"/);
    n2.answerTo({ ...ask, body: { kind: "mend", fragment, lsn: 2, damage: { ranges: [], whole: true, where: "" } } });
    assert.match(JSON.stringify(n2.answerTo(ask)), /"pending"/);
  });

  it("operations that expired in the node's queue are not executed", () => {
    const { n1 } = servingAlone();
    const ops = [get("a"), put("a", 1)];
    n1.tell({ kind: "exec", job: 7, part: 0, epoch: 1, ops, places: [0, 1], deadlineAtMs: n1.clockMs, seenMs: 0 });
    assert.deepEqual([n1.outcome(7, 0), n1.outcome(7, 1), n1.trace], ["DEADLINE_EXCEEDED", "DEADLINE_EXCEEDED", []]);
  });
});
