// How much a change adds to the stored rows, and the interface through which quotas check it.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Fault } from "../../base/kernel/fault.js";
import type { TransactionId } from "../query/phase.js";
import type { Position } from "../table/table.js";
import { rowValueBytes } from "./layout.js";
import type { RowChange } from "./record.js";

/** A change together with the document that it replaces. */
export interface Replacement {
  readonly before: Bytes | undefined;
  readonly change: RowChange;
}

/** Checks row changes against quotas and counts them. Lock entries are excluded. */
export interface QuotaCheck {
  /** Counts a write, or returns why it is rejected. */
  admit(requestId: string, rows: readonly Replacement[]): Fault | undefined;
  /** Reserves what a transaction will add if it commits. `wait`: call again in a later batch. */
  reserve(id: TransactionId, rows: readonly Replacement[]): Fault | "wait" | undefined;
  /** Drops the reservations of these rows, or all of the transaction's. */
  release(id: TransactionId, rows: readonly Position[] | "all"): void;
  /** Counts changes that cannot be rejected: commits, and deletions of expired rows. */
  count(rows: readonly Replacement[]): void;
}

export function growthOf({ before, change }: Replacement): { readonly rows: number; readonly bytes: number } {
  const { position, document } = change;
  return { rows: rowsIn(document) - rowsIn(before), bytes: bytesIn(position, document) - bytesIn(position, before) };
}

function rowsIn(document: Bytes | undefined): number {
  return document === undefined ? 0 : 1;
}

function bytesIn(position: Position, document: Bytes | undefined): number {
  return document === undefined ? 0 : position.length + rowValueBytes(document);
}
