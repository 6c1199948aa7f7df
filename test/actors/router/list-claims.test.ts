import assert from "node:assert/strict";
import { byteText } from "../../../src/base/kernel/bytes.js";
import { valueDocument, valueKeySchema } from "../../../src/data/query/claims.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { positionOf } from "../../../src/data/table/key.js";
import type { IndexDef } from "../../../src/data/table/table.js";
import { must } from "../../results.js";
import { serveFrom } from "./scripted-votes.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const index: IndexDef = {
  id: 1,
  name: "i",
  fields: [["team"], ["mail"]],
  unique: "table",
  values: "v",
  enforced: true,
};
const ada = must(positionOf({ partitioning: "hash", key: { partition: "string" } }, ["ada"], hash));
const claim = must(positionOf({ partitioning: "hash", key: valueKeySchema }, [["t", ["member", "x"]]], hash));
/** A row with a list, and the only claim that 0.2 stores for it. */
const rows = new Map([
  [byteText(ada), { version: 1, document: must(encodeDocument({ team: "t", mail: ["x"] })) }],
  [byteText(claim), { version: 1, document: must(encodeDocument(valueDocument(ada))) }],
]);

const serve = (op: Op): OpResult => serveFrom((position) => rows.get(byteText(position)), op);

describe("router: a list member that 0.2 entered into a unique index", () => {
  it("clashes with the same value in any other shape", () => {
    const world = new ScriptedWorld().begin();
    world.table({ name: "users" });
    world.table({ name: "v", key: valueKeySchema, valuesOf: "users" });
    world.append({ kind: "indexCreated", table: 1, index });
    const insert = (doc: object): number => {
      const id = world.ask("foreshard.query._cluster.transact", {
        ops: [{ table: "users", op: "insert", key: "zoe", doc }],
      });
      world.serveAll(serve);
      return id;
    };
    for (const team of ["t", ["t"]])
      for (const mail of ["x", ["x"]]) assert.match(world.fault(insert({ team, mail })).message, /row "ada" has it/);
    assert.deepEqual(world.body(insert({ team: "t", mail: "y" })), { committed: true });
  });
});
