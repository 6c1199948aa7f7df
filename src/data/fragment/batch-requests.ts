// Collects the request ids and results of the log record being built. Lookups search them as well as the request
// window, which holds those of earlier records.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { TransactionId } from "../query/phase.js";
import {
  type AppliedWrite,
  type ReceiptRun,
  type RequestSet,
  receiptKey,
  type TransactionOutcome,
} from "./request-set.js";
import type { Remembered, RequestLookup } from "./window.js";

type Documents = readonly (Bytes | null)[] | undefined;

export class BatchRequests implements RequestLookup {
  private readonly writes: AppliedWrite[] = [];
  private readonly receipts: ReceiptRun[] = [];
  private readonly outcomes: TransactionOutcome[] = [];
  private readonly writesById = new Map<string, Remembered & { readonly digest: string | undefined }>();
  private receiptsByKey: Map<string, Remembered> | undefined;

  constructor(
    private readonly window: RequestLookup,
    private readonly lsn: number,
  ) {}

  get hasOutcomes(): boolean {
    return this.outcomes.length > 0;
  }

  toSet(): RequestSet {
    return { writes: this.writes, receipts: this.receipts, outcomes: this.outcomes, legacyMarks: undefined };
  }

  /** A retry within this record gets `documents` even if they are too large to cache. */
  addWrite(write: AppliedWrite, documents: Documents): void {
    const { requestId, first, count, digest } = write;
    this.writes.push(write);
    this.writesById.set(requestId, { lsn: this.lsn, first, count, digest, documents });
  }

  addReceipts(run: ReceiptRun, documents: Documents): void {
    this.receipts.push(run);
    this.receiptsByKey ??= new Map();
    this.receiptsByKey.set(receiptKey(run), { lsn: this.lsn, first: run.first, count: run.count, documents });
  }

  addOutcome(outcome: TransactionOutcome): void {
    this.outcomes.push(outcome);
  }

  find(requestId: string): Remembered | undefined {
    return this.writesById.get(requestId) ?? this.window.find(requestId);
  }

  excludes(requestId: string, digest: string): boolean {
    const write = this.writesById.get(requestId);
    return write === undefined ? this.window.excludes(requestId, digest) : write.digest !== digest;
  }

  findReceipts(tag: string, row: number): Remembered | undefined {
    return this.receiptsByKey?.get(receiptKey({ tag, row })) ?? this.window.findReceipts(tag, row);
  }

  findOutcome(id: TransactionId): TransactionOutcome | undefined {
    return this.window.findOutcome(id) ?? this.outcomes.find((outcome) => outcome.id === id);
  }
}
