// Trims the log streams. Each stream belongs to one control partition, whose leader decides alone.
// - Trimming keeps records that replicas do not have on disk, the last record on each fragment's subject (which fences
//   appends), and the stream's last `logTailKept` records.
// - A replica that is down for long or too far behind is ignored, and will be copied again (I6).
// - A copy that makes progress is not ignored, unless the log would fill its disk.
// - If only one of three or more replicas keeps up, the log is the second copy and is kept much longer.
// - A merged fragment's records are kept until the replicas have applied the merge.
// - After a log has moved, its previous segment is kept until the replicas have passed it.
// - An unavailable fragment keeps its records, and the other logs leave its stream (`pinned-streams.ts`).
// - An idle fragment is asked for a checkpoint, so that its old last record can be trimmed.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effects, StreamState, Ticket, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { groupOfSegment, segmentOf, segmentStart } from "../../src/base/names/log-segments.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { streams } from "../../src/base/names/subjects.js";
import type { LogCoverage } from "../../src/control/health/report.js";
import { logLocationOf } from "../../src/control/ledger/log-moves.js";
import type { AbsorbedFragment } from "../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView, ReplicaView } from "../../src/control/ledger/view.js";
import type { LeaderConfig } from "./config.js";
import { CopyWatch } from "./copy-watch.js";
import { type History, LogBudget, type LogSpace } from "./log-budget.js";
import { isUnavailable, PinnedStreams } from "./pinned-streams.js";
import type { Sessions } from "./sessions.js";
import { StreamPolls } from "./stream-polls.js";
import { logTuning } from "./tuning.js";
import { createUnusedStreams } from "./unused-streams.js";

/** A copy without progress for this long is treated like any lagging replica. */
const copyStalledMs = 60_000;

export interface Trimmer {
  /** The last observed creation time of each log stream. */
  readonly sightings: ReadonlyMap<number, string>;
  /** The streams that exceed their limit, and cannot be trimmed until an unavailable fragment returns. */
  readonly pinned: ReadonlySet<number>;
  coverage(wallMs: number): LogCoverage | undefined;
  /** Polls the next log stream if it is due. */
  poll(view: ClusterView, context: Context): Effects;
  on(message: WorldMessage, view: ClusterView, sessions: Sessions, context: Context): Effects | undefined;
}

export function createTrimmer(config: LeaderConfig, tickets: Tickets, logSpace?: LogSpace): Trimmer {
  const sightings = new Map<number, string>();
  const polls = new StreamPolls(config);
  let asked: { readonly ticket: Ticket; readonly group: number } | undefined;
  const retention = new LogRetention(polls.groups.length);
  const budget = new LogBudget(config, tickets, logSpace);
  const pins = new PinnedStreams();
  const copies = new CopyWatch();
  const unused = createUnusedStreams(tickets);
  return {
    sightings,
    pinned: pins.groups,
    coverage: (wallMs) => budget.coverage(wallMs),
    poll(view, { nowMs }) {
      const next = polls.next(view, nowMs, pins.groups);
      if (next === undefined) return none;
      const { group, create } = next;
      asked = { ticket: tickets.next(), group };
      return [{ kind: "readStream", stream: streams.log(group), create, ticket: asked.ticket }];
    },
    on(message, view, sessions, context) {
      if (message.kind !== "streamRead" || message.ticket !== asked?.ticket)
        return unused.on(message, view) ?? budget.on(message, context.wallMs);
      const { group } = asked;
      asked = undefined;
      polls.answered(group, message.outcome, view, context.nowMs);
      if (message.outcome.kind !== "state") return none;
      const stream = message.outcome.state;
      sightings.set(group, stream.created);
      retention.observe(group, stream, view);
      const shares = retention.sharesOf(group, view);
      const reads = budget.observe(group, stream, context.wallMs);
      const history = budget.historyOf(group, shares * config.logRetainBytes);
      const hasRoom = budget.hasRoomForCopies(group);
      const keepsLogFor = (node: NodeId, id: FragmentId): boolean =>
        copies.stalledMs(node, id, sessions.status(node, id), context.nowMs) < copyStalledMs && hasRoom;
      const look = { group, stream, view, sessions, keepsLogFor, wallMs: context.wallMs };
      pins.observe(group, stream.bytes > history.bytes ? unavailableIn(look) : [], context.nowMs);
      const trimmed = trim(config, look, shares, history);
      return [...trimmed, ...reads, ...unused.observe(group, stream, view)];
    },
  };
}

