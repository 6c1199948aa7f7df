// The forecaster actor: reads the load stream, forecasts its share of the series, and tracks their accuracy. Any number
// of forecasters divide the series among themselves; each caches all forecasts and can answer any query.
// - Forecasters are not on the data path: a cluster without them keeps serving.
// - Fitting never delays a sample.
// - After a restart or takeover, a forecaster reads the history of its series from the roll-ups and the stream.

import type { ForecasterAlive } from "../src/api/protocol/forecast.js";
import { decodeAlive, decodeNews } from "../src/api/protocol/forecast-codec.js";
import { limits } from "../src/base/config/limits.js";
import type { Context } from "../src/base/kernel/context.js";
import { dispatch, type Handlers } from "../src/base/kernel/dispatch.js";
import type { ActorId, Effect, Effects, Request, WorldMessage } from "../src/base/kernel/effect.js";
import { type Actor, none } from "../src/base/kernel/effect.js";
import type { Hash } from "../src/base/kernel/hash.js";
import { rejected } from "../src/base/kernel/rejected.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { streams, subjects } from "../src/base/names/subjects.js";
import type { LedgerEvent } from "../src/control/ledger/event.js";
import { createTail } from "../src/control/ledger/tail.js";
import type { ClusterView } from "../src/control/ledger/view.js";
import { horizonsOf } from "../src/prediction/forecast/horizons.js";
import { dropTable } from "./forecaster/adopt.js";
import { drawSums, onForecastRequest, type SumJob, sumTimer } from "./forecaster/answers.js";
import { BlockPool } from "./forecaster/block-pool.js";
import { Calendar } from "./forecaster/calendar.js";
import { createAggregators, followClock } from "./forecaster/clock.js";
import { collectHistory, curvesTimer, firstCurvesMs, onGathered } from "./forecaster/curves.js";
import { onComputed, pump, rebuildOutdated } from "./forecaster/fits.js";
import { createForecastCache } from "./forecaster/forecast-cache.js";
import { closeSlots, forgetOld, onReplayed, onSample, reassignSeries, rereadHistory } from "./forecaster/ingest.js";
import { inheritMerge, inheritSplit } from "./forecaster/inheritance.js";
import { createMembers } from "./forecaster/members.js";
import { declare, redeclare } from "./forecaster/profiles.js";
import { armRollups, isRollupWriter, rollupTimer, startRollups } from "./forecaster/rollups.js";
import { createSampleQueue } from "./forecaster/sample-queue.js";
import { refreshCalendar } from "./forecaster/special-days.js";
import type { ForecasterConfig, ForecasterMessage, ForecasterState } from "./forecaster/state.js";
import { createTotal, publishTotal } from "./forecaster/total.js";
import { fitTuning, memberTuning } from "./forecaster/tuning.js";
import { armTurn, onTurn, turnTimer } from "./forecaster/work-loop.js";

export type { ForecasterConfig, ForecasterMessage } from "./forecaster/state.js";

export const forecasterActorId: ActorId = "forecaster";

const aliveTimer = "alive";
const closeTimer = "close";
const settleTimer = "settle";
const streamTimer = "stream";
const sweepTimer = "sweep";
/** Long enough to receive one or two heartbeats from each peer. */
const settleMs = 2 * memberTuning.aliveEveryMs + 250;
const streamRetryMs = 500;
const sweepMs = 60_000;

interface Own {
  readonly state: ForecasterState;
  readonly sums: SumJob[];
}

export function createForecaster(
  config: ForecasterConfig,
  { hash }: { readonly hash: Hash },
): Actor<ForecasterMessage> {
  const own: Own = { state: initialState(config, hash), sums: [] };
  return { mailboxLimit: limits.mailbox, step: (message, context) => dispatch(handlers, own, message, context) };
}

