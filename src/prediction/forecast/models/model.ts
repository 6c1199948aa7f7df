// The interface of a point model. To add a model, implement `ModelKind` in a new file and list it in registry.ts.
// - A model's forecast depends only on the history.
// - All model state is stored in arrays allocated from the series' block.

import type { Carver } from "../block.js";
import { firstSlot, type History, historyCount, isSeen, lastSlot, slotsPushed, valueAt } from "../history.js";
import { longestPeriods } from "../periods.js";
import type { Shape } from "../shape.js";

/** A model's view of the series: the history up to the last slot, and the detected seasons. */
export class Past {
  constructor(
    readonly shape: Shape,
    readonly history: History,
    /** Lengths of the seasons in slots, shortest first; 0 = none. */
    readonly periods: Float64Array,
  ) {}

  get last(): number {
    return lastSlot(this.history);
  }

  get first(): number {
    return firstSlot(this.history);
  }

  get count(): number {
    return historyCount(this.history);
  }

  get pushed(): number {
    return slotsPushed(this.history);
  }

  at(slot: number): number {
    return valueAt(this.history, slot);
  }

  isSeen(slot: number): boolean {
    return isSeen(this.history, slot);
  }

  /** Period of the n-th season in slots (index 0 is the main season); 0 if there is none. */
  period(index: number): number {
    return index < longestPeriods ? (this.periods[index] ?? 0) : 0;
  }

  /** The last known value that lies a whole number of periods before `slot`; NaN if there is none. */
  seasonBefore(slot: number, period: number): number {
    if (period <= 0) return Number.NaN;
    const ahead = slot - this.last;
    return this.at(slot - Math.ceil(Math.max(ahead, 1) / period) * period);
  }
}

export interface PointModel {
  /** Learns from the latest slot. `wasSeen` is false if its value fills a gap. */
  observe?(past: Past, wasSeen: boolean): void;
  /** Performs the expensive fitting; called periodically. */
  refit?(past: Past): void;
  /**
   * Writes one row per entry of `names`: a value per step, then the maximum at [horizonSteps] (NaN there means the
   * largest step). `out` is prefilled with NaN, which means no forecast.
   */
  predict(past: Past, out: Float64Array): void;
}

export interface ModelKind {
  /** Names of the forecasts produced; several if they share computation. */
  readonly names: readonly string[];
  bind(from: Carver, shape: Shape): PointModel;
}
