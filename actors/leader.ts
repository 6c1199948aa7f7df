// The actor that competes for and exercises the leadership of one control partition. Only the leader appends to the
// ledger and replies to nodes and operators. It holds no table data.
// - It acts only under its lease. Safety comes from fencing its appends by the ledger sequence (I8).
// - A change is in the ledger before the reply that reports it is sent (I1).

import { decodeAdminRequest } from "../src/api/protocol/admin-codec.js";
import { decodeHeartbeat, decodeHostDied, isRenewal } from "../src/api/protocol/control.js";
import { salvageHeartbeat } from "../src/api/protocol/heartbeat-salvage.js";
import { limits } from "../src/base/config/limits.js";
import { awaitsRaise } from "../src/base/config/versions.js";
import { createAppender } from "../src/base/kernel/appender.js";
import type { Context } from "../src/base/kernel/context.js";
import {
  type Actor,
  type ActorId,
  type Effect,
  type Effects,
  none,
  type Request,
  type WorldMessage,
} from "../src/base/kernel/effect.js";
import { type Fault, fault } from "../src/base/kernel/fault.js";
import type { Hash } from "../src/base/kernel/hash.js";
import { ReferenceClock } from "../src/base/kernel/reference-clock.js";
import { rejected } from "../src/base/kernel/rejected.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { streams, subjects } from "../src/base/names/subjects.js";
import { createTail } from "../src/control/ledger/tail.js";
import { announceChoice, onNoted } from "./leader/choice-note.js";
import { writeNextRecord } from "./leader/commit-loop.js";
import { type LeaderConfig, leaderConfigError } from "./leader/config.js";
import { answerHeartbeat, answerRenewal, rejectOutdated } from "./leader/heartbeat.js";
import { enter, leave, onEntering, onRepaired, resumeFrom } from "./leader/leadership.js";
import { createLease } from "./leader/lease.js";
import { leaseLengths } from "./leader/lease-length.js";
import type { LogSpace } from "./leader/log-budget.js";
import { LogMover } from "./leader/log-moves.js";
import { onWarmed, takeWarmingRequests } from "./leader/moves/warming.js";
import { announceMoves, createMovesMemory } from "./leader/moves.js";
import { OpenIncidents } from "./leader/open-incidents.js";
import { Surveys } from "./leader/planner/surveys.js";
import { createPlannerMemory, onForecasts } from "./leader/planner.js";
import { createTrialMemory, onTrialResult } from "./leader/policy-trial.js";
import { answerQuestion } from "./leader/questions.js";
import { noQuotas } from "./leader/quotas.js";
import { Recovery } from "./leader/recovery.js";
import { createScalingMemory } from "./leader/scaling/decision.js";
import { announceScaling } from "./leader/scaling.js";
import { createSessions } from "./leader/sessions.js";
import { createSnapshotWriter } from "./leader/snapshots.js";
import type { LeaderMessage, LeaderState } from "./leader/state.js";
import { isClusterIdle, isTickDue, nextTick, tickTimer } from "./leader/tick.js";
import { createTrimmer } from "./leader/trim.js";
import { leaderTuning } from "./leader/tuning.js";
import { isVersionRequest, Upgrade } from "./leader/upgrade.js";

export { type LeaderConfig, leaderConfigError } from "./leader/config.js";
export type { LeaderMessage } from "./leader/state.js";

export interface LeaderWiring {
  readonly hash: Hash;
  readonly logSpace?: LogSpace;
}

/** The name of a partition's leader within its host. */
export function leaderActorId(partition: number): ActorId {
  return `leader/${partition}`;
}

/** Throws if `config` is invalid (see `leaderConfigError`). */
export function createLeader(config: LeaderConfig, wiring: LeaderWiring): Actor<LeaderMessage> {
  const problem = leaderConfigError(config);
  if (problem !== undefined) throw new Error(problem);
  const state = initialState(config, wiring);
  return { mailboxLimit: limits.mailbox, step: (message, context) => step(state, message, context) };
}

