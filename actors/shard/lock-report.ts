// Reports a primary's row locks and their waiters.

import type { HeldRow } from "../../src/api/protocol/peer.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import { conflictingLocks } from "../../src/data/fragment/row-locks.js";
import type { TransactionId } from "../../src/data/query/phase.js";
import type { LockView } from "./lock-table.js";
import { mayRead } from "./read.js";
import type { ShardState } from "./state.js";
import { dependsOn } from "./table-pause.js";

/** Maximum waiters reported per row. */
const maxReportedWaiters = 16;

interface Waiter {
  /** Undefined for a request outside a transaction. */
  readonly id: TransactionId | undefined;
  readonly writes: boolean;
}

export function lockViewOf(state: ShardState): LockView {
  return {
    rows: (nowMs) => lockedRows(state, nowMs),
    isQuiet(nowMs, table) {
      const { mode, locks } = state;
      const { flight } = state.appends;
      if (mode.kind !== "serving" || mayRead(state, { level: "strong" }, nowMs) !== "now") return false;
      if (table !== undefined) return !dependsOn(state, table);
      // Locks in the record in flight count too.
      if (flight?.answers.some(({ result }) => result.op === "write" && result.vote?.state === "held") === true)
        return false;
      return [...locks.entries.values()].every(({ isHeld }) => !isHeld);
    },
  };
}

function lockedRows(state: ShardState, nowMs: number): readonly HeldRow[] {
  const { locks, mode, config } = state;
  if (mode.kind !== "serving" || locks.entries.size === 0) return [];
  const waiters = waitersOf(state);
  return [...locks.entries.values()].flatMap(({ row, id, isHeld, writes, sinceMs }) => {
    if (!isHeld) return [];
    const behind = (waiters.get(byteText(row)) ?? []).filter(
      (waiter) => conflictingLocks([{ id, writes }], waiter.writes, waiter.id).length > 0,
    );
    const waiting = behind.flatMap((waiter) => waiter.id ?? []);
    return {
      ...{ fragment: config.fragment, position: row, id, writes, heldMs: Math.max(0, nowMs - sinceMs) },
      ...{ waiting: [...new Set(waiting)].slice(0, maxReportedWaiters), requests: behind.length - waiting.length },
    };
  });
}

/** Waiters by row position. */
function waitersOf({ writes, reads }: ShardState): ReadonlyMap<string, readonly Waiter[]> {
  const waiters = new Map<string, Waiter[]>();
  const add = (position: Uint8Array, waiter: Waiter): void => {
    const row = byteText(position);
    const known = waiters.get(row);
    if (known === undefined) waiters.set(row, [waiter]);
    else known.push(waiter);
  };
  for (const { op } of writes.items) {
    // Only the prepare phase waits for locks.
    if (op.phase !== undefined && op.phase.kind !== "prepare") continue;
    for (const { position, act } of op.steps) add(position, { id: op.phase?.id, writes: act !== "check" });
  }
  for (const { op } of reads.queue) if (op.op === "get") add(op.position, { id: undefined, writes: false });
  return waiters;
}
