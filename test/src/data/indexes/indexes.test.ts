// Compares index lookups with a full scan, for arbitrary documents, fields and filters.

import assert from "node:assert/strict";
import * as fc from "fast-check";
import { compareBytes, toHex } from "../../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";
import {
  documentStart,
  indexesRange,
  positionOfRowKey,
  rowKey,
  rowRange,
  rowValue,
} from "../../../../src/data/fragment/layout.js";
import type { Store, StoreEntry } from "../../../../src/data/fragment/store.js";
import { prepareIndexes } from "../../../../src/data/indexes/entries.js";
import { gatherSpans, nextPositions } from "../../../../src/data/indexes/lookup.js";
import { indexWrites } from "../../../../src/data/indexes/maintenance.js";
import { planLookups } from "../../../../src/data/indexes/plan.js";
import { endOfValueKey, partBytes, valueKey } from "../../../../src/data/indexes/value-key.js";
import { encodeDocument } from "../../../../src/data/query/document.js";
import { decodeFilter, matches } from "../../../../src/data/query/filter.js";
import type { Filter, Value } from "../../../../src/data/query/query.js";
import { compareValues, typeOfValue } from "../../../../src/data/query/value.js";
import type { IndexDef } from "../../../../src/data/table/table.js";
import { must } from "../../../results.js";
import { filters, smallDocuments } from "../query/values.js";

const shelf = 7;

/** A store in memory. */
class Shelf implements Store {
  private readonly entries = new Map<string, StoreEntry>();

  commit(writes: readonly StoreWrite[]): void {
    for (const { key, value } of writes)
      if (value === undefined) this.entries.delete(toHex(key));
      else this.entries.set(toHex(key), { key, value });
  }
  get(key: Uint8Array): Uint8Array | undefined {
    return this.entries.get(toHex(key))?.value;
  }
  range(from: Uint8Array, to: Uint8Array, reverse: boolean): StoreEntry[] {
    const found = [...this.entries.values()]
      .filter(({ key }) => compareBytes(from, key) <= 0 && compareBytes(key, to) < 0)
      .sort((a, b) => compareBytes(a.key, b.key));
    return reverse ? found.reverse() : found;
  }
}

const text = fc.oneof(
  fc.constantFrom(
    "",
    "a",
    "b",
    "ab",
    "a\0",
    "a\u0001",
    "a\u0001b",
    "\u{10000}",
    "\uffff",
    "x".repeat(partBytes),
    "x".repeat(partBytes + 9),
  ),
  fc.string({ unit: "binary", maxLength: 3 }),
);
const scalar: fc.Arbitrary<Value> = fc.oneof(
  fc.constantFrom<Value>(null, true, false, 0, 1, 2, -1, -0.5, 1e300),
  text,
  fc.integer({ min: -3, max: 3 }).map((at) => new Date(at)),
  fc.uint8Array({ maxLength: 3 }),
);
const common = fc.constantFrom<Value>(0, 1, "a", "ab", true, null, new Date(0), [1, "a"], ["ab"], { a: 1 });
const rows = fc.record({ a: common, b: common }, { requiredKeys: ["a"] });
/** Filters that often match: one condition, alone or combined with an arbitrary filter. */
const fitting = fc
  .record({
    op: fc.constantFrom("eq", "le", "ge", "contains"),
    field: fc.constantFrom(["a"], ["b"], ["a", "a"]),
    value: fc.constantFrom<Value>(0, 1, "a", "ab", true, null, new Date(0)),
  })
  .map((one): Filter => one as Filter);
const asked: fc.Arbitrary<Filter> = fc.oneof(
  fitting,
  fc.record({ op: fc.constant("or" as const), all: fc.array(fitting, { minLength: 1, maxLength: 3 }) }),
  fc.record({ op: fc.constant("and" as const), all: fc.tuple(fitting, filters) }),
);
const path = fc.constantFrom("a", "b", "a.a", "b.a");
const indexes: fc.Arbitrary<readonly IndexDef[]> = fc
  .array(fc.uniqueArray(path, { minLength: 1, maxLength: 3 }), { minLength: 1, maxLength: 3 })
  .map((all) => all.map((fields, at) => ({ id: at + 1, name: `i${at}`, fields: fields.map((one) => one.split(".")) })));

const rowsOf = (store: Shelf): StoreEntry[] => {
  const { from, to } = rowRange(shelf, { from: new Uint8Array(0), to: undefined });
  return store.range(from, to, false);
};

