// The sorted runs in the temporary file of a `RowSorter`, and their merge. Any thread may read them.

import { readSync } from "node:fs";
import { crc32 } from "node:zlib";
import { type Bytes, byteText, compareBytes } from "../../src/base/kernel/bytes.js";
import { packMessage, unpackInPlace } from "../../src/base/kernel/msgpack.js";
import type { CheckedRow } from "./row-check.js";

export interface StoredBlock {
  readonly offset: number;
  readonly bytes: number;
  readonly crc: number;
  /** The positions of its first and last row, with one character per byte. */
  readonly first: string;
  readonly last: string;
}

export type Run = readonly StoredBlock[];

export interface SortedRuns {
  readonly fd: number;
  readonly runs: readonly Run[];
}

type Wire = [number: number, key: CheckedRow["key"], position: Bytes, doc: Bytes, expiresAt?: Date | null];

export function compareRows(a: CheckedRow, b: CheckedRow): number {
  return compareBytes(a.position, b.position) || a.number - b.number;
}

export function encodeBlock(rows: readonly CheckedRow[], offset: number): { content: Bytes; stored: StoredBlock } {
  const content = packMessage(
    rows.map(
      ({ number, key, position, doc, expiresAt }): Wire =>
        expiresAt === undefined ? [number, key, position, doc] : [number, key, position, doc, expiresAt],
    ),
  );
  const [first = "", last = ""] = [rows[0], rows.at(-1)].map((row) => row && byteText(row.position));
  return { content, stored: { offset, bytes: content.length, crc: crc32(content), first, last } };
}

function* rowsOf(fd: number, run: Run): Generator<CheckedRow> {
  for (const { offset, bytes, crc } of run) {
    const content = Buffer.allocUnsafe(bytes);
    readSync(fd, content, 0, bytes, offset);
    const block = crc32(content) === crc ? unpackInPlace(content) : undefined;
    if (block?.ok !== true) throw new Error("the temporary file of the sorted rows is damaged; run the command again");
    for (const [number, key, position, doc, expiresAt] of block.value as Wire[])
      yield expiresAt === undefined ? { number, key, doc, position } : { number, key, doc, position, expiresAt };
  }
}

/** The next row of one run. */
interface Head {
  readonly rest: Iterator<CheckedRow>;
  row: CheckedRow;
}

export function* mergeRuns({ fd, runs }: SortedRuns): Generator<CheckedRow> {
  /** In descending order. */
  const heads: Head[] = [];
  function advance(rest: Iterator<CheckedRow>): void {
    const { done, value: row } = rest.next();
    if (done) return;
    let low = 0;
    for (let high = heads.length; low < high;) {
      const middle = (low + high) >> 1;
      if (compareRows((heads[middle] as Head).row, row) > 0) low = middle + 1;
      else high = middle;
    }
    heads.splice(low, 0, { rest, row });
  }
  for (const run of runs) advance(rowsOf(fd, run));
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    yield head.row;
    advance(head.rest);
  }
}
