// The node actor. It starts and stops shards according to the ledger, delivers log records to them and collects their
// results. All decisions about data are made by the shards.

import { decodePeerRequest, type PeerAnswer } from "../src/api/protocol/peer.js";
import { limits } from "../src/base/config/limits.js";
import { supports } from "../src/base/config/versions.js";
import type { Context } from "../src/base/kernel/context.js";
import { dispatch, type Handlers } from "../src/base/kernel/dispatch.js";
import type { Actor, Effects, Request } from "../src/base/kernel/effect.js";
import { fault } from "../src/base/kernel/fault.js";
import { IdMap } from "../src/base/kernel/id-map.js";
import { rejected } from "../src/base/kernel/rejected.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { type FragmentId, subjects } from "../src/base/names/subjects.js";
import { RecentSamples } from "../src/control/health/recent-samples.js";
import type { LedgerEvent } from "../src/control/ledger/event.js";
import { StoredView } from "../src/control/ledger/stored-view.js";
import { createTail } from "../src/control/ledger/tail.js";
import { createCapacityMeter } from "../src/prediction/load/capacity.js";
import { utilizationOf } from "../src/prediction/load/capacity-report.js";
import { spareReadsOf } from "../src/prediction/load/disk.js";
import { QueryStatistics } from "../src/prediction/load/query-statistics.js";
import { SharedReader } from "../src/replication/log/shared-reader.js";
import { accessOf } from "./node/access.js";
import { admissionTimer, createAdmissionState, onAdmissionTimer, startQueued } from "./node/admission.js";
import { CacheWarmer } from "./node/cache-warmer.js";
import { answerForClosed, closeReplica, reopenTimerPrefix } from "./node/closed-replicas.js";
import { hasCopiedSince, hasRecentMoves } from "./node/copying.js";
import { createDemandReporter } from "./node/demand.js";
import { DiskReads, diskReadsTimer } from "./node/disk-reads.js";
import { onExec } from "./node/exec.js";
import { expedite } from "./node/expedite.js";
import {
  armUrgent,
  beat,
  beatTimer,
  noteActivity,
  onBeatAnswer,
  takeLease,
  urgentBeat,
  urgentTimer,
} from "./node/heartbeat.js";
import { answerHot } from "./node/hot.js";
import { hotKeyOf } from "./node/hot-key.js";
import { onDone } from "./node/jobs.js";
import { answerLocks } from "./node/lock-report.js";
import { onDelivery, onNews, onSharedAnswer } from "./node/log.js";
import { noteMixes } from "./node/mixes.js";
import { isNameInUse } from "./node/name-owner.js";
import { createParking } from "./node/parking.js";
import { answerPause } from "./node/pause.js";
import { checkDurability, noPositions, onDisk } from "./node/positions.js";
import { answerQueries } from "./node/queries.js";
import { onReshaped, reconcile, reopenReplica } from "./node/reconcile.js";
import { noteReplay } from "./node/replay.js";
import { createSampling, sampleTimer } from "./node/sampling.js";
import { createScrubRound, onScrubDone, onScrubRead, scrubTick, scrubTimer } from "./node/scrub.js";
import { ShedDemandMeter } from "./node/shed-demand.js";
import type { NodeConfig, NodeMessage, NodeState, NodeWiring } from "./node/state.js";
import { readStoredCapacity, storeCapacity } from "./node/stored-capacity.js";
import { noSubscriptions, onStreamEnd, reviewSubscriptions, subscriptionsTimer } from "./node/subscriptions.js";
import { Surveyor } from "./node/surveyor.js";
import { createVerifyRound, onVerifyDone, verifyTick, verifyTimer } from "./node/verify.js";
import { onLoad, workSinkOf } from "./node/work.js";
import { createServices } from "./shard/services/index.js";

export type { NodeConfig, NodeMessage, NodeWiring };

const leaveTimer = "leave";
const self = "node";

