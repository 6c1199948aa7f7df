// Registers and decodes each request, and passes it to the handler for its operation.
// - Handlers receive only validated requests.
// - If the views are not loaded or the table is unknown, a request waits briefly, since the table may be new.
// - A table or key is rejected only from a current view, because another router may have acknowledged a change.

import { dataOperationNames, isDataOperation } from "../../src/api/protocol/data-operations.js";
import { scopeFault, transactOp } from "../../src/api/protocol/transaction-scope.js";
import { isTenantKeyChanged } from "../../src/api/tenant/planned-key.js";
import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects, Request } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Fault } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { subjects } from "../../src/base/names/subjects.js";
import { isTenantUser } from "../../src/base/names/users.js";
import { decodeQuery } from "../../src/data/query/decode.js";
import { tablesIn } from "../../src/data/query/decode-transaction.js";
import { decodeDeleteRange } from "../../src/data/query/delete-range.js";
import type { Query } from "../../src/data/query/query.js";
import { decodeUpdateRange } from "../../src/data/query/update-range.js";
import { type ClientGroups, groupOf } from "../../src/prediction/load/group.js";
import { type ClusterRequests, needsView } from "./cluster-requests.js";
import { tableGone, unknownOperation, unknownTable } from "./errors.js";
import type { Leaders } from "./leaders.js";
import type { Located, ViewSource } from "./locations.js";
import { startAggregate } from "./queries/aggregate.js";
import { startSchemaCheck } from "./queries/check-rows.js";
import type { RangeDeletes } from "./queries/delete-range.js";
import type { ForwardedSteps } from "./queries/forwarded-steps.js";
import { startGet, startGetMany } from "./queries/get.js";
import { sampleLists } from "./queries/list-sample.js";
import { phantomsOp, startPhantoms } from "./queries/phantoms.js";
import { startScan } from "./queries/scan.js";
import { startUpdateRange } from "./queries/update-range.js";
import { startWatch } from "./queries/watch.js";
import { writer } from "./queries/write.js";
import { clusterTable, parseSubject, type QuerySubject, timeoutOf } from "./query-subject.js";
import type { Arrival, PendingRequest } from "./request-tracker.js";
import type { QueryHandler, Services } from "./services.js";
import type { StartSubrequest, Subrequests } from "./subrequests.js";
import { admitTenantRequest, narrowToTenant } from "./tenant-requests.js";
import type { Transactions } from "./transactions/coordinator.js";
import { decodeMaintenanceRequest, maintainIndex } from "./transactions/index-maintenance.js";
import { startPreview } from "./transactions/preview.js";
import { Recoveries } from "./transactions/recoveries.js";
import { startReserve } from "./transactions/reserve.js";
import { startUpdateFirst } from "./transactions/update-first.js";

export interface RequestHandler {
  accept(request: Request, context: Context, arrival?: Arrival): Effects;
  readonly startSubrequest: StartSubrequest;
  viewChanged(context: Context): Effects;
  expire(context: Context): Effects;
}

/** A request that waits for its table to appear in the view. */
interface Waiting {
  readonly pending: PendingRequest;
  readonly table: string;
  readonly op: string;
  readonly body: unknown;
  readonly partition: number;
  /** The view refresh that must complete before the table is reported as unknown, or the request is rechecked. */
  readonly refresh: number;
  /** When to report the table as unknown. Undefined until the views are loaded. */
  untilMs: number | undefined;
}

type Starters = { readonly [K in Query["op"]]: QueryHandler<K> };
const readers: Omit<Starters, "write"> = {
  get: startGet,
  getMany: startGetMany,
  scan: startScan,
  aggregate: startAggregate,
  watch: startWatch,
};
/** The operations on a table that are built on transactions or support them. */
const transactionOperations: ReadonlyMap<string, typeof startUpdateFirst> = new Map([
  ["updateFirst", startUpdateFirst],
  ["reserve", startReserve],
  ["preview", startPreview],
]);

