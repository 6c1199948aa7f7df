// Decodes one step of a range update.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { type Fields, fieldsOf } from "../../base/kernel/fields.js";
import { pack } from "../../base/kernel/msgpack.js";
import { fromBase64Url, toBase64Url } from "./base64.js";
import type { Target } from "./decode-parts.js";
import { decodeTransactionStep } from "./decode-write.js";
import { deleteRangeShape, rangeFault } from "./delete-range.js";
import type { WriteStep } from "./query.js";
import { decodeScanBody } from "./range-check.js";
import { isRequestId, readFields, shapes } from "./request.js";

export const updateRangeShape = deleteRangeShape.extend({
  ...shapes.update.pick({ patch: true, ttlMs: true, expiresAt: true, requestId: true }).shape,
  change: shapes.change.shape.change,
  dryRun: z.boolean({ error: "must be true or false" }).optional(),
});

export interface RangeUpdate {
  /** The fields of the scan that finds the rows. */
  readonly range: Fields;
  /** The write to each row. Its condition is the filter. */
  readonly write: Omit<WriteStep, "position">;
  /** The approximate size of `write` in a message. */
  readonly writeBytes: number;
  /** Identifies the table, the range and the filter. */
  readonly fingerprint: string;
  readonly requestId: string | undefined;
  readonly cursor: string | undefined;
  readonly isDryRun: boolean;
  /** Maximum number of rows in this step. */
  readonly limit: number;
  readonly deadlineMs: number;
}

export function decodeUpdateRange(body: unknown, target: Target): Result<RangeUpdate> {
  const asked = readFields(updateRangeShape, body, "an updateRange request");
  if (!asked.ok) return asked;
  const { all, cursor, limit, deadlineMs, requestId, dryRun, patch, change, ttlMs, expiresAt, ...range } = asked.value;
  if ((patch === undefined) === (change === undefined))
    return fail("BAD_REQUEST", 'updateRange needs either patch or change, such as "change": {"price": {"add": 5}}');
  const why = rangeFault("updateRange", range, all);
  if (why !== undefined) return { ok: false, fault: why };
  const scan = decodeScanBody(range, target);
  if (!scan.ok) return scan;
  const { $tenant: _tenant, ...condition } = fieldsOf(range.filter);
  const action = patch === undefined ? { op: "change", change } : { op: "update", patch };
  const terms = { ...(Object.keys(condition).length > 0 && { if: condition }), ttlMs, expiresAt };
  const step = decodeTransactionStep({ ...action, ...terms, key: "any" }, withStringKey(target));
  if (!step.ok) return step;
  const { position: _position, ...write } = step.value;
  const writeBytes = write.document.length + pack([change ?? null, condition]).length;
  if (writeBytes > limits.batchBytes)
    return fail("TOO_LARGE", `the filter and change of updateRange are limited to ${limits.batchBytes} bytes`);
  const fingerprint = toBase64Url(scan.value.fingerprint.subarray(0, 8));
  const paging = { cursor: cursor ?? undefined, limit, deadlineMs };
  return ok({ range, write, writeBytes, fingerprint, requestId, isDryRun: dryRun === true, ...paging });
}

/** Lets a write be decoded without a key of the table. */
function withStringKey(target: Target): Target {
  return { ...target, table: { ...target.table, key: { partition: "string" } } };
}

const cursorPrefix = "update.";

/** The cluster stores the position of an update, so its cursor holds only its id. */
export function encodeUpdateCursor(id: string): string {
  return cursorPrefix + toBase64Url(new TextEncoder().encode(id));
}

export function decodeUpdateCursor(cursor: string): Result<string> {
  const bytes = cursor.startsWith(cursorPrefix) ? fromBase64Url(cursor.slice(cursorPrefix.length)) : undefined;
  const id = bytes && new TextDecoder().decode(bytes);
  return isRequestId(id) ? ok(id) : fail("BAD_CURSOR", "this is not a cursor of updateRange; pass it unchanged");
}