/** The node actor; to be spawned as `node` and sent `start`. */
export function createNode(config: NodeConfig, wiring: NodeWiring): Actor<NodeMessage> {
  const tickets = countingTickets();
  const { id, incarnation, sampleIntervalMs: intervalMs = 0, capacityLimit } = config;
  const power = createCapacityMeter(capacityLimit, {
    resources: wiring.resources,
    diskReadsPerSecond: config.diskReadsPerSecond,
    stored: readStoredCapacity(wiring.store),
  });
  const services = createServices(wiring.store);
  services.load.pacer = power.delays.pacer;
  power.delays.pacer.budget = wiring.store.budget;
  const reportDemand = createDemandReporter();
  const state: NodeState = {
    config,
    wiring,
    services,
    tickets,
    partitions: Array.from({ length: config.partitions }, (_, partition) => ({
      tail: createTail({ partition, tickets, isRelaxed: true }),
      granted: undefined,
      reportAll: true,
      unreported: new Set(),
      answeredBy: undefined,
      stored: new StoredView(wiring.store, partition),
      drained: false,
    })),
    shards: new Map(),
    subscriptions: noSubscriptions(),
    sharedWriters: new Map(),
    sharedReader: new SharedReader(tickets, wiring.hash),
    warmer: new CacheWarmer(wiring.store, tickets, power.delays.pacer),
    surveyor: new Surveyor(wiring.store, tickets, services.load.keys),
    diskReads: new DiskReads(),
    jobs: new IdMap(),
    nextJob: 1,
    opsUnderWay: 0,
    opsOfUsers: new Map(),
    accessBySubject: new Map(),
    bytesUnderWay: 0,
    beats: new Map(),
    urgentArmed: false,
    beatAtMs: Number.NEGATIVE_INFINITY,
    expeditedAtMs: Number.NEGATIVE_INFINITY,
    activeAtMs: Number.NEGATIVE_INFINITY,
    wasIdle: false,
    positions: noPositions(),
    scrub: createScrubRound(),
    verifying: createVerifyRound(),
    parking: createParking(wiring.store),
    sampling:
      intervalMs > 0
        ? createSampling({ id, incarnation, intervalMs }, tickets, wiring.gauges, power, (cells, spanMs, interval) => {
            noteMixes(state, cells);
            reportDemand(state, cells, spanMs);
            state.shedDemand.closeInterval(spanMs);
            const { senders } = state.shedDemand;
            const { pressure } = power.power;
            wiring.store.budget?.setSpareReads(spareReadsOf(pressure?.disk));
            state.recentSamples.add({ interval, pressure, hotKey: hotKeyOf(state, cells), senders });
          })
        : undefined,
    mixes: new Map(),
    queries: new QueryStatistics(),
    recentSamples: new RecentSamples(),
    shedDemand: new ShedDemandMeter(),
    power,
    admission: createAdmissionState(),
    quotasFingerprint: "",
    leaving: false,
  };
  services.load.work = workSinkOf(state);
  return { mailboxLimit: limits.mailbox, step: (message, context) => dispatch(handlers, state, message, context) };
}

const handlers: Handlers<NodeState, NodeMessage> = {
  start: (state, _message, context) => [
    ...noteActivity(state, context, []),
    ...state.partitions.flatMap(({ tail }) => tail.start()),
    ...beat(state, context),
    ...scrubTick(state),
    ...verifyTick(state),
    ...(state.sampling?.start(context) ?? []),
  ],
  stop: (state, message, context) => onStop(state, message, context),
  request: (state, message, context) => noteActivity(state, context, onRequest(state, message, context)),
  execDone: (state, { done }, context) => onDone(state, done, context.nowMs).concat(startQueued(state, context)),
  statusUrgent: (state, _message, context) => onStatusUrgent(state, context),
  reshaped: (state, { fragment, gone }) => onReshaped(state, fragment, gone),
  scrubDone: (state, { fragment }) => onScrubDone(state, fragment),
  verifyDone: (state, { fragment }) => onVerifyDone(state, fragment),
  followed: (state, message, context) =>
    noteActivity(state, context, onTail(state, message, context) ?? onDelivery(state, message, context)),
  followNews: (state, message, context) => onTail(state, message, context) ?? onNews(state, message),
  load: (state, load, { nowMs }) => onLoad(state, load, nowMs),
  prefetched: (state, { ticket }, { nowMs }) =>
    state.warmer.onPrefetched(ticket, nowMs) ??
    state.surveyor.onPrefetched(ticket, nowMs) ??
    state.diskReads.onPrefetched(ticket, nowMs),
  flushShared: (state, { subject }) => state.sharedWriters.get(subject)?.flush() ?? [],
  findShared: (state, { query }) => state.sharedReader.find(query),
  logRead: (state, message, context) =>
    onTail(state, message, context) ?? onSharedAnswer(state, message) ?? onScrubRead(state, message, context.nowMs),
  versionsSurveyed: () => [],
  streamRead: (state, message, context) =>
    onTail(state, message, context) ?? onStreamEnd(state, message.ticket, message.outcome),
  answered: (state, { ticket, outcome }, context) =>
    state.warmer.onAnswered(ticket, outcome, context.nowMs) ??
    state.sampling?.answered(ticket, outcome) ??
    onBeatAnswer(state, ticket, outcome, context) ??
    leaveIfDrained(state),
  woke: (state, message, context) => onWoke(state, message, context),
  childFailed: (state, { id, error }, { nowMs }) => closeReplica(state, id, error, nowMs),
  countsSuspect: (state, { fragment }) => recountTable(state, fragment),
  appended: (state, message) => onSharedAnswer(state, message) ?? [],
  committed: (state, { ticket, fault: why }) => (why === undefined ? onDisk(state, ticket) : []),
  computed: () => [],
};

