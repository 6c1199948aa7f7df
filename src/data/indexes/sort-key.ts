// Computes the bytes by which `orderBy` sorts a row: one prefix-free part for each field, with all bits flipped if the
// field's direction is not the scan's. A value's index key is a prefix of its part, so the order is the same with and
// without an index.

import { type Bytes, emptyBytes, joinBytes } from "../../base/kernel/bytes.js";
import type { Budget } from "../query/budget.js";
import { comparedAs, foldSteps } from "../query/fold-case.js";
import { noFirstValue, sortKeyBytes } from "../query/order.js";
import { valueAt } from "../query/path.js";
import type { Document, Order, OrderField, Value } from "../query/query.js";
import { valueKey } from "./value-key.js";

export function sortKeyOf({ fields }: Order, descending: boolean, document: Document, budget?: Budget): Bytes {
  const maxBytes = Math.floor(sortKeyBytes / fields.length);
  const parts = fields.map((field, at) => {
    const value = valueAt(document, field.path);
    if (field.caseInsensitive && typeof value === "string") budget?.charge(foldSteps(value));
    const key = isSortable(value) ? valueKey(comparedAs(field, value), false, maxBytes) : undefined;
    if (key !== undefined) return directed(field, key);
    if (at > 0) return noLaterValue(descending);
    return fields.length === 1 ? emptyBytes : Uint8Array.of(noFirstValue);
  });
  return parts.length === 1 ? (parts[0] ?? emptyBytes) : joinBytes(...parts);
}

/** Converts between the key of a value and its part of a sort key, in either direction. */
export function directed({ isInverted }: Pick<OrderField, "isInverted">, key: Bytes): Bytes {
  return isInverted ? Uint8Array.from(key, (byte) => ~byte) : key;
}

/** The part for a field other than the first that has no sortable value. The scan reaches it after all values. */
export function noLaterValue(descending: boolean): Bytes {
  return Uint8Array.of(descending ? 0x01 : 0xfe);
}

/** False if the field is missing, null, a list or an object. */
export function isSortable(value: Value | undefined): value is Value {
  return typeof value === "object" ? value instanceof Date || value instanceof Uint8Array : value !== undefined;
}
