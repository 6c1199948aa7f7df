// Admission control for queries, before they are validated or encoded.
// - Only a limited number start per turn of the event loop, so that replies and timers are never starved. The rest wait
//   in one queue per client group, and the groups take turns, as do the tenants of a group.
// - A query normally waits for as long as its deadline allows. While its group is overloaded (`detector.ts`), queues
//   are kept short instead, and the excess is rejected on arrival.
// - A query is shed as a whole and before it has any effect.

import { limits } from "../../../src/config/limits.js";
import { Fifo } from "../../../src/flow/fifo.js";
import type { Context } from "../../../src/kernel/context.js";
import { type Effect, type Effects, none, type Request } from "../../../src/kernel/effect.js";
import type { Fault } from "../../../src/kernel/fault.js";
import { groupOf } from "../../../src/load/group.js";
import { noTenant, type TenantGroup } from "../../../src/load/tenant-group.js";
import { TenantQueue } from "../../../src/load/tenant-queue.js";
import type { RouterConfig } from "../config.js";
import { parseSubject, timeoutOf } from "../query-subject.js";
import type { Arrival, RequestTracker } from "../request-tracker.js";
import { OverloadDetector } from "./detector.js";
import { type Rejection, rejections, type ShedCause } from "./rejections.js";
import type { SendWindows } from "./send-window.js";
import type { ShedReports } from "./shed-reports.js";
import { ShortQueue } from "./short-queue.js";
import { type Target, type TargetSources, targetsOf } from "./targets.js";
import { TenantSlots, TenantTables } from "./tenants.js";

export const admissionTimer = "router/admit";
export const admissionSweepTimer = "router/admission-sweep";

/** Lets the runtime reject a query before it decodes or copies the body. */
export interface EarlyShedding {
  /** False if `shedEarly` would reject nothing for any user. */
  mayShed(subject: string, nowMs: number): boolean;
  /** If the result is undefined, the request must be passed to the router. */
  shedEarly(user: string, nowMs: number, subject?: string, body?: unknown): Rejection | undefined;
}

export interface AdmissionPorts extends TargetSources {
  readonly config: RouterConfig;
  readonly tracker: RequestTracker;
  readonly windows: SendWindows;
  readonly reports: ShedReports;
  start(request: Request, context: Context, arrival?: Arrival): Effects;
}

interface Group {
  readonly name: string;
  readonly detector: OverloadDetector;
  /** For tenants that exceed their rate. Their backlog says nothing about the rest of the group. */
  readonly limited: OverloadDetector;
  readonly queue: TenantQueue<Query>;
  readonly shortQueue: ShortQueue;
  readonly slots: TenantSlots;
  queuedBytes: number;
  /** Requests that passed `shedEarly` and are still in the mailbox. */
  inMailbox: number;
  /** Requests shed early and not yet reported. Their targets are estimated from the requests that follow. */
  unreported: number;
}

/** See `PendingRequest` for why this is a class. */
class Query implements Arrival {
  constructor(
    /** The runtime adds the encoded size to requests that arrive over the network. */
    readonly request: Request & { readonly sizeBytes?: number },
    readonly group: Group,
    readonly tenant: TenantGroup,
    readonly detector: OverloadDetector,
    readonly arrivedMs: number,
    /** After this, too little time would remain to execute the query. */
    readonly startByMs: number,
  ) {}
}

/** The cost of a rejection, relative to starting a query. */
const rejectionCost = 1 / 8;
/** The max time in the queue under overload. */
const maxWaitMs = 1000;
const sweepIntervalMs = 200;
const executionReserveMs = 100;
/** At least one in so many requests bypasses early shedding, as a sample of the others. */
const samplingPeriod = 64;
/** A client queues more than a router, because its bursts must succeed without retries by the application. */
export const maxQueued = { edge: 262_144, core: 16_384 } as const;
const maxIdleGroups = 1024;
/** The minimal queue does not apply to a tenant with fewer queued queries, so its small bursts are not cut. */
const tenantBurst = 32;