/** Events after which the leader waits for a heartbeat, to learn a status or to send a request in its reply. */
const awaited: ReadonlySet<LedgerEvent["kind"]> = new Set([
  "credentialsRevoked",
  "leaderElected",
  "moveStarted",
  "moveAdvanced",
  "replicasRemoved",
  "tableAltered",
]);

/** Passes a message to the ledger readers, and applies any resulting change of the cluster view. */
function onTail(
  state: NodeState,
  message: Parameters<NodeState["partitions"][number]["tail"]["on"]>[0],
  context: Context,
): Effects | undefined {
  for (const [partition, own] of state.partitions.entries()) {
    const step = own.tail.on(message);
    if (step === undefined) continue;
    if (!step.advanced) return step.effects;
    takeLease(state, partition);
    if (state.partitions.every(({ tail }) => supports(tail.view, "convertedStores")))
      state.wiring.store.allowConversion?.();
    const urgent = step.events.some(({ kind }) => awaited.has(kind)) ? armUrgent(state, context) : [];
    return [...step.effects, ...reconcile(state, partition, step.record), ...urgent, ...expedite(state, context.nowMs)];
  }
  return undefined;
}

function onRequest(state: NodeState, request: Request, context: Context): Effects {
  if (isNameInUse(state)) return [];
  const { id } = state.config;
  const access = accessOf(state, request.subject);
  if (access !== undefined || request.subject === subjects.exec(id)) return onExec(state, request, access, context);
  if (request.subject === subjects.peer(id))
    return (
      state.warmer.onRequest(request, state.shards, context.nowMs) ??
      state.surveyor.onRequest(request, state.shards, context.nowMs) ??
      onPeer(state, request, context)
    );
  const why = fault("UNKNOWN_OPERATION", `node ${id} does not answer at this subject`);
  return [{ kind: "reply", to: request.from, body: { fault: why } }];
}

function onPeer(state: NodeState, request: Request, context: Context): Effects {
  const decoded = decodePeerRequest(request.body);
  if (!decoded.ok)
    return [
      rejected("peer request", decoded.fault.message),
      { kind: "reply", to: request.from, body: { fault: decoded.fault } satisfies PeerAnswer },
    ];
  if (decoded.value.kind === "hot") return answerHot(state, decoded.value, request.from, context.nowMs);
  if (decoded.value.kind === "queries") return answerQueries(state, decoded.value, request.from);
  if (decoded.value.kind === "pause") return answerPause(state, decoded.value, request.from, context.nowMs);
  if (decoded.value.kind === "held") return answerLocks(state, request.from, context.nowMs);
  const slot = state.shards.get(decoded.value.fragment);
  if (slot !== undefined && decoded.value.kind === "position")
    slot.promisedEpoch = Math.max(slot.promisedEpoch, decoded.value.epoch);
  if (slot?.isClosed === true)
    return [{ kind: "reply", to: request.from, body: answerForClosed(state, slot, decoded.value) }];
  if (slot !== undefined) {
    const isPoll = decoded.value.kind === "position" && decoded.value.epoch === 0;
    const message = { kind: "peer", request: decoded.value, from: request.from };
    return [{ kind: "tell", to: slot.actor, message }, ...(isPoll ? [] : expedite(state, context.nowMs))];
  }
  const why = fault("UNKNOWN_FRAGMENT", `fragment ${decoded.value.fragment} is not on ${state.config.id}`);
  return [{ kind: "reply", to: request.from, body: { fault: why } satisfies PeerAnswer }];
}

