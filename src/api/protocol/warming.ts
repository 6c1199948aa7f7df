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
  z.object({ kind: z.literal("warm"), fragment: count, withinMs: amount }),
  /** From that node to the current primary. */
  z.object({ kind: z.literal("recentKeys"), fragment: count }),
]);
export type WarmingRequest = Immutable<z.output<typeof request>>;

const recentKeys = z.object({ positions: z.array(bytesSchema).max(maxRecentKeys) });
export type RecentKeysAnswer = Immutable<z.output<typeof recentKeys>>;

export function isAboutWarming(body: unknown): boolean {
  const { kind } = fieldsOf(body);
  return kind === "warm" || kind === "recentKeys";
}

export const decodeWarmingRequest: (body: unknown) => Result<WarmingRequest> = decoderOf(request, "a warming request");
export const decodeRecentKeys: (body: unknown) => Result<RecentKeysAnswer> = decoderOf(recentKeys, "a list of keys");
