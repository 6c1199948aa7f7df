// What a replica stops doing while its node's disk is full. Reads are not affected.

import { type Fault, fault } from "../../src/base/kernel/fault.js";
import type { WriteJob } from "./jobs.js";
import type { ShardState } from "./state.js";

export function isDiskFull({ wiring }: ShardState): boolean {
  return (wiring.store.space?.() ?? "ok") !== "ok";
}

/** The store cannot buffer any more: records stay in the log until there is space. */
export function isStoreExhausted({ wiring }: ShardState): boolean {
  return wiring.store.space?.() === "exhausted";
}

/** Rejects new writes. Transactions may still end, since their locks block reads, and a retry gets its first result. */
export function diskFullFault(state: ShardState, op: WriteJob["op"]): Fault | undefined {
  if (!isDiskFull(state) || state.assignment.primary !== state.config.node || !isNew(state, op)) return undefined;
  const note = `the disk of node ${state.config.node} is full; free space there, then try again`;
  // Until it has opened, a primary cannot tell a retry from a new write.
  return fault(state.mode.kind === "serving" ? "LOG_FULL" : "UNAVAILABLE", note, { retryAfterMs: 1000 });
}

function isNew(
  { window, appends: { flight }, writes, locks }: ShardState,
  { phase, requestId }: WriteJob["op"],
): boolean {
  const pending = [...(flight?.jobs ?? []), ...writes.items];
  if (phase === undefined)
    return window.find(requestId) === undefined && !pending.some(({ op }) => op.requestId === requestId);
  if (phase.kind !== "prepare" || pending.some(({ op }) => op.phase?.id === phase.id)) return false;
  return ![...locks.entries.values()].some(({ id }) => id === phase.id);
}