interface TrimContext {
  readonly group: number;
  readonly stream: StreamState;
  readonly view: ClusterView;
  readonly sessions: Sessions;
  /** Whether a copy to the node keeps its records even in a crowded stream. */
  readonly keepsLogFor: (node: NodeId, fragment: FragmentId) => boolean;
  readonly wallMs: number;
}

function trim(config: LeaderConfig, look: TrimContext, shares: number, history: History): Effects {
  const wantSeq = wantedSeq(look.stream, history, config.logTailKept);
  if (wantSeq <= look.stream.firstSeq) return none;
  // Lagging replicas get the same space beyond the history, however long that is.
  const sizeFactor = 1 + (look.stream.bytes - history.bytes) / (shares * config.logRetainBytes);
  const crowded = sizeFactor > logTuning.maxLagFactor;
  if (!crowded && look.view.taken.some((taken) => taken.group === look.group && isAwaited(look, taken))) return none;
  let belowSeq = wantSeq;
  let checkpoints = 0;
  for (const fragment of look.view.fragments.values()) {
    const start = segmentStartIn(look, fragment);
    if (start === undefined) continue;
    const held = heldSeq(config, look, fragment, crowded, sizeFactor > logTuning.lastReplicaLagFactor);
    const isCurrent = fragment.group === look.group;
    // The last record of a segment fences it until the ledger has recorded the move. Until that record is stored,
    // trimming must go on, because a full stream would reject it.
    const isEnding = isCurrent && look.view.logHistories.get(fragment.id)?.next !== undefined;
    if (isEnding && segmentOf(held) > segmentOf(start)) return none;
    if (held - start >= wantSeq) continue;
    belowSeq = Math.min(belowSeq, held - start);
    if (!isCurrent || isEnding) continue;
    if (checkpoints < shares * logTuning.checkpointsAtOnce && askCheckpoint(look, fragment, start + wantSeq))
      checkpoints++;
  }
  if (belowSeq <= look.stream.firstSeq) return none;
  invariant(belowSeq <= look.stream.lastSeq, "trimming keeps the end of a stream");
  return [{ kind: "trimStream", stream: streams.log(look.group), belowSeq }];
}

function unavailableIn(look: TrimContext): FragmentId[] {
  const { view, sessions } = look;
  return [...view.fragments.values()]
    .filter((fragment) => segmentStartIn(look, fragment) !== undefined && isUnavailable(view, sessions, fragment))
    .map(({ id }) => id);
}

/** The start of the fragment's current or previous log segment, if that is in this stream. */
function segmentStartIn({ view, group }: TrimContext, fragment: FragmentView): number | undefined {
  const log = logLocationOf(view, fragment.id, fragment.group);
  const segment = log.group === group ? log.segment : log.segment - 1;
  return groupOfSegment(log, segment) === group ? segmentStart(segment) : undefined;
}

/** Whether a live, ready replica has not applied the merge yet. */
function isAwaited({ view, sessions }: TrimContext, { left, lsn }: AbsorbedFragment): boolean {
  const replicas = view.fragments.get(left)?.replicas ?? [];
  return replicas.some(
    ({ node, state }) =>
      state === "ready" && view.nodes.get(node)?.state === "up" && (sessions.status(node, left)?.lsn ?? 0) < lsn,
  );
}

/** The first sequence to keep according to the retention alone. */
function wantedSeq(
  { firstSeq, lastSeq, messages, bytes }: StreamState,
  history: History,
  tailKept: number = logTuning.tailKept,
): number {
  const surplus =
    bytes <= history.bytes ? 0 : Math.ceil(messages * (1 - (logTuning.keptShare * history.bytes) / bytes));
  return Math.min(Math.max(firstSeq + surplus, history.expiredBelow), lastSeq - tailKept);
}