function recountTable({ shards }: NodeState, fragment: FragmentId): Effects {
  return [...shards.values()]
    .filter(({ prefix }) => prefix === shards.get(fragment)?.prefix)
    .map(({ actor }) => ({ kind: "tell", to: actor, message: { kind: "recount" } }));
}

function onWoke(state: NodeState, message: Extract<NodeMessage, { kind: "woke" }>, context: Context): Effects {
  if (message.name === beatTimer) return onBeatTimer(state, context);
  if (message.name === urgentTimer) return urgentBeat(state, context);
  if (message.name === admissionTimer) return onAdmissionTimer(state, context);
  if (message.name === subscriptionsTimer) return reviewSubscriptions(state);
  if (message.name === diskReadsTimer)
    return state.diskReads.onTimer(context.nowMs, (job) => state.jobs.get(job) === undefined);
  if (message.name === scrubTimer) return scrubTick(state);
  if (message.name === verifyTimer) return verifyTick(state);
  if (message.name === sampleTimer) return onSampleTimer(state, context);
  if (message.name === leaveTimer) return stopCleanly(state);
  if (message.name.startsWith(reopenTimerPrefix))
    return reopenReplica(state, Number(message.name.slice(reopenTimerPrefix.length)));
  return onTail(state, message, context) ?? onSharedAnswer(state, message) ?? [];
}

/** While many replicas are opening, the regular heartbeats report them, because each report causes a ledger record. */
function onStatusUrgent(state: NodeState, context: Context): Effects {
  const openings = nextOpenings(state, context);
  return state.services.turns.openings.hasQueue ? openings : [...openings, ...armUrgent(state, context)];
}

function nextOpenings({ services: { turns, reports }, shards }: NodeState, { nowMs }: Context): Effects {
  return turns.openings.advance(reports.statuses, nowMs).flatMap(({ fragment, timer }): Effects => {
    const to = shards.get(fragment)?.actor;
    return to === undefined ? [] : [{ kind: "tell", to, message: { kind: "woke", name: timer } }];
  });
}

function onBeatTimer(state: NodeState, context: Context): Effects {
  state.services.load.utilization = utilizationOf(state.power.power);
  state.power.paceMoves(state.partitions.some(({ tail }) => hasRecentMoves(tail.view, context.wallMs)));
  return [
    ...beat(state, context),
    ...checkDurability(state, context),
    ...nextOpenings(state, context),
    ...leaveIfDrained(state),
  ];
}

function onSampleTimer(state: NodeState, context: Context): Effects {
  if (state.sampling === undefined) return [];
  const effects = state.sampling.tick(context, (sinceMs) =>
    state.partitions.some(({ tail }) => hasCopiedSince(tail.view, state.config.id, sinceMs)),
  );
  state.services.load.cpuUse = state.sampling.cpuUse();
  return [...effects, ...storeCapacity(state)];
}

function onStop(state: NodeState, message: Extract<NodeMessage, { kind: "stop" }>, context: Context): Effects {
  if (!message.leave || state.shards.size === 0) return stopCleanly(state);
  state.leaving = true;
  return [{ kind: "wake", name: leaveTimer, afterMs: message.withinMs }, ...beat(state, context)];
}

function leaveIfDrained(state: NodeState): Effects {
  if (!state.leaving || !state.partitions.every(({ drained }) => drained)) return [];
  return stopCleanly(state);
}

function stopCleanly(state: NodeState): Effects {
  const { partitions } = state;
  for (const own of partitions) noteReplay(state, own);
  return [
    { kind: "commit", writes: partitions.flatMap(({ stored }) => stored.close()) },
    { kind: "stop", id: self },
  ];
}
