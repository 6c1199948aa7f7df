// A batch that ran as a transaction without receipts, as on a 0.2 node, never reports wrong versions when retried.

import assert from "node:assert/strict";
import { faultIn } from "../../../actors/router/faults.js";
import { fault } from "../../../src/kernel/fault.js";
import { fieldsOf, isFields } from "../../../src/kernel/fields.js";
import { legacyIncarnation } from "../../../src/legacy/processes.js";
import { decodeExec, decodeExecReply, encodeExecReply } from "../../../src/protocol/exec-codec.js";
import type { Op, OpResult } from "../../../src/query/exec.js";
import { realCast } from "../../sim/actors.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

const put = (key: string, n: number) => ({ op: "put", key, doc: { n } });
const hasReceipts = (op: Op): boolean => op.op === "write" && op.phase !== undefined && "receipts" in op.phase;

function withoutFlag(result: OpResult): OpResult {
  if (result.op !== "write") return result;
  const { isUnverified: _, ...rest } = result;
  return rest;
}

/** The nodes reject receipts. With `isOld`, they also report release 0.2 and never flag a reply. */
function open(isOld: boolean): SimulatedCluster {
  const cast = realCast(hash);
  const cluster = new SimulatedCluster({
    ...cast,
    node: (role, shape) => cast.node({ ...role, incarnation: legacyIncarnation(role.incarnation) }, shape),
    leader(role, shape) {
      const leader = cast.leader(role, { ...shape, holdVersion: true });
      return {
        ...leader,
        step(message, context) {
          const fields = fieldsOf(message);
          if (!isOld || !isFields(fields.body)) return leader.step(message, context);
          const { protocolVersion: _, ...body } = fields.body;
          return leader.step({ ...fields, body } as typeof message, context);
        },
      };
    },
  });
  const { network, clock } = cluster.world;
  const ask = network.ask.bind(network);
  network.ask = (from, subject, body, timeoutMs, settle) => {
    const exec = decodeExec(body);
    if (exec.ok && exec.value.parts.some(({ ops }) => ops.some(hasReceipts)))
      return void clock.after(1, () => settle({ kind: "answer", body: { fault: fault("UNDECODABLE", "receipts") } }));
    ask(from, subject, body, timeoutMs, (outcome) => {
      const reply = isOld && exec.ok && outcome.kind === "answer" ? decodeExecReply(outcome.body) : undefined;
      if (reply?.ok !== true) return settle(outcome);
      const results = reply.value.results.map((part) => part.map(withoutFlag));
      settle({ kind: "answer", body: encodeExecReply({ ...reply.value, results }) });
    });
  };
  cluster.create("t", ["m"]);
  cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
  cluster.pass(3000);
  return cluster;
}

for (const isOld of [true, false])
  describe(`a batch without receipts that is retried on ${isOld ? "a 0.2" : "an upgraded"} node`, function () {
    this.timeout(120_000);
    let cluster: SimulatedCluster;
    before(() => {
      cluster = open(isOld);
    });
    after(() => cluster.world.close());

    it("repeats its reply if it names a row twice, until the rows no longer confirm it", () => {
      const batch = { ops: [put("x", 1), put("x", 2), put("y", 3)], requestId: "twice", returnDoc: true };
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
