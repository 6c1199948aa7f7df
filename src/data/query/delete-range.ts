// Decodes one step of a range delete.
// JSON drops an undefined partition, so a request that selects the whole table must say so with `all`.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { type Fault, fail, fault, ok, type Result } from "../../base/kernel/fault.js";
import { type Fields, isFields } from "../../base/kernel/fields.js";
import { decodeDeleteMark, encodeDeleteMark } from "./cursor.js";
import type { Target } from "./decode-parts.js";
import type { DeleteMark } from "./delete-progress.js";
import { decodeScanBody } from "./range-check.js";
import { readFields, shapes } from "./request.js";
import { decodeRangeFilter } from "./tenant-filter.js";

const rangeMask = { partition: true, from: true, to: true, prefix: true, filter: true } as const;

export const deleteRangeShape = shapes.scan.pick({ ...rangeMask, cursor: true, deadlineMs: true }).extend({
  all: z.boolean({ error: "must be true or false" }).optional(),
  limit: shapes.scan.shape.limit.unwrap().default(limits.scanLimit),
});

export interface RangeDelete {
  readonly target: Target;
  readonly fingerprint: Bytes;
  /** The fields of the scan that finds the rows. */
  readonly range: Fields;
  /** The cursor of that scan; null at the beginning. */
  readonly scanCursor: string | null;
  /** The keys that earlier steps have finished. */
  readonly mark: DeleteMark | undefined;
  /** Maximum number of rows in this step. */
  readonly limit: number;
  readonly deadlineMs: number;
}

/** Keeps the cursor of an unfinished first page from being empty, and a scan's cursor from being accepted. */
const cursorPrefix = "delete.";

export function encodeDeleteCursor({ target, fingerprint, scanCursor, mark }: RangeDelete): string {
  const suffix = mark === undefined ? "" : `.${encodeDeleteMark(fingerprint, mark, target.hash)}`;
  return cursorPrefix + (scanCursor ?? "") + suffix;
}

/** Whether a range is limited to a partition, a tenant or an interval of keys. */
export function isRestricted({ partition, from, to, prefix, filter }: Fields): boolean {
  const isEmpty = (bound: unknown) => bound === undefined || (hasLength(bound) && bound.length === 0);
  const hasTenant = isFields(filter) && filter.$tenant !== undefined;
  return partition !== undefined || hasTenant || to !== undefined || !isEmpty(from) || !isEmpty(prefix);
}

function hasLength(value: unknown): value is { readonly length: number } {
  return typeof value === "string" || value instanceof Uint8Array || Array.isArray(value);
}

export function decodeDeleteRange(body: unknown, target: Target): Result<RangeDelete> {
  const asked = readFields(deleteRangeShape, body, "a deleteRange request");
  if (!asked.ok) return asked;
  const { all, cursor, limit, deadlineMs, ...range } = asked.value;
  const why = rangeFault("deleteRange", range, all);
  if (why !== undefined) return { ok: false, fault: why };
  if (typeof cursor === "string" && !cursor.startsWith(cursorPrefix))
    return fail("BAD_CURSOR", "this is not a cursor of deleteRange; start again without a cursor");
  const [scanPart, markPart] = cursor?.slice(cursorPrefix.length).split(".", 2) ?? [];
  const scanCursor = scanPart || null;
  const scan = decodeScanBody({ ...range, cursor: scanCursor }, target);
  if (!scan.ok) return scan;
  const { fingerprint } = scan.value;
  const mark = markPart === undefined ? ok(undefined) : decodeDeleteMark(fingerprint, markPart, target.hash);
  return mark.ok ? ok({ target, fingerprint, range, scanCursor, mark: mark.value, limit, deadlineMs }) : mark;
}

/** Rejects a range that may select more rows than the caller meant. */
export function rangeFault(op: "deleteRange" | "updateRange", range: Fields, all = false): Fault | undefined {
  const [unset] = Object.entries(range).find(([, value]) => value === undefined) ?? [];
  if (unset !== undefined) return fault("BAD_REQUEST", `${unset} of ${op} is undefined; give a value, or omit it`);
  // The scan is a read, and would accept an empty `$and`.
  const filter = decodeRangeFilter(range.filter ?? {});
  if (!filter.ok) return filter.fault;
  if (all || isRestricted(range)) return undefined;
  const remedy = `to ${op === "deleteRange" ? "delete" : "update"} across the whole table, add "all": true`;
  return fault("BAD_REQUEST", `${op} needs partition, from, to, prefix or a filter with $tenant; ${remedy}`);
}
