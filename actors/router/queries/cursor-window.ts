// Tests whether a row lies between two cursors of a scan.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { contains } from "../../../src/data/fragment/range.js";
import { sortKeyOf } from "../../../src/data/indexes/sort-key.js";
import type { Target } from "../../../src/data/query/decode-parts.js";
import { comparePlaces } from "../../../src/data/query/order.js";
import { decodeScanBody, type ScanQuery } from "../../../src/data/query/range-check.js";
import type { Position } from "../../../src/data/table/table.js";
import { documentOf } from "../rows.js";

export type CursorWindow = (position: Position, document: Bytes) => boolean;

/** The window begins at the scan's own cursor. Without `until`, it ends with the scan's range. */
export function decodeCursorWindow(scan: Fields, until: string | undefined, target: Target): Result<CursorWindow> {
  const start = decodeScanBody(scan, target);
  if (!start.ok) return start;
  if (until === undefined) return ok((position, document) => isAhead(start.value, position, document));
  const end = decodeScanBody({ ...scan, cursor: until }, target);
  if (!end.ok) return end;
  return ok(
    (position, document) => isAhead(start.value, position, document) && !isAhead(end.value, position, document),
  );
}

/** Whether the scan has yet to pass the row. */
function isAhead(query: ScanQuery, position: Position, document: Bytes): boolean {
  const { order, reverse } = query;
  if (!contains(query, position)) return false;
  if (order?.after === undefined) return true;
  const sortKey = sortKeyOf(order, reverse, documentOf(document, undefined).doc);
  return comparePlaces({ sortKey, position }, order.after, reverse) > 0;
}
