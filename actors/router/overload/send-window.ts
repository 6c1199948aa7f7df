// Limits the operations in flight to each node. The excess waits here, where it costs the node nothing.
// - Reads, writes and scans have separate windows, so that stalled writes or long scans do not block reads.
// - Client groups take turns, as do the tenants of a group. The operations of one group and tenant stay in order.
// - Commits, aborts and watches have no window. Prepares are counted but never delayed, because their transaction may
//   already hold locks on other nodes.

import { limits } from "../../../src/config/limits.js";
import { Fifo } from "../../../src/flow/fifo.js";
import { noTenant, type TenantGroup } from "../../../src/load/tenant-group.js";
import { TenantQueue } from "../../../src/load/tenant-queue.js";
import type { NodeId } from "../../../src/names/subjects.js";
import type { Call, Operation } from "../call.js";
import { ConcurrencyLimit, type LimitRange } from "./concurrency-limit.js";

/** Limits as shares of `limits.routerRequests`. */
const ranges = {
  read: { min: 1 / 128, initial: 1 / 8, max: 1 / 2 },
  write: { min: 1 / 128, initial: 1 / 16, max: 1 / 2 },
  scan: { min: 1 / 256, initial: 1 / 64, max: 1 / 64 },
  prepare: { min: 1 / 256, initial: 1 / 64, max: 1 / 4 },
} as const satisfies Record<string, LimitRange>;
type WindowKind = keyof typeof ranges;

/** Delay to maintain at a saturated node. Writes get more, because their throughput depends most on the batch size. */
const targetDelayMs: Readonly<Record<WindowKind, number>> = { read: 250, write: 400, scan: 250, prepare: 400 };

/** A group with less than this share of the limit in flight does not wait behind other groups. */
const lightShare = 1 / 8;
/** Under overload, the share of the router's requests that one group may have waiting in one window. */
const maxWaitingShare = 1 / 8;
const maxIdleGroups = 64;

interface GroupState {
  inFlight: number;
  /** The part of `inFlight` that belongs to each tenant. */
  readonly tenants: Map<TenantGroup, number>;
  withoutTenant: number;
  readonly waiting: TenantQueue<Call>;
}

export class SendWindow {
  readonly limit: ConcurrencyLimit;
  inFlight = 0;
  private readonly groups = new Map<string, GroupState>();
  /** Groups with waiting calls, in round-robin order. */
  private readonly turns = new Fifo<GroupState>();

  constructor(private readonly kind: WindowKind) {
    const size = (bound: keyof LimitRange): number => Math.ceil(ranges[kind][bound] * limits.routerRequests);
    this.limit = new ConcurrencyLimit(
      { min: size("min"), initial: size("initial"), max: size("max") },
      targetDelayMs[kind],
    );
  }

  /** Takes a slot for the call, or queues the call and returns false. */
  enter(call: Call): boolean {
    const group = this.groupOf(call);
    const { tenant = noTenant } = call;
    const { value } = this.limit;
    const hasRoom = this.inFlight < value || this.isLightGroup(group);
    // A write with an unknown outcome has had its turn. Queuing it again could leave the outcome unknown for good.
    if (
      this.kind === "prepare" ||
      (call.maybeDone && this.inFlight < 2 * value) ||
      (hasRoom && group.waiting.length === 0) ||
      (!group.waiting.has(tenant) && this.isLightTenant(group, tenant))
    ) {
      this.count(group, call, 1);
      return true;
    }
    if (group.waiting.length === 0) this.turns.push(group);
    group.waiting.push(tenant, call);
    return false;
  }

  release(call: Call): void {
    const group = this.groupOf(call);
    this.count(group, call, -1);
    if (this.groups.size > maxIdleGroups && group.inFlight + group.waiting.length === 0)
      this.groups.delete(call.operation.group);
  }

  /** Gives a free slot, if there is one, to the next waiting call. */
  next(): Call | undefined {
    const group = this.inFlight < this.limit.value || this.turnToLightCall() ? this.turns.shift() : undefined;
    if (group === undefined) return undefined;
    if (group.waiting.length > 1) this.turns.push(group);
    const call = group.waiting.shift();
    if (call !== undefined) this.count(group, call, 1);
    return call;
  }

