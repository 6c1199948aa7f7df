// Field schemas shared by several messages, and message validation.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { isName } from "../../base/names/subjects.js";

export const count = z.int().min(0);
export const name = z.string().refine(isName, "must be a name: a letter, then letters, digits, _ and -, at most 64");
export const word = z.string().max(256);
export const amount = z.number().min(0);
/** The scope of a uniqueness constraint. */
export const uniqueScope = z.enum(["partition", "table"]);
export const share = z.number().min(0).max(1);

/** The result of comparing the digests of all replicas at one log record. */
export const verified = z.object({
  /** The LSN at which the digests were computed. */
  lsn: count,
  /** Replicas that have the majority's digest, which may exclude the primary. */
  agree: z.array(name).max(limits.replicas * 2),
  /** The other replicas that replied, each with a human-readable key range in which it differs. */
  differ: z
    .array(z.object({ node: name, from: z.string().max(4096), to: z.string().max(4096) }))
    .max(limits.replicas * 2),
});
export type Verified = Immutable<z.output<typeof verified>>;

/** The progress of a replica copy. */
export const progress = z.object({
  rows: count,
  bytes: count,
  /** Totals as reported by the source. */
  totalRows: count,
  totalBytes: count,
  /** Log records that this replica has not applied yet. */
  lagLsn: count,
  bytesPerSecond: amount,
});
export type CopyProgress = Immutable<z.output<typeof progress>>;

/** Validates `body`. The error names the first invalid field. */
export function check<T>(schema: z.ZodType<T>, body: unknown, what: string): Result<T> {
  const checked = schema.safeParse(body);
  if (checked.success) return ok(checked.data);
  const issue = checked.error.issues[0];
  const where = issue === undefined || issue.path.length === 0 ? "the body" : issue.path.join(".");
  return fail("BAD_REQUEST", `not ${what}: ${where}: ${issue?.message ?? "of the wrong shape"}`);
}
