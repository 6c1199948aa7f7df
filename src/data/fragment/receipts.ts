// Receipts record which versions a transaction gave to the rows of a batch, so that the batch has the same reply
// whenever it is asked for. The rows are ranked in key order. Each run of consecutive ranks that one record writes is
// stored in the request window, so receipts follow splits, merges and moves, and expire with request ids.

import { type Bytes, byteText } from "../../base/kernel/bytes.js";
import { type Fault, fault } from "../../base/kernel/fault.js";
import type { Op, OpResult } from "../query/exec.js";
import type { Receipt, Receipts } from "../query/phase.js";
import { versionOf } from "./record.js";
import { digestOf, hashOf } from "./request-digest.js";
import type { ReceiptRun } from "./request-set.js";
import type { RequestLookup } from "./window.js";

type BatchRequest = Pick<Extract<Op, { readonly op: "write" }>, "requestId" | "steps" | "returnDoc">;

/** Derives a batch's tag and row ranks deterministically, so that every router and node gets the same for a retry. */
export function receiptsFor({ requestId, steps, returnDoc }: BatchRequest): Receipts {
  const names = steps.map(({ position }) => byteText(position));
  const ranks = new Map([...new Set(names)].sort().map((name, rank) => [name, rank]));
  const hashes = [hashOf(requestId, -1), hashOf(digestOf(requestId, steps), 0)];
  const tag = hashes.map((hash) => (hash >>> 0).toString(16).padStart(8, "0")).join("");
  return { tag, rows: names.flatMap((name) => ranks.get(name) ?? []), ...(returnDoc && { returnDoc }) };
}

/** Groups receipts into runs of consecutive ranks. `receipts` has an element for each change from index `first`. */
export function runsOf(receipts: readonly (Receipt | undefined)[], first: number): readonly ReceiptRun[] {
  const runs: { tag: string; row: number; first: number; count: number }[] = [];
  for (const [at, receipt] of receipts.entries()) {
    if (receipt === undefined) continue;
    const last = runs.at(-1);
    if (last !== undefined && receipts[at - 1]?.row === receipt.row - 1) last.count++;
    else runs.push({ tag: receipt.tag, row: receipt.row, first: first + at, count: 1 });
  }
  return runs;
}

interface WrittenRow {
  readonly version: number;
  readonly document: Bytes | null;
}

/** Looks up receipts of one batch, reading each run once. */
export function receiptReader(lookup: RequestLookup): (receipt: Receipt) => WrittenRow | undefined {
  const known = new Map<number, WrittenRow | undefined>();
  return ({ tag, row, returnDoc }) => {
    for (let start = row; start >= 0 && !known.has(start); start--) {
      known.set(start, undefined);
      const run = lookup.findReceipts(tag, start);
      if (run === undefined) continue;
      const cached = returnDoc && run.documents;
      for (let at = 0; at < run.count; at++)
        known.set(start + at, { version: versionOf(run.lsn, run.first + at), document: cached?.[at] ?? null });
      break;
    }
    return known.get(row);
  };
}

/** The versions of these rows; undefined if a receipt is missing. */
export function readReceipts({ rows, ...batch }: Receipts, lookup: RequestLookup): OpResult | undefined {
  const read = receiptReader(lookup);
  const found = rows.flatMap((row) => read({ ...batch, row }) ?? []);
  if (found.length < rows.length) return undefined;
  const result = { op: "write", versions: found.map(({ version }) => version) } as const;
  return batch.returnDoc ? { ...result, documents: found.map(({ document }) => document) } : result;
}

/** The receipt for each row of a prepare, by position. */
export function receiptsByRow(
  { rows, ...batch }: Receipts,
  steps: BatchRequest["steps"],
): ReadonlyMap<string, Receipt> {
  const receipts = new Map<string, Receipt>();
  for (const [at, { position }] of steps.entries()) {
    const row = rows[at];
    if (row !== undefined) receipts.set(byteText(position), { ...batch, row });
  }
  return receipts;
}

/** The reply to a retried batch that ran as a transaction; undefined if it was written directly. */
export function recallFromReceipts(request: BatchRequest, lookup: RequestLookup): OpResult | undefined {
  const receipts = receiptsFor(request);
  // The receipt of the first row is in the same record as the request id.
  if (readReceipts({ tag: receipts.tag, rows: receipts.rows.slice(0, 1) }, lookup) === undefined) return undefined;
  const result = readReceipts(receipts, lookup) ?? { op: "fault", fault: inReceipts };
  const cached = request.returnDoc && lookup.find(request.requestId)?.documents;
  // Before the cluster version is raised, documents are cached with the request id, in the order of their first steps.
  const ranks = [...new Set(receipts.rows)];
  if (result.op !== "write" || cached === undefined || cached.length < ranks.length) return result;
  return { ...result, documents: receipts.rows.map((rank) => cached[ranks.indexOf(rank)] ?? null) };
}

const inReceipts = fault(
  "UNKNOWN_OUTCOME",
  "the batch is committed, but some of its row versions are stored in other fragments",
  {
    receipts: true,
  },
);

export const noReceipt = fault(
  "UNAVAILABLE",
  "the row versions of this batch are not in the fragment's request window",
);

/** Whether the fault says that the batch is committed and the fragments of its rows know their versions. */
export function isInReceipts({ detail }: Fault): boolean {
  return detail?.receipts === true;
}
