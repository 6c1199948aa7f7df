// Sends heartbeats to the leaders and receives leases (I7).
// - A lease counts from when the heartbeat was sent, on this host's monotonic clock.
// - It takes effect only once the view has reached the reply's ledger sequence, so a node never serves under an
//   assignment that the leader had already changed.
// - The contents of a lost heartbeat are sent again.
// - Urgent changes are sent early, at most every `urgentEveryMs`. They leave room for one regular heartbeat within the
//   limit on outstanding ones.
// - Heartbeats go to the last leader that replied while the ledger still names it, and otherwise to all candidates.

import {
  decodeHeartbeatAnswer,
  type Heartbeat,
  type HeartbeatAnswer,
  type Renewal,
} from "../../src/api/protocol/control.js";
import { salvageHeartbeatAnswer } from "../../src/api/protocol/heartbeat-salvage.js";
import type { Timing } from "../../src/base/config/limits.js";
import { protocolVersion } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { type FragmentId, partitionOfFragment, subjects } from "../../src/base/names/subjects.js";
import { stallOf } from "../../src/prediction/load/disk.js";
import { type CpuPressure, mayStall } from "../../src/prediction/load/pressure.js";
import { diskReport, selectViewPart } from "./disk-report.js";
import { isIdle, isWorking, maySkipHeartbeat } from "./idleness.js";
import { mayClaimName } from "./name-owner.js";
import { discardParked, parkedFragments } from "./parking.js";
import { resumeTables } from "./pause.js";
import { reportQuotas } from "./quotas.js";
import { isFullHeartbeatDue, mayRenew, reportedOf } from "./renewal.js";
import { noteReplay } from "./replay.js";
import type { Beat, NodeState, PartitionState } from "./state.js";
import { takeStatuses } from "./status-report.js";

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
