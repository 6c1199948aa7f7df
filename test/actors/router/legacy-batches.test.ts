// A batch that ran as a transaction without receipts, as from a 0.2 library, never reports wrong versions when retried.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { decodeExec, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import type { Op } from "../../../src/data/query/exec.js";
import { realCast } from "../../sim/actors.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const put = (key: string, n: number) => ({ op: "put", key, doc: { n } });

function withoutReceipts(op: Op): Op {
  if (op.op !== "write" || op.phase?.kind !== "prepare") return op;
  const { receipts: _, ...phase } = op.phase;
  return { ...op, phase };
}

function open(): SimulatedCluster {
  const cluster = new SimulatedCluster(realCast(hash));
  const { network } = cluster.world;
  const ask = network.ask.bind(network);
  network.ask = (from, subject, body, timeoutMs, settle) => {
    const exec = decodeExec(body);
    if (!exec.ok) return ask(from, subject, body, timeoutMs, settle);
    const parts = exec.value.parts.map((part) => ({ ...part, ops: part.ops.map(withoutReceipts) }));
    ask(from, subject, encodeExec({ ...exec.value, parts }), timeoutMs, settle);
  };
  cluster.create("t", ["m"]);
  cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
  cluster.pass(3000);
  return cluster;
}

describe("the retry of a batch without receipts", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  before(() => {
    cluster = open();
  });
  after(() => cluster.world.close());

  it("repeats its reply if it names a row twice, until the rows no longer confirm it", () => {
    const batch = { ops: [put("x", 1), put("x", 2), put("y", 3)], requestId: "twice", returnDoc: true };
    cluster.send("t", "batch", { ...batch, deadlineMs: 1000 })();
    const first = cluster.ok("t", "batch", batch);
    assert.deepEqual(
      first.versions,
      batch.ops.map(({ key }) => cluster.get("t", key)?.version),
    );
    assert.deepEqual(cluster.ok("t", "batch", batch), first);
    cluster.ok("t", "put", { key: "x", doc: { n: 2 } });
    assert.match(faultIn(cluster.send("t", "batch", batch)())?.message ?? "", /was applied.*read the rows/);
  });

  it("reports no versions if a split divided its commit, also after a merge", () => {
    const batch = { ops: [put("a", 4), put("e", 5)], requestId: "divided" };
    cluster.loses = ({ kind }) => kind === "end";
    const first = cluster.send("t", "batch", batch);
    cluster.pass(200);
    cluster.ok("_cluster", "split", { table: "t", fragment: cluster.fragments("t")[0], at: "d" });
    cluster.loses = () => false;
    const replies = [first(), cluster.send("t", "batch", batch)()];
    const [left, right] = cluster.fragments("t");
    cluster.ok("_cluster", "merge", { table: "t", left, right });
    replies.push(cluster.send("t", "batch", batch)());
    for (const reply of replies) assert.equal(faultIn(reply)?.code, "UNKNOWN_OUTCOME");
    assert.deepEqual(cluster.get("t", "e")?.doc, { n: 5 });
  });
});
