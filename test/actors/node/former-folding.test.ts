import assert from "node:assert/strict";
import { formerFoldingFault } from "../../../actors/node/exec.js";
import { tenantKeyChanged } from "../../../src/api/tenant/planned-key.js";
import { heldKeys } from "../../../src/data/query/claim-keys.js";
import type { IndexDef } from "../../../src/data/table/table.js";

const exact: IndexDef = { id: 1, name: "n", fields: [["n"]], unique: "table", values: "t--n", unicode: true };
const index: IndexDef = { ...exact, caseInsensitive: true };

function faultOf({ home = "t--n", def = index, request = {} }): unknown {
  const shards = new Map([[0, { table: { indexes: [def] } }]]);
  const ops = [{ op: "write", phase: { kind: "prepare", home: { table: home } } }];
  return formerFoldingFault({ shards } as never, { parts: [{ fragment: 0, ops }], ...request } as never);
}

describe("a library of release 0.3 whose view predates the upgrade", () => {
  it("must refresh it before releasing a case-insensitive claim, and only then", () => {
    assert.equal(faultOf({}), tenantKeyChanged);
    for (const other of [{ home: "t" }, { def: exact }, { request: { point: {} } }])
      assert.equal(faultOf(other), undefined);
  });

  it("finds the claim of a later row under its own spelling", () => {
    const spellings = ["ren\u00e9", "rene\u0301"].flatMap((n) => heldKeys(exact, { n }));
    assert.deepEqual(heldKeys(index, { n: "rene\u0301" }), spellings);
    assert.deepEqual(heldKeys(index, { n: "ren\u00e9" }), spellings.slice(0, 1));
  });
});