function initialState(config: LeaderConfig, { hash, logSpace }: LeaderWiring): LeaderState {
  const { partition, timing } = config;
  const tickets = countingTickets();
  const tail = createTail({ partition, tickets, isRelaxed: true });
  const sessions = createSessions(timing, () => leaseLengths(config, tail.view));
  const ledger = { stream: streams.ledger(partition), subject: subjects.ledger(partition) };
  const state: LeaderState = {
    config,
    hash,
    tickets,
    tail,
    firstTail: partition === 0 ? undefined : createTail({ partition: 0, tickets, isRelaxed: true }),
    sessions,
    clock: new ReferenceClock(),
    lease: createLease(config, tickets, {
      ready: () => tail.loaded,
      isLedgerEmpty: () => tail.view.seq === 0,
      term: () => tail.view.term,
      dead: sessions.isDead,
      isIdle: (nowMs) => isClusterIdle(state, nowMs),
    }),
    appender: createAppender(ledger, tickets, "ledger/append"),
    snapshots: createSnapshotWriter(partition, tickets),
    trimmer: createTrimmer(config, tickets, logSpace),
    logMover: new LogMover(config),
    upgrade: new Upgrade(config, tickets, tail),
    recovery: new Recovery(config, tail, hash),
    commands: [],
    incidents: [],
    openIncidents: new OpenIncidents(sessions),
    moves: createMovesMemory(),
    sizing: { nextAtMs: 0, fragments: new Map() },
    planner: createPlannerMemory(config, new Surveys(tickets, sessions, tail)),
    scaling: createScalingMemory(),
    outlook: { events: new Map() },
    trial: createTrialMemory(),
    quotas: noQuotas(),
    leadership: { kind: "standby" },
    flight: undefined,
    fenceSeq: 0,
    term: 0,
    dirty: false,
    balanceAtMs: 0,
    repairAtMs: 0,
    retryClosedAtMs: 0,
    snapshotAtMs: 0,
    appendedAtMs: 0,
    tickedAtMs: 0,
    ring: undefined,
    nonce: "",
    stopped: false,
  };
  return state;
}

function step(state: LeaderState, message: LeaderMessage, context: Context): Effects {
  const effects: Effect[] = [];
  if (state.leadership.kind !== "standby" && !state.lease.holds(context.nowMs))
    effects.push(...leave(state, leaseOver));
  effects.push(...handle(state, message, context));
  effects.push(...writeNextRecord(state, context), ...takeWarmingRequests(state), ...state.planner.surveys.take());
  if (state.stopped && state.lease.isLeft) effects.push({ kind: "stop", id: leaderActorId(state.config.partition) });
  return effects;
}

const leaseOver = fault(
  "UNKNOWN_OUTCOME",
  "the leader lost its lease during the request; check whether it took effect, or try again",
);
const awaitingRecovery = fault("UNAVAILABLE", "the ledger must be recovered first; run: foreshard recover");
const stopping = fault(
  "UNKNOWN_OUTCOME",
  "the leader stopped during the request; check whether it took effect, or try again",
);

function handle(state: LeaderState, message: LeaderMessage, context: Context): Effects {
  switch (message.kind) {
    case "start":
      state.nonce = context.random.hex(8);
      return [
        ...state.tail.start(),
        ...(state.firstTail?.start() ?? none),
        ...state.lease.start(context),
        ...state.upgrade.restart(false),
      ];
    case "stop":
      state.stopped = true;
      return [...leave(state, stopping), ...state.lease.release()];
    case "request":
      return onRequest(state, message, context);
    default:
      return onWorld(state, message, context);
  }
}

function onRequest(state: LeaderState, request: Request, context: Context): Effects {
  const { partition, member } = state.config;
  switch (request.subject) {
    case subjects.heartbeat(partition):
    case subjects.heartbeatTo(partition, member):
      return state.leadership.kind === "leading" ? onHeartbeat(state, request, context) : none;
    case subjects.admin(partition):
      return state.leadership.kind === "leading" ? onAdmin(state, request, context) : none;
    case subjects.forecasts:
      return state.leadership.kind === "leading" ? onForecasts(state, request.body, context) : none;
    case subjects.hostDied:
      return onHostDied(state, request);
    default:
      return none;
  }
}

