import assert from "node:assert/strict";
import * as fc from "fast-check";
import { decodeAdminRequest } from "../../../../src/api/protocol/admin-codec.js";
import {
  bodyText,
  decodeBody,
  isAt,
  operationNames,
  operationOf,
  operations,
} from "../../../../src/api/protocol/operations.js";
import { must, refused } from "../../../results.js";

describe("declared operations", () => {
  it("list their fields and mark optional ones", () => {
    assert.equal(bodyText(operations.verify), "{table, fragment?, begin?}");
    assert.equal(bodyText(operations.ping), "{}");
  });

  it("are checked as declared, whatever the deadline", () => {
    assert.deepEqual(must(decodeBody("cancelMove", { move: 3, deadlineMs: 9 })), { move: 3 });
    assert.deepEqual(must(decodeBody("fragments", { skip: "all", colour: 1 })), { skip: 0 });
    refused(decodeBody("cancelMove", { move: 0 }), "BAD_REQUEST", /cancelMove takes \{move\}; move: /);
    refused(decodeBody("cancelMove", { move: 3, mover: 1 }), "BAD_REQUEST", /no field "mover"; it takes \{move\}/);
    refused(decodeBody("drain", { node: "a b" }), "BAD_NAME", /node: .*letter/);
    refused(decodeBody("drain", {}), "BAD_REQUEST", /drain takes \{node\}/);
  });

  it("never throw on a body, and reach the leader under their own name by default", async () => {
    const fields = fc.dictionary(fc.string(), fc.anything());
    await fc.assert(fc.property(fc.constantFrom(...operationNames), fields, (op, body) => void decodeBody(op, body)));
    const direct = operationNames.filter((op) => isAt("leaders", op) && !("asks" in operations[op]));
    assert.ok(direct.length > 0);
    const body = { node: "n1", name: "nightly", move: 4, table: "users", group: "acme", from: "nodes" };
    for (const kind of direct)
      assert.equal(must(decodeAdminRequest({ ...body, kind, revocations: [], by: "ops" })).kind, kind);
  });

  it("audit only fields that they accept", () => {
    for (const op of operationNames)
      for (const field of operationOf(op).audited ?? [])
        assert.ok(field in operations[op].body.shape, `${op}.${field}`);
  });
});
