// Keeps a spike that occurred once from being expected in later seasons. Unlike `usual-pattern.ts`, this needs neither
// a regular series nor weeks of history.
// - Only a median that far exceeds all seasons but the spike's is lowered, allowing for the present level of the load.
// - The highest quantiles are kept, because the spike may be the first of a new habit.

import type { Past } from "./models/model.js";
import { highIndex, medianIndex, quantileCount } from "./quantiles.js";

const minSeasons = 3;
/** Four weeks of days, so that a weekly peak is seen to recur. */
const maxSeasons = 28;
/** A spike, and a median that echoes it, exceed the second highest season by these factors. */
const spikeRatio = 2;
const echoRatio = 1.2;

/** Corrects the quantiles of the steps after `past`, and those of their maximum, in place. */
export function removeSpikeEchoes(past: Past, steps: Float64Array, max: Float64Array): void {
  const period = past.period(0);
  if (period === 0 || past.count < minSeasons * period) return;
  const growth = Math.max(1, past.at(past.last) / highestTwo(past, past.last, period).second || 1);
  let [peakBefore, peakAfter] = [0, 0];
  for (let from = 0; from < steps.length; from += quantileCount) {
    const median = steps[from + medianIndex] ?? 0;
    const { first, second } = highestTwo(past, past.last + 1 + from / quantileCount, period);
    const isEcho = first > spikeRatio * second && median > echoRatio * growth * second;
    if (isEcho) lower(steps, from, (growth * second) / median);
    peakBefore = Math.max(peakBefore, median);
    peakAfter = Math.max(peakAfter, steps[from + medianIndex] ?? 0);
  }
  if (peakAfter === peakBefore) return;
  lower(max, 0, peakAfter / peakBefore);
  for (const [at, value] of steps.entries()) max[at % quantileCount] = Math.max(max[at % quantileCount] ?? 0, value);
}

/** The two highest values whole periods before `slot`. */
function highestTwo(past: Past, slot: number, period: number): { readonly first: number; readonly second: number } {
  let [first, second] = [0, 0];
  const oldest = Math.max(past.first, past.last - maxSeasons * period);
  for (let at = slot - period; at >= oldest; at -= period) {
    const value = at > past.last ? 0 : past.at(at);
    second = Math.max(second, Math.min(first, value));
    first = Math.max(first, value);
  }
  return { first, second };
}

function lower(rows: Float64Array, from: number, factor: number): void {
  for (let at = from; at < from + highIndex; at++) rows[at] = factor * (rows[at] ?? 0);
}
