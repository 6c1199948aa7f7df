import assert from "node:assert/strict";
import type { Bytes } from "../../../../src/base/kernel/bytes.js";
import {
  hasOrphansKey,
  indexesRange,
  isRowKey,
  rowKey,
  rowRange,
  rowValue,
} from "../../../../src/data/fragment/layout.js";
import type { Store } from "../../../../src/data/fragment/store.js";
import { prepareIndexes } from "../../../../src/data/indexes/entries.js";
import { indexWrites } from "../../../../src/data/indexes/maintenance.js";
import { OrphanSlice, orphanWrites } from "../../../../src/data/indexes/orphans.js";
import { encodeDocument } from "../../../../src/data/query/document.js";
import { must } from "../../../results.js";
import { SimStore } from "../../../sim/store.js";

const prefix = 1;
const indexes = prepareIndexes([{ id: 1, name: "byN", fields: [["n"]] }]);
const at = (n: number): Bytes => Uint8Array.of(n >> 8, n);

class Table {
  readonly store = new SimStore("s");

  constructor() {
    this.fill(0, 1500, 1);
  }

  fill(from: number, to: number, factor: number): void {
    const rows = Array.from({ length: to - from }, (_, n) => ({
      key: rowKey(prefix, at(from + n)),
      value: rowValue(1, must(encodeDocument({ n: factor * (1 + (n % 7)) }))),
    }));
    this.store.commit([...rows, ...indexWrites(indexes, prefix, rows)], [], undefined);
  }

  clear(from: number, to?: number): void {
    const range = { from: at(from), to: to === undefined ? undefined : at(to) };
    this.store.commit(orphanWrites(this.store, prefix, [range]), [rowRange(prefix, range)], undefined);
  }

  sweep(): { entries: number; rowReads: number } {
    let rowReads = 0;
    const counted = (key: Bytes): Bytes => {
      if (isRowKey(key)) rowReads++;
      return key;
    };
    const store: Store = {
      get: (key) => this.store.get(counted(key)),
      range: (from, to, reverse) => this.store.range(counted(from), to, reverse),
    };
    const { from, to } = indexesRange(prefix);
    for (let cursor: Bytes | undefined = from; cursor !== undefined;) {
      const slice: OrphanSlice = new OrphanSlice(store, prefix, indexes, cursor);
      this.store.commit(slice.deletions(), [], undefined);
      cursor = slice.next;
    }
    return { entries: [...store.range(from, to, false)].length, rowReads };
  }
}

describe("the sweep for orphaned index entries", () => {
  it("seeks once per slice in each cleared range, and reads no row", () => {
    const table = new Table();
    table.clear(100, 600);
    table.clear(100, 200);
    table.clear(1400);
    assert.deepEqual(table.sweep(), { entries: 900, rowReads: 4 });
  });

  it("checks rows only in a range that was filled again", () => {
    const table = new Table();
    table.clear(100, 150);
    table.clear(150, 600);
    table.fill(100, 120, -1);
    assert.deepEqual(table.sweep(), { entries: 1020, rowReads: 4 + 70 });
  });

  it("checks only a few costly rows in a slice", () => {
    const table = new Table();
    table.clear(0, 100);
    const value = rowValue(1, must(encodeDocument({ n: Array.from({ length: 16_000 }, () => 0) })));
    const rows = Array.from({ length: 100 }, (_, n) => ({ key: rowKey(prefix, at(n)), value }));
    table.store.commit(rows, [], undefined);
    const { length } = new OrphanSlice(table.store, prefix, indexes, indexesRange(prefix).from).deletions();
    assert.ok(length > 0 && length <= 4, `${length} rows were checked`);
    assert.equal(table.sweep().entries, 1400);
  });

  it("checks all rows after an earlier release has set the flag", () => {
    const table = new Table();
    const flag = { key: hasOrphansKey(prefix), value: Uint8Array.of(1) };
    table.store.commit([flag], [rowRange(prefix, { from: at(0), to: at(10) })], undefined);
    table.clear(100, 200);
    assert.equal(table.sweep().entries, 1390);
  });
});
