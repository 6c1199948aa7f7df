// Decodes `checkRange`, the condition of a transaction that a scan still returns certain rows at certain versions.

import * as z from "zod";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Fields } from "../../base/kernel/fields.js";
import type { Position } from "../table/table.js";
import { decodeQuery } from "./decode.js";
import { each, positionAt, type Target } from "./decode-parts.js";
import type { Query } from "./query.js";
import { readFields, shapes } from "./request.js";
import type { FilteredRange } from "./reservation-phase.js";

export const checkRangeOp = "checkRange";

/** The fields of a scan that select rows, and those that also order them. */
export const rangeShape = shapes.scan.pick({ partition: true, from: true, to: true, prefix: true, filter: true });
export const orderedRangeShape = rangeShape.extend(shapes.scan.pick({ reverse: true, orderBy: true }).shape);

const rowsRule = { error: "must list the rows that the scan returned, each as {key, version}" };
const digestRule = { error: "must be a digest that the client library computed; other clients send rows" };

export const checkRangeShape = orderedRangeShape.extend({
  op: z.literal(checkRangeOp),
  cursor: shapes.scan.shape.cursor,
  rows: z.array(z.looseObject({ key: z.unknown(), version: z.int(rowsRule) }, rowsRule), rowsRule).optional(),
  digest: z
    .string(digestRule)
    .regex(/^\d{1,15}:[0-9a-f]{32}$/, digestRule)
    .optional(),
  more: z.boolean({ error: "must be true or false" }).optional(),
});

export interface RangeCheck {
  /** The body of the scan, without a limit. */
  readonly scan: Fields;
  readonly range: FilteredRange;
  readonly count: number;
  /** The expected rows in the order of the scan, or their digest. */
  readonly expected: readonly { readonly position: Position; readonly version: number }[] | string;
  /** Further rows may follow the expected ones. */
  readonly allowsMore: boolean;
}

export function decodeRangeCheck(given: Fields, target: Target): Result<RangeCheck> {
  const asked = readFields(checkRangeShape, given, "a checkRange of a transaction");
  if (!asked.ok) return asked;
  const { op: _op, rows, digest, more = false, ...scan } = asked.value;
  if ((rows === undefined) === (digest === undefined))
    return fail("BAD_REQUEST", "a checkRange needs rows: the key and version of each row that the scan returned");
  const query = decodeScanBody(scan, target);
  if (!query.ok) return query;
  const listed = each(rows ?? [], "rows", ({ key, version }) => {
    const position = positionAt(target, key);
    return position.ok ? ok({ position: position.value, version }) : position;
  });
  if (!listed.ok) return listed;
  const { from, to, filter } = query.value;
  const count = digest === undefined ? listed.value.length : Number.parseInt(digest, 10);
  return ok({ scan, range: { from, to, filter }, count, expected: digest ?? listed.value, allowsMore: more });
}

export type ScanQuery = Extract<Query, { op: "scan" }>;

export function decodeScanBody(body: unknown, { table, hash }: Target): Result<ScanQuery> {
  return decodeQuery("scan", body, table, hash) as Result<ScanQuery>;
}
