// Field operators, which the primary evaluates.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { applyFieldChanges } from "../../../../src/data/query/apply-change.js";
import { decodeChange, encodeChange } from "../../../../src/data/query/change.js";
import type { Document } from "../../../../src/data/query/query.js";
import { faultOf, must } from "../../../results.js";

function changed(document: Document, change: unknown): Document {
  return must(applyFieldChanges(document, must(decodeChange(change))));
}

function refusal(document: Document, change: unknown): string {
  const decoded = decodeChange(change);
  return faultOf(decoded.ok ? applyFieldChanges(document, decoded.value) : decoded).code;
}

describe("change", () => {
  it("adds decimal amounts exactly", async () => {
    let account: Document = { balance: 0.3 };
    for (let n = 0; n < 3; n++) account = changed(account, { balance: { add: -0.1, min: 0 } });
    assert.deepEqual(account, { balance: 0 });
    assert.equal(refusal(account, { balance: { add: -1e-20, min: 0 } }), "CONFLICT");
    const digits = fc.integer({ min: -1e14, max: 1e14 });
    await fc.assert(
      fc.property(digits, digits, fc.integer({ min: 0, max: 30 }), (a, b, scale) => {
        const [n = 0, add, sum] = [a, b, a + b].map((units) => Number(`${units}e-${scale}`));
        assert.deepEqual(changed({ n }, { n: { add, min: sum, max: sum } }), { n: sum });
      }),
      { seed: 1 },
    );
  });

  it("applies each operator to existing and missing fields", () => {
    const cases: readonly (readonly [Document, object, Document])[] = [
      [{ left: 3 }, { left: { add: -1, min: 0 } }, { left: 2 }],
      [{ left: 1 }, { left: { add: -1, min: 0 } }, { left: 0 }],
      [{}, { visits: { add: 1 } }, { visits: 1 }],
      [{ a: { b: 1 } }, { "a.b": { add: 0.5 }, "a.c": { add: 2, max: 2 } }, { a: { b: 1.5, c: 2 } }],
      [{ best: 5 }, { best: { least: 3 }, worst: { greatest: 9 } }, { best: 3, worst: 9 }],
      [{ best: 5 }, { best: { greatest: 3 } }, { best: 5 }],
      [{ at: new Date(5) }, { at: { greatest: new Date(9) } }, { at: new Date(9) }],
      [{ tags: ["a"] }, { tags: { append: "b" } }, { tags: ["a", "b"] }],
      [{ tags: ["a"] }, { tags: { append: ["a", "b", "b"], distinct: true } }, { tags: ["a", "b"] }],
      [{ log: [1, 2, 3] }, { log: { append: [4, 5], last: 3 } }, { log: [3, 4, 5] }],
      [{}, { tags: { append: [["a"]] } }, { tags: [["a"]] }],
      [{ tags: ["a", "b", "a"] }, { tags: { remove: "a" } }, { tags: ["b"] }],
      [{}, { tags: { remove: "a" } }, {}],
      [{ a: 1 }, { a: { setIfAbsent: 2 }, b: { setIfAbsent: 2 } }, { a: 1, b: 2 }],
      [{ a: null }, { a: { setIfAbsent: 2 } }, { a: null }],
      [
        { a: 1, b: { c: 1, d: 2 } },
        { a: { set: { x: 1 } }, "b.c": { unset: true } },
        { a: { x: 1 }, b: { d: 2 } },
      ],
      [{ a: 1 }, { "b.c": { unset: true } }, { a: 1 }],
    ];
    for (const [before, change, after] of cases)
      assert.deepEqual(changed(before, change), after, JSON.stringify(change));
  });

  it("reports an out-of-bounds result as a conflict, with the current value", () => {
    const decoded = must(decodeChange({ left: { add: -2, min: 0 } }));
    const { code, detail } = faultOf(applyFieldChanges({ left: 1 }, decoded));
    assert.deepEqual([code, detail], ["CONFLICT", { field: "left", held: 1 }]);
    assert.equal(refusal({ n: 9 }, { n: { add: 2, max: 10 } }), "CONFLICT");
    assert.equal(refusal({ n: Number.MAX_SAFE_INTEGER }, { n: { add: 1 } }), "CONFLICT");
    assert.equal(refusal({ n: -Number.MAX_VALUE }, { n: { add: -Number.MAX_VALUE } }), "CONFLICT");
  });

  it("rejects a field of the wrong type", () => {
    assert.equal(refusal({ n: "7" }, { n: { add: 1 } }), "NOT_POSSIBLE");
    assert.equal(refusal({ n: null }, { n: { add: 1 } }), "NOT_POSSIBLE");
    assert.equal(refusal({ n: "7" }, { n: { append: 1 } }), "NOT_POSSIBLE");
    assert.equal(refusal({ n: "7" }, { n: { least: 1 } }), "NOT_POSSIBLE");
    assert.equal(refusal({ a: 1 }, { "a.b": { set: 1 } }), "NOT_POSSIBLE");
  });

  it("rejects malformed or ambiguous changes", () => {
    const wrong: readonly unknown[] = [
      null,
      { n: 1 },
      { n: {} },
      { n: { $inc: 1 } },
      { n: { add: 1, set: 2 } },
      { n: { add: "1" } },
      { n: { add: Number.NaN } },
      { n: { add: 1, min: 5, max: 4 } },
      { n: { set: 1, min: 5 } },
      { n: { append: 1, last: 0 } },
      { n: { unset: false } },
      { "n..m": { add: 1 } },
      { n: { set: {} }, "n.m": { add: 1 } },
    ];
    for (const change of wrong) assert.equal(faultOf(decodeChange(change)).code, "BAD_REQUEST", JSON.stringify(change));
  });

  it("round-trips through its encoding", async () => {
    const operand = fc.oneof(fc.integer(), fc.string({ unit: "grapheme" }), fc.boolean());
    const operation = fc.oneof(
      fc.record(
        { add: fc.integer(), min: fc.integer({ max: 0 }), max: fc.integer({ min: 0 }) },
        { requiredKeys: ["add"] },
      ),
      fc.record(
        { append: fc.array(operand), distinct: fc.constant(true), last: fc.integer({ min: 1 }) },
        { requiredKeys: ["append"] },
      ),
      fc.record({ remove: fc.array(operand) }),
      ...["set", "setIfAbsent", "least", "greatest"].map((op) => operand.map((value) => ({ [op]: value }))),
      fc.constant({ unset: true }),
    );
    await fc.assert(
      fc.property(fc.dictionary(fc.stringMatching(/^[a-z]{1,8}$/), operation, { noNullPrototype: true }), (change) => {
        const decoded = must(decodeChange(change));
        assert.deepEqual(must(decodeChange(encodeChange(decoded))), decoded);
      }),
    );
  });
});