  /** Whether the group has enough calls waiting to keep the node busy. */
  isFull(name: string, tenant: TenantGroup): boolean {
    const group = this.groups.get(name);
    if (group === undefined) return false;
    if (this.kind === "prepare") {
      const held = tenant === noTenant ? group.inFlight : ((group.tenants.get(tenant) ?? 0) + 1) * group.tenants.size;
      return Math.min(held, group.inFlight) >= this.limit.value;
    }
    return (
      group.waiting.aheadOf(tenant) * this.turns.length >=
      Math.min(this.limit.value / 2, limits.routerRequests * maxWaitingShare)
    );
  }

  takeWaiting(): Call[] {
    return this.turns.extract(() => true).flatMap(({ waiting }) => waiting.extract(() => true));
  }

  /** Light groups and tenants can keep the window above its limit for good, so a waiting one has the same right. */
  private turnToLightCall(): boolean {
    // The remaining slots are for calls that do not wait.
    if (this.inFlight >= 2 * this.limit.value * (1 - lightShare)) return false;
    for (let left = this.turns.length; left > 0; left--) {
      const group = this.turns.first as GroupState;
      if (this.isLightGroup(group)) return true;
      const hasFewTenants = group.waiting.tenants < 1 / lightShare;
      if (hasFewTenants && group.waiting.turnTo((tenant) => this.isLightTenant(group, tenant))) return true;
      this.turns.push(this.turns.shift() as GroupState);
    }
    return false;
  }

  private isLightGroup({ inFlight }: GroupState): boolean {
    return inFlight < this.limit.value * lightShare && this.inFlight < 2 * this.limit.value;
  }

  /** A light tenant passes the backlog of a few heavy ones. If many tenants wait, it takes its turn like them. */
  private isLightTenant({ tenants, withoutTenant, waiting }: GroupState, tenant: TenantGroup): boolean {
    if ((tenant === noTenant && tenants.size === 0) || waiting.tenants >= 1 / lightShare) return false;
    const { value } = this.limit;
    const held = tenant === noTenant ? withoutTenant : (tenants.get(tenant) ?? 0);
    return held < value * lightShare && this.inFlight < 2 * value * (1 - lightShare);
  }

  private count(group: GroupState, { tenant = noTenant }: Call, sign: 1 | -1): void {
    group.inFlight += sign;
    this.inFlight += sign;
    if (tenant === noTenant) {
      group.withoutTenant += sign;
      return;
    }
    const held = (group.tenants.get(tenant) ?? 0) + sign;
    if (held === 0) group.tenants.delete(tenant);
    else group.tenants.set(tenant, held);
  }

  private groupOf({ operation }: Call): GroupState {
    let group = this.groups.get(operation.group);
    if (group === undefined) {
      group = { inFlight: 0, tenants: new Map(), withoutTenant: 0, waiting: new TenantQueue() };
      this.groups.set(operation.group, group);
    }
    return group;
  }
}

export class SendWindows {
  private readonly nodes = new Map<NodeId, Map<WindowKind, SendWindow>>();

  of(node: NodeId, operation: Operation): SendWindow | undefined {
    const kind = windowKindOf(operation);
    if (kind === undefined) return undefined;
    const windows = this.nodes.get(node) ?? new Map<WindowKind, SendWindow>();
    const window = windows.get(kind) ?? new SendWindow(kind);
    this.nodes.set(node, windows.set(kind, window));
    return window;
  }

  /** Any full window counts, so that shedding preserves the group's mix of operations instead of starving one kind. */
  isFull(node: NodeId, group: string, tenant: TenantGroup): boolean {
    for (const window of this.nodes.get(node)?.values() ?? []) if (window.isFull(group, tenant)) return true;
    return false;
  }

  isAnyFull(group: string, tenant: TenantGroup): boolean {
    for (const node of this.nodes.keys()) if (this.isFull(node, group, tenant)) return true;
    return false;
  }

  /** Removes all waiting calls, and forgets idle nodes that have left the cluster. */
  takeWaiting(isMember: (node: NodeId) => boolean): Call[] {
    return [...this.nodes].flatMap(([node, byKind]) => {
      const windows = [...byKind.values()];
      if (!isMember(node) && windows.every(({ inFlight }) => inFlight === 0)) this.nodes.delete(node);
      return windows.flatMap((window) => window.takeWaiting());
    });
  }
}

function windowKindOf({ lane, access }: Operation): WindowKind | undefined {
  if (lane === "quick") return access;
  if (lane === "slow" || lane === "probe") return "scan";
  return lane === "waiting" && access === "write" ? "prepare" : undefined;
}
