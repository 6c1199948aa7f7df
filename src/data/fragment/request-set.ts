// What one log record contributes to the request window: applied writes, receipts and transaction outcomes.
// A set from a record of release 0.2 keeps that format in the store, in copies and in merges, so stored bytes depend
// only on the log.

import { type Bytes, emptyBytes } from "../../base/kernel/bytes.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import { decodeMarks, encodeMarks, type LegacyMark, resultMarkBytes } from "../legacy/request-marks.js";
import type { TransactionId } from "../query/phase.js";

/** Consecutive changes of a record, from which the versions in a reply are derived. */
export interface ChangeSpan {
  readonly first: number;
  readonly count: number;
  /** The LSN of that record, once a merge has renumbered the window. Never set in a record. */
  readonly lsn?: number;
  /** The documents that were returned, so that a retry gets the same reply: see `encodeResult`. */
  readonly result?: Bytes;
}

export interface AppliedWrite extends ChangeSpan {
  readonly requestId: string;
  /** Distinguishes a retry from another request with the same id; see `request-digest.ts`. */
  readonly digest?: string;
}

/** The receipts of the batch `tag` for `count` rows, starting at rank `row`: see `receipts.ts`. */
export interface ReceiptRun extends ChangeSpan {
  readonly tag: string;
  readonly row: number;
}

/** All participants have the same outcome, so it stays valid across splits and merges. */
export interface TransactionOutcome {
  readonly id: TransactionId;
  readonly isCommitted: boolean;
}

/** The oldest LSNs whose request ids and results stay in the window. */
export interface Horizon {
  readonly idsLsn: number;
  readonly resultsLsn: number;
}

export interface RequestSet {
  readonly writes: readonly AppliedWrite[];
  readonly receipts: readonly ReceiptRun[];
  readonly outcomes: readonly TransactionOutcome[];
  /** The stored form of a set in the legacy format; undefined in the tagged format. */
  readonly legacyMarks: readonly LegacyMark[] | undefined;
  /** Set in records from cluster version 4, and never in the store. */
  readonly horizon?: Horizon;
}

export const noRequests: RequestSet = { writes: [], receipts: [], outcomes: [], legacyMarks: undefined };

/** Larger results are not cached. */
const maxResultBytes = 4096;
const resultBytesPerSlot = 256;

/** Encodes each step's document, or null where there is no row. Undefined if they are too large to cache. */
export function encodeResult(documents: readonly (Bytes | null)[]): Bytes | undefined {
  const bytes = pack(documents);
  return bytes.length > maxResultBytes ? undefined : bytes;
}

/** Like `encodeResult` for the documents of the span's own changes. If they are not small, it only refers to them. */
export function encodeOrReferToChanges(documents: readonly (Bytes | null)[]): Bytes {
  const bytes = documents.reduce((sum, document) => sum + 1 + (document?.length ?? 0), 0);
  return bytes > resultBytesPerSlot ? emptyBytes : pack(documents);
}

/** Whether the span's result is stored apart from it: see `window-results.ts`. */
export function isInChanges({ result }: ChangeSpan): boolean {
  return result?.length === 0;
}

export function decodeResult(result: Bytes | undefined): readonly (Bytes | null)[] | undefined {
  const decoded = result === undefined ? undefined : unpack(result);
  return decoded?.ok === true && Array.isArray(decoded.value) ? decoded.value : undefined;
}

/** The most that a write or receipt run adds to a record in either format, so that size limits are the same in both. */
export function requestBytes(idLength: number, result?: Bytes): number {
  return 11 + idLength + (result === undefined ? 0 : resultMarkBytes(idLength, result));
}

/** How much of `limits.requestWindow` the set uses before cluster version 4. Only an empty set has no slots. */
export function slotsOf({ writes, receipts, outcomes, legacyMarks }: RequestSet): number {
  if (legacyMarks !== undefined) return legacyMarks.length;
  const slots = spanSlots(writes) + spanSlots(receipts) + outcomes.length;
  return slots === 0 ? 0 : slots + 1;
}

function spanSlots(spans: readonly ChangeSpan[]): number {
  let slots = spans.length;
  for (const { result } of spans) if (result !== undefined) slots += Math.ceil(result.length / resultBytesPerSlot);
  return slots;
}

export function receiptKey({ tag, row }: Pick<ReceiptRun, "tag" | "row">): string {
  return `${tag}/${row}`;
}

/** Records the LSN from which versions derive, before a merge renumbers the set. */
export function withOriginalLsn(set: RequestSet, lsn: number): RequestSet {
  const pin = <T extends ChangeSpan>(span: T): T => ({ ...span, lsn: span.lsn ?? lsn });
  if (set.legacyMarks !== undefined) return decodeMarks(set.legacyMarks.map(pin));
  return { ...set, writes: set.writes.map(pin), receipts: set.receipts.map(pin) };
}

/** Returns a function that removes from a set what `known` already contains. */
export function duplicateFilter(known: readonly RequestSet[]): (set: RequestSet) => RequestSet {
  const writes = new Set(known.flatMap((set) => set.writes.map(({ requestId }) => requestId)));
  const receipts = new Set(known.flatMap((set) => set.receipts.map(receiptKey)));
  const outcomeKey = ({ id, isCommitted }: TransactionOutcome): string => `${id}/${isCommitted}`;
  const outcomes = new Set(known.flatMap((set) => set.outcomes.map(outcomeKey)));
  const marks = new Set(known.flatMap((set) => set.legacyMarks?.map(({ requestId }) => requestId) ?? []));
  return (set) => {
    if (set.legacyMarks !== undefined)
      return decodeMarks(set.legacyMarks.filter(({ requestId }) => !marks.has(requestId)));
    return {
      writes: set.writes.filter(({ requestId }) => !writes.has(requestId)),
      receipts: set.receipts.filter((run) => !receipts.has(receiptKey(run))),
      outcomes: set.outcomes.filter((outcome) => !outcomes.has(outcomeKey(outcome))),
      legacyMarks: undefined,
    };
  };
}

/** Concatenates request sets. If any has the legacy format, so does the result: only that conversion keeps digests. */
export function concatSets(sets: readonly RequestSet[]): RequestSet {
  if (sets.some(({ legacyMarks }) => legacyMarks !== undefined))
    return decodeMarks(sets.flatMap((set) => set.legacyMarks ?? encodeMarks(set)));
  return {
    writes: sets.flatMap(({ writes }) => writes),
    receipts: sets.flatMap(({ receipts }) => receipts),
    outcomes: sets.flatMap(({ outcomes }) => outcomes),
    legacyMarks: undefined,
  };
}
