// Keeps a controller up to date with the load history that the forecaster publishes.
// - Each call does a bounded amount of work, so a long history takes several calls.
// - If the past changes, as after an import or a change of the calendar, the controller starts again.

import { daySlots } from "../forecast/horizons.js";
import type { TotalHistory } from "../forecast/total-history.js";
import { ScalingController } from "./controller.js";
import type { TotalForecast } from "./total-forecast.js";

const replayedPerCall = daySlots;
/** More than is replayed, so that a replay never finishes on a part of the history. */
const observedPerCall = 7 * daySlots;
/** Late samples correct a few slots, which does not justify starting again. */
const maxCorrectedSlots = 12;
const tolerance = 0.05;

export class HistoryFeed {
  controller: ScalingController;
  private history: TotalHistory | undefined;
  private next = 0;
  private latest: { readonly of: TotalHistory; readonly forecast: TotalForecast | undefined } | undefined;

  constructor(slotMs: number) {
    this.controller = new ScalingController(slotMs, replayedPerCall);
  }

  /** Whether the controller has taken in and replayed all of this history. */
  isCurrent(history: TotalHistory | undefined): boolean {
    return (
      history === undefined || (history === this.history && this.next >= endOf(history) && !this.controller.isReplaying)
    );
  }

  /** Undefined until the controller has taken in the whole history. */
  forecast(): TotalForecast | undefined {
    const { history, controller } = this;
    if (history === undefined || this.next < endOf(history)) return undefined;
    if (this.latest?.of !== history) this.latest = { of: history, forecast: controller.forecast(history.expected) };
    return this.latest.forecast;
  }

  take(history: TotalHistory | undefined): void {
    if (history === undefined) return;
    const { slotMs, first, loads, usual = loads } = history;
    if (history !== this.history && !this.isContinuedBy(history)) {
      this.controller = new ScalingController(slotMs, replayedPerCall);
      this.next = first;
    }
    this.history = history;
    for (const end = Math.min(endOf(history), this.next + observedPerCall); this.next < end; this.next++)
      this.controller.observe(loads[this.next - first] ?? Number.NaN, usual[this.next - first]);
  }

  private isContinuedBy(history: TotalHistory): boolean {
    const before = this.history;
    if (before?.slotMs !== history.slotMs || history.first > this.next) return false;
    let corrected = 0;
    for (let slot = history.first; slot < this.next && corrected <= maxCorrectedSlots; slot++) {
      const load = usualAt(history, slot);
      if (slot >= endOf(history) || Math.abs(load - usualAt(before, slot)) > tolerance * load) corrected++;
    }
    return corrected <= maxCorrectedSlots;
  }
}

export function endOf({ first, loads }: TotalHistory): number {
  return first + loads.length;
}

function usualAt({ first, loads, usual = loads }: TotalHistory, slot: number): number {
  return usual[slot - first] || 0;
}
