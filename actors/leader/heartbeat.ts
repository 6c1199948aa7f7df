// Replies to node heartbeats with a lease and pending requests.
// A lease is granted only to the process that the ledger shows as up, and only under the leader's own lease (I7).

import type { Heartbeat, HeartbeatAnswer, Renewal } from "../../src/api/protocol/control.js";
import { tooOldMessage } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { invariant } from "../../src/base/kernel/invariant.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { stallText } from "../../src/control/health/texts.js";
import { replicasOn } from "../../src/control/ledger/lookup.js";
import { versionOf } from "../../src/control/ledger/node-versions.js";
import { type PeerCapacity, peerCapacityOf } from "../../src/prediction/load/capacity-report.js";
import { leaseLengths } from "./lease-length.js";
import { isOutdated } from "./members.js";
import { takeComparisons } from "./moves/digests.js";
import { answerQuotas } from "./quotas.js";
import type { Session } from "./sessions.js";
import type { LeaderState } from "./state.js";
import { leaderTuning } from "./tuning.js";

/** Rejects a node that is older than the cluster version. Old nodes ignore the reply, so an incident reports it too. */
export function rejectOutdated(state: LeaderState, heartbeat: Heartbeat, context: Context): Fault | undefined {
  const { clusterVersion } = state.tail.view;
  if (!isOutdated(state.tail.view, heartbeat)) return undefined;
  const { node } = heartbeat;
  const note = tooOldMessage(`node ${node}`, versionOf(heartbeat), clusterVersion);
  const kind = { what: "storeRolledBack", subtype: "processTooOld", outcome: "noticed" } as const;
  if (!state.tail.view.incidents.some((known) => known.note === note))
    noteIncidents(state, { ...heartbeat, incidents: [{ ...kind, node, fragments: [], note }] }, context);
  return fault("NOT_POSSIBLE", note);
}

export function answerHeartbeat(state: LeaderState, heartbeat: Heartbeat, context: Context): HeartbeatAnswer {
  const { node, incarnation } = heartbeat;
  noteIncidents(state, heartbeat, context);
  const timeMs = state.clock.advance(state.term, heartbeat.timeMs, context);
  if (state.sessions.isDead(node, incarnation)) return answer(state, { timeMs, leaseMs: 0 });
  if (!state.recovery.accepts(heartbeat, state.flight !== undefined, context.nowMs)) {
    state.dirty = true;
    const wantViewPart = state.recovery.wantedPart(node, context.nowMs);
    // Without `wantAll`, the statuses in this heartbeat would count as delivered.
    return { ...answer(state, { timeMs, leaseMs: 0, wantAll: wantViewPart === undefined }), wantViewPart };
  }
  if (!isUp(state, heartbeat) || state.tail.view.nodes.get(node)?.storeId !== heartbeat.storeId) {
    state.sessions.arrivals.set(node, { heartbeat, atMs: context.nowMs });
    state.dirty = true;
    return answer(state, { timeMs, leaseMs: 0, wantAll: true });
  }
  const { leaving: wasLeaving = false, isStalled: wasStalled = false } = state.sessions.get(node) ?? {};
  const session = state.sessions.renew(heartbeat, context.nowMs);
  if (session.isStalled && !wasStalled) reportStall(state, heartbeat, context);
  if (heartbeat.statuses.length > 0 || heartbeat.leaving !== wasLeaving) state.dirty = true;
  return {
    ...grant(state, session, timeMs, context),
    drained: heartbeat.leaving && isDrained(state, node),
    quotas: answerQuotas(state, heartbeat, context),
    peers: peersOf(state, heartbeat),
  };
}

