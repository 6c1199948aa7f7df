// The larger documents that writes returned, kept so that a retry gets the same reply.
// They are not logged twice: a request refers to its record's changes, from which every replica builds a results entry.
// That entry is stored in the key range of the request window, so splits, copies and digests include it, but under its
// own number, so that it can be deleted before the request ids.

import type { Bytes } from "../../base/kernel/bytes.js";
import { packTransient, unpack } from "../../base/kernel/msgpack.js";
import type { RowChange } from "./record.js";
import { type ChangeSpan, isInChanges, type RequestSet } from "./request-set.js";

/** Documents by the index of their change; null for a deletion. */
export type Results = ReadonlyMap<number, Bytes | null>;

/**
 * Maps an LSN to the number of its results entry, and back. The newest entry sorts first, so that a copy does not chase
 * entries that are written meanwhile; it gets those from the log.
 */
export function resultsNumber(lsn: number): number {
  return Number.MAX_SAFE_INTEGER - lsn;
}

export function isResultsNumber(number: number): boolean {
  return number > resultsNumber(number);
}

/** Undefined if no request refers to the changes. */
export function encodeResults({ writes, receipts }: RequestSet, changes: readonly RowChange[]): Bytes | undefined {
  if (!writes.some(isInChanges) && !receipts.some(isInChanges)) return undefined;
  const indexes = [...writes, ...receipts].filter(isInChanges).flatMap(indexesOf);
  return packTransient(indexes.map((index) => [index, changes[index]?.document ?? null]));
}

export function decodeResults(stored: Bytes | undefined): Results {
  const decoded = stored && unpack(stored);
  return new Map(decoded?.ok === true && Array.isArray(decoded.value) ? decoded.value : []);
}

/** Undefined if the results were evicted. */
export function documentsIn(results: Results, span: ChangeSpan): readonly (Bytes | null)[] | undefined {
  return results.has(span.first) ? indexesOf(span).map((index) => results.get(index) ?? null) : undefined;
}

function indexesOf({ first, count }: ChangeSpan): number[] {
  return Array.from({ length: count }, (_, at) => first + at);
}

/** The sizes of a fragment's results entries. */
export class ResultSizes {
  private readonly sizes = new Map<number, number>();
  private readonly lsns: number[] = [];
  private isSorted = true;
  private bytes = 0;

  add(lsn: number, bytes: number): void {
    if (this.sizes.has(lsn)) return;
    this.isSorted &&= lsn > (this.lsns.at(-1) ?? 0);
    this.lsns.push(lsn);
    this.sizes.set(lsn, bytes);
    this.bytes += bytes;
  }

  /** The LSN from which the entries take at most `maxBytes`. */
  oldestWithin(maxBytes: number): number | undefined {
    let bytes = this.bytes;
    for (const lsn of this.sorted()) {
      if (bytes <= maxBytes) return lsn;
      bytes -= this.sizes.get(lsn) ?? 0;
    }
    return undefined;
  }

  /** Returns the LSNs of the removed entries. */
  removeBefore(lsn: number): readonly number[] {
    const kept = this.sorted().findIndex((other) => other >= lsn);
    const removed = this.lsns.splice(0, kept < 0 ? this.lsns.length : kept);
    for (const one of removed) {
      this.bytes -= this.sizes.get(one) ?? 0;
      this.sizes.delete(one);
    }
    return removed;
  }

  private sorted(): readonly number[] {
    if (!this.isSorted) this.lsns.sort((a, b) => a - b);
    this.isSorted = true;
    return this.lsns;
  }
}
