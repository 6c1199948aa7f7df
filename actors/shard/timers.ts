// A shard's timers. Their handlers are in `replies.ts`.

import type { Effect } from "../../src/base/kernel/effect.js";

export type Timer =
  | "append"
  | "attach"
  | "claims"
  | "comparison"
  | "copy"
  | "digest"
  | "expiry"
  | "follow"
  | "indexing"
  | "loopLag"
  | "open"
  | "ownedRows"
  | "pausedScans"
  | "pausedWatches"
  | "pull"
  | "pullRetry"
  | "readAhead"
  | "recount"
  | "recovery"
  | "reservations"
  | "scrub"
  | "throttle"
  | "ttl";

/** Sets the timer, replacing an earlier setting. */
export function wake(name: Timer, afterMs: number): Effect {
  return { kind: "wake", name, afterMs };
}

export function cancel(name: Timer): Effect {
  return { kind: "unwake", name };
}
