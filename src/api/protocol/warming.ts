// The messages that warm a replica's cache before a handover. Both requests go to a node's peer subject.

import * as z from "zod";
import { decoderOf } from "../../base/kernel/decoder.js";
import type { Result } from "../../base/kernel/fault.js";
import { fieldsOf } from "../../base/kernel/fields.js";
import type { Immutable } from "../../base/kernel/immutable.js";
import { bytesSchema } from "../../control/ledger/event.js";
import { amount, count } from "./fields.js";

export const maxRecentKeys = 8192;

const request = z.discriminatedUnion("kind", [
  /** From the leader to the next primary, which replies when it has loaded the hot rows or `withinMs` has passed. */
  z.object({ kind: z.literal("warm"), fragment: count, withinMs: amount, after: count.optional() }),
  /** From that node to the current primary. Both leave out the requests up to the cursor `after`. */
  z.object({ kind: z.literal("recentKeys"), fragment: count, after: count.optional() }),
]);
export type WarmingRequest = Immutable<z.output<typeof request>>;

const recentKeys = z.object({
  positions: z.array(bytesSchema).max(maxRecentKeys),
  /** How many of them missed the primary's cache. This and the cursor are absent before release 0.5. */
  misses: count.optional(),
  cursor: count.optional(),
});
export type RecentKeysAnswer = Immutable<z.output<typeof recentKeys>>;

/** The next primary still missed more often than the current one, on the requests up to this cursor. */
const warmed = z.object({ coldUntil: count.optional() });
export type WarmedAnswer = Immutable<z.output<typeof warmed>>;

export function isAboutWarming(body: unknown): boolean {
  const { kind } = fieldsOf(body);
  return kind === "warm" || kind === "recentKeys";
}

export const decodeWarmingRequest: (body: unknown) => Result<WarmingRequest> = decoderOf(request, "a warming request");
export const decodeRecentKeys: (body: unknown) => Result<RecentKeysAnswer> = decoderOf(recentKeys, "a list of keys");
export const decodeWarmed: (body: unknown) => Result<WarmedAnswer> = decoderOf(warmed, "a warming reply");
