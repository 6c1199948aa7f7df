// The nodes of a simulated cluster, which start, fill, serve, drain and stop.
// - A node is billed from its request until it is empty, but serves only while it is full and wanted.
// - Each serving node supports one copy at full speed. Further copies share that bandwidth.
// - A fill or drain that is reversed continues from the data that the node has.
// - The node that stopped last returns first, since its parked data is the most recent.

import { defaultParkedHours } from "../../../src/data/fragment/parked.js";
import type { ResizeCost } from "./resize-cost.js";

export interface Period {
  /** The mean number of billed nodes. */
  readonly billed: number;
  /** The lowest number of serving nodes, and their lowest capacity in nodes. */
  readonly serving: number;
  readonly capacity: number;
  /** The data copied, as a multiple of all stored data. */
  readonly copiedShare: number;
}

/** A node that is billed but does not serve. It fills if its index is below the ordered count, and otherwise drains. */
interface Transition {
  readonly index: number;
  readonly startedMs: number;
  readonly isFirstCopy: boolean;
  /** The share of its data that it has. */
  filled: number;
}

const parkedMs = defaultParkedHours * 3_600_000;
const tolerance = 1e-6;

export class Fleet {
  ordered: number;
  serving: number;
  private nowMs = 0;
  private transitions: Transition[] = [];
  /** When each node last stopped serving. */
  private readonly servedMs: number[] = [];

  constructor(
    nodes: number,
    private readonly cost: ResizeCost,
  ) {
    this.ordered = nodes;
    this.serving = nodes;
  }

  get isResizing(): boolean {
    return this.transitions.length > 0;
  }

  order(nodes: number): void {
    const { nowMs, ordered } = this;
    if (nodes === ordered) return;
    for (let index = Math.min(nodes, ordered); index < Math.max(nodes, ordered); index++) {
      if (this.transitions.some((one) => one.index === index)) continue;
      if (nodes > ordered) {
        const isFirstCopy = nowMs - (this.servedMs[index] ?? Number.NEGATIVE_INFINITY) > parkedMs;
        this.transitions.push({ index, startedMs: nowMs + this.cost.startMs, isFirstCopy, filled: 0 });
      } else {
        this.transitions.push({ index, startedMs: nowMs, isFirstCopy: false, filled: 1 });
        this.servedMs[index] = nowMs;
        this.serving--;
      }
    }
    this.ordered = nodes;
    this.finish();
  }

  advance(ms: number): Period {
    const { serving, cost } = this;
    const endMs = this.nowMs + ms;
    let capacity = serving;
    let billedMs = 0;
    let copiedShare = 0;
    while (this.isResizing && this.nowMs < endMs) {
      const copying = this.transitions.filter((one) => one.startedMs <= this.nowMs);
      const speed = Math.min(1, this.serving / Math.max(1, copying.length));
      const untilMs = this.transitions.reduce((min, one) => Math.min(min, this.nextEventMs(one, speed)), endMs);
      const billed = this.serving + this.transitions.length;
      if (copying.length > 0) capacity = Math.min(capacity, this.serving * (1 - cost.copyShare));
      for (const one of copying) {
        const progress = ((untilMs - this.nowMs) * speed) / this.durationMs(one);
        one.filled += this.isFilling(one) ? progress : -progress;
        copiedShare += (progress * (one.isFirstCopy ? 1 : cost.deltaShare)) / billed;
      }
      billedMs += billed * (untilMs - this.nowMs);
      this.nowMs = untilMs;
      this.finish();
    }
    billedMs += this.serving * (endMs - this.nowMs);
    this.nowMs = endMs;
    return { billed: billedMs / ms, serving, capacity, copiedShare };
  }

  private isFilling({ index }: Transition): boolean {
    return index < this.ordered;
  }

  private durationMs(one: Transition): number {
    return one.isFirstCopy && this.isFilling(one) ? this.cost.firstMoveMs : this.cost.moveMs;
  }

  private remainingMs(one: Transition): number {
    return (this.isFilling(one) ? 1 - one.filled : one.filled) * this.durationMs(one);
  }

  /** Times are whole milliseconds, so that every event advances the clock. */
  private nextEventMs(one: Transition, speed: number): number {
    if (one.startedMs > this.nowMs) return one.startedMs;
    return this.nowMs + Math.max(1, Math.ceil(this.remainingMs(one) / speed - tolerance));
  }

  private finish(): void {
    this.transitions = this.transitions.filter((one) => {
      if (this.remainingMs(one) > tolerance || (this.isFilling(one) && one.startedMs > this.nowMs)) return true;
      if (this.isFilling(one)) this.serving++;
      return false;
    });
  }
}
