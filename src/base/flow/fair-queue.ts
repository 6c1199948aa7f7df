// The queue in which requests wait, in the library, routers and nodes. Client groups take turns, and so do the flows of
// each group. Every turn serves about the same cost (surplus round robin).
// - The items of one flow stay in order.
// - A group gets no larger share for having many flows.
// - A flow takes memory only while it has queued items.

import { Fifo } from "./fifo.js";

/** The unit of fairness: the requests of one client group for one tenant or, without a tenant, for one table. */
export interface Flow {
  readonly group: string;
  /** The tenant or table. */
  readonly member: string;
}

/**
 * The rule by which flows share a bounded resource: a flow gets more while the mean of its own and its group's use is
 * below `greed` times what is free. Some always remains for lighter flows and groups (Choudhury and Hahne, "Dynamic
 * queue length thresholds for shared-memory packet switches", 1998).
 */
export function isWithinShare(ofFlow: number, ofGroup: number, free: number, greed = 1): boolean {
  return ofFlow + ofGroup < 2 * greed * free;
}

interface Party {
  readonly name: string;
  length: number;
  /** The cost served in the current turn. */
  spent: number;
}

interface Line<T> extends Party {
  readonly items: Fifo<T>;
  /** The number of items at the front that were added by `requeue`. */
  requeued: number;
}

interface Group<T> extends Party {
  readonly lines: Round<Line<T>>;
}

/** The parties that have queued items. It is the turn of the first. */
class Round<P extends Party> {
  readonly byName = new Map<string, P>();
  readonly turns = new Fifo<P>();

  add(party: P): P {
    this.byName.set(party.name, party);
    this.turns.push(party);
    return party;
  }

  /** Passes the turn on until a party is ready. */
  turnTo(isReady: (party: P) => boolean): P | undefined {
    for (let left = this.turns.length; left > 0; left--) {
      if (isReady(this.turns.first as P)) return this.turns.first;
      this.rotate();
    }
    return undefined;
  }

  /** Accounts for one item of the first party. */
  served(cost: number, quantum: number): P {
    const party = this.turns.first as P;
    party.spent += cost;
    if (--party.length === 0) {
      this.turns.shift();
      this.byName.delete(party.name);
    } else if (party.spent >= quantum) {
      party.spent -= quantum;
      this.rotate();
    }
    return party;
  }

  dropEmpty(): void {
    for (const { name } of this.turns.extract(({ length }) => length === 0)) this.byName.delete(name);
  }

  private rotate(): void {
    if (this.turns.length > 1) this.turns.push(this.turns.shift() as P);
  }
}

const always = (): boolean => true;

export class FairQueue<T extends Flow> {
  length = 0;
  private readonly groups = new Round<Group<T>>();
  /** The cost of a turn: at least that of any queued item. */
  private quantum = 0;

  constructor(private readonly costOf: (item: T) => number = () => 1) {}

  push(item: T): void {
    this.grow(item).items.push(item);
  }

  /** Adds an item that has had its turn before. It goes ahead of the items of its flow that have not. */
  requeue(item: T): void {
    const line = this.grow(item);
    line.items.insert(line.requeued++, item);
  }

  /** Passes the turn to the next flow whose first item is ready, and returns that item. */
  peek(isReady: (item: T) => boolean = always, isGroupReady: (group: string) => boolean = always): T | undefined {
    const group = this.groups.turnTo(
      ({ name, lines }) => isGroupReady(name) && lines.turnTo(({ items }) => isReady(items.first as T)) !== undefined,
    );
    return group?.lines.turns.first?.items.first;
  }

  /** Removes the item that `peek` would return. */
  shift(isReady?: (item: T) => boolean): T | undefined {
    const item = this.peek(isReady);
    if (item === undefined) return undefined;
    const cost = this.costOf(item);
    const line = this.groups.served(cost, this.quantum).lines.served(cost, this.quantum);
    if (line.requeued > 0) line.requeued--;
    this.length--;
    return line.items.shift();
  }

  /** Removes and returns the matching items. It visits every item. */
  extract(matches: (item: T) => boolean = always): T[] {
    const taken: T[] = [];
    for (const group of this.groups.byName.values()) {
      for (const line of group.lines.byName.values()) {
        const own = line.items.extract(matches);
        for (const item of own) taken.push(item);
        line.requeued = Math.max(0, line.requeued - own.length);
        line.length -= own.length;
        group.length -= own.length;
      }
      group.lines.dropEmpty();
    }
    this.groups.dropEmpty();
    this.length -= taken.length;
    return taken;
  }

  lengthOf({ group, member }: Flow): number {
    return this.groups.byName.get(group)?.lines.byName.get(member)?.length ?? 0;
  }

  /** An estimate of how many items of its group would be served before a new item of this flow. */
  aheadOf(flow: Flow): number {
    const group = this.groups.byName.get(flow.group);
    return group === undefined ? 0 : Math.min(group.length, (this.lengthOf(flow) + 1) * group.lines.turns.length);
  }

  /** Whether the flow may add an item. A single flow may queue `bound` items, and all flows together twice as many. */
  hasRoom(flow: Flow, bound: number): boolean {
    return isWithinShare(this.lengthOf(flow), this.groups.byName.get(flow.group)?.length ?? 0, 2 * bound - this.length);
  }

  /** Counts a new item, and returns the line that it belongs in. */
  private grow(item: T): Line<T> {
    const { groups } = this;
    const group =
      groups.byName.get(item.group) ?? groups.add({ name: item.group, length: 0, spent: 0, lines: new Round() });
    const line =
      group.lines.byName.get(item.member) ??
      group.lines.add({ name: item.member, length: 0, spent: 0, items: new Fifo(), requeued: 0 });
    this.quantum = Math.max(this.length === 0 ? 0 : this.quantum, this.costOf(item));
    this.length++;
    group.length++;
    line.length++;
    return line;
  }
}
