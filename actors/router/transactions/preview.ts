// The operation `preview`: reads a row or a page as it would be after some writes, without writing anything. This lets
// a transaction function read its own writes. The reply lists the stored rows that it depends on, for the commit to
// check: `read` has those that were read by key, and `scanned` those that the scan returned.

import * as z from "zod";
import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, byteText, emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault, ok, type Result } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { contains } from "../../../src/data/fragment/range.js";
import type { RowVersion } from "../../../src/data/fragment/rows-digest.js";
import { executeStep, type Stored, uncommittedVersion } from "../../../src/data/fragment/step.js";
import { sortKeyOf } from "../../../src/data/indexes/sort-key.js";
import { Budget } from "../../../src/data/query/budget.js";
import { encodeOrderCursor, encodeScanCursor } from "../../../src/data/query/cursor.js";
import type { Target } from "../../../src/data/query/decode-parts.js";
import { each, positionAt } from "../../../src/data/query/decode-parts.js";
import { decodeTransactionStep } from "../../../src/data/query/decode-write.js";
import { matches } from "../../../src/data/query/filter.js";
import { comparePlaces } from "../../../src/data/query/order.js";
import { createProjection, project } from "../../../src/data/query/projection.js";
import type { Place, WriteStep } from "../../../src/data/query/query.js";
import type { ScanQuery } from "../../../src/data/query/range-check.js";
import { decodeScanBody } from "../../../src/data/query/range-check.js";
import { readFields, shapes } from "../../../src/data/query/request.js";
import { tenantTest } from "../../../src/data/query/tenant-filter.js";
import type { Position } from "../../../src/data/table/table.js";
import { withLatestTable } from "../latest-table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Row } from "../rows.js";
import { rowOf } from "../rows.js";
import type { Transactions } from "./coordinator.js";
import { type Callback, mapConcurrently, readStored } from "./read-rows.js";
import { atRow, namedRow } from "./row-faults.js";
import type { ScannedPage } from "./scan-page.js";
import { ownScan, type ScannedRow, scanPage } from "./scan-page.js";

export const previewShape = z.strictObject({
  ...shapes.batch.pick({ ops: true, deadlineMs: true }).shape,
  key: shapes.get.shape.key,
  scan: z.unknown().optional(),
});

interface Preview {
  readonly transactions: Transactions;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly steps: readonly WriteStep[];
}

interface Written {
  /** The rows that exist after the writes. */
  readonly rows: readonly ScannedRow[];
  readonly read: readonly RowVersion[];
  /** Why a write would fail. It is not the request's own error, because it depends on `read`. */
  readonly error: Fault | undefined;
}

export function startPreview(
  transactions: Transactions,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { tracker, hash } = transactions.services;
  const target = { table: table.def, hash };
  const request = readFields(previewShape, body, "a preview request");
  if (!request.ok) return tracker.reject(pending, request.fault);
  const { ops, key, scan, deadlineMs } = request.value;
  if (key !== undefined && scan !== undefined)
    return tracker.reject(pending, fault("BAD_REQUEST", "a preview request takes either key or scan, not both"));
  const steps = each(ops, "ops", (op) => decodeTransactionStep(fieldsOf(op), target));
  if (!steps.ok) return tracker.reject(pending, steps.fault);
  tracker.setDeadline(pending, deadlineMs, context);
  const preview = { transactions, pending, table, steps: steps.value };
  if (!preview.steps.some(mayUseDefaultTtl)) return show(preview, key, scan, context);
  // The cached definition may predate an `alterTable`, and the commit will use the current default TTL.
  return withLatestTable(transactions.services, pending, table, (latest, later) =>
    show({ ...preview, table: latest }, key, scan, later),
  );
}

function mayUseDefaultTtl({ act, expiry }: WriteStep): boolean {
  return expiry === undefined && act !== "delete" && act !== "check";
}

function show(preview: Preview, key: unknown, scan: unknown, context: Context): Effects {
  const { transactions, pending, table } = preview;
  const { tracker, hash } = transactions.services;
  if (scan !== undefined) {
    const own = ownScan(pending, table, scan);
    return own.ok ? previewPage(preview, own.value, context) : tracker.reject(pending, own.fault);
  }
  const position = positionAt({ table: table.def, hash }, key);
  if (!position.ok) return tracker.reject(pending, position.fault);
  const reply = ({ rows, read, error }: Written): Effects =>
    tracker.reply(pending, error === undefined ? { read, row: rows[0]?.row ?? null } : { read, error });
  return applySteps(preview, [position.value], reply, context);
}