function onHeartbeat(state: LeaderState, { body, from }: Request, context: Context): Effects {
  if (isRenewal(body)) return [{ kind: "reply", to: from, body: answerRenewal(state, body, context) }];
  const strict = decodeHeartbeat(body);
  const logged = strict.ok ? none : [rejected("heartbeat", strict.fault.message)];
  const heartbeat = strict.ok ? strict : salvageHeartbeat(body);
  if (!heartbeat.ok) return [...logged, refuse(from, heartbeat.fault)];
  const outdated = rejectOutdated(state, heartbeat.value, context);
  if (outdated !== undefined) return [...logged, refuse(from, outdated)];
  return [...logged, { kind: "reply", to: from, body: answerHeartbeat(state, heartbeat.value, context) }];
}

function onAdmin(state: LeaderState, { body, from }: Request, context: Context): Effects {
  const request = decodeAdminRequest(body);
  if (!request.ok) return [rejected("admin request", request.fault.message), refuse(from, request.fault)];
  if (isVersionRequest(request.value)) return state.upgrade.accept(request.value, from);
  if (request.value.kind === "recover") return onRecover(state, request.value.from, from, context);
  const answer = answerQuestion(state, request.value, context);
  if (answer?.ok === false) return [refuse(from, answer.fault)];
  if (answer !== undefined)
    return [{ kind: "reply", to: from, body: { done: true, viewSeq: state.tail.view.seq, ...answer.value } }];
  if (state.recovery.isStopped) return [refuse(from, awaitingRecovery)];
  if (state.commands.length >= leaderTuning.maxQueuedCommands)
    return [refuse(from, fault("OVERLOADED", "too many changes are waiting; try again later", { retryAfterMs: 200 }))];
  state.commands.push({ request: request.value, from });
  state.dirty = true;
  return none;
}

function onRecover(state: LeaderState, source: "nodes" | "ledger", to: Request["from"], context: Context): Effects {
  const done: Effect = { kind: "reply", to, body: { done: true, viewSeq: state.tail.view.seq } };
  if (!state.recovery.isStopped) return [done];
  const view = state.recovery.rebuild(source, context);
  return view.ok ? [done, ...resumeFrom(state, view.value, context)] : [refuse(to, view.fault)];
}

function onHostDied(state: LeaderState, { body }: Request): Effects {
  const died = decodeHostDied(body);
  if (!died.ok) return [rejected("host death notice", died.fault.message)];
  state.sessions.markDead(died.value);
  state.dirty = true;
  return state.lease.poll();
}

function refuse(to: Request["from"], why: Fault): Effect {
  return { kind: "reply", to, body: { fault: why } };
}

function onWorld(state: LeaderState, message: WorldMessage, context: Context): Effects {
  const lease = state.lease.on(message, context);
  if (lease !== undefined) return [...lease.effects, ...onLeaseNews(state, lease.news, context)];
  const wasLoaded = state.tail.loaded;
  const tail = state.tail.on(message);
  // The lease cannot be claimed until the ledger is loaded, so poll it again at that point.
  if (tail !== undefined)
    return wasLoaded || !state.tail.loaded ? tail.effects : [...tail.effects, ...state.lease.poll()];
  const first = state.firstTail?.on(message);
  if (first !== undefined) return first.effects;
  const snapshot = state.snapshots.on(message);
  if (snapshot !== undefined) {
    const { leadership } = state;
    if (leadership.kind !== "entering" || snapshot.written === undefined) return snapshot.effects;
    return [...snapshot.effects, ...onRepaired(state, leadership, snapshot.written)];
  }
  const append = state.appender.on(message);
  if (append !== undefined)
    return append.result === undefined ? append.effects : onAppendDone(state, append.result, context);
  const upgrade = state.upgrade.on(message, context.nowMs);
  if (upgrade !== undefined) return upgrade;
  const trim = state.trimmer.on(message, state.tail.view, state.sessions, context);
  if (trim !== undefined) return trim;
  if (state.leadership.kind === "entering") return onEntering(state, state.leadership, message, context) ?? none;
  if (message.kind === "woke" && message.name === tickTimer) return onTick(state, context);
  if (message.kind === "answered") {
    state.planner.surveys.onAnswered(message.ticket, message.outcome);
    return onWarmed(state, message);
  }
  if (message.kind === "computed") return onTrialResult(state, message, context) ?? none;
  if (message.kind === "appended") return onNoted(state, message) ?? none;
  return none;
}

