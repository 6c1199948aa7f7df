// The router decodes a query, locates its fragments, sends batched operations to nodes, retries them and replies. It
// stores no data, so any router can serve any request.
// - Every request gets one reply, at the latest shortly after its deadline.
// - Requests and bytes in flight are bounded (I2); `router/overload` decides what waits and what is shed.
// - A write is retried only with its original request id, so it is never applied twice (I5).
// - The client library runs the same actor as an `edge` router, which fetches its views from the cluster's routers.

import type { Context } from "../src/base/kernel/context.js";
import { dispatch, type Handlers } from "../src/base/kernel/dispatch.js";
import type { Effect, Effects } from "../src/base/kernel/effect.js";
import { type Actor, none } from "../src/base/kernel/effect.js";
import type { Hash } from "../src/base/kernel/hash.js";
import { countingTickets } from "../src/base/kernel/tickets.js";
import { type ClusterRequests, createClusterRequests } from "./router/cluster-requests.js";
import type { RouterConfig } from "./router/config.js";
import { createCoreViews } from "./router/core-views.js";
import { Dispatcher, retryTimer } from "./router/dispatcher.js";
import { createEdgeViews } from "./router/edge-views.js";
import { createLeaders, type Leaders, leadersTimer } from "./router/leaders.js";
import { LedgerGuard, ledgerGuardTimer } from "./router/ledger-guard.js";
import { createLocations, type ViewSource } from "./router/locations.js";
import { scanWatchdogTimer } from "./router/lost-messages.js";
import type { RouterMessage } from "./router/message.js";
import { batchTimer, flushTimer, NodeQueues } from "./router/node-queues.js";
import { createNodeSurvey, type NodeSurvey } from "./router/node-survey.js";
import { Admission, admissionSweepTimer, admissionTimer, type EarlyShedding } from "./router/overload/admission.js";
import { NodeWindows } from "./router/overload/node-windows.js";
import { ShedReports } from "./router/overload/shed-reports.js";
import { admissionPolicies } from "./router/overload/tuning.js";
import { RangeDeletes, rangeDeletesTimer } from "./router/queries/delete-range.js";
import { ForwardedSteps } from "./router/queries/forwarded-steps.js";
import { createRequestHandler, graceTimer, type RequestHandler } from "./router/request-handler.js";
import { createRequestTracker, type RequestTracker, routerStopping, sweepTimer } from "./router/request-tracker.js";
import type { Services } from "./router/services.js";
import { type StartSubrequest, Subrequests } from "./router/subrequests.js";
import { createTableChanges, type TableChanges } from "./router/table-changes.js";
import { Transactions, transactionsTimer } from "./router/transactions/coordinator.js";
import { createDrains, type Drains, drainTimer } from "./router/transactions/drain.js";
import {
  createResolutionQueue,
  type ResolutionQueue,
  resolutionTimer,
} from "./router/transactions/resolution-queue.js";
import { barrierTimer, ViewBarrier } from "./router/view-barrier.js";

export type { RouterMessage, RouterStop } from "./router/message.js";

export interface RouterPorts {
  readonly hash: Hash;
}

export interface Router extends Actor<RouterMessage> {
  readonly shedding: EarlyShedding;
}

interface RouterState {
  readonly admission: Admission;
  readonly guard: LedgerGuard;
  readonly source: ViewSource;
  readonly barrier: ViewBarrier;
  readonly queues: NodeQueues;
  readonly dispatcher: Dispatcher;
  readonly tracker: RequestTracker;
  readonly leaders: Leaders;
  readonly tableChanges: TableChanges;
  readonly survey: NodeSurvey;
  readonly clusterRequests: ClusterRequests;
  readonly requestHandler: RequestHandler;
  readonly transactions: Transactions;
  readonly rangeDeletes: RangeDeletes;
  readonly forwardedSteps: ForwardedSteps;
  readonly drains: Drains;
  readonly telling: ResolutionQueue;
  stopping: boolean;
}

export const routerActorId = "router";