/** The oldest record of the fragment that some replica still needs in the log; 0 when that is not known. */
function heldSeq(
  config: LeaderConfig,
  look: TrimContext,
  fragment: FragmentView,
  crowded: boolean,
  isBursting: boolean,
): number {
  if (fragment.activatedEpoch === 0) return 0;
  const needed = fragment.replicas.map((replica) => neededSeq(config, look, fragment, replica, crowded));
  const whole = fragment.replicas.filter(({ state }, at) => state === "ready" && Number.isFinite(needed[at])).length;
  const ready = fragment.replicas.filter(({ state }) => state === "ready").length;
  if (whole < 2 && ready > whole && fragment.replicas.length > 2 && !isBursting) return 0;
  const oldest = Math.min(...needed);
  return Number.isFinite(oldest) ? oldest : 0;
}

function neededSeq(
  { timing }: LeaderConfig,
  { view, sessions, keepsLogFor, wallMs }: TrimContext,
  fragment: FragmentView,
  { node, state }: ReplicaView,
  crowded: boolean,
): number {
  const free = Number.POSITIVE_INFINITY;
  const known = view.nodes.get(node);
  const primary = node === fragment.primary;
  if (!primary && known === undefined) return free;
  if (!primary && known?.state === "down")
    return crowded || wallMs - known.downSinceMs > timing.rebuildAfterMs ? free : 0;
  const status = sessions.status(node, fragment.id);
  if (status === undefined) return state === "joining" && !primary && sessions.get(node)?.hasFullReport ? free : 0;
  switch (status.state) {
    case "copying":
      // After its first chunk, a copy needs the log from the source's position at that time.
      return primary || (status.durableSeq > 0 && (keepsLogFor(node, fragment.id) || !crowded))
        ? status.durableSeq
        : free;
    case "faulted":
      return primary ? status.durableSeq : free;
    case "behind":
      // A new replica replays what was logged during its copy.
      if (state === "joining" && keepsLogFor(node, fragment.id)) return status.durableSeq;
      return crowded && !primary ? free : status.durableSeq;
    case "opening":
    case "serving":
    case "following":
    case "attached":
      return status.durableSeq;
  }
}

function askCheckpoint(
  { sessions }: TrimContext,
  { id, primary }: { id: FragmentId; primary: NodeId },
  wantSeq: number,
): boolean {
  const session = sessions.get(primary);
  const status = session?.statuses.get(id);
  if (session === undefined || status?.state !== "serving" || status.durableSeq >= wantSeq) return false;
  session.checkpoint.add(id);
  return true;
}

// Divides the log's retention among the streams, by the fragments whose history they hold.
// A fragment whose log has moved also keeps its share of the previous stream, because watch cursors and incremental
// backups still point there. That ends once the new stream has been trimmed past the move.

interface SeenMove {
  readonly segment: number;
  /** The end of the new stream when this leader first read it after the move. */
  readonly seq: number;
  readonly isTrimmed: boolean;
}

export class LogRetention {
  private readonly moves = new Map<FragmentId, SeenMove>();

  constructor(private readonly streams: number) {}

  observe(group: number, { firstSeq, lastSeq }: StreamState, { fragments, logHistories }: ClusterView): void {
    for (const id of this.moves.keys()) if (!fragments.has(id)) this.moves.delete(id);
    for (const { fragment, segment } of logHistories.values()) {
      if (fragments.get(fragment)?.group !== group) continue;
      const known = this.moves.get(fragment);
      const seq = known?.segment === segment ? Math.min(known.seq, lastSeq) : lastSeq;
      this.moves.set(fragment, { segment, seq, isTrimmed: firstSeq > Math.max(1, seq) });
    }
  }

  /** The multiple of the limit at which a stream's fragments keep as much history as with an even spread. */
  sharesOf(group: number, view: ClusterView): number {
    let here = 0;
    for (const fragment of view.fragments.values())
      if (fragment.group === group || this.previousGroupOf(fragment, view) === group) here++;
    return Math.max(1, here * Math.min(1, this.streams / view.fragments.size));
  }

  private previousGroupOf({ id }: FragmentView, { logHistories }: ClusterView): number | undefined {
    const [history, seen] = [logHistories.get(id), this.moves.get(id)];
    return seen?.segment === history?.segment && seen?.isTrimmed === true ? undefined : history?.earlier.at(-1);
  }
}
