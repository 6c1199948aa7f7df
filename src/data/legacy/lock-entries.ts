// Lock entries in version 0.2, which has no tag for them. They are stored as documents that expired at time 0.

import type { Bytes } from "../../base/kernel/bytes.js";
import { type KeyedTable, keyOfPosition } from "../table/key.js";
import type { Position } from "../table/table.js";

/** The start of a msgpack map of two fields: expiry time 0, and the payload under the empty name. */
export const legacyLockHeader: Bytes = Uint8Array.of(0x82, 0xa1, 0x00, 0xcb, 0, 0, 0, 0, 0, 0, 0, 0, 0xa0);
/** A zero byte and the transaction id follow the position of the locked row. */
const suffixBytes = 15;

export function isLegacyLock(stored: Bytes, start: number): boolean {
  for (let at = 0; at < legacyLockHeader.length; at++) if (stored[start + at] !== legacyLockHeader[at]) return false;
  return true;
}

/** Whether a change in an untagged record concerns a lock entry. A deleted one is recognised by its invalid key. */
export function isLegacyLockChange(table: KeyedTable, position: Position, document: Bytes | undefined): boolean {
  if (document !== undefined) return isLegacyLock(document, 0);
  return position[position.length - suffixBytes] === 0 && !keyOfPosition(table, position).ok;
}
