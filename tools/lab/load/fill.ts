// Loads a range table for a benchmark, using concurrent single-fragment batches.

import type { Key, Table } from "../../../cluster/client/index.js";
import { forEachOf } from "../live/loops.js";

const stepsPerBatch = 500;
const batchBytes = 256 * 1024;
const deadlineMs = 60_000;

export interface FillOptions<Doc extends object, RowKey extends Key = string> {
  readonly rows: number;
  readonly fragments: number;
  keyOf(index: number): RowKey;
  docOf(index: number): Doc;
  /** Approximate row size. */
  readonly rowBytes: number;
  /** Concurrent batches. Default: 16. */
  readonly writers?: number;
}

/** The first row index of each equally sized fragment, followed by the row count. */
function startsOf({ rows, fragments }: FillOptions<object, Key>): readonly number[] {
  return Array.from({ length: fragments + 1 }, (_, at) => Math.round((at * rows) / fragments));
}

export async function fill<Doc extends object>(table: Table<Doc>, filling: FillOptions<Doc, Key>): Promise<void> {
  const steps = Math.max(1, Math.min(stepsPerBatch, Math.floor(batchBytes / filling.rowBytes)));
  const starts = startsOf(filling);
  const batches = starts.slice(0, -1).flatMap((from, at) => {
    const to = starts[at + 1] ?? filling.rows;
    return Array.from({ length: Math.ceil((to - from) / steps) }, (_, n) => ({
      from: from + n * steps,
      to: Math.min(to, from + (n + 1) * steps),
    }));
  });
  // Interleave fragments, because each one appends only one record at a time.
  batches.sort((a, b) => (a.from % (filling.rows / filling.fragments)) - (b.from % (filling.rows / filling.fragments)));
  await forEachOf(batches.length, filling.writers ?? 16, async (at) => {
    const { from, to } = batches[at] ?? { from: 0, to: 0 };
    const ops = Array.from({ length: to - from }, (_, n) => ({
      op: "put" as const,
      key: filling.keyOf(from + n),
      doc: filling.docOf(from + n),
    }));
    await table.batch(ops, { deadlineMs });
  });
}
