// The progress row of a range update, in the hidden table that belongs to the updated one.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Hash } from "../../base/kernel/hash.js";
import { invariant } from "../../base/kernel/invariant.js";
import { positionOf } from "../table/key.js";
import type { Position, TableDef } from "../table/table.js";
import { encodeDocument } from "./document.js";
import type { Document, WriteStep } from "./query.js";

const stored = z.object({
  /** Identifies the range and the write, so that an id cannot continue another update. */
  digest: z.string(),
  /** The scan cursor before which all rows are done; null at the beginning and the end. */
  cursor: z.string().nullable(),
  isDone: z.boolean(),
  updated: z.number(),
  /** The epoch of this row's fragment at the last batch, which reveals a forced recovery. Release 0.4 omits it. */
  epoch: z.number().optional(),
});

/** `version` is that of the row when it was read, or 0 if there was none. */
export type Progress = z.output<typeof stored> & { readonly version: number };

/** Separates the cause in an error of a range update from the advice, which the library replaces with its own. */
export const resumeHint = "; to continue, ";

export function notBegun(digest: string): Progress {
  return { digest, cursor: null, isDone: false, updated: 0, version: 0 };
}

export function progressIn({ version, document }: { readonly version: number; readonly document: Document }): Progress {
  return { ...stored.parse(document), version };
}

/** Each tenant has its own ids, even in a forged cursor. */
export function progressPosition(
  hidden: TableDef,
  { id, tenant }: { readonly id: string; readonly tenant: string | undefined },
  hash: Hash,
): Position {
  const owner = tenant === undefined ? "" : `\n${hash.h64(new TextEncoder().encode(tenant)).toString(36)}`;
  const position = positionOf(hidden, [id + owner], hash);
  invariant(position.ok, "a request id fits into a key");
  return position.value;
}

/** Replaces the row unless it has changed since it was read. An unfinished update never expires. */
export function progressWrite(position: Position, { version, ...progress }: Progress): WriteStep {
  const document = encodeDocument(progress);
  invariant(document.ok, "the progress is a valid document");
  const expiry = progress.isDone && { expiry: { afterMs: limits.finishedUpdateMs } };
  return { act: "put", position, document: document.value, ifVersion: version, ...expiry };
}
