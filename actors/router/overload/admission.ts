// Admission control for queries, before they are validated or encoded. Clients and routers follow the same rules, each
// with its `AdmissionPolicy`.
// - A query needs a slot in a send window. Only some start per turn of the event loop, so that replies and timers are
//   never starved.
// - A query waits for as long as its deadline and the queue's bound allow. While its group is overloaded
//   (`detector.ts`), flows with a backlog keep a short queue, and their excess is rejected on arrival.
// - Queries for a stalled node get only some of the slots. The rest wait apart, so that others pass them.
// - A query is shed as a whole and before it has any effect.

import { credentialOf } from "../../../src/api/tenant/credential.js";
import { limits } from "../../../src/base/config/limits.js";
import { FairQueue, type Flow, isWithinShare } from "../../../src/base/flow/fair-queue.js";
import { SendWindow } from "../../../src/base/flow/send-window.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none, type Request } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { decodeKeyValue } from "../../../src/data/table/key.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { tenantOfKey } from "../../../src/data/table/tenant.js";
import { groupOf } from "../../../src/prediction/load/group.js";
import { noTenant, type TenantGroup, tenantGroup } from "../../../src/prediction/load/tenant-group.js";
import type { RouterConfig } from "../config.js";
import type { QuerySubject } from "../query-subject.js";
import { clusterTable, parseSubject, timeoutOf } from "../query-subject.js";
import type { Arrival, RequestTracker } from "../request-tracker.js";
import { retryAfterMsOf } from "../retry-decision.js";
import { OverloadDetector } from "./detector.js";
import type { NodeWindow, NodeWindows } from "./node-windows.js";
import { isRateLimit, type Rejection, rejectionFor, rejections, type ShedCause } from "./rejections.js";
import type { ShedReports } from "./shed-reports.js";
import { type Target, type TargetSources, targetsOf } from "./targets.js";
import { type AdmissionPolicy, detectorTuning, admissionTuning as tuning } from "./tuning.js";

export const admissionTimer = "router/admit";
export const admissionSweepTimer = "router/admission-sweep";

/** Lets the runtime reject a query before it decodes or copies the body. */
export interface EarlyShedding {
  /** False if `shedEarly` would reject nothing for any user. */
  mayShed(subject: string, nowMs: number): boolean;
  /** If the result is undefined, the request must be passed to the router. Omit `body` if it is not decoded yet. */
  shedEarly(user: string, nowMs: number, subject: string, body?: unknown): Rejection | undefined;
}

export interface AdmissionPorts extends TargetSources {
  readonly config: RouterConfig;
  readonly tracker: RequestTracker;
  readonly windows: NodeWindows;
  readonly reports: ShedReports;
  start(request: Request, context: Context, arrival?: Arrival): Effects;
}

interface Group {
  readonly name: string;
  readonly detector: OverloadDetector;
  /** For tenants that exceed their rate. Their backlog says nothing about the rest of the group. */
  readonly limited: OverloadDetector;
  /** By tenant or table. */
  readonly early: Map<string, EarlyCounts>;
  queuedBytes: number;
}

interface EarlyCounts extends Flow {
  /** Requests that `shedEarly` has seen since the router last read its mailbox. */
  inMailbox: number;
  /** Requests shed early and not yet reported. Their targets are estimated from the requests that follow. */
  unreported: number;
}

/** See `PendingRequest` for why this is a class. */
class Query implements Arrival, Flow {
  readonly group: string;
  /** While it is set aside, the stalled window that it waits for. */
  awaited: NodeWindow | undefined;

  constructor(
    private readonly admission: Admission,
    /** The runtime adds the encoded size to requests that arrive over the network. */
    readonly request: Request & { readonly sizeBytes?: number },
    readonly owner: Group,
    readonly member: string,
    readonly tenant: TenantGroup,
    readonly detector: OverloadDetector,
    readonly arrivedMs: number,
    readonly timeoutMs: number,
  ) {
    this.group = owner.name;
  }

  /** After this, too little time would remain to execute the query. */
  get startByMs(): number {
    return this.arrivedMs + this.timeoutMs - Math.min(tuning.executionReserveMs, this.timeoutMs / 4);
  }

