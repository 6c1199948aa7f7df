// Validates and encodes a row on the client, using the store's own rules.

import { limits } from "../../src/base/config/limits.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { encodeDocument } from "../../src/data/query/document.js";
import { decodeRowKey, type KeyedTable, positionOf } from "../../src/data/table/key.js";
import type { KeyValue } from "../../src/data/table/table.js";
import { FaultError, type Key } from "../client/index.js";

/** A row as it comes from a file or a backup. */
export interface SourceRow {
  /** The row's number in the input, counted from 1 and excluding the header. */
  readonly number: number;
  readonly key: KeyValue;
  readonly doc: object;
  /** When the row expires. Null means never; if absent, the table's default TTL applies. */
  readonly expiresAt?: Date | null;
}

export interface CheckedRow {
  readonly number: number;
  readonly key: Key;
  /** The encoded document. */
  readonly doc: Uint8Array;
  /** The row's position in the table's key space. */
  readonly position: Uint8Array;
  readonly expiresAt?: Date | null;
}

export type RowCheck = (row: SourceRow) => CheckedRow;

/** Throws a `FaultError` that names the row. */
export function createRowCheck(table: KeyedTable & { readonly ttlMs?: number }, hash: Hash, file: string): RowCheck {
  return ({ number, key: given, doc, expiresAt }) => {
    const rowKey = decodeRowKey(table, given);
    if (!rowKey.ok) throw atRow(file, number, rowKey.fault);
    const position = positionOf(table, rowKey.value, hash);
    if (!position.ok) throw atRow(file, number, position.fault);
    const encoded = encodeDocument(doc);
    if (!encoded.ok) throw atRow(file, number, encoded.fault);
    if (expiresAt != null && !(expiresAt.getTime() >= 0 && expiresAt.getTime() <= limits.latestExpiryMs))
      throw atRow(file, number, fault("BAD_REQUEST", "expiresAt must be in the years 1970 to 9999"));
    const row = { number, key: given, doc: encoded.value, position: position.value };
    const isDefault = expiresAt === undefined || (expiresAt === null && table.ttlMs === undefined);
    return isDefault ? row : { ...row, expiresAt };
  };
}

export function atRow(file: string, number: number, why: Fault): FaultError {
  return new FaultError({ ...why, message: `${file}, row ${number}: ${why.message}` });
}
