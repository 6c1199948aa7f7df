// Encodes the optional parts of a write step: conditions, field operators and expiry.
// They follow the usual elements, so that an older node rejects the step instead of ignoring them.

import * as z from "zod";
import { decodeChange, encodeChange } from "../../data/query/change.js";
import { decodeFilter, encodeFilter } from "../../data/query/filter.js";
import type { Expiry, WriteStep } from "../../data/query/query.js";

type Terms = Pick<WriteStep, "condition" | "change" | "expiry" | "upsert">;

const shape = z.strictObject({
  if: z.unknown().optional(),
  change: z.unknown().optional(),
  afterMs: z.number().min(0).optional(),
  /** Null means that the row never expires. */
  atMs: z.number().nullable().optional(),
  upsert: z.literal(true).optional(),
});

/** Returns undefined if the step has no optional parts. */
export function encodeStepOptions({ condition, change, expiry, upsert }: Terms): object | undefined {
  if (condition === undefined && change === undefined && expiry === undefined && upsert === undefined) return undefined;
  return {
    ...(condition === undefined ? {} : { if: encodeFilter(condition) }),
    ...(change === undefined ? {} : { change: encodeChange(change) }),
    ...(expiry === undefined ? {} : encodeExpiry(expiry)),
    ...(upsert === undefined ? {} : { upsert }),
  };
}

function encodeExpiry(expiry: Expiry): object {
  if ("afterMs" in expiry) return { afterMs: expiry.afterMs };
  return { atMs: expiry.atMs === Number.POSITIVE_INFINITY ? null : expiry.atMs };
}

/** Returns undefined if `given` is malformed or has unknown fields. */
export function decodeStepOptions(given: unknown): Terms | undefined {
  const read = shape.safeParse(given);
  if (!read.success) return undefined;
  const { if: rawFilter, change: changes, afterMs, atMs, upsert } = read.data;
  const condition = rawFilter === undefined ? undefined : decodeFilter(rawFilter);
  const change = changes === undefined ? undefined : decodeChange(changes);
  if (condition?.ok === false || change?.ok === false) return undefined;
  return {
    ...(condition === undefined ? {} : { condition: condition.value }),
    ...(change === undefined ? {} : { change: change.value }),
    ...(afterMs === undefined ? {} : { expiry: { afterMs } }),
    ...(atMs === undefined ? {} : { expiry: { atMs: atMs ?? Number.POSITIVE_INFINITY } }),
    ...(upsert === undefined ? {} : { upsert }),
  };
}