  finished(wasDropped: boolean): void {
    this.admission.finished(this, wasDropped);
  }

  defer(why: Fault): void {
    this.admission.defer(this, why);
  }
}

export class Admission implements EarlyShedding {
  /** The time of the router's current step. */
  nowMs = 0;
  private readonly window: SendWindow<Query>;
  private readonly stalled = new FairQueue<Query>();
  private queuedBytes = 0;
  private readonly groups = new Map<string, Group>();
  private readonly tenantTables = new TenantTables();
  private readonly startsPerTurn = Math.ceil(limits.routerRequests * tuning.startsPerTurn);
  private budget = this.startsPerTurn;
  private isResumeArmed = false;
  private isSweepArmed = false;
  /** The view has changed since the last sweep, so the queries that were set aside may have other nodes. */
  private isViewNew = false;
  private earliestStartByMs = Number.POSITIVE_INFINITY;
  /** When queries last waited for replies from nodes rather than for this process. */
  private blockedMs = Number.NEGATIVE_INFINITY;
  /** When a query was last shed, or arrived for an overloaded group. */
  private overloadedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly policy: AdmissionPolicy,
    private readonly ports: AdmissionPorts,
  ) {
    const { maxRequests = limits.routerRequests } = ports.config;
    this.window = new SendWindow(maxRequests, policy.greed, ({ request }) => ports.tracker.hasRoom(request.user));
  }

  get queued(): number {
    return this.window.waiting.length + this.stalled.length;
  }

  accept(request: Request, context: Context): Effects {
    const subject = parseSubject(request.subject);
    if (!subject.isSheddable) return this.ports.start(request, context);
    const { nowMs } = context;
    const group = this.groupOf(request.user);
    const timeoutMs = timeoutOf(request.body) ?? limits.defaultDeadlineMs;
    const tenant = this.tenantTables.tenantOf(subject, request.body);
    const member = tenant === noTenant ? subject.table : tenant;
    const detector = this.detectorOf(group, tenant);
    const query = new Query(this, request, group, member, tenant, detector, request.arrivedAtMs ?? nowMs, timeoutMs);
    detector.arrived(timeoutMs, nowMs);
    if (detector.isOverloaded(nowMs)) this.overloadedMs = nowMs;
    if (group.early.size > 0) this.reportSample(query, context);
    if (this.meetsStall(query, context)) return this.setAside(query, context);
    if (this.budget > 0 && this.window.tryEnter(query, nowMs)) return this.start(query, context);
    const isFull = this.isQueueFull(query, this.window.waiting);
    const rejection = isFull ? this.shed(query, context) : this.shedForNode(query, context);
    if (rejection === undefined) this.enqueue(query, false);
    return rejection ?? none;
  }

  mayShed(subject: string, nowMs: number): boolean {
    return nowMs - this.overloadedMs < detectorTuning.holdMs && parseSubject(subject).isSheddable;
  }

  shedEarly(user: string, nowMs: number, subject: string, body?: unknown): Rejection | undefined {
    const { tenantTables } = this;
    const parsed = parseSubject(subject);
    const tenant = body === undefined ? tenantTables.tenantOfUser(user) : tenantTables.tenantOf(parsed, body);
    // Shedding without knowing the tenant would hit all tenants alike.
    if (tenantTables.covers(parsed) !== (tenant !== noTenant)) return undefined;
    const group = this.groupOf(user);
    const detector = this.detectorOf(group, tenant);
    const timeoutMs = body === undefined ? detector.longestTimeoutMs : timeoutOf(body);
    const member = tenant === noTenant ? parsed.table : tenant;
    let counts = group.early.get(member);
    if (counts === undefined) {
      if (group.early.size >= tuning.maxEarlyFlows) group.early.clear();
      counts = { group: group.name, member, inMailbox: 0, unreported: 0 };
      group.early.set(member, counts);
    }
    const { waiting } = this.window;
    const ahead = waiting.aheadOf(counts) + counts.inMailbox++;
    const isFull = detector.isOverloaded(nowMs, timeoutMs)
      ? ahead >= this.shortQueueLength(detector, waiting.lengthOf(counts) + counts.inMailbox)
      : waiting.lengthOf(counts) + counts.inMailbox > this.policy.maxQueued;
    if (!isFull || counts.inMailbox % tuning.samplingPeriod === 0) return undefined;
    counts.unreported++;
    detector.droppedEarly(nowMs);
    return rejections[this.cause(nowMs)];
  }

  viewChanged(): void {
    this.tenantTables.update(this.ports.locations.views());
    this.isViewNew = true;
  }

  /** Call when the event loop has turned. */
  renewBudget(): void {
    if (this.window.waiting.length === 0) this.budget = this.startsPerTurn;
  }

  /** Starts the queued queries of one turn. */
  resume(context: Context): Effects {
    this.isResumeArmed = false;
    this.budget = this.startsPerTurn;
    const effects: Effect[] = [];
    while (this.budget > 0) {
      const query = this.window.next(context.nowMs);
      if (query === undefined) break;
      this.countBytes(query, -1);
      const isLate = hasWaitedTooLong(query, context.nowMs);
      if (!isLate && this.meetsStall(query, context)) {
        this.budget -= tuning.rejectionCost;
        this.window.release(query);
        effects.push(...this.setAside(query, context));
      } else for (const effect of this.start(query, context, isLate)) effects.push(effect);
    }
    return effects;
  }

  /** Queues the queries whose stall has ended, and rejects those that can no longer meet their deadlines. */
  sweep(context: Context): Effects {
    this.isSweepArmed = false;
    const { nowMs } = context;
    const isFree = (query: Query): boolean =>
      this.isViewNew ? !this.meetsStall(query, context) : !this.isCrowded(query) || !query.awaited?.isStalled(nowMs);
    for (const query of this.stalled.extract(isFree)) this.window.wait(query, false, nowMs);
    this.isViewNew = false;
    if (context.nowMs < this.earliestStartByMs) return none;
    this.earliestStartByMs = Number.POSITIVE_INFINITY;
    const expired = this.extract(({ startByMs }) => {
      if (context.nowMs >= startByMs) return true;
      this.earliestStartByMs = Math.min(this.earliestStartByMs, startByMs);
      return false;
    });
    return expired.flatMap((query) => this.shed(query, context));
  }

  rejectAll(fault: Fault): Effects {
    return this.extract(() => true).map(({ request }) => ({ kind: "reply", to: request.from, body: { fault } }));
  }

  /** Call after every step. */
  arm({ nowMs }: Context): Effects {
    if (this.queued === 0 || this.isResumeArmed) return none;
    const effects: Effect[] = [];
    this.isResumeArmed = this.window.hasNext(nowMs);
    if (this.isResumeArmed) effects.push({ kind: "wake", name: admissionTimer, afterMs: 0 });
    else this.blockedMs = nowMs;
    if (!this.isSweepArmed) effects.push({ kind: "wake", name: admissionSweepTimer, afterMs: tuning.sweepIntervalMs });
    this.isSweepArmed = true;
    return effects;
  }

  finished(query: Query, wasDropped: boolean): void {
    this.window.release(query);
    this.window.accepted(query);
    query.detector.finished(wasDropped);
  }

  defer(query: Query, fault: Fault): void {
    if (isRateLimit(fault)) this.ports.reports.noteRateLimit(query.group, this.nowMs);
    this.window.release(query);
    this.window.pushBack(query, { fault, untilMs: this.nowMs + retryAfterMsOf(fault), isForGroup: isRateLimit(fault) });
    this.enqueue(query, true);
  }

  /** Starts or sheds a query that has a slot. */
  private start(query: Query, context: Context, isLate = false): Effects {
    const rejection = isLate ? this.shed(query, context) : this.shedForNode(query, context);
    this.budget -= rejection === undefined ? 1 : tuning.rejectionCost;
    if (rejection !== undefined) this.window.release(query);
    return rejection ?? this.ports.start(query.request, context, query);
  }

  private isCrowded({ request }: Query): boolean {
    return this.ports.tracker.usedShare(request.user) >= tuning.stalledShare;
  }

  private meetsStall(query: Query, context: Context): boolean {
    const { windows } = this.ports;
    if (!this.isCrowded(query) || !windows.isAnyStalled(context.nowMs)) return false;
    [query.awaited] = this.targetsOf(query, context).flatMap((one) => windows.stalledWindow(one, context.nowMs) ?? []);
    return query.awaited !== undefined;
  }

  private setAside(query: Query, context: Context): Effects {
    this.blockedMs = context.nowMs;
    if (this.isQueueFull(query, this.stalled)) return this.shed(query, context);
    this.stalled.push(query);
    this.noteQueued(query);
    return none;
  }

  private enqueue(query: Query, isRetry: boolean): void {
    this.window.wait(query, isRetry, this.nowMs);
    this.noteQueued(query);
  }

  private noteQueued(query: Query): void {
    this.countBytes(query, 1);
    this.earliestStartByMs = Math.min(this.earliestStartByMs, query.startByMs);
  }

  private countBytes({ owner, request: { sizeBytes = 0 } }: Query, sign: 1 | -1): void {
    this.queuedBytes += sign * sizeBytes;
    owner.queuedBytes += sign * sizeBytes;
  }

  private extract(matches: (query: Query) => boolean): Query[] {
    const queries = [...this.window.waiting.extract(matches), ...this.stalled.extract(matches)];
    for (const query of queries) this.countBytes(query, -1);
    return queries;
  }

  private isQueueFull(query: Query, waiting: FairQueue<Query>): boolean {
    const { detector, owner, request, timeoutMs } = query;
    const flowBytes = Math.min(owner.queuedBytes, waiting.lengthOf(query) * (request.sizeBytes ?? 0));
    return (
      !waiting.hasRoom(query, this.policy.maxQueued) ||
      !isWithinShare(
        flowBytes,
        owner.queuedBytes,
        2 * (this.ports.config.bufferBytes ?? limits.routerBytes) - this.queuedBytes,
      ) ||
      (detector.isOverloaded(this.nowMs, timeoutMs) &&
        waiting.aheadOf(query) >= this.shortQueueLength(detector, waiting.lengthOf(query)))
    );
  }

  /** The queue of an overloaded flow only has to last until the next replies, which come in bursts. */
  private shortQueueLength({ servedPerMs, timeoutMs }: OverloadDetector, ownQueued: number): number {
    const factor = ownQueued < tuning.smallBurst.queries ? tuning.smallBurst.waitFactor : 1;
    return factor * Math.max(this.startsPerTurn, servedPerMs * Math.min(tuning.targetWaitMs, timeoutMs / 2));
  }

  /** Sheds the query if its group is overloaded and its flow has a full queue for one of its nodes. */
  private shedForNode(query: Query, context: Context): Effects | undefined {
    const { windows } = this.ports;
    if (!query.detector.isOverloaded(context.nowMs, query.timeoutMs)) return undefined;
    // The subject of a transaction does not name its tables.
    const isTransaction = query.member === clusterTable;
    if (!isTransaction && !windows.isAnyFull(query)) return undefined;
    const targets = this.targetsOf(query, context);
    for (const { node, table } of targets) {
      const flow = isTransaction ? { group: query.group, member: table } : query;
      const window = windows.fullWindow(node, flow);
      if (window === undefined) continue;
      this.blockedMs = context.nowMs;
      return this.shed(query, context, window.obstacleOf(flow), targets);
    }
    return undefined;
  }

  private shed(
    query: Query,
    context: Context,
    obstacle: Fault | undefined = this.window.obstacleOf(query),
    targets: readonly Target[] = this.targetsOf(query, context),
  ): Effects {
    const cause = this.cause(context.nowMs);
    for (const target of targets)
      this.ports.reports.add(target, query.group, cause !== "node", context.nowMs, query.tenant);
    query.detector.finished(true);
    this.overloadedMs = context.nowMs;
    return [{ kind: "reply", to: query.request.from, body: rejectionFor(cause, obstacle) }];
  }

  /** Reports the query's targets in place of those of the requests that were shed early. */
  private reportSample(query: Query, context: Context): void {
    const { early } = query.owner;
    const counts = early.get(query.member);
    if (context.nowMs - this.overloadedMs >= detectorTuning.holdMs) early.clear();
    if (counts === undefined) return;
    const weight = Math.min(counts.unreported, tuning.samplingPeriod);
    counts.inMailbox = 0;
    counts.unreported -= weight;
    const bySender = this.cause(context.nowMs) !== "node";
    for (const target of weight === 0 ? [] : this.targetsOf(query, context))
      this.ports.reports.add(
        { ...target, count: target.count * weight },
        query.group,
        bySender,
        context.nowMs,
        query.tenant,
      );
  }

  /** Why queries are queued here. */
  private cause(nowMs: number): ShedCause {
    return nowMs - this.blockedMs < 2 * tuning.sweepIntervalMs ? "node" : this.policy.cause;
  }

  private targetsOf({ request }: Query, { random }: Context): readonly Target[] {
    return targetsOf(this.ports, parseSubject(request.subject), request.body, random);
  }

  private detectorOf(group: Group, tenant: TenantGroup): OverloadDetector {
    return tenant !== noTenant && this.ports.reports.isRateLimited(tenant, this.nowMs) ? group.limited : group.detector;
  }

  private groupOf(user: string): Group {
    const name = groupOf(user, this.ports.config.clientGroups ?? {});
    const known = this.groups.get(name);
    if (known !== undefined) return known;
    if (this.groups.size >= tuning.maxIdleGroups)
      for (const other of this.groups.values())
        if (other.detector.backlog + other.limited.backlog === 0) this.groups.delete(other.name);
    const [detector, limited] = [new OverloadDetector(this), new OverloadDetector(this)];
    const group: Group = { name, detector, limited, early: new Map(), queuedBytes: 0 };
    this.groups.set(name, group);
    return group;
  }
}

