// Pauses transactions on this node: new ones are rejected, and running ones finish.

import type { HeartbeatAnswer } from "../../src/api/protocol/control.js";
import type { PeerAnswer, PeerRequest } from "../../src/api/protocol/peer.js";
import { limits } from "../../src/base/config/limits.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { TableRef } from "../shard/services/index.js";
import type { NodeState } from "./state.js";

export function answerPause(
  state: NodeState,
  { token, forMs, table }: Extract<PeerRequest, { kind: "pause" }>,
  from: ReplyTo,
  nowMs: number,
): Effects {
  if (table !== undefined) return [{ kind: "reply", to: from, body: pauseTable(state, table, forMs, nowMs) }];
  const kept = state.services.gates.pause(token, forMs, nowMs);
  const quiet = quietFragments(state, nowMs);
  return [{ kind: "reply", to: from, body: { paused: { kept, quiet } } satisfies PeerAnswer }];
}

function pauseTable(state: NodeState, table: TableRef, forMs: number, nowMs: number): PeerAnswer {
  const { gates, clock } = state.services;
  const view = state.partitions.find(({ tail }) => tail.view.tableIds.get(table.name) === table.id)?.tail.view;
  if (view === undefined || clock.of(view.partition) === undefined) return { paused: { kept: false, quiet: [] } };
  const before = gates.tablePause(table);
  const untilMs = Math.max(before?.untilMs ?? 0, clock.timeMs(view.partition, nowMs) + forMs);
  gates.pauseTable(table, { partition: view.partition, untilMs });
  const quiet = quietFragments(state, nowMs, table);
  return { paused: { kept: before !== undefined, quiet, until: { term: view.term, timeMs: untilMs } } };
}

function quietFragments({ shards }: NodeState, nowMs: number, table?: TableRef): FragmentId[] {
  return [...shards.values()].flatMap(({ fragment, port }) => (port?.isQuiet(nowMs, table) ? [fragment] : []));
}

/** Ends the pauses of tables whose drop can no longer commit (`src/control/ledger/drop-fence.ts`). */
export function resumeTables({ services, partitions }: NodeState, partition: number, answer: HeartbeatAnswer): void {
  const view = partitions[partition]?.tail.view;
  if (view === undefined || answer.term !== view.term || answer.viewSeq > view.seq) return;
  // A pause that ends later than this began before the clock was set back.
  const latestMs = (services.clock.of(partition)?.synchronizedMs ?? Number.POSITIVE_INFINITY) + limits.deadlineMs;
  services.gates.resumeTables(
    ({ partition: own, untilMs }) => own === partition && (untilMs <= (answer.timeMs ?? 0) || untilMs > latestMs),
  );
}
