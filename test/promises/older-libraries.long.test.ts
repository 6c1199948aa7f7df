// What docs/develop/tables.md promises about the libraries of 0.1 and 0.2 on a table that is split inside a partition.
// Both send a write to the primary of its first row, and declare no changes of unique values for an index they cannot
// see. They reject a batch themselves once their view shows that it spans fragments.

import assert from "node:assert/strict";
import { decodeExecReply, encodeExec } from "../../src/api/protocol/exec-codec.js";
import { retryOf } from "../../src/base/kernel/fault.js";
import { subjects } from "../../src/base/names/subjects.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import { encodeDocument } from "../../src/data/query/document.js";
import type { OpResult } from "../../src/data/query/exec.js";
import type { WriteAct, WriteStep } from "../../src/data/query/query.js";
import { positionOf } from "../../src/data/table/key.js";
import { hash } from "../actors/router/scripted-world.js";
import { SimulatedCluster } from "../actors/router/simulated-cluster.js";
import { must } from "../results.js";
import { waitFor } from "../sim/run.js";

describe("the manual on large partitions and older libraries", () => {
  let cluster: SimulatedCluster;
  let requests = 0;
  const admin = (op: string, body: Record<string, unknown>) => cluster.ok("_cluster", op, body);
  const view = () => cluster.views()[0] ?? assert.fail();
  const docAt = (n: number): unknown => Object(cluster.ok("t", "get", { key: ["acme", n] }).row).doc;

  before(() => {
    cluster = new SimulatedCluster();
    const key = { partition: "string", sort: "number" };
    admin("createTable", { name: "t", key, fragments: 1, partitionSplits: true });
    cluster.ok("t", "put", { key: ["acme", 1], doc: { mail: "a" } });
    admin("split", { table: "t", fragment: cluster.fragments("t")[0], at: ["acme", 5] });
    admin("createIndex", { table: "t", name: "mail", fields: "mail", unique: "partition" });
    cluster.pass(3000);
    assert.equal(Object(admin("indexes", { table: "t" })).indexes[0].state, "ready");
  });
  after(() => cluster.world.close());

  function step(act: WriteAct, n: number, doc?: object): WriteStep {
    const position = must(positionOf(tableNamed(view(), "t") ?? assert.fail(), ["acme", n], hash));
    return { act, position, document: doc === undefined ? new Uint8Array(0) : must(encodeDocument(doc)) };
  }

  function writeToFirstFragment(...steps: WriteStep[]): OpResult {
    const { id, epoch, primary } = view().fragments.get(cluster.fragments("t")[0] ?? -1) ?? assert.fail();
    const ops = [{ op: "write", requestId: `r${++requests}`, steps }] as const;
    const body = encodeExec({ timeLeftMs: 500, parts: [{ fragment: id, epoch, ops }] });
    const results: OpResult[] = [];
    cluster.world.network.ask("u0", subjects.exec(primary), body, 500, (outcome) => {
      if (outcome.kind === "answer") results.push(...must(decodeExecReply(outcome.body)).results.flat());
    });
    waitFor(cluster.world, 1000, () => results.length > 0);
    return results[0] ?? assert.fail("no answer");
  }

  it("applies no part of a batch from a view that predates the split, and makes the library look again", () => {
    const result = writeToFirstFragment(step("put", 2, {}), step("put", 7, {}));
    assert.ok(result.op === "fault");
    assert.deepEqual([result.fault.code, retryOf(result.fault.code)], ["WRONG_FRAGMENT", "yes"]);
    assert.deepEqual([docAt(2), docAt(7)], [undefined, undefined]);
  });

  it("rejects a write that adds, changes or removes a unique value, and tells 0.2 what to claim", () => {
    const writes = [step("insert", 3, { mail: "b" }), step("put", 1, { mail: "b" }), step("delete", 1)];
    const told = writes.map((one) => {
      const result = writeToFirstFragment(one);
      assert.ok(result.op === "fault");
      const [[, index, values, claimed, released]] = Object(result.fault.detail).exchanges;
      assert.ok(tableNamed(view(), values) !== undefined);
      return [result.fault.code, index, claimed.length, released.length];
    });
    assert.deepEqual(told, [
      ["NOT_POSSIBLE", "mail", 1, 0],
      ["NOT_POSSIBLE", "mail", 1, 1],
      ["NOT_POSSIBLE", "mail", 0, 1],
    ]);
    assert.deepEqual([docAt(1), docAt(3)], [{ mail: "a" }, undefined]);
  });

  it("accepts a write that leaves the unique value alone", () => {
    assert.equal(writeToFirstFragment(step("put", 1, { mail: "a", n: 2 })).op, "write");
    assert.deepEqual(docAt(1), { mail: "a", n: 2 });
  });
});
