// The history of the cluster's total load, from which the number of nodes is planned, and its special days.

import { createHistory, lastSlot, pushSlot } from "./history.js";
import { daySlots } from "./horizons.js";
import { type CalendarGrid, SpecialDays } from "./special-days.js";

export const totalHistorySlots = 28 * daySlots;
const guessSlots = daySlots / 4;

export interface TotalHistory {
  readonly slotMs: number;
  /** The slot of the first value of `loads`, `nodes` and `usual`. */
  readonly first: number;
  /** Mean queries per second; NaN for slots without samples. */
  readonly loads: Float32Array;
  /** The mean number of nodes that reported; NaN for slots without samples. */
  readonly nodes: Float32Array;
  /** `loads`, with the usual load in place of that of special days. Absent without a calendar. */
  readonly usual?: Float32Array | undefined;
  /** The load of the next `daySlots` slots where a calendar or a load profile changes it, and NaN elsewhere. */
  readonly expected?: Float32Array | undefined;
  /** A special day of a new kind has begun, or will within `guessSlots`. */
  readonly isGuess?: boolean | undefined;
}

/** Applies a calendar to consecutive slots of a load, starting at slot 0 of the grid. */
export class SpecialTotal {
  private readonly history = createHistory(totalHistorySlots);
  private readonly days: SpecialDays;

  constructor(grid: CalendarGrid) {
    this.days = new SpecialDays(grid);
  }

  /** Records the load of the next slot, or NaN for a gap. Returns the load that it would have on a usual day. */
  take(load: number): number {
    const slot = lastSlot(this.history) + 1;
    const usual = this.days.take(this.history, slot, load);
    pushSlot(this.history, slot, usual, daySlots);
    return usual;
  }

  /** See `TotalHistory.expected`. Undefined if all of those slots are ordinary. */
  expected(): Float32Array | undefined {
    const expected = this.days.expectedLoads(this.history, daySlots);
    return expected.every(Number.isNaN) ? undefined : expected;
  }

  /** See `TotalHistory.isGuess`. */
  isGuess(): boolean {
    return this.days.hasNewKind(this.history, guessSlots);
  }
}
