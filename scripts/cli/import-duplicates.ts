// Finds rows of a file that would violate a unique index if the file were written from top to bottom.

import { atRow, type CheckedRow } from "../../cluster/bulk/row-check.js";
import { type IndexShape, uniqueValuesOf } from "../../cluster/bulk/unique-values.js";
import type { TableInfo } from "../../cluster/client/index.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import { fault } from "../../src/base/kernel/fault.js";

/** Limit on the values tracked. Duplicates among further values are detected by the cluster during the import. */
const maxValues = 1_000_000;

/** The returned function takes the rows in order, and throws `EXISTS` with the numbers of both rows. */
export function createDuplicateCheck(index: IndexShape, table: TableInfo, file: string): (row: CheckedRow) => void {
  const valuesOf = uniqueValuesOf(index, table.fragments);
  const rowByValue = new Map<string, number>();
  const valuesByKey = new Map<string, readonly string[]>();
  return (row) => {
    const found = valuesOf(row);
    if (!found.ok) throw atRow(file, row.number, found.fault);
    const key = byteText(row.position);
    for (const value of valuesByKey.get(key) ?? []) rowByValue.delete(value);
    valuesByKey.delete(key);
    const values = found.value.map((value) => byteText(value));
    const other = values.map((value) => rowByValue.get(value)).find((number) => number !== undefined);
    if (other !== undefined) {
      const why = `row ${other} has the same ${index.fields.join(", ")}, and index ${index.name} is unique; nothing was written`;
      throw atRow(file, row.number, fault("EXISTS", why, { index: index.name, row: row.number }));
    }
    if (values.length === 0 || rowByValue.size >= maxValues) return;
    valuesByKey.set(key, values);
    for (const value of values) rowByValue.set(value, row.number);
  };
}
