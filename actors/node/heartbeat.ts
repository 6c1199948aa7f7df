// Sends heartbeats to the leaders and receives leases (I7).
// - A lease counts from when the heartbeat was sent, on this host's monotonic clock.
// - It takes effect only once the view has reached the reply's ledger sequence, so a node never serves under an
//   assignment that the leader had already changed.
// - The contents of a lost heartbeat are sent again.
// - Urgent changes are sent early, at most every `urgentEveryMs`. They leave room for one regular heartbeat within the
//   limit on outstanding ones.
// - Heartbeats go to the last leader that replied while the ledger still names it, and otherwise to all candidates.

import type { DiskReport, ReplicaStatus } from "../../src/api/protocol/control.js";
import {
  decodeHeartbeatAnswer,
  type Heartbeat,
  type HeartbeatAnswer,
  type Renewal,
} from "../../src/api/protocol/control.js";
import { salvageHeartbeatAnswer } from "../../src/api/protocol/heartbeat-salvage.js";
import type { Timing } from "../../src/base/config/limits.js";
import { protocolVersion } from "../../src/base/config/versions.js";
import { type Bytes, emptyBytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { type FragmentId, partitionOfFragment, subjects } from "../../src/base/names/subjects.js";
import { cutSnapshot } from "../../src/control/ledger/snapshot.js";
import type { NodeSpace } from "../../src/control/storage/space.js";
import { metadataRange } from "../../src/data/fragment/layout.js";
import { isEmptyRange } from "../../src/data/fragment/store.js";
import { stallOf } from "../../src/prediction/load/disk.js";
import { type CpuPressure, isSmallQuota, mayStall } from "../../src/prediction/load/pressure.js";
import type { Reports } from "../shard/services/index.js";
import { mayClaimName } from "./name-owner.js";
import { discardParked, parkedBytes, parkedFragments } from "./parking.js";
import { resumeTables } from "./pause.js";
import { reportQuotas } from "./quotas.js";
import { noteReplay } from "./replay.js";
import type { Beat, NodeState, PartitionState, Reported, ShardSlot } from "./state.js";
import { nodeTuning } from "./tuning.js";

export const beatTimer = "beat";
const incidentsPerBeat = 100;
const beatsUnderWay = 3;
export const urgentTimer = "urgentBeat";
const urgentEveryMs = 20;

export function beat(state: NodeState, context: Context): Effects {
  state.beatAtMs = context.nowMs;
  const idle = isIdle(state, context.nowMs);
  if (!idle || state.partitions.some((own) => isFullHeartbeatDue(state, own, context.nowMs)))
    state.power.readCpuLimit();
  state.services.load.cpuLimit = state.power.power.cpuLimit;
  state.power.setObjective(state.config.latencyObjectiveMs ?? state.partitions[0]?.tail.view.latencyObjectiveMs);
  state.wasIdle = idle;
  for (const incident of state.wiring.store.takeIncidents?.() ?? [])
    state.services.reports.addIncident({ ...incident, what: "replicaRebuilt", node: state.config.id, fragments: [] });
  const effects = [nextBeat(heartbeatIntervalMs(state.config.timing, state.power.power.pressure))];
  effects.push(...discardParked(state, context));
  for (let partition = 0; partition < state.partitions.length; partition++)
    effects.push(...beatTo(state, partition, context, beatsUnderWay));
  return effects;
}

/** A node that may stall renews its lease more often. */
export function heartbeatIntervalMs({ heartbeatMs }: Timing, cpu: CpuPressure | undefined): number {
  return mayStall(cpu) ? heartbeatMs / 2 : heartbeatMs;
}

/** Returns `effects`, with an early heartbeat if the node was idle: its lease may be half over. */
export function noteActivity(state: NodeState, context: Context, effects: Effects): Effects {
  state.activeAtMs = context.nowMs;
  if (!state.wasIdle) return effects;
  state.wasIdle = false;
  return [...effects, ...armUrgent(state, context), nextBeat(state.config.timing.heartbeatMs)];
}

function nextBeat(afterMs: number): Effect {
  return { kind: "wake", name: beatTimer, afterMs, urgent: true };
}

/** Schedules an early heartbeat. */
export function armUrgent(state: NodeState, { nowMs }: Context): Effects {
  if (state.urgentArmed) return [];
  state.urgentArmed = true;
  return [{ kind: "wake", name: urgentTimer, afterMs: Math.max(0, state.beatAtMs + urgentEveryMs - nowMs) }];
}

export function urgentBeat(state: NodeState, context: Context): Effects {
  state.urgentArmed = false;
  state.beatAtMs = context.nowMs;
  return state.partitions.flatMap((_, partition) => beatTo(state, partition, context, beatsUnderWay - 1));
}

function beatTo(state: NodeState, partition: number, context: Context, maxInFlight: number): Effects {
  const own = state.partitions[partition];
  if (own === undefined || underWay(state, partition) >= maxInFlight || !mayClaimName(state, partition)) return [];
  const { config, services } = state;
  services.clock.noteWallClock(context);
  const clock = services.clock.of(partition);
  const timeMs = clock?.isSet === true ? clock.at(context.nowMs, context.wallMs) : undefined;
  const reported = reportedOf(state, own, context.nowMs);
  const sent = {
    partition,
    askedAtMs: context.nowMs,
    fragments: [],
    incidents: [],
    quotas: undefined,
    reported: undefined,
  };
  if (underWay(state, partition) === 0 && mayRenew(state, own, reported))
    return send(
      state,
      own,
      { kind: "renewal", node: config.id, incarnation: config.incarnation, timeMs, isIdle: state.wasIdle },
      sent,
    );
  own.reported = undefined;
  const all = own.reportAll;
  own.reportAll = false;
  const report = takeStatuses(services.reports, partition, all, own.unreported, state.shards);
  const fragments = report.statuses.map(({ fragment }) => fragment);
  if (report.statuses.some(isWorking)) state.activeAtMs = context.nowMs;
  const incidents = services.reports.incidents
    .filter(({ fragments: [first] }) => first === undefined || partitionOfFragment(first) === partition)
    .slice(0, incidentsPerBeat);
  const quotas = partition === 0 ? reportQuotas(state, all) : undefined;
  noteReplay(state, own);
  const body: Heartbeat = {
    kind: "heartbeat",
    node: config.id,
    incarnation: config.incarnation,
    protocolVersion,
    zone: config.zone,
    weight: config.weight,
    storeId: config.storeId,
    bootCount: config.bootCount,
    viewSeq: own.tail.view.seq,
    disk: diskReport(state, own),
    ...report,
    incidents,
    leaving: state.leaving,
    isIdle: state.wasIdle,
    parked: parkedFragments(state, own.tail.view),
    freeBytes: state.wiring.store.freeBytes?.(),
    ...((state.wiring.store.space?.() ?? "ok") === "ok" ? {} : { diskFull: true }),
    power: state.power.power,
    signals: {
      intervalMs: config.sampleIntervalMs ?? 0,
      ...state.recentSamples.signals,
      diskStalledMs: stallOf(state.wiring.store.io?.()),
    },
    timeMs,
    quotas: partition === 0 ? (quotas?.report ?? noQuotas) : undefined,
  };
  return send(state, own, body, { ...sent, fragments, incidents, quotas, reported });
}

function send(state: NodeState, own: PartitionState, body: Heartbeat | Renewal, sent: Beat): Effects {
  const ticket = state.tickets.next();
  state.beats.set(ticket, sent);
  const timeoutMs = state.config.timing.heartbeatMs * 2;
  return [{ kind: "ask", subject: addressOf(own, sent.partition), body, timeoutMs, ticket, urgent: true }];
}

/** Sent when no quotas are defined. Older nodes omit the report instead. */
const noQuotas = { isCounted: true, groups: [] };

function addressOf({ answeredBy, tail }: PartitionState, partition: number): string {
  const known = answeredBy !== undefined && answeredBy !== "" && answeredBy === tail.view.leader;
  return known ? subjects.heartbeatTo(partition, answeredBy) : subjects.heartbeat(partition);
}

function underWay(state: NodeState, partition: number): number {
  let count = 0;
  for (const one of state.beats.values()) if (one.partition === partition) count++;
  return count;
}

export function onBeatAnswer(
  state: NodeState,
  ticket: Ticket,
  outcome: AskOutcome,
  context: Context,
): Effects | undefined {
  const sent = state.beats.get(ticket);
  if (sent === undefined) return undefined;
  state.beats.delete(ticket);
  if (outcome.kind !== "answer") return lost(state, sent);
  const { body } = outcome;
  if (isFields(body) && isFields(body.fault)) {
    const isInvalid = body.fault.code !== "OVERLOADED" && body.fault.code !== "UNAVAILABLE";
    return [...lost(state, sent), ...(isInvalid ? [rejected("own heartbeat", String(body.fault.message))] : [])];
  }
  const strict = decodeHeartbeatAnswer(body);
  const logged = strict.ok ? [] : [rejected("heartbeat answer", strict.fault.message)];
  const answer = strict.ok ? strict : salvageHeartbeatAnswer(body);
  if (!answer.ok) return [...logged, ...lost(state, sent)];
  for (const incident of sent.incidents) state.services.reports.acknowledge(incident);
  const { timeMs, pendingJumpMs = 0 } = answer.value;
  if (timeMs !== undefined)
    state.services.clock.synchronize(sent.partition, timeMs, pendingJumpMs, context.nowMs, sent.askedAtMs);
  const effects = [...logged, ...take(state, sent, answer.value, context)];
  effects.push(...(state.partitions[sent.partition]?.tail.expect(answer.value.viewSeq, context.nowMs) ?? []));
  if (maySkipHeartbeat(state, sent, context.nowMs)) effects.push(nextBeat(2 * state.config.timing.heartbeatMs));
  const isUnknownToLeader = sent.reported === undefined && answer.value.leaseMs === 0;
  return state.services.quotas.isUrgent || isUnknownToLeader ? [...effects, ...armUrgent(state, context)] : effects;
}

function lost(state: NodeState, sent: Beat): Effects {
  const own = state.partitions[sent.partition];
  if (own !== undefined) {
    own.answeredBy = undefined;
    own.reported = undefined;
  }
  if (sent.quotas !== undefined) state.services.quotas.repeat(sent.quotas.report.groups);
  for (const fragment of sent.fragments) state.services.reports.sendAgain(fragment);
  return [];
}

function take(state: NodeState, sent: Beat, answer: HeartbeatAnswer, context: Context): Effects {
  const own = state.partitions[sent.partition];
  if (own === undefined) return [];
  own.answeredBy = own.tail.view.leader;
  if (answer.leaseMs > 0 && sent.quotas !== undefined)
    state.services.quotas.hear(answer.quotas, sent.quotas.marks, sent.askedAtMs);
  if (answer.leaseMs > 0) own.granted = { untilMs: sent.askedAtMs + answer.leaseMs, viewSeq: answer.viewSeq };
  own.reported = answer.leaseMs > 0 ? (sent.reported ?? own.reported) : undefined;
  for (const fragment of sent.fragments) own.unreported.delete(fragment);
  if (answer.wantAll) own.reportAll = true;
  if (answer.peers !== undefined) state.power.notePeers(answer.peers);
  own.drained = answer.drained;
  takeLease(state, sent.partition);
  resumeTables(state, sent.partition, answer);
  return [
    ...(selectViewPart(own, answer.wantViewPart) ? armUrgent(state, context) : []),
    ...answer.checkpoint.flatMap((fragment) => tellShard(state, fragment, "checkpoint")),
    ...answer.verify.flatMap((fragment) => tellShard(state, fragment, "verify")),
  ];
}

/** Activates the latest lease once the view has caught up with it. */
export function takeLease(state: NodeState, partition: number): void {
  const own = state.partitions[partition];
  if (own?.granted === undefined || own.tail.view.seq < own.granted.viewSeq) return;
  const { leases } = state.services;
  leases.set(partition, Math.max(leases.untilMs(partition), own.granted.untilMs));
  own.granted = undefined;
}

function tellShard(state: NodeState, fragment: FragmentId, kind: "checkpoint" | "verify"): Effects {
  const slot = state.shards.get(fragment);
  return slot === undefined ? [] : [{ kind: "tell", to: slot.actor, message: { kind } }];
}

// Decides whether a node may send a renewal, which is a heartbeat that only says that nothing has changed.
// Invariant: the leader has acknowledged everything that a renewal omits, except free disk space.

/** Refreshes free disk space, the capacity of peers, and monitors that have just started. */
const fullEveryMs = { active: 2000, idle: 5000 };

/** The values whose change requires a full heartbeat. They are compared by identity. */
function reportedOf(state: NodeState, own: PartitionState, nowMs: number): Reported {
  const { capacityQps, cpuLimit } = state.power.power;
  const { recentSamples, parking, wiring } = state;
  const values = [own.tail.view.seq, recentSamples.signals, capacityQps, cpuLimit, parking.ranges.length];
  return { atMs: nowMs, values: [...values, wiring.store.space?.(), stallOf(wiring.store.io?.())] };
}

function isFullHeartbeatDue({ wasIdle }: NodeState, { reported }: PartitionState, nowMs: number): boolean {
  return reported === undefined || nowMs - reported.atMs >= fullEveryMs[wasIdle ? "idle" : "active"];
}

function mayRenew(state: NodeState, own: PartitionState, now: Reported): boolean {
  const { leaving } = state;
  const { reports, quotas } = state.services;
  const { reported, tail } = own;
  if (reported === undefined || isFullHeartbeatDue(state, own, now.atMs)) return false;
  if (leaving || own.reportAll || own.unreported.size > 0 || reports.incidents.length > 0 || quotas.isActive)
    return false;
  for (const fragment of reports.changed)
    if (partitionOfFragment(fragment) === tail.view.partition && reports.statuses.has(fragment)) return false;
  return now.values.every((value, at) => value === reported.values[at]);
}

// Halves the heartbeat rate of a node that has nothing to do. Its lease keeps its length, so failover is no slower.
// Invariant: the interval is lengthened only by a prompt reply, so a lost heartbeat is repeated within the lease.

const idleAfterMs = 1000;
const promptReplyMs = 50;

function isIdle(state: NodeState, nowMs: number): boolean {
  const { activeAtMs, opsUnderWay, leaving, services, partitions } = state;
  if (nowMs - activeAtMs < idleAfterMs || opsUnderWay > 0 || leaving || services.quotas.isActive) return false;
  return !isSmallQuota(services.load.cpuLimit) && partitions.every(({ tail }) => tail.view.moves.size === 0);
}

/** Whether the replica is doing work that no request has started. */
function isWorking({ state, indexes }: ReplicaStatus): boolean {
  return (state !== "serving" && state !== "following") || indexes?.some(({ isWhole }) => !isWhole) === true;
}

/** Call after a heartbeat has been answered. */
function maySkipHeartbeat(state: NodeState, { askedAtMs }: Beat, nowMs: number): boolean {
  if (!state.wasIdle || state.beats.size > 0 || nowMs - askedAtMs > promptReplyMs) return false;
  return state.partitions.every(({ reported, granted }) => reported !== undefined && granted === undefined);
}

// Selects the replica statuses for one heartbeat. Those that do not fit follow in the next ones, oldest change first.

const { maxStatuses, maxBytes, minStatuses } = nodeTuning.statusReports;

/** `unreported` holds the remainder of a full report. The caller removes what the leader has acknowledged. */
function takeStatuses(
  reports: Reports,
  partition: number,
  all: boolean,
  unreported: Set<FragmentId>,
  shards?: ReadonlyMap<FragmentId, ShardSlot>,
): Pick<Heartbeat, "statuses" | "all" | "more"> {
  const due = [...(all ? reports.statuses.keys() : reports.changed)]
    .filter((fragment) => partitionOfFragment(fragment) === partition)
    .flatMap((fragment) => reports.statuses.get(fragment) ?? []);
  const statuses = due.slice(0, maxStatuses).map((status) => {
    const tail = status.state === "serving" ? shards?.get(status.fragment)?.trend?.tail : undefined;
    return tail === undefined ? status : { ...status, tail };
  });
  while (statuses.length > minStatuses && pack(statuses).length > maxBytes) statuses.length >>= 1;
  for (const { fragment } of statuses) reports.markSent(fragment);
  if (all)
    for (const { fragment } of due.slice(statuses.length)) {
      reports.sendAgain(fragment);
      unreported.add(fragment);
    }
  for (const fragment of unreported) if (!reports.statuses.has(fragment)) unreported.delete(fragment);
  const hasMore = unreported.size > statuses.filter(({ fragment }) => unreported.has(fragment)).length;
  return hasMore ? { statuses, all, more: true } : { statuses, all };
}

// Tells the leader how full a node's disk is and which ledger it belongs to, and sends it the stored view on request.
// The view travels in heartbeats, because a leader has no permission to send requests to nodes.

const partBytes = 128 * 1024;

function diskReport(state: NodeState, { stored, upload, tail }: PartitionState): DiskReport {
  const { services, wiring } = state;
  const { marks, hasCopy, isComplete } = stored;
  const hasReplicas = services.reports.statuses.size > 0 || !isEmptyRange(wiring.store, metadataRange);
  const part = upload && (upload.parts[upload.index] ?? emptyBytes);
  const space = spaceOf(state, tail.view.partition);
  return { marks, hasCopy, isComplete, hasReplicas, part, rowsRead: services.load.rowsRead, ...(space && { space }) };
}

function spaceOf(state: NodeState, partition: number): NodeSpace | undefined {
  const { store } = state.wiring;
  const space = store.diskSpace?.();
  if (space === undefined) return undefined;
  let [rowBytes, foreignBytes, isSettled] = [0, 0, space.isSettled];
  for (const { fragment, bytes, transfer } of state.services.reports.statuses.values()) {
    rowBytes += bytes;
    if (partitionOfFragment(fragment) !== partition) foreignBytes += bytes;
    isSettled &&= transfer === undefined;
  }
  const { cachedReads = 0, diskReads = 0 } = store.io?.() ?? {};
  return {
    ...space,
    isSettled,
    rowBytes,
    foreignBytes,
    parkedBytes: parkedBytes(state),
    reads: cachedReads + diskReads,
  };
}

/** Selects the part of the stored view that the next heartbeat carries. Returns true if the selection has changed. */
function selectViewPart(own: PartitionState, index: number | undefined): boolean {
  const seq = own.stored.marks?.point.seq;
  const before = own.upload?.seq === seq ? own.upload : undefined;
  own.upload = index === undefined ? undefined : { seq, index, parts: before?.parts ?? partsOf(own) };
  return index !== undefined && index !== before?.index;
}

function partsOf({ stored }: PartitionState): readonly Bytes[] {
  const view = stored.load();
  return view === undefined ? [] : cutSnapshot(view, partBytes);
}