function onLeaseNews(state: LeaderState, news: "won" | "lost" | undefined, context: Context): Effects {
  if (news === undefined) return none;
  if (news === "lost") return state.leadership.kind === "standby" ? none : leave(state, leaseOver);
  state.sessions.begin(context.nowMs);
  state.sizing.fragments.clear();
  state.incidents.length = 0;
  return enter(state, context);
}

type AppendResult = NonNullable<NonNullable<ReturnType<LeaderState["appender"]["on"]>>["result"]>;

function onAppendDone(state: LeaderState, result: AppendResult, context: Context): Effects {
  const { flight, tail } = state;
  if (flight === undefined) return none;
  if (result.kind !== "stored") return onNotStored(state, result, context);
  state.flight = undefined;
  state.fenceSeq = result.seq;
  state.appendedAtMs = context.nowMs;
  tail.fold(result.seq, flight.record);
  const released: Effect = { kind: "settle", ticket: flight.ticket };
  // This member has missed ledger sequences and must read to the end again.
  if (tail.view.seq !== result.seq) return [released, ...enter(state, context)];
  state.dirty = true;
  const { events } = flight.record;
  const news = [...announceMoves(state, events), ...announceScaling(state, events), ...announceChoice(state, events)];
  return [released, ...news, ...(state.leadership.kind === "entering" ? takeLeadership(state, context) : none)];
}

/** The append was fenced or rejected, or the ledger lost records. The ledger must be read again. */
function onNotStored(state: LeaderState, result: AppendResult, context: Context): Effects {
  const why = result.kind;
  const refused =
    result.kind === "tooLarge"
      ? fault(
          result.isCertain ? "TOO_LARGE" : "UNKNOWN_OUTCOME",
          "the NATS servers refuse a record of this size: raise their max_payload to 1048576",
        )
      : fault("NOT_LEADER", "another leader was elected and the request had no effect; try again");
  return [
    { kind: "log", level: "warn", event: "ledgerAppendRefused", fields: { term: state.term, why } },
    ...leave(state, refused),
    ...enter(state, context),
  ];
}

function takeLeadership(state: LeaderState, { nowMs }: Context): Effects {
  state.leadership = { kind: "leading", sinceMs: nowMs };
  // Heartbeats were ignored during the election, which may have taken longer than a lease.
  for (const { id, state: known } of state.tail.view.nodes.values())
    if (known === "up") state.sessions.expect(id, nowMs);
  // Take an early snapshot of the state with which this term begins.
  state.snapshotAtMs = nowMs - leaderTuning.snapshotPauseMs + leaderTuning.firstSnapshotMs;
  state.balanceAtMs = nowMs + state.config.timing.nodeLeaseMs;
  const fields = { partition: state.config.partition, term: state.term };
  return [
    { kind: "unwake", name: "office" },
    nextTick(state, nowMs),
    { kind: "log", level: "info", event: "leaderElected", fields },
    ...state.upgrade.restart(true),
  ];
}

function onTick(state: LeaderState, context: Context): Effects {
  if (state.leadership.kind !== "leading") return none;
  if (!isTickDue(state, context.nowMs)) return [nextTick(state, context.nowMs)];
  state.tickedAtMs = context.nowMs;
  state.dirty = true;
  if (awaitsRaise(state.tail.view)) return [nextTick(state, context.nowMs)];
  // To a ledger that has lost its tables, their logs seem unused.
  const isTrusted = state.recovery.isChecked(context.nowMs) && !state.recovery.isStopped;
  return [
    nextTick(state, context.nowMs),
    ...(isTrusted ? state.trimmer.poll(state.tail.view, context) : none),
    ...(snapshotDue(state, context) ? writeSnapshot(state, context) : none),
  ];
}

function snapshotDue({ snapshots, tail, config, snapshotAtMs }: LeaderState, { nowMs }: Context): boolean {
  if (snapshots.busy || tail.view.seq === snapshots.seq) return false;
  return tail.view.seq - snapshots.seq >= config.snapshotEvery
    ? nowMs - snapshotAtMs >= leaderTuning.tickMs
    : nowMs - snapshotAtMs >= leaderTuning.snapshotPauseMs;
}

function writeSnapshot(state: LeaderState, { nowMs }: Context): Effects {
  state.snapshotAtMs = nowMs;
  return state.snapshots.write(state.tail.view);
}