function initialState(config: ForecasterConfig, hash: Hash): ForecasterState {
  const tickets = countingTickets();
  const horizons = horizonsOf(config.sampleIntervalMs);
  return {
    config,
    hash,
    horizons,
    refitEveryMs: fitTuning.samplesPerFit * config.sampleIntervalMs,
    tickets,
    tails: Array.from({ length: config.partitions }, (_, partition) =>
      createTail({ partition, tickets, isRelaxed: true }),
    ),
    members: createMembers(config.id, hash),
    aggregators: createAggregators(horizons, config.sampleIntervalMs),
    latestWallMs: 0,
    sampledUntilMs: undefined,
    staleMs: 0,
    calendar: new Calendar(),
    specialCalendar: undefined,
    total: createTotal(),
    forecastCache: createForecastCache(limits.forecastsKnown),
    entries: new Map(),
    blocks: new BlockPool(),
    seen: new Map(),
    declaredShares: new Map(),
    sampleQueue: createSampleQueue(),
    pendingWork: { adoptions: [], corrections: [], slots: [] },
    turnArmed: false,
    outgoing: [],
    pools: { made: new Map(), wanted: new Set(), running: undefined },
    gathering: undefined,
    fits: { rebuilds: [], refits: [], running: new Map(), failed: 0 },
    pasts: [],
    replay: undefined,
    replays: 0,
    settled: false,
    streamTicket: 0,
    counts: { foreign: 0, duplicates: 0, strays: 0, refused: 0 },
  };
}

const handlers: Handlers<Own, ForecasterMessage> = {
  start: ({ state }, _message, context) => [
    ...state.tails.flatMap((tail) => tail.start()),
    ...findStream(state),
    ...sendHeartbeat(state, false),
    wake(closeTimer, closeEveryMs(state)),
    wake(settleTimer, settleMs),
    wake(sweepTimer, sweepMs),
    wake(curvesTimer, firstCurvesMs(state)),
    armRollups(state, context),
  ],
  stop: ({ state }) => [...sendHeartbeat(state, true), { kind: "stop", id: forecasterActorId }],
  request: (own, request, context) => onRequest(own, request, context),
  replayed: ({ state }, message, context) => [...onReplayed(state, message, context), ...armTurn(state)],
  rolledUp: ({ state }, _message, context) => [armRollups(state, context)],
  followed({ state }, message, context) {
    if (message.stream !== streams.load) return onTail(state, message, context);
    return [...onSample(state, message.record, context), ...armTurn(state)];
  },
  followNews: ({ state }, message, context) =>
    message.stream === streams.load ? none : onTail(state, message, context),
  logRead: ({ state }, message, context) => onTail(state, message, context),
  versionsSurveyed: () => none,
  streamRead: ({ state }, message, context) => onStream(state, message, context),
  computed: ({ state }, message, context) => onGathered(state, message, context) ?? onComputed(state, message, context),
  woke: (own, message, context) => onWoke(own, message, context),
  childFailed({ state }, { id, error }, context) {
    if (isRollupWriter(id))
      return [
        { kind: "log", level: "error", event: "rollupFailed", fields: { id, error } },
        armRollups(state, context),
      ];
    const effects: Effect[] = [{ kind: "log", level: "error", event: "replayFailed", fields: { id, error } }];
    // Without history, series start from the live samples.
    return [
      ...effects,
      ...onReplayed(state, { kind: "replayed", pasts: [], records: 0, isPartial: true }, context),
      ...armTurn(state),
    ];
  },
  answered: () => none,
  appended: () => none,
  committed: () => none,
};

function onRequest({ state, sums }: Own, request: Request, context: Context): Effects {
  switch (request.subject) {
    case subjects.forecasterAlive: {
      const alive = decodeAlive(request.body);
      if (!alive.ok) return [rejected("forecaster heartbeat", alive.fault.message)];
      const wasAlone = state.members.isAlone();
      state.members.hear(alive.value, context.nowMs);
      const greeting = wasAlone && !state.members.isAlone() ? sendHeartbeat(state, false) : none;
      return [...greeting, ...checkMembership(state, context)];
    }
    case subjects.forecasts: {
      const news = decodeNews(request.body);
      if (!news.ok) return [rejected("forecast", news.fault.message)];
      if (news.value.forecaster.id !== state.config.id) state.forecastCache.post(news.value, context.nowMs);
      return none;
    }
    default:
      return onForecastRequest(state, sums, request);
  }
}