export const graceTimer = "router/grace";
/** How long to wait for an unknown table. This exceeds the usual propagation delay of the ledger. */
const graceMs = 120;

export interface RequestHandlerParts {
  readonly clusterRequests: ClusterRequests;
  readonly transactions: Transactions;
  readonly leaders: Leaders;
  readonly rangeDeletes: RangeDeletes;
  readonly forwardedSteps: ForwardedSteps;
  readonly subrequests: Subrequests;
  readonly source: ViewSource;
}

export function createRequestHandler(services: Services, parts: RequestHandlerParts): RequestHandler {
  const { clusterRequests: cluster, transactions, rangeDeletes, forwardedSteps, subrequests, source } = parts;
  const { tracker, locations, barrier, hash } = services;
  const recoveries = new Recoveries(services);
  const starters: Starters = { ...readers, write: writer(transactions) };
  let waiting: Waiting[] = [];
  let armed = false;

  /** Hides the internal tables of unique indexes. */
  function tableFor(name: string): Located | undefined {
    const located = locations.table(name);
    return located?.def.valuesOf === undefined ? located : undefined;
  }

  function begin(pending: PendingRequest, table: Located, op: string, body: unknown, context: Context): Effects {
    if (op === transactOp) return onTransaction(pending, body, context);
    if (!pending.isTenant) return execute(pending, table, op, body, context);
    const narrowed = narrowToTenant(pending.user, table.def, op, body);
    return narrowed.ok ? execute(pending, table, op, narrowed.value, context) : tracker.reject(pending, narrowed.fault);
  }

  function execute(pending: PendingRequest, table: Located, op: string, body: unknown, context: Context): Effects {
    pending.restart = (why) => restart(pending, [table], op, body, why, context);
    if (op === phantomsOp) return startPhantoms(services, pending, table, body, context);
    if (op === "deleteRange") return onDeleteRange(pending, table, body, context);
    if (op === "updateRange") return onUpdateRange(pending, table, body, context);
    if (op === "checkSchema") return onCheckSchema(pending, table, body, context);
    const startOperation = transactionOperations.get(op);
    if (startOperation !== undefined) return startOperation(transactions, pending, table, body, context);
    const query = decodeQuery(op, body, table.def, hash);
    if (!query.ok) return tracker.reject(pending, query.fault);
    tracker.setDeadline(pending, query.value.deadlineMs, context);
    const { value } = query;
    if (value.op !== "scan" || value.explain !== true) return start(pending, table, value, context);
    return sampleLists(transactions, { pending, table, body: fieldsOf(body) }, context, (warnings, later) =>
      start(pending, table, { ...value, warnings }, later),
    );
  }

  function start<K extends Query["op"]>(
    pending: PendingRequest,
    table: Located,
    query: Extract<Query, { op: K }>,
    context: Context,
  ): Effects {
    const starter = starters[query.op] as QueryHandler<K>;
    return starter(services, pending, table, query as Parameters<QueryHandler<K>>[3], context);
  }

  /** A client validates the request before it forwards it, because encoding would alter values such as undefined. */
  function onDeleteRange(pending: PendingRequest, { def }: Located, body: unknown, context: Context): Effects {
    const request = decodeDeleteRange(body, { table: def, hash });
    if (!request.ok) return tracker.reject(pending, request.fault);
    return services.config.reach === "edge"
      ? forwardedSteps.forward(pending, def.name, "deleteRange", body, request.value.deadlineMs, context)
      : rangeDeletes.begin(pending, def.name, request.value, context);
  }

  function onUpdateRange(pending: PendingRequest, table: Located, body: unknown, context: Context): Effects {
    const request = decodeUpdateRange(body, { table: table.def, hash });
    if (!request.ok) return tracker.reject(pending, request.fault);
    return services.config.reach === "edge"
      ? forwardedSteps.forward(pending, table.def.name, "updateRange", body, request.value.deadlineMs, context)
      : startUpdateRange(parts, pending, table, request.value, context);
  }

  function onCheckSchema(pending: PendingRequest, table: Located, body: unknown, context: Context): Effects {
    const timeoutMs = timeoutOf(body) ?? limits.defaultDeadlineMs;
    return services.config.reach === "edge"
      ? forwardedSteps.forward(pending, table.def.name, "checkSchema", body, timeoutMs, context)
      : startSchemaCheck(transactions, pending, table, body, context);
  }

  /** Starts a transaction once all its tables are known. */
  function onTransaction(pending: PendingRequest, body: unknown, context: Context): Effects {
    const tables = tablesIn(body);
    const unknown = tables.find((name) => tableFor(name) === undefined);
    if (unknown !== undefined) return awaitTable(pending, unknown, transactOp, body, context);
    const used = tables.flatMap((name) => tableFor(name) ?? []);
    pending.restart = (why) => restart(pending, used, transactOp, body, why, context);
    return transactions.begin(pending, body, context);
  }

  /** `used` are the definitions with which the request has failed. */
  function restart(
    pending: PendingRequest,
    used: readonly Located[],
    op: string,
    body: unknown,
    why: Fault,
    context: Context,
  ): Effects {
    const [first] = used;
    if (first === undefined) return tracker.reply(pending, { fault: why });
    const again = (now: Context): Effects => awaitTable(pending, first.def.name, op, body, now);
    if (why === tableGone || isTenantKeyChanged(why)) return again(context);
    const partitions = used.map(({ partition }) => partition);
    return barrier.waitForAll(pending, partitions, context, (later) =>
      used.every(({ def }) => tableFor(def.name)?.def === def) ? tracker.reject(pending, why) : again(later),
    );
  }

  function route(pending: PendingRequest, subject: QuerySubject, body: unknown, context: Context): Effects {
    const { table, op, isWellFormed, scope } = subject;
    if (!isWellFormed) return tracker.reject(pending, unknownOperation(op, dataOperationNames));
    const forbidden = scope && scopeFault(scope, body);
    if (forbidden !== undefined) return tracker.reject(pending, forbidden);
    if (op === transactOp) return onTransaction(pending, body, context);
    return table === clusterTable ? onCluster(pending, op, body, context) : onTable(pending, table, op, body, context);
  }

  function onTable(pending: PendingRequest, table: string, op: string, body: unknown, context: Context): Effects {
    if (!isDataOperation(op)) return tracker.reject(pending, unknownOperation(op, dataOperationNames));
    const located = tableFor(table);
    return located === undefined
      ? awaitTable(pending, table, op, body, context)
      : begin(pending, located, op, body, context);
  }

  /** A router that has not read the ledger yet would report a cluster without tables, for example to a backup. */
  function onCluster(pending: PendingRequest, op: string, body: unknown, context: Context): Effects {
    const mustWait = services.config.reach === "core" && !locations.ready() && needsView(op);
    return mustWait ? awaitTable(pending, clusterTable, op, body, context) : cluster.accept(pending, op, body, context);
  }

  function awaitTable(pending: PendingRequest, table: string, op: string, body: unknown, context: Context): Effects {
    // The body cannot be decoded without the table, so the deadline is read separately.
    const timeoutMs = timeoutOf(body);
    if (timeoutMs !== undefined) tracker.setDeadline(pending, timeoutMs, context);
    pending.waitingFor = services.config.reach === "edge" && !locations.ready() ? noRouterYet : tablesUnknown;
    const untilMs = locations.ready() ? context.nowMs + graceMs : undefined;
    const partition = locations.partitionOf(table);
    const refresh = source.refreshes(partition).begun + 1;
    waiting.push({ pending, table, op, body, partition, refresh, untilMs });
    return [...source.hint(partition, 0), ...arm()];
  }

  function confirmUnknown({ pending, table, op, body }: Waiting): Effects {
    return barrier.wait(pending, locations.partitionOf(table), (later) => {
      const located = tableFor(table);
      return located === undefined
        ? tracker.reject(pending, unknownTable(table))
        : begin(pending, located, op, body, later);
    });
  }

  function arm(): Effects {
    if (armed || waiting.length === 0) return none;
    armed = true;
    return [{ kind: "wake", name: graceTimer, afterMs: graceMs / 4 }];
  }

  /** Starts the requests whose table has appeared, and rejects those whose wait is over. */
  function checkWaiting(context: Context): Effects {
    const effects: Effect[] = [];
    const still: Waiting[] = [];
    const all = waiting;
    waiting = [];
    for (const wait of all) {
      if (wait.pending.finished) continue;
      if (wait.table === clusterTable && wait.op !== transactOp && locations.ready()) {
        wait.pending.waitingFor = undefined;
        effects.push(...cluster.accept(wait.pending, wait.op, wait.body, context));
        continue;
      }
      const located = tableFor(wait.table);
      wait.pending.waitingFor = source.refusal?.() ?? wait.pending.waitingFor;
      const isRefreshed = source.refreshes(wait.partition).ended >= wait.refresh;
      const isOver = wait.untilMs !== undefined && context.nowMs >= wait.untilMs;
      if (located !== undefined && (!wait.pending.isRechecked || isRefreshed)) {
        wait.pending.waitingFor = undefined;
        effects.push(...begin(wait.pending, located, wait.op, wait.body, context));
        continue;
      }
      if (wait.untilMs === undefined && locations.ready()) wait.untilMs = context.nowMs + graceMs;
      if (isRefreshed && isOver) {
        effects.push(...confirmUnknown(wait));
        continue;
      }
      if (!isRefreshed && source.refreshes(wait.partition).begun < wait.refresh)
        effects.push(...source.hint(wait.partition, 0));
      still.push(wait);
    }
    waiting.push(...still);
    return effects;
  }

  return {
    accept(request, context, arrival) {
      const isSettle = request.subject === subjects.settle && !isTenantUser(request.user);
      const rows = isSettle ? decodeMaintenanceRequest(request.body) : undefined;
      if (isSettle && rows === undefined)
        return [{ kind: "reply", to: request.from, body: {} }, ...recoveries.request(request.body, context)];
      const group = groupOf(request.user, services.config.clientGroups ?? noGroups);
      const subject = parseSubject(request.subject);
      const { table, isSheddable } = subject;
      // Requests that are never shed must find room among queries. Watches last long, so they get only half of it.
      const reserveAccess = isSheddable ? 0 : table === clusterTable ? 1 : 0.5;
      const caller = { user: request.user, group, trace: request.trace, arrival, reserveAccess };
      const admitted = tracker.admit(request.from, caller, context);
      if (!admitted.ok) {
        if (arrival === undefined) return [{ kind: "reply", to: request.from, body: { fault: admitted.fault } }];
        arrival.defer(admitted.fault);
        return none;
      }
      if (rows !== undefined) return maintainIndex(services, transactions, admitted.value, rows, context);
      const pending = admitted.value;
      if (!pending.isTenant) return route(pending, subject, request.body, context);
      const body = admitTenantRequest(services, pending, subject, request.body, context);
      return body.ok ? route(pending, subject, body.value, context) : tracker.reject(pending, body.fault);
    },
    startSubrequest(subrequest, context) {
      const { parent, table, op, body, isOnly, chargedScans } = subrequest;
      const from = subrequests.addressOf(subrequest);
      const admitted = tracker.admit(from, { ...parent, arrival: undefined, reserveAccess: isOnly ? 0.5 : 0 }, context);
      if (!admitted.ok) return [{ kind: "reply", to: from, body: { fault: admitted.fault } }];
      if (chargedScans !== undefined) admitted.value.chargedScans = chargedScans;
      return onTable(admitted.value, table, op, body, context);
    },
    viewChanged: (context) => (waiting.length === 0 ? none : checkWaiting(context)),
    expire(context) {
      armed = false;
      return [...checkWaiting(context), ...arm()];
    },
  };
}

const noGroups: ClientGroups = {};
const tablesUnknown = "the table metadata has not been loaded yet";
const noRouterYet = "connected to NATS, but no router has replied: is the cluster up yet?";
