// The progress of a range update that came from a backup. Its digest and cursor are bound to the table in which it was
// recorded, so the row names that table as its origin until the update advances again.

import * as z from "zod";
import { ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { mayHaveLostWrites, skippedEpochs } from "../../base/kernel/lost-versions.js";
import { positionOf } from "../table/key.js";
import type { TableDef } from "../table/table.js";
import { toBase64Url } from "./base64.js";
import { decodeScanCursor, encodeScanCursor } from "./cursor.js";
import type { Target } from "./decode-parts.js";
import { encodeDocument } from "./document.js";
import type { Document, WriteStep } from "./query.js";
import { decodeScanBody } from "./range-check.js";
import type { RangeUpdate } from "./update-range.js";

const restored = z.looseObject({
  digest: z.string(),
  cursor: z.string().nullable(),
  isDone: z.boolean(),
  updated: z.number(),
  epoch: z.number().optional(),
  origin: z.object({ id: z.int().min(0), name: z.string() }),
});

/** A row of the hidden table, as a restore sends it. */
export const savedUpdateSchema = z.strictObject({ key: z.string(), doc: restored, expiresAtMs: z.int().optional() });
export type SavedUpdate = z.output<typeof savedUpdateSchema>;

/** An epoch from which every other looks like one after a forced recovery. */
const lostEpoch = -skippedEpochs;

/** Marks a progress that a forced recovery has made unreliable, because the restored table has other epochs. */
export function exportedProgress(doc: Document, epoch: number): Document {
  return typeof doc.epoch === "number" && mayHaveLostWrites(doc.epoch, epoch) ? { ...doc, epoch: lostEpoch } : doc;
}

export function restoredProgressWrite(
  hidden: TableDef,
  epoch: number,
  { key, doc, expiresAtMs }: SavedUpdate,
  hash: Hash,
): Result<WriteStep> {
  const position = positionOf(hidden, [key], hash);
  if (!position.ok) return position;
  const document = encodeDocument({ ...doc, epoch: doc.epoch === lostEpoch ? lostEpoch : epoch });
  if (!document.ok) return document;
  const expiry = expiresAtMs !== undefined && { expiry: { atMs: expiresAtMs } };
  return ok({ act: "put", position: position.value, document: document.value, ...expiry });
}

/** Binds a restored row to the present table, if it belongs to the range and filter of `update`. */
export function rebound<Row extends { readonly document: Document }>(
  row: Row,
  update: RangeUpdate,
  target: Target,
): Row {
  if (row.document.origin === undefined) return row;
  const { origin, digest, cursor } = restored.parse(row.document);
  const before = decodeScanBody(update.range, { ...target, table: { ...target.table, ...origin } });
  const now = decodeScanBody(update.range, target);
  if (!before.ok || !now.ok) return row;
  const range = toBase64Url(before.value.fingerprint.subarray(0, 8));
  const next = cursor === null ? undefined : decodeScanCursor(before.value.fingerprint, cursor, target.hash);
  if (!digest.startsWith(range) || next?.ok === false) return row;
  const bound = {
    digest: update.fingerprint + digest.slice(range.length),
    cursor: next === undefined ? null : encodeScanCursor(now.value.fingerprint, next.value, target.hash),
  };
  return { ...row, document: { ...row.document, ...bound } };
}