/** A process without a session in this term gets no lease, and then sends a full heartbeat. */
export function answerRenewal(state: LeaderState, renewal: Renewal, context: Context): HeartbeatAnswer {
  const { node, incarnation } = renewal;
  const timeMs = state.clock.advance(state.term, renewal.timeMs, context);
  const session = state.sessions.get(node);
  if (
    state.recovery.isStopped ||
    session?.incarnation !== incarnation ||
    state.sessions.isDead(node, incarnation) ||
    !isUp(state, renewal)
  )
    return answer(state, { timeMs, leaseMs: 0, wantAll: true });
  state.sessions.extend(session, context.nowMs);
  session.isIdle = renewal.isIdle === true;
  return grant(state, session, timeMs, context);
}

function grant(state: LeaderState, session: Session, timeMs: number, { nowMs }: Context): HeartbeatAnswer {
  invariant(state.leadership.kind === "leading" && state.lease.holds(nowMs), "only the leader grants leases");
  const checkpoint = [...session.checkpoint];
  const verify = takeComparisons(state.tail.view, session);
  session.checkpoint.clear();
  const leaseMs = leaseLengths(state.config, state.tail.view).grantedMs;
  invariant(session.leaseUntilMs > nowMs + leaseMs, "a lease ends later for the leader than for its node");
  return answer(state, { timeMs, leaseMs, wantAll: !session.hasReportStarted, checkpoint, verify });
}

function peersOf({ sessions }: LeaderState, { power }: Heartbeat): PeerCapacity | undefined {
  if (power?.machine === undefined) return undefined;
  return peerCapacityOf(
    power,
    [...sessions.entries()].flatMap(([, session]) => session.power ?? []),
  );
}

function answer(
  { term, tail, flight, clock: { pendingJumpMs } }: LeaderState,
  what: {
    timeMs: number;
    leaseMs: number;
    wantAll?: boolean;
    checkpoint?: FragmentId[];
    verify?: FragmentId[];
  },
): HeartbeatAnswer {
  // If a table drop is being appended, the node must read that record before it resumes the table's transactions.
  const isDropping = flight?.record.events.some(({ kind }) => kind === "tableDropped") === true;
  return {
    term,
    leaseMs: what.leaseMs,
    viewSeq: tail.view.seq + (isDropping ? 1 : 0),
    wantAll: what.wantAll ?? false,
    checkpoint: what.checkpoint ?? [],
    verify: what.verify ?? [],
    drained: false,
    timeMs: what.timeMs,
    ...(pendingJumpMs !== undefined && { pendingJumpMs }),
  };
}

function isUp({ tail, flight }: LeaderState, { node, incarnation }: Heartbeat | Renewal): boolean {
  const known = tail.view.nodes.get(node);
  return known?.state === "up" && known.incarnation === incarnation && flight?.declaredDown.has(node) !== true;
}

function reportStall(state: LeaderState, heartbeat: Heartbeat, context: Context): void {
  const { node, signals } = heartbeat;
  const note = `${stallText(signals?.diskStalledMs ?? 0)}; ${node} gives up the primaries that another replica can take`;
  const kind = { what: "replicaRebuilt", subtype: "diskStalled", outcome: "noticed" } as const;
  noteIncidents(state, { ...heartbeat, incidents: [{ ...kind, node, fragments: [], note }] }, context);
}

function noteIncidents(state: LeaderState, { incidents }: Heartbeat, { wallMs }: Context): void {
  for (const incident of incidents) {
    if (state.incidents.length >= leaderTuning.maxQueuedIncidents) return;
    state.incidents.push({ ...incident, atMs: wallMs });
    state.dirty = true;
  }
}

/** True once every primary role that can leave this node has done so, and the successors are serving. */
function isDrained({ tail, sessions, flight }: LeaderState, node: NodeId): boolean {
  if (flight !== undefined) return false;
  const { view } = tail;
  const mayServe = (other: NodeId): boolean =>
    other !== node && view.nodes.get(other)?.state === "up" && sessions.get(other)?.leaving === false;
  return replicasOn(view, node).every(({ primary, epoch, activatedEpoch, replicas }) => {
    const others = replicas.some((replica) => replica.state === "ready" && mayServe(replica.node));
    return !others || (primary !== node && (activatedEpoch === epoch || !mayServe(primary)));
  });
}