export function createRouter(config: RouterConfig, { hash }: RouterPorts): Router {
  const tickets = countingTickets();
  const source = config.reach === "core" ? createCoreViews(config.partitions, tickets) : createEdgeViews(tickets);
  const locations = createLocations(source, hash);
  const windows = new NodeWindows();
  const reports = new ShedReports();
  const queues = new NodeQueues(config, { tickets, locations, windows, reports });
  const dispatcher = new Dispatcher(config, { queues, locations, source, reports, windows });
  const tracker = createRequestTracker(dispatcher, config);
  const leaders = createLeaders(config, tracker, locations, tickets);
  const startSubrequest: StartSubrequest = (request, context) => requestHandler.startSubrequest(request, context);
  const tableChanges = createTableChanges(config, tracker, locations, leaders, hash, startSubrequest);
  const survey = createNodeSurvey(tracker, locations, tickets, config.timing.askTimeoutMs);
  const telling = createResolutionQueue();
  const requestId = requestIds(config.id);
  const barrier = new ViewBarrier(config, source, tickets);
  const services: Services = { config, dispatcher, tracker, locations, hash, requestId, telling, barrier };
  const drains = createDrains(services, survey);
  const transactions = new Transactions(services, startSubrequest);
  const clusterServices = { ...services, leaders, tableChanges, survey, drains, startSubrequest, transactions };
  const clusterRequests = createClusterRequests(clusterServices, tickets);
  const subrequests = new Subrequests();
  const rangeDeletes = new RangeDeletes(tracker, startSubrequest);
  const forwardedSteps = new ForwardedSteps(tracker, tickets);
  const executors = { clusterRequests, transactions, rangeDeletes, forwardedSteps };
  const requestHandler: RequestHandler = createRequestHandler(services, { ...executors, subrequests, source, leaders });
  const policy = admissionPolicies[config.reach];
  const admission = new Admission(policy, { ...services, windows, reports, start: requestHandler.accept });
  const guard = new LedgerGuard(config, source, tickets, (request, context) => admission.accept(request, context));
  const parts = {
    guard,
    admission,
    telling,
    source,
    queues,
    dispatcher,
    tracker,
    leaders,
    tableChanges,
    survey,
    requestHandler,
  };
  const state: RouterState = { ...parts, ...executors, drains, barrier, stopping: false };
  const isIdle = (): boolean => admission.queued === 0 && tracker.waiting() === 0 && telling.open === 0;
  return {
    shedding: admission,
    mailboxLimit: policy.maxQueued,
    step(message, context) {
      admission.nowMs = context.nowMs;
      let effects = subrequests.deliver(dispatch(handlers, state, message, context), context);
      // A call that is shed may end a subrequest, whose callback may queue further calls.
      for (let more = dispatcher.refill(context); more.length > 0; more = dispatcher.refill(context))
        effects = concat(effects, subrequests.deliver(more, context));
      if (state.stopping && isIdle()) return [...effects, ...leave];
      return concat(effects, concat(tracker.arm(context), admission.arm(context)));
    },
  };
}

function concat(first: Effects, second: Effects): Effects {
  return second.length === 0 ? first : [...first, ...second];
}

/** Request ids consist of the router id, a timestamp, a random value and a counter. */
function requestIds(id: string): (context: Context) => string {
  let prefix: string | undefined;
  let count = 0;
  return ({ random, wallMs }) => {
    prefix ??= `${id.slice(-24)}.${Math.floor(wallMs).toString(36)}.${random.hex(6)}`;
    count++;
    return `${prefix}.${count.toString(36)}`;
  };
}

const stopTimer = "router/stop";
/** Grace periods for requests in flight: on a plain stop, and at most on a graceful shutdown. */
const stopMs = 250;
const leaveMs = 10_000;
const leaveTimer = "router/leave";
/** Time for transactions to release their locks after all requests have ended. */
const lockReleaseMs = 1000;
const leave: Effects = [{ kind: "stop", id: routerActorId }];
const ignored = (): Effects => none;