describe("index keys", () => {
  it("sort like the values of one type, and are prefix-free", async () => {
    await fc.assert(
      fc.property(scalar, scalar, (a, b) => {
        const [one, other] = [valueKey(a), valueKey(b)];
        assert.ok(one !== undefined && other !== undefined);
        const order = Math.sign(compareBytes(one, other));
        if (typeOfValue(a) === typeOfValue(b) && order !== 0) assert.equal(order, Math.sign(compareValues(a, b)));
        if (compareValues(a, b) === 0) assert.equal(order, 0);
        const shared = Math.min(one.length, other.length);
        if (order !== 0) assert.notEqual(compareBytes(one.subarray(0, shared), other.subarray(0, shared)), 0);
        assert.equal(endOfValueKey(Uint8Array.of(9, ...one, 0, 0xff), 1), 1 + one.length);
      }),
      { numRuns: 5000 },
    );
  });
});

describe("an index lookup", () => {
  it("finds every matching row in order, paged in both directions, while rows change", async () => {
    let planned = 0;
    let found = 0;
    const change = fc.tuple(
      fc.constantFrom(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10),
      fc.option(rows, { nil: undefined, freq: 9 }),
    );
    await fc.assert(
      fc.property(
        indexes,
        fc.array(change, { minLength: 12, maxLength: 30 }),
        asked,
        fc.boolean(),
        (defs, changes, filter, reverse) => {
          const store = new Shelf();
          const prepared = prepareIndexes(defs);
          for (let at = 0; at < changes.length; at += 3) {
            const writes = changes.slice(at, at + 3).map(([name, made], index): StoreWrite => {
              const key = rowKey(shelf, Uint8Array.of(name, name === 5 ? 0xff : 0));
              return { key, value: made === undefined ? undefined : rowValue(index, must(encodeDocument(made))) };
            });
            store.commit([...writes, ...indexWrites(prepared, shelf, writes, (key) => store.get(key))]);
          }
          const lookups = planLookups(filter, defs);
          if (lookups === undefined) return;
          planned++;
          const range = { from: Uint8Array.of(1), to: Uint8Array.of(10) };
          const fits = (position: Uint8Array): boolean => {
            const row = store.get(rowKey(shelf, position));
            return row !== undefined && matches(filter, prepared.extract.from(row, documentStart));
          };
          const gathered = gatherSpans(store, shelf, lookups, range);
          assert.ok(gathered !== undefined);
          const seen: string[] = [];
          let rest: { from: Uint8Array; to: Uint8Array } = range;
          for (let pages = 0; ; pages++) {
            assert.ok(pages < 50, "it does not come to an end");
            const page = nextPositions(store, shelf, lookups, gathered, rest, reverse, 2);
            seen.push(...page.positions.filter(fits).map(toHex));
            const last = page.positions.at(-1);
            if (page.isAll || last === undefined) break;
            rest = reverse ? { from: rest.from, to: last } : { from: Uint8Array.of(...last, 0), to: rest.to };
          }
          const wanted = rowsOf(store)
            .map(({ key }) => positionOfRowKey(key))
            .filter((position) => compareBytes(range.from, position) <= 0 && compareBytes(position, range.to) < 0)
            .filter(fits)
            .map(toHex);
          found += wanted.length;
          assert.deepEqual(seen, reverse ? wanted.reverse() : wanted);
        },
      ),
      { numRuns: 1000 },
    );
    assert.ok(
      planned > 300 && found > 100,
      `${planned} filters used an index and ${found} rows fitted: little was judged`,
    );
  });

  it("leaves no entry behind when the rows are gone", async () => {
    await fc.assert(
      fc.property(indexes, fc.array(smallDocuments, { maxLength: 9 }), (defs, documents) => {
        const store = new Shelf();
        const prepared = prepareIndexes(defs);
        const keys = documents.map((_, at) => rowKey(shelf, Uint8Array.of(at % 3)));
        for (const [at, made] of documents.entries()) {
          const writes = [{ key: keys[at] as Uint8Array, value: rowValue(1, must(encodeDocument(made))) }];
          store.commit([...writes, ...indexWrites(prepared, shelf, writes, (key) => store.get(key))]);
        }
        const gone = keys.map((key) => ({ key, value: undefined }));
        store.commit([...gone, ...indexWrites(prepared, shelf, gone, (key) => store.get(key))]);
        const { from, to } = indexesRange(shelf);
        assert.deepEqual(store.range(from, to, false), []);
      }),
    );
  });

  it("always includes a row whose lists would need too many entries", () => {
    const defs: IndexDef[] = [{ id: 1, name: "tags", fields: [["tags"]] }];
    const store = new Shelf();
    const tags = Array.from({ length: 500 }, (_, at) => at);
    const writes = [{ key: rowKey(shelf, Uint8Array.of(1)), value: rowValue(1, must(encodeDocument({ tags }))) }];
    const entries = indexWrites(prepareIndexes(defs), shelf, writes);
    assert.equal(entries.length, 1);
    store.commit([...writes, ...entries]);
    const lookups = planLookups(must(decodeFilter({ tags: { contains: 499 } })), defs);
    assert.ok(lookups !== undefined);
    const all = { from: new Uint8Array(0), to: undefined };
    assert.equal(nextPositions(store, shelf, lookups, [], all, false, 10).positions.length, 1);
  });
});
