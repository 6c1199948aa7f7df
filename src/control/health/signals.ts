// Evidence for the health verdict that nodes attach to their heartbeats, besides their saturation measurements.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";
import { pressureSchema } from "../../prediction/load/pressure.js";

const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);

/** Keys with a smaller share of a node's load are not reported. */
export const minHotKeyShare = 0.5;

/** The key that causes most of a node's load. The key itself is user data and stays out of logs and alerts. */
export const hotKeySchema = z.object({
  table: z.string().max(256),
  fragment: amount,
  /** Fraction of the node's load, from 0 to 1. */
  share: amount,
  /** The load is on the latest values of a key that grows with time, rather than on one key. */
  isTail: z.boolean().optional(),
});
export type HotKey = Readonly<z.output<typeof hotKeySchema>>;

/** A router or client library that rejects requests because its own process is overloaded. */
export const saturatedSenderSchema = z.object({
  kind: z.enum(["router", "client"]),
  /** The router's id, or the client's group. */
  name: z.string().max(256),
  /** Rejected queries per second reported to this node. The verdict adds up the reports of all nodes. */
  shedQps: amount,
});
export type SaturatedSender = Readonly<z.output<typeof saturatedSenderSchema>>;

export const healthSignalsSchema = z.object({
  /** The node's sample interval, over which saturation is measured. */
  intervalMs: amount,
  /** The number of the last completed interval, counted on the node's wall clock. */
  interval: amount.optional(),
  /** The latest saturated sample, while saturation recurs (`recent-samples.ts`). */
  saturation: pressureSchema.optional(),
  /** Queries per second shed while none of the node's resources was exhausted, if that recurs. */
  unexplainedShedQps: amount.optional(),
  /** The latest sample that missed the latency objective, and the latest rate of failures, if those recur. */
  slow: pressureSchema.optional(),
  failedQps: amount.optional(),
  /** For how long the disk has been stalled at the time of the heartbeat, if it is. */
  diskStalledMs: amount.optional(),
  hotKey: hotKeySchema.optional(),
  senders: z.array(saturatedSenderSchema).optional(),
});
export type HealthSignals = Immutable<z.output<typeof healthSignalsSchema>>;