function onWoke(own: Own, { name }: Extract<WorldMessage, { kind: "woke" }>, context: Context): Effects {
  const { state } = own;
  switch (name) {
    case turnTimer:
      return onTurn(state, context);
    case sumTimer:
      return drawSums(state, own.sums, context);
    case closeTimer: {
      declare(state, context.wallMs);
      const jumped = followClock(state, context);
      rebuildOutdated(state, context);
      const total = [...jumped, ...closeSlots(state, context)];
      return [...total, ...armTurn(state), ...pump(state, context), wake(closeTimer, closeEveryMs(state))];
    }
    case aliveTimer:
      return [...sendHeartbeat(state, false), ...checkMembership(state, context)];
    case settleTimer:
      state.members.changed(context.nowMs);
      return [...reassignSeries(state, context), ...armTurn(state)];
    case curvesTimer:
      return collectHistory(state);
    case rollupTimer:
      return startRollups(state);
    case streamTimer:
      return findStream(state);
    case sweepTimer:
      forgetOld(state, context);
      return [wake(sweepTimer, sweepMs)];
    default:
      return onTail(state, { kind: "woke", name }, context);
  }
}

function checkMembership(state: ForecasterState, context: Context): Effects {
  if (!state.settled || !state.members.changed(context.nowMs)) return none;
  const fields = { members: state.members.ids() };
  return [
    { kind: "log", level: "info", event: "forecastersChanged", fields },
    ...reassignSeries(state, context),
    ...armTurn(state),
  ];
}

function sendHeartbeat(state: ForecasterState, leaving: boolean): Effects {
  const { id, incarnation } = state.config;
  const body: ForecasterAlive = { id, incarnation, leaving };
  const heartbeat: Effect = { kind: "publish", subject: subjects.forecasterAlive, body };
  const afterMs = state.settled && state.members.isAlone() ? memberTuning.aliveAloneEveryMs : memberTuning.aliveEveryMs;
  return leaving ? [heartbeat] : [heartbeat, { kind: "wake", name: aliveTimer, afterMs }];
}

/** Looks up the end of the load stream in order to follow it. Earlier samples are read by a replay. */
function findStream(state: ForecasterState): Effects {
  state.streamTicket = state.tickets.next();
  return [{ kind: "readStream", stream: streams.load, ticket: state.streamTicket }];
}

function onStream(
  state: ForecasterState,
  message: Extract<WorldMessage, { kind: "streamRead" }>,
  context: Context,
): Effects {
  if (message.ticket !== state.streamTicket) return onTail(state, message, context);
  const { outcome } = message;
  if (outcome.kind !== "state") return [wake(streamTimer, streamRetryMs)];
  return [{ kind: "follow", stream: streams.load, fromSeq: outcome.state.lastSeq + 1, isRelaxed: true }];
}

function onTail(state: ForecasterState, message: WorldMessage, context: Context): Effects {
  for (const tail of state.tails) {
    const step = tail.on(message);
    if (step === undefined) continue;
    if (step.advanced) state.declaredShares.clear();
    // No series is owned until membership has settled; the replay covers what happened before.
    const followed = state.settled ? step.events.flatMap((event) => onEvent(state, tail.view, event, context)) : none;
    const isTotalDue = refreshCalendar(state) && state.settled && state.replay === undefined;
    const isImported = state.settled && step.events.some(({ kind }) => kind === "loadHistoryImported");
    return [
      ...step.effects,
      ...followed,
      ...(isTotalDue ? publishTotal(state, context) : none),
      ...(isImported ? rereadHistory(state, context) : none),
      ...armTurn(state),
    ];
  }
  return none;
}

function onEvent(state: ForecasterState, { partition }: ClusterView, event: LedgerEvent, context: Context): Effects {
  switch (event.kind) {
    case "fragmentSplit":
      return inheritSplit(state, event, context);
    case "fragmentsMerged":
      return inheritMerge(state, event.left, event.right, context);
    case "tableDropped":
      dropTable(state, partition, event.table, context.nowMs);
      return none;
    case "profilePut":
    case "profileRemoved":
      redeclare(state, "profile" in event ? event.profile : undefined, context.wallMs);
      return state.replay === undefined ? publishTotal(state, context) : none;
    default:
      return none;
  }
}

function closeEveryMs({ config }: ForecasterState): number {
  return Math.max(100, config.sampleIntervalMs / 2);
}

function wake(name: string, afterMs: number): Effect {
  return { kind: "wake", name, afterMs };
}
