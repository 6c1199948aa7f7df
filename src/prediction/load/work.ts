// Prices operations in units of work. One unit is the CPU time of a get of a small row in a full batch, so the same
// request has the same price on every machine.
// - Costs that larger batches would save (messages, log appends, store commits) have no price. They affect capacity.
// - An operation costs `requestWork`, plus `examineWork` for the rows that it scans, plus `applyWork` on each replica.

import type { Op, OpResult } from "../../data/query/exec.js";
import { isWrite, loadKinds, opRequestBytes } from "./kinds.js";

/** Ratios of the process CPU time of saturated nodes. */
const prices = {
  get: 1,
  readKiB: 0.15,
  rangeRead: 8,
  examinedRow: 0.16,
  examinedKiB: 0.04,
  returnedRow: 0.28,
  write: 0.7,
  writtenRow: 0.5,
  writtenKiB: 2,
  transactionPhase: 15,
  appliedRow: 0.55,
  appliedKiB: 1.1,
  indexEntry: 1.3,
  diskRead: 2,
} as const;

const kib = 1024;
/** Rows assumed for a range read that has not run yet. */
const assumedRows = 100;

/** Work of decoding, validating and answering an operation. `bytes` is the size of the request and the reply. */
export function requestWork(op: Op, bytes: number, returnedRows: number): number {
  if (op.op === "get") return prices.get + (prices.readKiB * bytes) / kib;
  if (op.op !== "write") return prices.rangeRead + prices.returnedRow * returnedRows + (prices.readKiB * bytes) / kib;
  const phase = op.phase === undefined ? 0 : prices.transactionPhase;
  return prices.write + phase + prices.writtenRow * op.steps.length + (prices.writtenKiB * bytes) / kib;
}

export function returnedRows(result: OpResult): number {
  if (result.op === "scan") return result.rows.length;
  return result.op === "changes" ? result.changes.length : 0;
}

/** Work of reading and filtering rows. A row found through an index takes a lookup of its own. */
export function examineWork(rows: number, bytes: number, isIndexed = false): number {
  return (prices.examinedRow + (isIndexed ? prices.get / 2 : 0)) * rows + (prices.examinedKiB * bytes) / kib;
}

/** Work of applying a log record on one replica. Lock entries count as rows. */
export function applyWork(rows: number, bytes: number, indexEntries: number): number {
  return prices.appliedRow * rows + (prices.appliedKiB * bytes) / kib + prices.indexEntry * indexEntries;
}

/** Work of reads that miss the cache, in addition to that of their operations. */
export function diskReadWork(reads: number): number {
  return prices.diskRead * reads;
}

/** Work on the serving node for an operation on rows of 1 KiB. `kind` is an index into `loadKinds`. */
export function typicalWork(kind: number): number {
  if (isWrite(kind)) return prices.write + prices.writtenRow + prices.writtenKiB + applyWork(1, kib, 0);
  return loadKinds[kind] === "get" ? prices.get : prices.rangeRead;
}

/** Expected work on the serving node, judged from the request alone. */
export function estimatedWork(op: Op): number {
  switch (op.op) {
    case "get":
      return prices.get;
    case "write": {
      const bytes = opRequestBytes(op);
      return requestWork(op, bytes, 0) + applyWork(op.steps.length, bytes, 0);
    }
    case "scan": {
      const rows = Math.min(op.limit, assumedRows);
      return requestWork(op, 0, rows) + examineWork(op.filter === undefined ? rows : assumedRows, 0);
    }
    case "aggregate":
      return prices.rangeRead + examineWork(assumedRows, 0);
    case "changes":
      return prices.rangeRead;
  }
}