function previewPage(preview: Preview, scan: unknown, context: Context): Effects {
  const { transactions, pending, table, steps } = preview;
  const { tracker, hash } = transactions.services;
  const query = decodeScanBody(scan, { table: table.def, hash });
  if (!query.ok) return tracker.reject(pending, query.fault);
  const inRange = steps.filter(({ position }) => contains(query.value, position));
  const positions = [...new Map(inRange.map(({ position }) => [byteText(position), position])).values()];
  // Each write may remove a row from the page, and merging by a field needs that field.
  const limit = Math.min(limits.scanLimit, query.value.limit + positions.length);
  const body = { ...fieldsOf(scan), limit, ...(query.value.order && { fields: undefined }) };
  const onWritten = ({ rows, read, error }: Written, now: Context): Effects => {
    if (error !== undefined) return tracker.reply(pending, { read, error });
    return scanPage(transactions, { pending, table, body, isOnly: true }, now, (page) => {
      if (!page.ok) return tracker.reject(pending, page.fault);
      const scanned = page.value.rows.map(({ row: { key, version } }) => ({ key, version }));
      const merged = mergePage({ table: table.def, hash }, query.value, page.value, { positions, rows });
      return tracker.reply(pending, { ...merged, read, scanned, more: page.value.cursor !== null });
    });
  };
  return applySteps(preview, positions, onWritten, context);
}

function applySteps(preview: Preview, positions: readonly Position[], then: Callback<Written>, context: Context) {
  const { transactions, pending, table } = preview;
  const rows: ScannedRow[] = [];
  const read: RowVersion[] = [];
  const applyTo = (position: Position, done: Callback<Fault | undefined>, now: Context): Effects => {
    const steps = preview.steps.filter((step) => sameBytes(step.position, position));
    const lastReplacement = steps.findLastIndex(replacesRow);
    const finish = (stored: Stored, later: Context): Effects => {
      const after = evaluate(table, steps.slice(Math.max(0, lastReplacement)), stored, later);
      if (!after.ok) return done(atRow(table.def, position, after.fault), later);
      const { version, document } = after.value;
      if (document) rows.push({ position, row: rowOf(table.def, position, { version, document }, undefined) });
      return done(undefined, later);
    };
    if (lastReplacement >= 0) return finish(absent, now);
    const onStored = (stored: Stored = absent, later: Context): Effects => {
      read.push({ key: namedRow(table.def, position).detail.rowKey, version: stored.version });
      return finish(stored, later);
    };
    return readStored(transactions.services, pending, table, position, onStored, now);
  };
  const onAll: Callback<readonly (Fault | undefined)[]> = (errors, later) =>
    then({ rows, read, error: errors.find(Boolean) }, later);
  return mapConcurrently(positions, applyTo, onAll, context);
}

const absent: Stored = { version: 0, document: undefined };

/** Whether the step's result is independent of the row. */
function replacesRow({ act, ifVersion, condition }: WriteStep): boolean {
  return (act === "put" || act === "delete") && ifVersion === undefined && condition === undefined;
}

function evaluate({ def }: Located, steps: readonly WriteStep[], stored: Stored, { wallMs }: Context): Result<Stored> {
  // The primary has just returned the row, so it must not count as expired if this clock is ahead.
  const timeMs = Math.min(wallMs, stored.document === undefined ? wallMs : expiryOf(stored.document) - 1);
  const budget = new Budget();
  let row = stored;
  for (const step of steps) {
    const after = executeStep(step, row, { timeMs, ttlMs: def.ttlMs ?? Number.POSITIVE_INFINITY, budget });
    if (!after.ok) return after;
    if (step.act !== "check") row = { version: uncommittedVersion, document: after.value };
  }
  return ok(row);
}

interface Uncommitted {
  /** All rows of the scan's range that were written or deleted. */
  readonly positions: readonly Position[];
  /** Those that still exist. */
  readonly rows: readonly ScannedRow[];
}

/** Merges uncommitted rows into a page. The cursor is an ordinary one, so any scan can continue from it. */
function mergePage(
  target: Target,
  query: ScanQuery,
  stored: ScannedPage,
  uncommitted: Uncommitted,
): { readonly rows: readonly Row[]; readonly cursor: string | null } {
  const { order, reverse, filter, limit, fields } = query;
  const placed = (one: ScannedRow): ScannedRow & Place => ({
    ...one,
    sortKey: order === undefined ? emptyBytes : sortKeyOf(order, reverse, one.row.doc),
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
