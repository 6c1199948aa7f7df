// Computes the bytes by which `orderBy` sorts a row. A value's index key is a prefix of its sort key, so the order is
// the same with and without an index.

import { type Bytes, emptyBytes } from "../kernel/bytes.js";
import { comparedAs } from "../query/fold-case.js";
import { sortKeyBytes } from "../query/order.js";
import { valueAt } from "../query/path.js";
import type { Document, Order, Value } from "../query/query.js";
import { valueKey } from "./value-key.js";

/** Empty if the field is missing, null, a list or an object. */
export function sortKeyOf(order: Order, document: Document): Bytes {
  const value = valueAt(document, order.field);
  return (isSortable(value) ? valueKey(comparedAs(order, value), false, sortKeyBytes) : undefined) ?? emptyBytes;
}

export function isSortable(value: Value | undefined): value is Value {
  return typeof value === "object" ? value instanceof Date || value instanceof Uint8Array : value !== undefined;
}
