import assert from "node:assert/strict";
import type { TypedTable } from "../../../../cluster/client/index.js";
import { emptyBytes } from "../../../../src/base/kernel/bytes.js";
import { applyFieldChanges } from "../../../../src/data/query/apply-change.js";
import { decodeChange, encodeChange } from "../../../../src/data/query/change.js";
import { decodeFilter } from "../../../../src/data/query/filter.js";
import { parsePath, pathText } from "../../../../src/data/query/path.js";
import type { Document } from "../../../../src/data/query/query.js";
import { requirementOf } from "../../../../src/data/query/required-version.js";
import { must } from "../../../results.js";

function changed(doc: Document, given: object): unknown {
  const change = decodeChange(given);
  if (!change.ok) return change.fault.code;
  assert.deepEqual(decodeChange(encodeChange(change.value)), change);
  const before = structuredClone(doc);
  const after = applyFieldChanges(doc, change.value);
  assert.deepEqual(doc, before);
  return after.ok ? after.value : after.fault.code;
}

function featureOf(change: object, condition: object = {}): unknown {
  const step = { act: "change", position: emptyBytes, document: emptyBytes } as const;
  const steps = [{ ...step, change: must(decodeChange(change)), condition: must(decodeFilter(condition)) }];
  return requirementOf({ op: "write", requestId: "r", steps })?.[0];
}

describe("rename", () => {
  it("moves a value, replaces the target, and ignores a missing field", () => {
    assert.deepEqual(changed({ a: null, b: 2 }, { a: { rename: "b" } }), { b: null });
    assert.deepEqual(changed({ b: 2 }, { a: { rename: "b" } }), { b: 2 });
    assert.deepEqual(changed({ a: { x: 1, y: 2 } }, { "a.x": { rename: "b.c" }, "a.y": { add: 1 } }), {
      a: { y: 3 },
      b: { c: 1 },
    });
    assert.deepEqual(changed({ v: [{ a: 1 }, {}, 3] }, { v: { each: { a: { rename: "b" } } } }), {
      v: [{ b: 1 }, {}, 3],
    });
  });

  it("is refused if it is ambiguous or impossible", () => {
    for (const change of [
      ...[1, "", "a", "a.b", "b..c"].map((rename) => ({ a: { rename } })),
      { a: { rename: "b" }, b: { rename: "a" } },
      { a: { rename: "b" }, "b.c": { set: 1 } },
      { a: { each: { $: { rename: "b" } } } },
      { a: { each: { b: { rename: "$" } } } },
    ])
      assert.equal(changed({}, change), "BAD_REQUEST", JSON.stringify(change));
    assert.equal(changed({ a: 1, b: 2 }, { a: { rename: "b.c" } }), "NOT_POSSIBLE");
    assert.equal(changed({ a: [{ b: 1 }] }, { "a.b": { rename: "c" } }), "NOT_POSSIBLE");
  });

  it("and quoted names are sent only to clusters of version 5", () => {
    assert.equal(featureOf({ v: { each: { a: { rename: "b" } } } }), "renameChange");
    assert.equal(featureOf({ '."a.b"': { set: 1 } }), "exactPaths");
    assert.equal(featureOf({ v: { removeWhere: { '."a.b"': 1 } } }), "exactPaths");
    assert.equal(featureOf({}, { $not: { '."$a"': 1 } }), "exactPaths");
    assert.equal(featureOf({ $a: { set: 1 } }, { '."a".b': 1 }), undefined);
  });

  it("is checked in a typed table", () => {
    type Change = Parameters<TypedTable<{ old?: string; name: string; n: number }, string>["change"]>[1];
    const changes: Change[] = [
      { old: { rename: "name" } },
      // @ts-expect-error the target holds a number
      { old: { rename: "n" } },
      // @ts-expect-error the field is required
      { name: { rename: "old" } },
    ];
    assert.deepEqual(changed({ old: "a" }, changes[0] ?? {}), { name: "a" });
  });
});

describe("a path with quoted names", () => {
  it("names any field, and leaves the meaning of other paths", () => {
    for (const path of [["a.b", "c"], [""], ["a", ""], ['"', "."], ['"a"'], ["a\\", "b"], ["\\.\n"]])
      assert.deepEqual(parsePath(pathText(path)), { path });
    assert.deepEqual(parsePath('"a.b"'), { path: ['"a', 'b"'] });
    for (const text of [".a", '."a', '."a"b', '."a"..b', '."\\x"', '."__proto__"'])
      assert.ok("mistake" in parsePath(text), text);
  });
});
