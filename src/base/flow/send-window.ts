// Limits the items in flight. The excess waits in a fair queue, where it costs the receiver nothing.
// - No flow or group can take all slots (`isWithinShare`), so a light flow does not wait for the replies of a heavy one.
// - When the receiver pushes back, only the flow or group concerned is throttled. It pauses, sends one item, and gains a
//   slot for each item that is accepted, as in TCP's slow start. Retries therefore cannot multiply the load.

import type { Fault } from "../kernel/fault.js";
import { FairQueue, type Flow, isWithinShare } from "./fair-queue.js";

export interface Pushback {
  readonly fault: Fault;
  readonly untilMs: number;
  /** It concerns all flows of the group, as the group's rate does. */
  readonly isForGroup: boolean;
}

interface Throttle extends Pushback {
  slots: number;
}

interface GroupSlots {
  held: number;
  readonly members: Map<string, number>;
}

/** A throttle is forgotten this long after its pause. */
const throttleMs = 5000;
/** A search that found no ready flow is not repeated for this long, unless the window changes. */
const searchIntervalMs = 5;

export class SendWindow<T extends Flow> {
  inFlight = 0;
  readonly waiting = new FairQueue<T>();
  private readonly groups = new Map<string, GroupSlots>();
  /** By group name or `keyOf`. */
  private readonly throttles = new Map<string, Throttle>();
  private sweepAtMs = 0;
  private searchAtMs = Number.NEGATIVE_INFINITY;

  /** A single flow gets `greed / (greed + 1)` of the slots. `canStart` is a further condition for taking one. */
  constructor(
    public slots: number,
    private readonly greed: number,
    private readonly canStart: (item: T) => boolean = () => true,
  ) {}

  /** Whether waiting items may become ready through time alone, so that the owner has to poll. */
  get isThrottled(): boolean {
    return this.throttles.size > 0;
  }

  /** Takes a slot if the item need not wait. */
  tryEnter(item: T, nowMs: number): boolean {
    if (this.waiting.length > 0 || !this.isReady(item, nowMs)) return false;
    this.enter(item);
    return true;
  }

  /** Takes a slot even if none is free. */
  enter(item: T): void {
    this.count(item, 1);
  }

  /** Queues the item. A retry goes ahead of the first attempts of its flow. */
  wait(item: T, isRetry: boolean, nowMs: number): void {
    if (isRetry) this.waiting.requeue(item);
    else this.waiting.push(item);
    if (this.isReady(item, nowMs)) this.searchAtMs = nowMs;
  }

  hasNext(nowMs: number): boolean {
    if (this.waiting.length === 0 || nowMs < this.searchAtMs) return false;
    const next = this.waiting.peek(
      (item) => this.isReady(item, nowMs),
      (group) => this.isGroupReady(group, nowMs),
    );
    if (next === undefined) this.searchAtMs = nowMs + searchIntervalMs;
    return next !== undefined;
  }

  /** Gives a slot to the next waiting item that may have one. */
  next(nowMs: number): T | undefined {
    const item = this.hasNext(nowMs) ? this.waiting.shift() : undefined;
    if (item !== undefined) this.enter(item);
    return item;
  }

  release(item: T): void {
    this.count(item, -1);
    this.searchAtMs = Number.NEGATIVE_INFINITY;
  }

  /** Records that the receiver refused an item for now. Call after `release`. */
  pushBack(flow: Flow, pushback: Pushback): void {
    const held = pushback.isForGroup ? this.heldByGroup(flow.group) : this.heldBy(flow);
    this.throttles.set(pushback.isForGroup ? flow.group : keyOf(flow), { ...pushback, slots: held + 1 });
  }

  /** Records that the receiver accepted an item, whatever its result. */
  accepted(flow: Flow): void {
    if (!this.isThrottled) return;
    for (const key of [flow.group, keyOf(flow)]) {
      const throttle = this.throttles.get(key);
      if (throttle !== undefined && ++throttle.slots >= this.slots) this.throttles.delete(key);
    }
  }

  /** The fault with which the receiver last pushed back, while the flow is throttled. */
  obstacleOf(flow: Flow): Fault | undefined {
    return this.isThrottled ? (this.throttles.get(keyOf(flow)) ?? this.throttles.get(flow.group))?.fault : undefined;
  }

  heldBy({ group, member }: Flow): number {
    return this.groups.get(group)?.members.get(member) ?? 0;
  }

  /** The slots held by the flows that each hold at least `least`. */
  heldByFlowsOf(least: number): number {
    let sum = 0;
    for (const { members } of this.groups.values()) for (const held of members.values()) if (held >= least) sum += held;
    return sum;
  }

  /** Whether the flow holds less than its share of the slots. */
  hasRoom({ group, member }: Flow): boolean {
    const own = this.groups.get(group);
    return isWithinShare(own?.members.get(member) ?? 0, own?.held ?? 0, this.slots - this.inFlight, this.greed);
  }

  private heldByGroup(group: string): number {
    return this.groups.get(group)?.held ?? 0;
  }

  private isReady(item: T, nowMs: number): boolean {
    if (!this.hasRoom(item) || !this.canStart(item)) return false;
    return (
      !this.isThrottled || (this.isGroupReady(item.group, nowMs) && this.passes(keyOf(item), this.heldBy(item), nowMs))
    );
  }

  private isGroupReady(group: string, nowMs: number): boolean {
    const held = this.heldByGroup(group);
    return isWithinShare(0, held, this.slots - this.inFlight, this.greed) && this.passes(group, held, nowMs);
  }

  private passes(key: string, held: number, nowMs: number): boolean {
    if (nowMs >= this.sweepAtMs) this.forgetThrottles(nowMs);
    const throttle = this.throttles.get(key);
    return throttle === undefined || (nowMs >= throttle.untilMs && held < throttle.slots);
  }

  private forgetThrottles(nowMs: number): void {
    this.sweepAtMs = nowMs + throttleMs / 10;
    for (const [key, { untilMs }] of this.throttles) if (nowMs - untilMs >= throttleMs) this.throttles.delete(key);
  }

  private count({ group, member }: Flow, sign: 1 | -1): void {
    let own = this.groups.get(group);
    if (own === undefined) {
      own = { held: 0, members: new Map() };
      this.groups.set(group, own);
    }
    this.inFlight += sign;
    own.held += sign;
    const held = (own.members.get(member) ?? 0) + sign;
    if (own.held === 0) this.groups.delete(group);
    else if (held === 0) own.members.delete(member);
    else own.members.set(member, held);
  }
}

function keyOf({ group, member }: Flow): string {
  return `${group}\n${member}`;
}
