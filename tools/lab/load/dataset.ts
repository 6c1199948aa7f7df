// The keys and documents of a generated table.

import { orderKeyOf, orderOf, orderTotalOf } from "./orders.js";

export type Doc = Readonly<Record<string, unknown>>;

export interface DatasetOptions {
  readonly rows: number;
  /** Realistic documents with random keys, or the size of one text field in rows with consecutive keys. */
  readonly documents: "orders" | number;
  readonly keyPrefix?: string;
}

export interface Dataset {
  keyOf(row: number): string;
  docOf(row: number, revision?: number): Doc;
  /** Whether a document that was read can belong to this row. */
  matches(row: number, doc: Doc): boolean;
}

const cachedKeys = 20_000;

export function textDocument(bytes: number): { readonly revision: number; readonly value: string } {
  return { revision: 0, value: "".padEnd(bytes, "abcdefghijklmnopqrstuvwxyz0123456789") };
}

export function datasetOf({ rows, documents, keyPrefix = "" }: DatasetOptions): Dataset {
  if (documents === "orders")
    return {
      keyOf: (row) => keyPrefix + orderKeyOf(row),
      docOf: orderOf,
      matches: (row, doc) => doc.total === orderTotalOf(row),
    };
  const keys = Array.from({ length: Math.min(rows, cachedKeys) }, (_, row) => keyPrefix + keyOf(row));
  const initial = textDocument(documents);
  return {
    keyOf: (row) => keys[row] ?? keyPrefix + keyOf(row),
    docOf: (_, revision = 0) => (revision === 0 ? initial : { ...initial, revision }),
    matches: (_, { value }) => typeof value === "string" && value.length === documents,
  };
}

/** Fixed-length keys that sort by index. */
export function keyOf(index: number): string {
  return `user${String(index).padStart(10, "0")}`;
}
