// The retry of a batch that release 0.2 may have run as a transaction, without receipts, never reports wrong versions.

import assert from "node:assert/strict";
import { sameBytes } from "../../../src/base/kernel/bytes.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const x = must(positionOf({ partitioning: "hash", key: { partition: "string" } }, ["x"], hash));
const document = must(encodeDocument({}));

/** Retries a batch on the rows x, x and y, for which the primary remembers the versions 10, 11 and 12. */
function retry(stored: { readonly x: number; readonly y: number }) {
  const world = new ScriptedWorld().begin();
  world.table({ name: "t", fragments: 1 });
  const ops = ["x", "x", "y"].map((key) => ({ op: "put", key, doc: {} }));
  const id = world.ask("foreshard.query.t.batch", { ops, requestId: "again" });
  world.serveAll((op): OpResult => {
    if (op.op !== "get") return { op: "write", versions: [10, 11, 12], isUnverified: true };
    return { op: "get", row: { version: sameBytes(op.position, x) ? stored.x : stored.y, document } };
  });
  return { world, id };
}

describe("the retry of a batch without receipts", () => {
  it("reports one version for each step if the rows show a direct write", () => {
    const { world, id } = retry({ x: 11, y: 12 });
    assert.deepEqual(world.body(id), { versions: [10, 11, 12] });
  });

  it("reports one version for each row if they show a transaction", () => {
    const { world, id } = retry({ x: 10, y: 11 });
    assert.deepEqual(world.body(id), { versions: [10, 10, 11] });
  });

  it("reports no versions once the rows show neither", () => {
    const { world, id } = retry({ x: 20, y: 11 });
    assert.equal(world.fault(id).code, "UNKNOWN_OUTCOME");
  });
});
