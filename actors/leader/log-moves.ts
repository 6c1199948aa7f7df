// Moves a fragment's log to the stream of its primary, and records the moves that primaries have logged.
// A move pauses writes as briefly as a handover. It starts only for a fragment that is being written and has kept its
// primary for a while, and that wait grows with every move. A log leaves a stream that cannot be trimmed without
// waiting, and its last moves are reserved for that.

import type { Context } from "../../src/base/kernel/context.js";
import { maxSegment, segmentOf } from "../../src/base/names/log-segments.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { isReshaping } from "../../src/control/ledger/fold.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { homeStreams } from "../../src/control/placement/log-streams.js";
import { createdGroups, type LeaderConfig, type LogMovePace } from "./config.js";
import type { Draft } from "./draft.js";
import { isUnavailable } from "./pinned-streams.js";
import { primaryStatus } from "./primary-status.js";
import type { Sessions } from "./sessions.js";

const defaultPace: LogMovePace = { settleMs: 10_000, minRecords: 20 };
const maxConcurrent = 4;
const checksPerSettle = 10;
const reservedMoves = 256;

/** When a fragment was first seen outside its primary's stream. */
interface Misplaced {
  readonly primary: NodeId;
  readonly home: number;
  readonly sinceMs: number;
  readonly lsn: number;
}

export class LogMover {
  private misplaced = new Map<FragmentId, Misplaced>();
  private checkAtMs = 0;
  private readonly pace: LogMovePace;

  constructor(private readonly config: LeaderConfig) {
    this.pace = config.logMovePace ?? defaultPace;
  }

  advance(draft: Draft, sessions: Sessions, { nowMs }: Context, pinned: ReadonlySet<number> = new Set()): void {
    const isDue = nowMs >= this.checkAtMs;
    // A truncated ledger may have lost the start of a move, so all fragments are checked from time to time.
    const candidates = isDue ? [...draft.view.fragments.keys()] : pendingMoves(draft.view);
    for (const id of candidates) record(draft, sessions, id);
    if (!isDue) return;
    this.checkAtMs = nowMs + this.pace.settleMs / checksPerSettle;
    const { view } = draft;
    const groups = createdGroups(this.config, view).filter((group) => !pinned.has(group));
    if (groups.length === 0) return;
    this.observe(view, sessions, groups, nowMs);
    const ready = [...this.misplaced].filter(([id, seen]) => this.isReady(view, sessions, id, seen, pinned, nowMs));
    // The move of an unavailable fragment may never end.
    const running = pendingMoves(view)
      .flatMap((id) => view.fragments.get(id) ?? [])
      .filter((fragment) => !isUnavailable(view, sessions, fragment));
    for (const [fragment, { home }] of ready.slice(0, Math.max(0, maxConcurrent - running.length)))
      draft.emit({ kind: "logMoveStarted", fragment, group: home });
  }

  private observe(view: ClusterView, sessions: Sessions, groups: readonly number[], nowMs: number): void {
    const homes = homeStreams(groups, view.fragments.values());
    const misplaced = new Map<FragmentId, Misplaced>();
    for (const { id, primary, group, replicas } of view.fragments.values()) {
      const home = homes.get(primary) ?? group;
      const lsn = sessions.status(primary, id)?.lsn;
      if (home === group || lsn === undefined) continue;
      const known = this.misplaced.get(id);
      const isSame = known?.primary === primary && known.home === home;
      const seen = isSame ? known : { primary, home, sinceMs: nowMs, lsn };
      // A returning node gets its primaries back, and its NATS server may cause elections that would stall a move.
      const isComplete = replicas.every(({ node }) => view.nodes.get(node)?.state === "up");
      misplaced.set(id, isComplete ? seen : { ...seen, sinceMs: nowMs });
    }
    this.misplaced = misplaced;
  }

  private isReady(
    view: ClusterView,
    sessions: Sessions,
    id: FragmentId,
    seen: Misplaced,
    pinned: ReadonlySet<number>,
    nowMs: number,
  ): boolean {
    const { segment = 0, next } = view.logHistories.get(id) ?? {};
    const fragment = view.fragments.get(id);
    if (fragment === undefined || next !== undefined || segment >= maxSegment) return false;
    const mustLeave = pinned.has(fragment.group);
    const isDue = segment < maxSegment - reservedMoves && nowMs - seen.sinceMs >= this.pace.settleMs * (segment + 1);
    if (view.moving.has(id) || isReshaping(view, id) || !(mustLeave || isDue)) return false;
    const status = primaryStatus(view, sessions, id);
    if (status?.state !== "serving" || status.lsn - seen.lsn < this.pace.minRecords) return false;
    // Trimming protects only the current segment and the one before it. A replica that needs more is copied again.
    return fragment.replicas.every(({ node, state }) => {
      const isUp = view.nodes.get(node)?.state === "up";
      const replica = sessions.status(node, id);
      if (mustLeave && (!isUp || state !== "ready" || replica?.state === "faulted")) return true;
      return isUp && segmentOf(replica?.durableSeq ?? -1) >= segment;
    });
  }
}

function pendingMoves({ logHistories, fragments }: ClusterView): FragmentId[] {
  const pending: FragmentId[] = [];
  for (const { fragment, next } of logHistories.values())
    if (next !== undefined && fragments.has(fragment)) pending.push(fragment);
  return pending;
}

function record(draft: Draft, sessions: Sessions, id: FragmentId): void {
  const { view } = draft;
  const fragment = view.fragments.get(id);
  const redirect = primaryStatus(view, sessions, id)?.redirect;
  const { segment = 0, next } = view.logHistories.get(id) ?? {};
  if (fragment === undefined || redirect?.segment !== segment) return;
  const { lsn, hash } = redirect;
  draft.emit({ kind: "logMoved", fragment: id, group: next ?? fragment.group, epoch: fragment.epoch + 1, lsn, hash });
}
