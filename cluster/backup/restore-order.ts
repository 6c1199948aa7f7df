// Chooses the order in which the rows of a backup are written. A table is copied in key order, so those rows are passed
// on as they are read. Rows that changed later are in the order of time; they are sorted, and follow the others.
// The order depends only on the backup, so an interrupted restore can skip the rows that it has written.

import type { CheckedRow } from "../bulk/row-check.js";
import { compareRows, RowSorter } from "../bulk/row-sorter.js";

type Blocks = AsyncIterable<readonly CheckedRow[]>;

/** A smaller block may be in order by chance. */
const minSortedBlock = { rows: 16, bytes: 32 * 1024 };

/** No two rows may have the same key. */
export async function* inRestoreOrder(blocks: Blocks, signal: AbortSignal | undefined): Blocks {
  const sorter = new RowSorter(signal);
  try {
    for await (const block of blocks) {
      if (isSortedBlock(block)) yield block;
      else await sorter.add(block);
    }
    yield* sorter.sorted();
  } finally {
    await sorter.close();
  }
}

function isSortedBlock(rows: readonly CheckedRow[]): boolean {
  const isLarge =
    rows.length >= minSortedBlock.rows || rows.reduce((sum, { doc }) => sum + doc.length, 0) >= minSortedBlock.bytes;
  return isLarge && rows.every((row, at) => compareRows(rows[at - 1] ?? row, row) <= 0);
}
