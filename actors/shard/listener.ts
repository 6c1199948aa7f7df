// Fast path for log records. In the node's own step, it applies a follower's routine records and drops those that a
// primary has already applied. A message to the shard would double the cost.
// All other records take the normal path. Order is preserved because only the next LSN is applied here.

import { none } from "../../src/base/kernel/effect.js";
import { childFailed } from "../../src/base/kernel/kernel.js";
import { decodeRecord } from "../../src/data/fragment/record.js";
import { classify } from "../../src/data/fragment/replica.js";
import { apply, isRoutine } from "./apply.js";
import { isStoreExhausted } from "./disk-space.js";
import { indexesOf } from "./shared-state.js";
import type { Listener, ShardState } from "./state.js";

export function listenerOf(state: ShardState): Listener {
  const { wiring, config } = state;
  return (log, nowMs) => {
    // Skip a shard that threw during a step or was merged away.
    if (state.stepping || wiring.shared.gone.has(config.fragment)) return undefined;
    if (state.loading.deliveries.length > 0) return undefined;
    if (state.mode.kind === "serving") {
      // The outcome of a batched append is reported by `SharedWriter`, so its delivery can be ignored.
      const isKnown = log.isShared === true || (!state.appender.busy && log.seq <= state.replica.seq);
      return isKnown ? none : undefined;
    }
    if (state.mode.kind !== "following" || isAwaited(state) || indexesOf(state) !== undefined) return undefined;
    if (isStoreExhausted(state)) return undefined;
    const decoded = decodeRecord(log.bytes, wiring.hash);
    if (!decoded.ok || decoded.value.fragment !== config.fragment) return undefined;
    const record = decoded.value;
    if (!isRoutine(state, record) || classify(state.replica, record) !== "apply") return undefined;
    state.stepAtMs = nowMs;
    state.stepping = true;
    try {
      const effects = apply(state, record, log.seq);
      state.stepping = false;
      return effects;
    } catch (error) {
      return [
        { kind: "stop", id: config.self },
        { kind: "tell", to: config.parent, message: childFailed(config.self, error) },
      ];
    }
  };
}

/** Whether any work is waiting for records. Such work resumes only in the shard's own steps. */
function isAwaited({ feed, reads, freshness, checks }: ShardState): boolean {
  return (
    feed.watchers.size > 0 || reads.queue.length > 0 || freshness.target !== undefined || checks.damage !== undefined
  );
}
