// Replicas learn of a raised cluster version at different times. What they store must not depend on when.

import assert from "node:assert/strict";
import { digestTree } from "../../../src/data/fragment/digest.js";
import { decodeRecord } from "../../../src/data/fragment/record.js";
import type { Op } from "../../../src/data/query/exec.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { at, fragment, put, servingAlone } from "./replica-world.js";

function phaseOn(key: string, kind: "prepare" | "end"): Op {
  const op = put(key, 1);
  assert.ok(op.op === "write");
  const id = key.repeat(28);
  const home = { table: "t", tableId: 1, position: at(key) };
  return { ...op, phase: kind === "end" ? { kind, id, committed: true } : { kind, id, home, others: [] } };
}

describe("shard: raising the cluster version", () => {
  it("switches the log format and keeps replicas identical, with a transaction open", () => {
    const { log, n1, n2, n3 } = servingAlone();
    for (const node of [n1, n2]) node.assign(1, "n1", [], { clusterVersion: 2 });
    const write = put("x", 1);
    const versions = n1.outcome(n1.exec(write));
    n1.exec(phaseOn("a", "prepare"));
    n1.assign(1, "n1", [], { clusterVersion: 3 });
    for (const op of [put("x", 2), phaseOn("b", "prepare"), phaseOn("a", "end")]) n1.exec(op);
    assert.deepEqual(n1.outcome(n1.exec(write)), versions);
    const records = log.records.map(({ bytes }) => must(decodeRecord(bytes, testHash)));
    assert.deepEqual(
      records.filter(({ kind }) => kind === "data").map(({ requests }) => requests.legacyMarks !== undefined),
      [true, true, false, false, false],
    );
    n2.tail();
    n3.tail();
    const lsn = records.at(-1)?.lsn ?? 0;
    // biome-ignore lint/complexity/useLiteralKeys: the store is private
    const roots = [n1, n2, n3].map((node) => must(digestTree(node["store"], { fragment, lsn }, testHash)).root);
    assert.equal(new Set(roots).size, 1);
    assert.notEqual(n2.sees("a"), "no row");
    assert.equal(n2.sees("b"), "no row");
  });
});
