// Encodes transaction entries (locks and write intents): one per row read or written, stored directly after the row.
// Entries are stored as rows, so the log, copies, digests, splits, merges and copy-on-write include them. No split key
// or user key lies between a row and its entries, because no key continues with a zero byte.
// In place of a document, an entry has a tag byte and a msgpack array. Readers must skip it: see `isLiveRow`.

import { type Bytes, joinBytes, toHex } from "../../base/kernel/bytes.js";
import { pack, unpack } from "../../base/kernel/msgpack.js";
import { isLegacyLock, legacyLockHeader } from "../legacy/lock-entries.js";
import {
  decodeIdempotencyKey,
  decodeReceipts,
  decodeRowRef,
  decodeRowRefs,
  encodeIdempotencyKey,
  encodeReceipts,
  encodeRowRef,
  type IdempotencyKey,
  idBytes,
  type Receipt,
  type RowRef,
  type TransactionId,
} from "../query/phase.js";
import type { Position } from "../table/table.js";
import { expiryOf } from "./expiry.js";

/** The size of the suffix after the row's position: a zero byte and the transaction id. */
export const lockSuffixBytes = 1 + idBytes;

export type LockEntry =
  /** The row is locked until the outcome is known. */
  | {
      readonly state: "held";
      /** The row whose lock entry records the commit decision. */
      readonly home: RowRef;
      /** The write intent: the new document, null for a deletion, or undefined for a read lock. */
      readonly document: Bytes | null | undefined;
      /** The transaction's other rows. Stored only with its primary lock (`home`). */
      readonly others?: readonly RowRef[];
      /** The idempotency key. Stored with one written row of each table. */
      readonly once?: IdempotencyKey;
      readonly receipt?: Receipt;
      /** Stored with the primary lock: only the coordinator may propose a commit. */
      readonly needsDecision?: true;
    }
  /** The commit decision, which the primary lock keeps until all participants have learned it. */
  | { readonly state: "committed"; readonly home: RowRef; readonly others: readonly RowRef[] };

export function lockPosition(position: Position, id: TransactionId): Position {
  const bytes = new Uint8Array(lockSuffixBytes);
  for (let at = 0; at < idBytes; at++) bytes[at + 1] = Number.parseInt(id.slice(2 * at, 2 * at + 2), 16);
  return joinBytes(position, bytes);
}

/** The row that the entry at `position` belongs to, and the transaction. */
export function parseLockPosition(position: Position): { readonly row: Position; readonly id: TransactionId } {
  const end = position.length - lockSuffixBytes;
  return { row: position.subarray(0, end), id: toHex(position.subarray(end + 1)) };
}

/** The key range of a row's lock entries. */
export function lockRangeOfRow(position: Position): { readonly from: Position; readonly to: Position } {
  return { from: joinBytes(position, Uint8Array.of(0)), to: joinBytes(position, Uint8Array.of(1)) };
}

/** Msgpack never uses this byte, so no document begins with it. */
const lockTag = 0xc1;
const head = Uint8Array.of(lockTag);

/** Whether the stored value at `start` is a lock entry rather than a document. */
export function isLockEntry(stored: Bytes, start = 0): boolean {
  return stored[start] === lockTag || isLegacyLock(stored, start);
}

/** Whether the stored value at `start` is a document that has not expired at `timeMs`. */
export function isLiveRow(stored: Bytes, timeMs: number, start = 0): boolean {
  return !isLockEntry(stored, start) && expiryOf(stored, start) > timeMs;
}

function payloadStart(stored: Bytes, start: number): number {
  return start + (stored[start] === lockTag ? head : legacyLockHeader).length;
}

/** The state code comes first in the payload, so that it can be read without decoding. `read` is a shared lock. */
const codes = { held: 0, committed: 1, read: 2 } as const;
/** Encoded instead of a document for a read lock. */
const unchanged = 0;

export function encodeLockEntry(entry: LockEntry): Bytes {
  const home = encodeRowRef(entry.home);
  const others = entry.others?.map(encodeRowRef) ?? null;
  if (entry.state === "committed") return joinBytes(head, pack([codes.committed, home, others]));
  const { document, once, receipt, needsDecision } = entry;
  const code = document === undefined ? codes.read : codes.held;
  const row = document === undefined ? unchanged : document;
  const wire = [code, home, others, row, once === undefined ? null : encodeIdempotencyKey(once)];
  if (receipt !== undefined) wire.push(encodeReceipts({ ...receipt, rows: [receipt.row] }));
  else if (needsDecision) wire.push(null);
  if (needsDecision) wire.push(true);
  return joinBytes(head, pack(wire));
}

/** Reads the lock mode of the entry at `start` without decoding it. */
export function lockModeOf(stored: Bytes, start = 0): { readonly isHeld: boolean; readonly writes: boolean } {
  // Skip the msgpack array header.
  const code = stored[payloadStart(stored, start) + 1];
  return { isHeld: code !== codes.committed, writes: code === codes.held };
}

/** Returns undefined if the entry is corrupt. */
export function decodeLockEntry(stored: Bytes): LockEntry | undefined {
  const read = unpack(stored.subarray(payloadStart(stored, 0)));
  const wire = read.ok ? read.value : undefined;
  if (!Array.isArray(wire)) return undefined;
  const [code, givenHome, givenOthers, document, givenOnce, givenReceipt, needsDecision] = wire as unknown[];
  const home = decodeRowRef(givenHome);
  const others = givenOthers === null ? undefined : decodeRowRefs(givenOthers);
  if (home === undefined) return undefined;
  if (code === codes.committed) return { state: "committed", home, others: others ?? [] };
  if (document !== null && document !== unchanged && !(document instanceof Uint8Array)) return undefined;
  const once = decodeIdempotencyKey(givenOnce);
  const receipt = receiptIn(givenReceipt);
  return {
    state: "held",
    home,
    document: document === unchanged ? undefined : document,
    ...(others === undefined ? {} : { others }),
    ...(once === undefined ? {} : { once }),
    ...(receipt === undefined ? {} : { receipt }),
    ...(needsDecision === true && { needsDecision }),
  };
}

function receiptIn(given: unknown): Receipt | undefined {
  const receipts = decodeReceipts(given);
  if (receipts === undefined) return undefined;
  const { rows, ...batch } = receipts;
  return rows[0] === undefined ? undefined : { ...batch, row: rows[0] };
}