function hasWaitedTooLong({ startByMs, arrivedMs, timeoutMs, detector }: Query, nowMs: number): boolean {
  return (
    nowMs >= startByMs ||
    (nowMs - arrivedMs > timeoutMs * detectorTuning.waitShare && detector.isOverloaded(nowMs, timeoutMs))
  );
}

// Finds the tenant of a request before it is decoded.
// The result only decides the order of service here. Nodes derive the tenant of each operation themselves.

const maxCachedUsers = 1024;

class TenantTables {
  private readonly tables = new Map<string, TableDef>();
  private readonly users = new Map<string, TenantGroup>();

  update(views: readonly ClusterView[]): void {
    this.tables.clear();
    for (const { tables } of views)
      for (const table of tables.values()) if (table.tenantKey !== undefined) this.tables.set(table.name, table);
  }

  /** Whether a query with this subject may belong to a tenant. */
  covers({ table }: QuerySubject): boolean {
    return this.tables.size > 0 && (table === clusterTable || this.tables.has(table));
  }

  /** The tenant that a user is confined to by a tenant credential, or `noTenant`. */
  tenantOfUser(user: string): TenantGroup {
    let tenant = this.users.get(user);
    if (tenant === undefined) {
      if (this.users.size >= maxCachedUsers) this.users.clear();
      tenant = tenantGroup(credentialOf(user)?.tenant);
      this.users.set(user, tenant);
    }
    return tenant;
  }

  /** A query with several keys is attributed to the tenant of the first. */
  tenantOf(subject: QuerySubject, body: unknown): TenantGroup {
    if (!this.covers(subject) || !isFields(body)) return noTenant;
    const step: unknown = Array.isArray(body.ops) ? body.ops[0] : body;
    if (!isFields(step)) return noTenant;
    const table = this.tables.get(typeof step.table === "string" ? step.table : subject.table);
    if (table?.tenantKey === undefined) return noTenant;
    const key: unknown = Array.isArray(step.keys) ? step.keys[0] : step.key;
    // A prefix names a tenant only if it includes the separator or a whole element.
    const prefix = table.tenantKey !== "partition" || Array.isArray(step.prefix) ? step.prefix : undefined;
    const given: unknown = (Array.isArray(key) ? key[0] : key) ?? step.partition ?? prefix;
    if (given === undefined) return noTenant;
    const partition = decodeKeyValue(table.key.partition, given, "the partition key");
    return partition.ok ? tenantGroup(tenantOfKey(table.tenantKey, partition.value)) : noTenant;
  }
}
