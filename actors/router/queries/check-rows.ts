// Tests one page of rows without writing: against the table's schema, or as the dry run of a range update.
// The cursor carries the counts, so a step can be repeated and a check can be resumed at any time.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { executeStep } from "../../../src/data/fragment/step.js";
import { Budget } from "../../../src/data/query/budget.js";
import { brokenCursor } from "../../../src/data/query/cursor.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { readFields, shapes } from "../../../src/data/query/request.js";
import type { RangeUpdate } from "../../../src/data/query/update-range.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { type SchemaCheck, schemaCheckOf } from "../../../src/data/validation/table-schema.js";
import { withLatestTable } from "../latest-table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type ScannedRow, type Scanner, scanPage } from "../transactions/scan-page.js";
import { updateTuning } from "./tuning.js";

export const checkSchemaShape = shapes.scan.pick({ cursor: true, deadlineMs: true });

interface Check {
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly range: Fields;
  readonly limit: number;
  readonly cursor: string | undefined;
  test(row: ScannedRow, schema: SchemaCheck | undefined, budget: Budget): Fault | undefined;
  /** Further fields of the reply. */
  summary?(passed: number): Fields;
}

const cursorForm = /^check\.(\d{1,15})\.(\d{1,15})\.(.+)$/;

export function startSchemaCheck(
  scanner: Scanner,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { services } = scanner;
  const request = readFields(checkSchemaShape, body, "a checkSchema request");
  if (!request.ok) return services.tracker.reject(pending, request.fault);
  services.tracker.setDeadline(pending, request.value.deadlineMs, context);
  return withLatestTable(services, pending, table, (latest, later) => {
    if (latest.def.schema === undefined) return services.tracker.reject(pending, noSchema(latest.def));
    const paging = { limit: updateTuning.checkedRows, cursor: request.value.cursor ?? undefined };
    return checkPage(
      scanner,
      { pending, table: latest, range: {}, ...paging, test: ({ row }, schema) => schema?.check(row.doc) },
      later,
    );
  });
}

export function startDryRun(scanner: Scanner, pending: PendingRequest, table: Located, update: RangeUpdate): Effects {
  const { range, write, cursor } = update;
  return withLatestTable(scanner.services, pending, table, (latest, later) => {
    const time = { timeMs: later.wallMs, ttlMs: Number.POSITIVE_INFINITY };
    const test: Check["test"] = ({ position, row }, schema, budget) => {
      const rules = { ...time, check: schema?.check, budget };
      const before = encodeDocument(row.doc);
      const after = before.ok ? executeStep({ ...write, position }, { ...row, document: before.value }, rules) : before;
      return after.ok ? undefined : after.fault;
    };
    const limit = Math.min(update.limit, updateTuning.checkedRows);
    const summary = (updated: number): Fields => ({ updated });
    return checkPage(scanner, { pending, table: latest, range, limit, cursor, test, summary }, later);
  });
}

function checkPage(scanner: Scanner, check: Check, context: Context): Effects {
  const { pending, table, range, limit } = check;
  const { tracker } = scanner.services;
  const parts = check.cursor === undefined ? [] : cursorForm.exec(check.cursor);
  if (parts === null) return tracker.reject(pending, brokenCursor);
  const [, examinedBefore = 0, violatingBefore = 0, scanCursor = null] = parts;
  const body = { ...range, limit, cursor: scanCursor };
  return scanPage(scanner, { pending, table, body, isOnly: true, mayBeShort: true }, context, (page, later) => {
    if (!page.ok) return tracker.reject(pending, page.fault);
    const budget = new Budget();
    const schema = schemaCheckOf(table.def, budget);
    const violations: Fields[] = [];
    for (const [done, one] of page.value.rows.entries()) {
      // A cursor exists only for the end of a page, so a page that takes too long is read again with fewer rows.
      if (budget.shouldYield) return checkPage(scanner, { ...check, limit: done }, later);
      budget.beginRequest();
      schema?.beginRequest();
      const why = check.test(one, schema, budget);
      const field = why?.detail?.field;
      if (why) violations.push({ key: one.row.key, ...(field !== undefined && { field }), message: why.message });
    }
    const examined = Number(examinedBefore) + page.value.rows.length;
    const violating = Number(violatingBefore) + violations.length;
    const cursor = page.value.cursor === null ? null : `check.${examined}.${violating}.${page.value.cursor}`;
    return tracker.reply(pending, {
      ...check.summary?.(examined - violating),
      examined,
      violating,
      violations,
      cursor,
    });
  });
}

function noSchema({ name }: TableDef): Fault {
  return fault("NOT_POSSIBLE", `table ${name} has no schema; set one with alterTable (foreshard table alter)`);
}