const handlers: Handlers<RouterState, RouterMessage> = {
  start: ({ source, guard }, _message, context) => [...source.start(), ...guard.start(context)],
  // Requests in flight get a grace period, if there is time for one. Those that remain then fail.
  stop(state, { leave: isGraceful, withinMs }, context) {
    state.stopping = true;
    const outcomes = concat(state.telling.drain(context), state.guard.rejectAll(routerStopping));
    if (!isGraceful && withinMs === 0) return [...outcomes, ...endRequests(state, context)];
    const afterMs = isGraceful ? Math.max(stopMs, Math.min(leaveMs, withinMs / 2)) : stopMs;
    return [...outcomes, { kind: "wake", name: stopTimer, afterMs }];
  },
  request: ({ guard }, request, context) => guard.accept(request, context),
  answered(state, message, context) {
    const { ticket, outcome } = message;
    return (
      state.dispatcher.answered(ticket, outcome, context) ??
      state.leaders.answered(ticket, outcome, context) ??
      state.survey.answered(ticket, outcome) ??
      state.clusterRequests.answered(ticket, outcome) ??
      state.forwardedSteps.answered(ticket, outcome) ??
      state.barrier.answered(message, context) ??
      state.guard.answered(ticket, outcome, context) ??
      onViews(state, message, context)
    );
  },
  woke(state, message, context) {
    switch (message.name) {
      case admissionTimer:
        return state.admission.resume(context);
      case scanWatchdogTimer:
        return state.dispatcher.checkScans(context);
      case admissionSweepTimer:
        return state.admission.sweep(context);
      case flushTimer:
        state.admission.renewBudget();
        return state.queues.flush(context);
      case batchTimer:
        return state.queues.sendDelayed(context);
      case retryTimer:
        return state.dispatcher.retry(context);
      case sweepTimer:
        return [...state.tracker.sweep(context), ...state.transactions.abortTimedOut(context)];
      case leadersTimer:
        return state.leaders.retry(context);
      case stopTimer:
        return endRequests(state, context);
      case leaveTimer:
        return leave;
      case transactionsTimer:
        return state.transactions.retry(context);
      case rangeDeletesTimer:
        return state.rangeDeletes.resume(context);
      case drainTimer:
        return state.drains.poll(context);
      case resolutionTimer:
        return state.telling.flush(context);
      case barrierTimer:
        return state.barrier.poll(context);
      case ledgerGuardTimer:
        return state.guard.poll(context);
      case graceTimer:
        return state.requestHandler.expire(context);
      default:
        return onViews(state, message, context);
    }
  },
  followed: (state, message, context) => onViews(state, message, context),
  followNews: (state, message, context) => onViews(state, message, context),
  logRead: (state, message, context) => onViews(state, message, context),
  childFailed: (_state, { id, error }) => [
    { kind: "log", level: "error", event: "routerChildFailed", fields: { id, error } },
  ],
  appended: ignored,
  versionsSurveyed: ignored,
  streamRead: ({ barrier }, message, context) => barrier.answered(message, context) ?? none,
  committed: ignored,
  computed: ignored,
};

/** The router stops once all transaction outcomes have been delivered, or after a timeout. */
function endRequests({ admission, tracker, transactions }: RouterState, context: Context): Effects {
  const refused = concat(admission.rejectAll(routerStopping), tracker.rejectAll());
  return [
    ...refused,
    ...transactions.abortTimedOut(context),
    { kind: "wake", name: leaveTimer, afterMs: lockReleaseMs },
  ];
}

/** Updates the views, and resumes the work that was waiting for a change. */
function onViews(
  { admission, guard, source, dispatcher, tableChanges, requestHandler }: RouterState,
  message: Parameters<ViewSource["on"]>[0],
  context: Context,
): Effects {
  const news = source.on(message);
  if (news === undefined) return none;
  if (!news.changed) return news.effects;
  admission.viewChanged();
  const effects: Effect[] = [...news.effects];
  effects.push(
    ...dispatcher.viewChanged(context),
    ...tableChanges.viewChanged(),
    ...requestHandler.viewChanged(context),
    ...guard.viewChanged(context),
  );
  return effects;
}