export class Admission implements EarlyShedding {
  queued = 0;
  /** The time of the router's current step. */
  nowMs = 0;
  private queuedBytes = 0;
  private readonly groups = new Map<string, Group>();
  /** Groups with queued queries, in round-robin order. */
  private readonly turns = new Fifo<Group>();
  private readonly tenantTables = new TenantTables();
  private budget = startsPerTurn();
  private isResumeArmed = false;
  private isSweepArmed = false;
  private earliestStartByMs = Number.POSITIVE_INFINITY;
  /** When queries last waited for replies from nodes rather than for this process. */
  private blockedMs = Number.NEGATIVE_INFINITY;
  private overloadedMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly ports: AdmissionPorts) {}

  accept(request: Request, context: Context): Effects {
    const subject = parseSubject(request.subject);
    if (!subject.isSheddable) return this.ports.start(request, context);
    const { nowMs } = context;
    const group = this.groupOf(request.user);
    const timeoutMs = timeoutOf(request.body) ?? limits.defaultDeadlineMs;
    const arrivedMs = request.arrivedAtMs ?? nowMs;
    const startByMs = arrivedMs + timeoutMs - Math.min(executionReserveMs, timeoutMs / 4);
    const tenant = this.tenantTables.tenantOf(subject, request.body);
    const detector = this.detectorIn(group, tenant);
    const query = new Query(request, group, tenant, detector, arrivedMs, startByMs);
    detector.arrived(timeoutMs, nowMs);
    if (detector.isOverloaded(nowMs)) this.overloadedMs = nowMs;
    group.inMailbox = 0;
    if (group.unreported > 0 && tenant === noTenant) this.reportSample(query, context);
    if (group.queue.length === 0 && this.budget > 0 && !this.waitsForRoom(query) && !this.waitsForSlot(group, tenant))
      return this.start(query, context);
    return this.shedForNode(query, context) ?? this.enqueue(query, context);
  }

  mayShed(subject: string, nowMs: number): boolean {
    if (nowMs - this.overloadedMs >= maxWaitMs) return false;
    const parsed = parseSubject(subject);
    // The tenant is in the body, and shedding without it would hit all tenants alike.
    return parsed.isSheddable && !this.tenantTables.covers(parsed);
  }

  viewChanged(): void {
    this.tenantTables.update(this.ports.locations.views());
  }

  shedEarly(user: string, nowMs: number): Rejection | undefined {
    const group = this.groupOf(user);
    if (!group.detector.isOverloaded(nowMs)) return undefined;
    const ahead = group.queue.aheadOf(noTenant) + group.inMailbox++;
    const isFull = group.shortQueue.isFull(ahead, group.detector, this.prefersMinimalQueue(nowMs), nowMs);
    if (!isFull || group.inMailbox % samplingPeriod === 0) return undefined;
    group.unreported++;
    group.detector.prolong(nowMs);
    return rejections[this.cause(nowMs)];
  }

  /** The detector of a group that has sent queries. */
  detectorOf(name: string, tenant = noTenant): OverloadDetector | undefined {
    const group = this.groups.get(name);
    return group && this.detectorIn(group, tenant);
  }

  /** Whether the group is overloaded because this process, rather than a node, cannot keep up. */
  isSenderOverloaded(name: string, nowMs: number): boolean {
    if (nowMs - this.overloadedMs >= maxWaitMs || this.cause(nowMs) === "node") return false;
    return this.groups.get(name)?.detector.isOverloaded(nowMs) === true;
  }

  private detectorIn(group: Group, tenant: TenantGroup): OverloadDetector {
    return tenant !== noTenant && this.ports.reports.isRateLimited(tenant, this.nowMs) ? group.limited : group.detector;
  }

  /** Call when the event loop has turned. */
  renewBudget(): void {
    if (this.queued === 0) this.budget = startsPerTurn();
  }

  /** Starts the queued queries of one turn. */
  resume(context: Context): Effects {
    this.isResumeArmed = false;
    this.budget = startsPerTurn();
    const effects: Effect[] = [];
    while (this.budget > 0 && this.canResume()) {
      const group = this.turns.shift();
      const query = group?.queue.shift();
      if (group === undefined || query === undefined) break;
      if (group.queue.length > 0) this.turns.push(group);
      this.count(query, -1);
      const isLate = hasWaitedTooLong(query, context.nowMs);
      if (isLate) this.budget -= rejectionCost;
      for (const effect of isLate ? this.shed(query, context) : this.start(query, context)) effects.push(effect);
    }
    return effects;
  }

  /** Rejects the queued queries that can no longer meet their deadlines. */
  sweep(context: Context): Effects {
    this.isSweepArmed = false;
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
    if (this.queued === 0) return none;
    const effects: Effect[] = [];
    if (!this.canResume()) this.blockedMs = nowMs;
    else if (!this.isResumeArmed) {
      this.isResumeArmed = true;
      effects.push({ kind: "wake", name: admissionTimer, afterMs: 0 });
    }
    if (!this.isSweepArmed) effects.push({ kind: "wake", name: admissionSweepTimer, afterMs: sweepIntervalMs });
    this.isSweepArmed = true;
    return effects;
  }

  /**
   * A client waits for room in the request tracker. A router rejects the request instead, except under overload: its
   * queue must then stay full, or every request would be decoded before it is rejected.
   */
  private waitsForRoom({ request, tenant, detector }: Query): boolean {
    const { config, tracker } = this.ports;
    if (config.reach === "edge") return !tracker.hasRoom("");
    return tenant === noTenant && detector.isOverloaded(this.nowMs) && !tracker.hasRoom(request.user);
  }

  /** A client also waits for room in a tenant's share. */
  private waitsForSlot(group: Group, tenant: TenantGroup): boolean {
    return this.ports.config.reach === "edge" && !hasSlot(group, tenant);
  }

  /** Gives the turn to a group with a query that can start, if there is one. */
  private canResume(): boolean {
    for (let left = this.turns.length; left > 0; left--) {
      if (this.isReady(this.turns.first as Group)) return true;
      if (left > 1) this.turns.push(this.turns.shift() as Group);
    }
    return false;
  }

  private isReady(group: Group): boolean {
    const { first } = group.queue;
    if (first === undefined || this.waitsForRoom(first)) return false;
    return first.tenant === noTenant || this.turnToReadyTenant(group);
  }

  private turnToReadyTenant(group: Group): boolean {
    return group.queue.turnTo((tenant) => !this.waitsForSlot(group, tenant));
  }

  private start(query: Query, context: Context): Effects {
    const { tracker, start } = this.ports;
    const hasRoom =
      tracker.hasRoom(query.request.user) && (this.ports.config.reach === "edge" || hasSlot(query.group, query.tenant));
    const rejection = hasRoom ? this.shedForNode(query, context) : this.shed(query, context, "node");
    this.budget -= rejection === undefined ? 1 : rejectionCost;
    if (rejection !== undefined) this.blockedMs = context.nowMs;
    return rejection ?? start(query.request, context, query.tenant === noTenant ? query : holdSlot(query));
  }

  private enqueue(query: Query, context: Context): Effects {
    const { group, tenant } = query;
    const backlog = group.queue.backlogFor(tenant);
    const backlogBytes = backlog === 0 ? 0 : group.queuedBytes * (backlog / group.queue.length);
    // A group's own use counts twice, which leaves room for other groups.
    const isFull =
      this.queued + backlog >= 2 * maxQueued[this.ports.config.reach] ||
      this.queuedBytes + backlogBytes >= 2 * limits.routerBytes ||
      this.isShortQueueFull(query, context.nowMs);
    if (isFull) return this.shed(query, context);
    if (group.queue.length === 0) this.turns.push(group);
    group.queue.push(tenant, query);
    this.count(query, 1);
    this.earliestStartByMs = Math.min(this.earliestStartByMs, query.startByMs);
    return none;
  }

  private count({ group, request: { sizeBytes = 0 } }: Query, sign: 1 | -1): void {
    this.queued += sign;
    this.queuedBytes += sign * sizeBytes;
    group.queuedBytes += sign * sizeBytes;
  }

  private extract(matches: (query: Query) => boolean): Query[] {
    const queries = [...this.groups.values()].flatMap(({ queue }) => queue.extract(matches));
    for (const query of queries) this.count(query, -1);
    this.turns.extract(({ queue }) => queue.length === 0);
    return queries;
  }

  /** Sheds the query if its group is overloaded and one of its nodes has a full queue. */
  private shedForNode(query: Query, context: Context): Effects | undefined {
    const { windows } = this.ports;
    const { name } = query.group;
    if (!query.detector.isOverloaded(context.nowMs) || !windows.isAnyFull(name, query.tenant)) return undefined;
    const targets = this.targetsOf(query, context);
    return targets.some(({ node }) => windows.isFull(node, name, query.tenant))
      ? this.shed(query, context, "node", targets)
      : undefined;
  }

  private shed(
    query: Query,
    context: Context,
    cause: ShedCause = this.cause(context.nowMs),
    targets: readonly Target[] = this.targetsOf(query, context),
  ): Effects {
    for (const target of targets)
      this.ports.reports.add(target, query.group.name, cause !== "node", context.nowMs, query.tenant);
    query.detector.finished(true);
    query.detector.prolong(context.nowMs);
    return [{ kind: "reply", to: query.request.from, body: rejections[cause] }];
  }

  private reportSample(query: Query, context: Context): void {
    const { group } = query;
    const weight = Math.min(group.unreported, samplingPeriod);
    group.unreported = group.detector.isOverloaded(context.nowMs) ? group.unreported - weight : 0;
    const bySender = this.cause(context.nowMs) !== "node";
    for (const target of this.targetsOf(query, context))
      this.ports.reports.add({ ...target, count: target.count * weight }, group.name, bySender, context.nowMs);
  }

  private isShortQueueFull({ group, tenant, detector }: Query, nowMs: number): boolean {
    if (!detector.isOverloaded(nowMs)) return false;
    const { queue, shortQueue } = group;
    const isFlooding = detector === group.detector && (tenant === noTenant || queue.queuedBy(tenant) >= tenantBurst);
    return shortQueue.isFull(queue.aheadOf(tenant), detector, isFlooding && this.prefersMinimalQueue(nowMs), nowMs);
  }

  /** Only a client that waits for the nodes gains from a longer queue, which absorbs its application's bursts. */
  private prefersMinimalQueue(nowMs: number): boolean {
    return this.ports.config.reach === "core" || this.cause(nowMs) !== "node";
  }

  /** Why queries are queued here. */
  private cause(nowMs: number): ShedCause {
    if (nowMs - this.blockedMs < 2 * sweepIntervalMs) return "node";
    return this.ports.config.reach === "edge" ? "client" : "router";
  }

  private targetsOf({ request }: Query, { random }: Context): readonly Target[] {
    return targetsOf(this.ports, parseSubject(request.subject), request.body, random);
  }

  private groupOf(user: string): Group {
    const name = groupOf(user, this.ports.config.clientGroups ?? {});
    const known = this.groups.get(name);
    if (known !== undefined) return known;
    if (this.groups.size >= maxIdleGroups)
      for (const other of this.groups.values()) if (backlogOf(other) === 0) this.groups.delete(other.name);
    const slots = new TenantSlots(limits.routerRequests * (user === "" ? 1 : limits.userShare));
    const group: Group = {
      name,
      detector: new OverloadDetector(this),
      limited: new OverloadDetector(this),
      queue: new TenantQueue(),
      shortQueue: new ShortQueue(2 * startsPerTurn()),
      slots,
      queuedBytes: 0,
      inMailbox: 0,
      unreported: 0,
    };
    this.groups.set(name, group);
    return group;
  }
}

function backlogOf({ detector, limited }: Group): number {
  return detector.backlog + limited.backlog;
}

function hasSlot(group: Group, tenant: TenantGroup): boolean {
  return tenant === noTenant || group.slots.hasRoom(tenant, backlogOf(group) - group.queue.length);
}

/** Counts the query for its tenant until it is answered. */
function holdSlot({ group: { slots }, detector, tenant, arrivedMs }: Query): Arrival {
  slots.count(tenant, 1);
  const finished = (wasDropped: boolean): void => {
    slots.count(tenant, -1);
    detector.finished(wasDropped);
  };
  return { arrivedMs, detector: { finished } };
}

function startsPerTurn(): number {
  return Math.ceil(limits.routerRequests / 16);
}

function hasWaitedTooLong({ startByMs, arrivedMs, detector }: Query, nowMs: number): boolean {
  return nowMs >= startByMs || (nowMs - arrivedMs > maxWaitMs && detector.isOverloaded(nowMs));
}
