// Chooses the order in which the rows of a file are written: those at its start that are already sorted are read again,
// and the others follow from a sort. A sorted file therefore needs no temporary space.

import { crc32 } from "node:zlib";
import type { CheckedRow } from "./row-check.js";
import type { RowSorter } from "./row-sorter.js";
import { compareRows } from "./sorted-runs.js";

export class WriteOrder {
  /** A checksum of all positions, which determine the order. Undefined while that is the order of the file. */
  fingerprint: number | undefined;
  private checksum = 0;
  /** The last row of the sorted start. */
  private last: CheckedRow | undefined;

  constructor(private readonly sorter: RowSorter) {}

  /** Call for all rows of the file, in order. */
  async add(rows: readonly CheckedRow[]): Promise<void> {
    const unsorted: CheckedRow[] = [];
    for (const row of rows) {
      this.checksum = crc32(row.position, this.checksum);
      if (this.fingerprint === undefined && compareRows(this.last ?? row, row) <= 0) this.last = row;
      else {
        unsorted.push(row);
        this.fingerprint = this.checksum;
      }
    }
    await this.sorter.add(unsorted);
  }

  /** `file` yields the same rows as were added. */
  async *rows(file: AsyncIterable<readonly CheckedRow[]>): AsyncGenerator<readonly CheckedRow[]> {
    const lastNumber = this.last?.number ?? 0;
    for await (const rows of file) {
      const start = rows.filter(({ number }) => number <= lastNumber);
      yield start;
      if (start.length < rows.length) break;
    }
    yield* this.sorter.sorted();
  }
}
