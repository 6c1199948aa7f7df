// The order of the rows of a scan with `orderBy`.
// - Rows sort by their sort key (`indexes/sort-key.ts`), then by position. A descending scan reverses both.
// - Rows without a value in the first field come last in either direction, because an index has no entry for them.

import { compareBytes, emptyBytes } from "../../base/kernel/bytes.js";
import { positionBytesLimit } from "../table/key.js";
import type { Place } from "./query.js";

/** The fields of an order share this many bytes equally, and longer values are truncated. It bounds the size of cursors. */
export const sortKeyBytes = 16 * 1024;

/** Begins the sort key of a row that lacks the first of several fields. With one field, that key is empty. */
export const noFirstValue = 0x02;

const lowest: Place = { sortKey: Uint8Array.of(0x00), position: emptyBytes };
const highest: Place = { sortKey: Uint8Array.of(0xff), position: emptyBytes };

/** Negative if `a` is returned first. */
export function comparePlaces(a: Place, b: Place, descending: boolean): number {
  if (hasValue(a) !== hasValue(b)) return hasValue(a) ? -1 : 1;
  const difference = compareBytes(a.sortKey, b.sortKey) || compareBytes(a.position, b.position);
  return descending ? -difference : difference;
}

/** Whether the first field has a sortable value. */
export function hasValue({ sortKey }: Place): boolean {
  return sortKey.length > 0 && sortKey[0] !== noFirstValue;
}

/** Whether the rows from this place on are ordered by their positions alone. */
export function isInKeyOrder({ sortKey }: Place): boolean {
  return sortKey.length === 0;
}

/** The place before all rows. */
export function startOfRows(descending: boolean): Place {
  return descending ? highest : lowest;
}

/** The place between the rows with a sortable value and those without. */
export function endOfValues(descending: boolean): Place {
  return descending ? lowest : highest;
}

export function encodePlace({ sortKey, position }: Place): unknown {
  return [sortKey, position];
}

/** Returns undefined for malformed input. */
export function decodePlace(given: unknown): Place | undefined {
  if (!Array.isArray(given) || given.length !== 2) return undefined;
  const [sortKey, position]: readonly unknown[] = given;
  if (!(sortKey instanceof Uint8Array) || !(position instanceof Uint8Array)) return undefined;
  return sortKey.length <= sortKeyBytes && position.length <= positionBytesLimit ? { sortKey, position } : undefined;
}
