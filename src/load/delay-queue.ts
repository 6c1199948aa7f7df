// A fair queue that sheds by queueing delay. The flow that has received the least work is served
// next (start-time fair queuing: Goyal, Vin, Cheng, SIGCOMM 1996). As in CoDel (RFC 8289), a flow is overloaded once
// its delay has stayed above the target for a whole interval, so a burst is absorbed and a standing queue is not.
// - Every item is taken or shed exactly once.
// - One flow's backlog never causes another flow's items to be shed.
// - Within a flow, tenants take turns, so only those with a standing backlog wait long enough to be shed.

import { noTenant, type TenantGroup } from "./tenant-group.js";
import { TenantQueue } from "./tenant-queue.js";

export interface Queued {
  readonly work: number;
  readonly sinceMs: number;
  /** The wait after which the item is shed if its flow is overloaded. */
  readonly maxWaitMs: number;
  readonly deadlineAtMs: number;
}

interface Flow<T> {
  readonly items: TenantQueue<T>;
  /** Work received, in virtual time. */
  served: number;
  belowTargetAtMs: number;
}

const workOf = ({ work }: Queued): number => work;
const sinceMsOf = ({ sinceMs }: Queued): number => sinceMs;

export class DelayQueue<T extends Queued> {
  private readonly flows = new Map<string, Flow<T>>();
  private virtualTime = 0;
  private count = 0;

  constructor(
    private readonly targetMs: number,
    private readonly intervalMs: number,
  ) {}

  get size(): number {
    return this.count;
  }

  has(name: string, tenant: TenantGroup): boolean {
    return this.flows.get(name)?.items.has(tenant) === true;
  }

  add(name: string, item: T, tenant: TenantGroup = noTenant): void {
    const flow = this.flows.get(name) ?? {
      items: new TenantQueue<T>(workOf),
      served: 0,
      belowTargetAtMs: item.sinceMs,
    };
    this.flows.set(name, flow);
    flow.items.push(tenant, item);
    this.count++;
  }

  /** Removes the next item among the flows whose first item can start. */
  take(nowMs: number, canStart: (item: T) => boolean): T | undefined {
    let next: Flow<T> | undefined;
    for (const flow of this.flows.values()) {
      const { first } = flow.items;
      if (first !== undefined && (next === undefined || flow.served < next.served) && canStart(first)) next = flow;
    }
    const isOldest = next?.items.tenants === 1;
    const item = next?.items.shift();
    if (next === undefined || item === undefined) return undefined;
    this.count--;
    this.virtualTime = Math.max(this.virtualTime, next.served);
    next.served = this.virtualTime + item.work;
    if (isOldest && nowMs - item.sinceMs <= this.targetMs) next.belowTargetAtMs = nowMs;
    if (this.count === 0) this.flows.clear();
    return item;
  }

  /** Removes the items at the front of each flow that have expired or waited too long. */
  shed(nowMs: number): T[] {
    const shed: T[] = [];
    for (const [name, flow] of this.flows) {
      if (flow.items.length === 0) {
        flow.belowTargetAtMs = nowMs;
        if (flow.served <= this.virtualTime) this.flows.delete(name);
        continue;
      }
      if (flow.items.tenants > 1 && nowMs - flow.items.minOfOldest(sinceMsOf) <= this.targetMs)
        flow.belowTargetAtMs = nowMs;
      const isOverloaded = nowMs - flow.belowTargetAtMs > this.intervalMs;
      const isLate = ({ sinceMs, maxWaitMs, deadlineAtMs }: T): boolean =>
        nowMs >= deadlineAtMs || (isOverloaded && nowMs - sinceMs > maxWaitMs);
      for (const item of flow.items.shiftWhile(isLate)) shed.push(item);
    }
    this.count -= shed.length;
    if (this.count === 0) this.flows.clear();
    return shed;
  }
}
