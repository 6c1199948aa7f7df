// Decodes stored rows and changes into the form that clients receive.

import { toHex } from "../../src/base/kernel/bytes.js";
import { expiryOf, withoutExpiry } from "../../src/data/fragment/expiry.js";
import { decodeDocument } from "../../src/data/query/document.js";
import type { Change } from "../../src/data/query/exec.js";
import { type Projection, project } from "../../src/data/query/projection.js";
import type { Document } from "../../src/data/query/query.js";
import { clientKey, keyOfPosition } from "../../src/data/table/key.js";
import type { KeyValue, Position, RowKey, TableDef } from "../../src/data/table/table.js";

/** `key` is a bare value where the table has no sort key, else `[partition, sort]`. */
export interface Row {
  readonly key: KeyValue | RowKey;
  readonly version: number;
  readonly doc: Document;
  /** Absent if the row does not expire. */
  readonly expiresAt?: Date;
}

export interface ChangeRow {
  readonly key: KeyValue | RowKey;
  readonly version: number;
  /** Null if the row was deleted. */
  readonly doc: Document | null;
  readonly expiresAt?: Date;
}

interface Stored {
  readonly version: number;
  readonly document: Uint8Array;
}

export function rowOf(table: TableDef, position: Position, row: Stored, projection: Projection | undefined): Row {
  const { doc, expiresAt } = documentOf(row.document, projection);
  const lasting = { key: keyOf(table, position), version: row.version, doc };
  return expiresAt === undefined ? lasting : { ...lasting, expiresAt };
}

export function changeOf(table: TableDef, change: Change): ChangeRow {
  const stored = change.document === undefined ? { doc: null } : documentOf(change.document, undefined);
  return { key: keyOf(table, change.position), version: change.version, ...stored };
}

/** Formats a key for error messages. */
export function keyText(table: TableDef, position: Position): string {
  const key = keyOfPosition(table, position);
  return key.ok ? JSON.stringify(key.value.length === 1 ? key.value[0] : key.value) : toHex(position);
}

function keyOf(table: TableDef, position: Position): KeyValue | RowKey {
  const key = keyOfPosition(table, position);
  // Keys are validated before they are stored, so a decoding failure is a bug.
  if (!key.ok) throw new Error(`cannot decode a stored key: ${key.fault.message}`);
  return clientKey(key.value);
}

/** Decodes a stored document and its expiry time. */
export function documentOf(
  stored: Uint8Array,
  projection: Projection | undefined,
): { readonly doc: Document; readonly expiresAt?: Date } {
  const expiresMs = expiryOf(stored);
  const document = decodeDocument(withoutExpiry(stored));
  const doc = projection === undefined ? document : project(projection, document);
  return expiresMs === Number.POSITIVE_INFINITY ? { doc } : { doc, expiresAt: new Date(expiresMs) };
}
