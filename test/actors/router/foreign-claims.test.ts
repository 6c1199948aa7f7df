// While a unique index is being built, two rows can have the same value. Only one of them owns the index entry.

import assert from "node:assert/strict";
import { sameBytes } from "../../../src/base/kernel/bytes.js";
import { claimChangesOf, claimChangesRequired, valueDocument, valueKeySchema } from "../../../src/data/query/claims.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { serveFrom } from "./scripted-votes.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const index: IndexDef = { id: 1, name: "i", fields: [["mail"]], unique: "table", values: "v" };
const at = (key: string): Position =>
  must(positionOf({ partitioning: "hash", key: { partition: "string" } }, [key], hash));
const entryOfAda = { version: 1, document: must(encodeDocument(valueDocument(at("ada")))) };
const released = must(claimChangesOf([index], [{ position: at("zoe"), before: { mail: "x" }, after: undefined }]));

/** Like a primary, accepts a change of unique values only in a prepare. */
function serve(op: Op): OpResult {
  if (op.op === "write" && op.phase === undefined) return { op: "fault", fault: claimChangesRequired(released) };
  return serveFrom((position) => (sameBytes(position, at("zoe")) ? undefined : entryOfAda), op);
}

describe("router: a row whose unique value is entered for another row", () => {
  it("can be deleted", () => {
    const world = new ScriptedWorld().begin();
    world.table({ name: "users" });
    world.table({ name: "v", key: valueKeySchema, valuesOf: "users" });
    world.append({ kind: "indexCreated", table: 1, index });
    const id = world.ask("foreshard.query._cluster.transact", { ops: [{ table: "users", op: "delete", key: "zoe" }] });
    world.serveAll(serve);
    assert.deepEqual(world.body(id), { committed: true });
  });
});
