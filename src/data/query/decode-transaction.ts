// Decodes a transaction: a list of operations on any tables, each validated as in a batch, and range conditions.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { quoted } from "../../base/kernel/quoted.js";
import type { TableDef } from "../table/table.js";
import { each } from "./decode-parts.js";
import { decodeTransactionStep } from "./decode-write.js";
import { isTransactionId, type TransactionId } from "./phase.js";
import type { WriteStep } from "./query.js";
import { checkRangeOp, decodeRangeCheck, type RangeCheck } from "./range-check.js";
import { once, readFields } from "./request.js";
import { isFields } from "./value.js";

const reservationRule = { error: "must be the reservation from the reply to a reserve request" };
export const reservationShape = z.string(reservationRule).refine(isTransactionId, reservationRule).optional();

export const transactionShape = z.strictObject({
  ops: z.unknown(),
  requestId: once.requestId,
  reservation: reservationShape,
  deadlineMs: once.deadlineMs,
});

export interface TableStep<T> {
  readonly table: T;
  readonly step: WriteStep;
}

export interface TableRange<T> {
  readonly table: T;
  readonly check: RangeCheck;
  /** Its index in the request's `ops`. */
  readonly opIndex: number;
}

export interface TransactionRequest<T> {
  readonly steps: readonly TableStep<T>[];
  /** The index of each step in the request's `ops`. */
  readonly opIndexes: readonly number[];
  readonly ranges: readonly TableRange<T>[];
  readonly reservation: TransactionId | undefined;
  readonly requestId: string | undefined;
  readonly deadlineMs: number;
}

/** The table names in a transaction request, ignoring malformed parts. */
export function tablesIn(body: unknown): readonly string[] {
  const ops = isFields(body) && Array.isArray(body.ops) ? (body.ops as readonly unknown[]) : [];
  const names = ops.slice(0, limits.batchOps).flatMap((op) => (isFields(op) ? [op.table] : []));
  return [...new Set(names.filter((name) => typeof name === "string"))];
}

/** The caller must first load the tables from `tablesIn`, so that `tableNamed` can resolve them. */
export function decodeTransaction<T extends { readonly def: TableDef }>(
  body: unknown,
  tableNamed: (name: string) => T | undefined,
  hash: Hash,
): Result<TransactionRequest<T>> {
  const asked = readFields(transactionShape, body, "a transaction");
  if (!asked.ok) return asked;
  const { ops, requestId, reservation, deadlineMs } = asked.value;
  if (!Array.isArray(ops) || ops.length === 0 || ops.length > limits.batchOps)
    return fail("BAD_REQUEST", `ops in a transaction must be an array of 1 to ${limits.batchOps} operations`);
  const decoded = each(ops as readonly unknown[], "ops", (given) => oneOp(given, tableNamed, hash));
  if (!decoded.ok) return decoded;
  const steps = decoded.value.filter((op) => "step" in op);
  const opIndexes = decoded.value.flatMap((op, opIndex) => ("step" in op ? opIndex : []));
  const ranges = decoded.value.flatMap((op, opIndex) => ("check" in op ? { ...op, opIndex } : []));
  if (steps.every(({ step }) => step.act === "check"))
    return fail(
      "BAD_REQUEST",
      "a transaction must write at least one row; for a consistent read of several rows, use a transaction function",
    );
  const bytes = steps.reduce((sum, { step }) => sum + step.position.length + step.document.length, 0);
  if (bytes <= limits.batchBytes) return ok({ steps, opIndexes, ranges, reservation, requestId, deadlineMs });
  const note = `the keys and documents of a transaction are limited to ${limits.batchBytes} bytes, but these take ${bytes}`;
  return fail("TOO_LARGE", note, { limit: limits.batchBytes });
}

function oneOp<T extends { readonly def: TableDef }>(
  given: unknown,
  tableNamed: (name: string) => T | undefined,
  hash: Hash,
): Result<TableStep<T> | Omit<TableRange<T>, "opIndex">> {
  const { table: name, ...op } = isFields(given) ? given : {};
  if (typeof name !== "string") return fail("BAD_REQUEST", 'each operation needs "table" and "op"');
  const table = tableNamed(name);
  if (table === undefined) return { ok: false, fault: fault("UNKNOWN_TABLE", `there is no table ${quoted(name)}`) };
  if (op.op === checkRangeOp) {
    const check = decodeRangeCheck(op, { table: table.def, hash });
    return check.ok ? ok({ table, check: check.value }) : check;
  }
  const step = decodeTransactionStep(op, { table: table.def, hash });
  return step.ok ? ok({ table, step: step.value }) : step;
}
