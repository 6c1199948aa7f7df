// Tests the parsing of keys, documents, conditions and aggregates on the command line.

import assert from "node:assert/strict";
import {
  aggregateArgument,
  conditionArgument,
  documentArgument,
  filterOf,
  keyArgument,
} from "../../../scripts/cli/arguments.js";
import { UsageError } from "../../../scripts/cli/failure.js";
import { positive } from "../../../scripts/cli/session.js";
import { decodeFilter } from "../../../src/data/query/filter.js";

describe("command line: arguments", () => {
  it("parses keys as JSON if possible, otherwise as strings", () => {
    const cases: readonly (readonly [string, unknown])[] = [
      ["ann", "ann"],
      ["42", 42],
      ['"42"', "42"],
      ['["a", 1]', ["a", 1]],
      ["true", "true"],
      ["null", "null"],
      ["[broken", "[broken"],
      ['{"$date": "2026-01-01T00:00:00Z"}', new Date("2026-01-01T00:00:00Z")],
    ];
    for (const [text, key] of cases) assert.deepEqual(keyArgument(text), key, text);
    assert.throws(() => keyArgument('{"$date": "soon"}'), UsageError);
  });

  it("parses integers with decimal and binary suffixes", () => {
    const read = positive("--max-bytes");
    assert.deepEqual(["500", "10k", "64MiB", "1.5 GB"].map(read), [500, 10_000, 67_108_864, 1_500_000_000]);
    for (const text of ["0", "-1", "1.5", "ten", ""]) assert.throws(() => read(text), UsageError, text);
  });

  it("parses conditions into valid filters", () => {
    const cases: readonly (readonly [string, unknown])[] = [
      ["age >= 18", { age: { ge: 18 } }],
      ["city=Oslo", { city: { eq: "Oslo" } }],
      ["a.b != true", { "a.b": { ne: true } }],
      ["name ^= 1", { name: { prefix: "1" } }],
      ['name ^= "A b"', { name: { prefix: "A b" } }],
      ["city = 'New York'", { city: { eq: "New York" } }],
      ["age => 18", { age: { ge: 18 } }],
      ["age <> 18", { age: { ne: 18 } }],
      ["paid = TRUE", { $or: [{ paid: { eq: "TRUE" } }, { paid: { eq: true } }] }],
      ["at != 2026-03-01", { $and: [{ at: { ne: "2026-03-01" } }, { at: { ne: new Date("2026-03-01") } }] }],
      ["tags ~= new", { tags: { contains: "new" } }],
    ];
    for (const [text, filter] of cases) {
      assert.deepEqual(conditionArgument(text), filter, text);
      assert.ok(decodeFilter(filter).ok, text);
    }
    const both = filterOf(["a>1", "b<2"], '{"c": 3}');
    assert.deepEqual(both, { $and: [{ a: { gt: 1 } }, { b: { lt: 2 } }, { c: 3 }] });
    assert.ok(decodeFilter(both).ok);
    assert.throws(() => conditionArgument("nonsense"), UsageError);
    assert.throws(() => conditionArgument("price >= 10 and paid = true"), /repeat --where/);
    assert.throws(() => conditionArgument("price >= 19,5"), /use 19\.5, or "19,5" in double quotes/);
  });

  it("preserves large integers, so that the store can reject them", () => {
    assert.equal(keyArgument("9007199254740993"), 9007199254740993n);
    assert.deepEqual(documentArgument('{"a": [9007199254740993]}', "it"), { a: [9007199254740993n] });
    const filter = decodeFilter(conditionArgument("id = 9007199254740993"));
    assert.ok(!filter.ok && /store it as a string/.test(filter.fault.message));
  });

  it("parses aggregates and documents, and rejects invalid ones", () => {
    assert.deepEqual(aggregateArgument("count"), { fn: "count" });
    assert.deepEqual(aggregateArgument("avg:amount:mean"), { fn: "avg", field: "amount", as: "mean" });
    assert.deepEqual(aggregateArgument("SUM(amount)"), { fn: "sum", field: "amount" });
    assert.deepEqual(aggregateArgument("count(*)"), { fn: "count" });
    for (const wrong of ["sum", "median:x", "sum:a:b:c"]) assert.throws(() => aggregateArgument(wrong), UsageError);
    for (const wrong of ["[1]", "7", "{", "null"]) assert.throws(() => documentArgument(wrong, "it"), UsageError);
    assert.throws(() => documentArgument('{"a": 1,}', "it"), /line 1, column 9: trailing comma/);
  });
});
