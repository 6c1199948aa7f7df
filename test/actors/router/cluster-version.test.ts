// What remains of the batches and null claims of release 0.2.

import assert from "node:assert/strict";
import { decodeExecReply, encodeExec } from "../../../src/api/protocol/exec-codec.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { valueDocument, valueKeySchema } from "../../../src/data/query/claims.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import { hash } from "./scripted-world.js";
import { SimulatedCluster } from "./simulated-cluster.js";

describe("writes to a table with a unique index", function () {
  this.timeout(120_000);
  let cluster: SimulatedCluster;
  const put = (key: string, n: number) => ({ op: "put", key, doc: { n } });

  beforeEach(() => {
    cluster = new SimulatedCluster();
    cluster.create("t", ["m"]);
    cluster.ok("t", "put", { key: "old", doc: { n: null } });
    cluster.ok("_cluster", "createIndex", { table: "t", name: "by-n", fields: ["n"], unique: true });
    cluster.pass(3000);
  });
  afterEach(() => cluster.world.close());

  /** Sends an operation to the fragment's primary, as a client library does. */
  function exec(fragment: number, op: Op): OpResult | undefined {
    const results: OpResult[] = [];
    const body = encodeExec({ timeLeftMs: 500, parts: [{ fragment, epoch: 0, ops: [op] }] });
    for (const { name } of cluster.world.seatsOf("node"))
      cluster.world.network.ask("u0", subjects.exec(name), body, 500, (outcome) => {
        if (outcome.kind === "answer") results.push(...must(decodeExecReply(outcome.body)).results.flat());
      });
    cluster.pass(500);
    return results.find((result) => result.op !== "fault" || result.fault.code === "NOT_POSSIBLE");
  }

  it("repeat the reply to a batch after a split has divided its rows", () => {
    const applied = { ops: [put("e", 1), put("a", 2), put("e", 3)], requestId: "applied", returnDoc: true };
    const reply = cluster.ok("t", "batch", applied);
    const stored = applied.ops.map(({ key }) => cluster.get("t", key));
    assert.deepEqual(
      reply.rows,
      stored.map((row) => ({ version: row?.version, doc: row?.doc })),
    );
    cluster.ok("_cluster", "split", { table: "t", fragment: cluster.fragments("t")[0], at: "d" });
    assert.deepEqual(cluster.ok("t", "batch", applied), reply);
  });

  it("ignore conflicts on the claim of null, and keep 0.2 clients from relying on it", () => {
    const position = must(positionOf({ partitioning: "hash", key: valueKeySchema }, [[["null"]]], hash));
    const getClaim: Op = { op: "get", position, read: { level: "strong" } };
    let claims = -1;
    cluster.loses = (phase, fragment) => {
      if (phase.kind === "prepare" && phase.others === undefined) claims = fragment;
      return false;
    };
    cluster.ok("t", "insert", { key: "b", doc: { n: 1 } });
    cluster.ok("t", "insert", { key: "a", doc: { n: null } });
    assert.equal((cluster.ok("t", "scan", { filter: { n: null } }).rows as unknown[]).length, 2);
    assert.equal(exec(claims, getClaim)?.op, "fault");
    const id = "1".repeat(28);
    const document = must(encodeDocument(valueDocument(position)));
    const condition = { op: "exists", field: ["absent"], value: true } as const;
    const steps = [{ act: "put", position, document, condition }] as const;
    const phase = { kind: "prepare", id, home: { table: "t", tableId: 1, position } } as const;
    const vote = exec(claims, { op: "write", requestId: id, steps, phase });
    assert.equal(vote?.op === "write" && vote.vote?.state, "held");
  });
});
