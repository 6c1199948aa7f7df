// Merges uncommitted rows into a page of a scan. The cursor is an ordinary one, so any scan can continue from it.

import { sortKeyOf } from "../../../src/indexes/sort-key.js";
import { afterBytes, byteText, emptyBytes } from "../../../src/kernel/bytes.js";
import { encodeOrderCursor, encodeScanCursor } from "../../../src/query/cursor.js";
import type { Target } from "../../../src/query/decode-parts.js";
import { matches } from "../../../src/query/filter.js";
import { comparePlaces } from "../../../src/query/order.js";
import { createProjection, project } from "../../../src/query/projection.js";
import type { Place } from "../../../src/query/query.js";
import type { ScanQuery } from "../../../src/query/range-check.js";
import { tenantTest } from "../../../src/query/tenant-filter.js";
import type { Position } from "../../../src/table/table.js";
import type { Row } from "../rows.js";
import type { ScannedPage, ScannedRow } from "./scan-page.js";

export interface Uncommitted {
  /** All rows of the scan's range that were written or deleted. */
  readonly positions: readonly Position[];
  /** Those that still exist. */
  readonly rows: readonly ScannedRow[];
}

export function mergePage(
  target: Target,
  query: ScanQuery,
  stored: ScannedPage,
  uncommitted: Uncommitted,
): { readonly rows: readonly Row[]; readonly cursor: string | null } {
  const { order, reverse, filter, limit, fields } = query;
  const placed = (one: ScannedRow): ScannedRow & Place => ({
    ...one,
    sortKey: order === undefined ? emptyBytes : sortKeyOf(order, one.row.doc),
  });
  const compare = (a: Place, b: Place): number => comparePlaces(a, b, reverse);
  const storedRows = stored.rows.map(placed);
  const end = stored.cursor === null ? undefined : storedRows.at(-1);
  const isOnPage = (row: Place): boolean =>
    (order?.after === undefined || compare(row, order.after) > 0) && (end === undefined || compare(row, end) <= 0);
  const isTenants = tenantTest(target.table, filter);
  const added = uncommitted.rows
    .filter(
      ({ position, row }) => isTenants?.(position) !== false && (filter === undefined || matches(filter, row.doc)),
    )
    .map(placed)
    .filter(isOnPage);
  const replaced = new Set(uncommitted.positions.map((position) => byteText(position)));
  const all = [...storedRows.filter(({ position }) => !replaced.has(byteText(position))), ...added].sort(compare);
  const last = all.length > limit ? all[limit - 1] : undefined;
  const projection = fields && createProjection(fields);
  return {
    rows: all.slice(0, limit).map(({ row }) => (projection ? { ...row, doc: project(projection, row.doc) } : row)),
    cursor: last === undefined ? stored.cursor : cursorAfter(target, query, last),
  };
}

function cursorAfter({ hash }: Target, { order, reverse, fingerprint }: ScanQuery, last: Place): string {
  if (order !== undefined) return encodeOrderCursor(fingerprint, last, hash);
  return encodeScanCursor(fingerprint, reverse ? last.position : afterBytes(last.position), hash);
}
