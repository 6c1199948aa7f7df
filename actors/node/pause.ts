// Pauses transactions on this node: new ones are rejected, and running ones finish.

import type { HeartbeatAnswer } from "../../src/api/protocol/control.js";
import type { PeerAnswer, PeerRequest } from "../../src/api/protocol/peer.js";
import { limits } from "../../src/base/config/limits.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { type TableRef, tableKey } from "../shard/table-pause.js";
import type { NodeState } from "./state.js";

export function answerPause(
  state: NodeState,
  { token, forMs, table }: Extract<PeerRequest, { kind: "pause" }>,
  from: ReplyTo,
  nowMs: number,
): Effects {
  if (table !== undefined) return [{ kind: "reply", to: from, body: pauseTable(state, table, forMs, nowMs) }];
  const { shared, pauses } = state;
  for (const [other, untilMs] of pauses) if (untilMs <= nowMs) pauses.delete(other);
  const kept = pauses.has(token);
  if (forMs > 0) pauses.set(token, nowMs + forMs);
  else pauses.delete(token);
  shared.pausedUntilMs = Math.max(0, ...pauses.values());
  const quiet = [...shared.holders].flatMap(([fragment, holders]) => (holders.isQuiet(nowMs) ? [fragment] : []));
  return [{ kind: "reply", to: from, body: { paused: { kept, quiet } } satisfies PeerAnswer }];
}

function pauseTable(state: NodeState, table: TableRef, forMs: number, nowMs: number): PeerAnswer {
  const { pausedTables, holders, clocks, wallOffsetMs } = state.shared;
  const view = state.partitions.find(({ tail }) => tail.view.tableIds.get(table.name) === table.id)?.tail.view;
  const clock = view && clocks[view.partition];
  if (view === undefined || clock === undefined) return { paused: { kept: false, quiet: [] } };
  const before = pausedTables.get(tableKey(table));
  const untilMs = Math.max(before?.untilMs ?? 0, clock.at(nowMs, nowMs + wallOffsetMs) + forMs);
  pausedTables.set(tableKey(table), { partition: view.partition, untilMs });
  const quiet = [...holders].flatMap(([fragment, locks]) => (locks.isQuiet(nowMs, table) ? [fragment] : []));
  return { paused: { kept: before !== undefined, quiet, until: { term: view.term, timeMs: untilMs } } };
}

/** Ends the pauses of tables whose drop can no longer commit (`src/control/ledger/drop-fence.ts`). */
export function resumeTables({ shared, partitions }: NodeState, partition: number, answer: HeartbeatAnswer): void {
  const view = partitions[partition]?.tail.view;
  if (view === undefined || answer.term !== view.term || answer.viewSeq > view.seq) return;
  // A pause that ends later than this began before the clock was set back.
  const latestMs = (shared.clocks[partition]?.synchronizedMs ?? Number.POSITIVE_INFINITY) + limits.deadlineMs;
  for (const [key, { partition: own, untilMs }] of shared.pausedTables)
    if (own === partition && (untilMs <= (answer.timeMs ?? 0) || untilMs > latestMs)) shared.pausedTables.delete(key);
}
