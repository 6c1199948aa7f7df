// Claims in unique indexes across fragments: when rows conflict, and how writes change claims.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { valueKey } from "../../../../src/data/indexes/value-key.js";
import {
  type ClaimChange,
  claimChangesOf,
  claimChangesRequired,
  claimsOf,
  decodeClaimChanges,
  encodeClaimChanges,
  freeFor,
  requiredClaimChanges,
  sameClaimChanges,
  valueDocument,
} from "../../../../src/data/query/claims.js";
import { matches } from "../../../../src/data/query/filter.js";
import type { Document, Value } from "../../../../src/data/query/query.js";
import type { IndexDef } from "../../../../src/data/table/table.js";
import { must } from "../../../results.js";

const index = (...fields: string[][]): IndexDef => ({ id: 1, name: "by-mail", fields, unique: "table", values: "v" });
const byMail = index(["mail"]);
const position = Uint8Array.of(1, 2);
const scalar = fc.oneof(
  fc.string({ maxLength: 3 }),
  fc.constantFrom("", "a", "b", "null"),
  fc.integer({ min: -1, max: 1 }),
  fc.constantFrom(-0, 0.5),
  fc.boolean(),
  fc.constant(null),
  fc.constantFrom(new Date(0), new Date(1)),
  fc.uint8Array({ maxLength: 2 }),
);
const value = fc.oneof(scalar, fc.array(scalar, { maxLength: 3 }), fc.record({ x: scalar })) as fc.Arbitrary<Value>;
const keysOf = (document: Document, def = byMail): string[] =>
  must(claimsOf(def, document)).map((key) => Buffer.from(key).toString("hex"));

describe("claims", () => {
  it("conflict exactly when two rows share a non-null value, in a list or not", async () => {
    const hex = (keys: readonly Uint8Array[]): string[] => keys.map((key) => Buffer.from(key).toString("hex"));
    const valueKeys = (field: Value): Uint8Array[] =>
      (Array.isArray(field) ? field : [field]).flatMap((one) => (one === null ? [] : (valueKey(one) ?? [])));
    await fc.assert(
      fc.property(value, value, (one, other) => {
        const meet = (a: string[], b: string[]): boolean => a.some((key) => b.includes(key));
        const expected = meet(hex(valueKeys(one)), hex(valueKeys(other)));
        assert.equal(meet(keysOf({ mail: one }), keysOf({ mail: other })), expected);
      }),
    );
  });

  it("require every field, include each list member, and are rejected if too large for a key", () => {
    const both = index(["mail"], ["address", "city"]);
    assert.equal(keysOf({ mail: "a" }, both).length, 0);
    assert.equal(keysOf({ mail: ["a", "b", "a"], address: { city: "c" } }, both).length, 2);
    for (const mail of ["x".repeat(2000), Array.from({ length: 65 }, (_, n) => n)]) {
      const refused = claimsOf(byMail, { mail });
      assert.equal(refused.ok ? "" : refused.fault.code, "TOO_LARGE");
    }
  });

  it("change only if a write changes indexed fields", () => {
    const change = (before: Document | undefined, after: Document | undefined): readonly ClaimChange[] =>
      must(claimChangesOf([byMail], [{ position, before, after }]));
    assert.deepEqual(change({ mail: "a", n: 1 }, { mail: "a", n: 2 }), []);
    assert.deepEqual(change({ mail: ["a", "b"] }, { mail: ["b", "a"] }), []);
    const [moved] = change({ mail: ["a", "b"] }, { mail: ["b", "c"] });
    assert.deepEqual([moved?.released.length, moved?.claimed.length], [1, 1]);
    assert.deepEqual(
      [change(undefined, { mail: "a" })[0]?.claimed, change({ mail: "a" }, undefined)[0]?.released],
      [must(claimsOf(byMail, { mail: "a" })), must(claimsOf(byMail, { mail: "a" }))],
    );
  });

  it("round-trip through a fault, and compare regardless of order", () => {
    const row = (at: number, ...mails: string[]): ClaimChange => {
      const claimed = mails.flatMap((mail) => must(claimsOf(byMail, { mail })));
      return { position: Uint8Array.of(at), index: "by-mail", values: "v", claimed, released: [] };
    };
    const all = [row(1, "a", "b"), row(2, "c")];
    assert.ok(sameClaimChanges(requiredClaimChanges(claimChangesRequired(all)) ?? [], [row(2, "c"), row(1, "b", "a")]));
    assert.ok(!sameClaimChanges(all, [row(1, "a"), row(2, "c")]));
    for (const broken of [1, [1], [["a"]], [["?", "i", "v", [], []]]])
      assert.equal(decodeClaimChanges(broken), undefined);
    assert.equal(decodeClaimChanges(encodeClaimChanges(all))?.length, 2);
  });

  it("can be taken by their owner, or by any row if unowned", () => {
    const free = freeFor(position);
    assert.deepEqual(
      [{}, valueDocument(position), valueDocument(Uint8Array.of(9))].map((doc) => matches(free, doc)),
      [true, true, false],
    );
  });
});
