// Distribution models that need no point forecast. They use recent values, or values that followed similar ones, and
// are hard to beat for series that are mostly zeros.

import type { Past } from "../models/model.js";
import { quantileCount, quantileLevels, quantileOfSorted } from "../quantiles.js";
import type { Shape } from "../shape.js";
import type { BandKind } from "./band.js";

/** Minimum number of values for computing quantiles. */
const minValues = 4;

/** Quantiles of the last `slots` values. The maximum uses the maxima of all horizon-length windows among them. */
export function recentBand(slots: number): BandKind {
  return {
    name: `recent.${slots}`,
    bind: (_from, shape) => {
      const values = new Float64Array(slots);
      return {
        look(past, _input, rows) {
          const count = Math.min(slots, past.count);
          for (let back = 0; back < count; back++) values[back] = past.at(past.last - back);
          const sorted = values.subarray(0, count).slice().sort();
          for (let target = 0; target < shape.maxTarget; target++) writeRow(sorted, rows, target);
          const maxima = windowMaxima(values.subarray(0, count), shape.horizonSteps);
          if (maxima.length >= minValues) writeRow(maxima, rows, shape.maxTarget);
          // Too little history for windows: use the maximum of `horizonSteps` independent draws.
          else writeRow(sorted, rows, shape.maxTarget, shape.horizonSteps);
        },
      };
    },
  };
}

const seasonsBack = 10;

/** Quantiles of the same slot (for the maximum, the same window) and its neighbours in recent seasons. */
export function seasonalBand(): BandKind {
  return {
    name: "seasonal",
    bind: (_from, shape) => ({
      look(past, _input, rows) {
        const period = past.period(0);
        if (period === 0 || past.count < 3 * period) return;
        for (let target = 0; target < shape.targets; target++) {
          const delay = shape.delays[target] ?? 1;
          const values: number[] = [];
          for (let season = 0; season < seasonsBack; season++) {
            const same = past.last - (Math.ceil(delay / period) + season) * period;
            if (same - 1 < past.first) break;
            for (let beside = -1; beside <= 1; beside++) values.push(followed(past, shape, target, same + beside));
          }
          writeRow(Float64Array.from(values).sort(), rows, target);
        }
      },
    }),
  };
}

const neighbours = 40;
const searchedSlots = 3000;

/** Quantiles of the values that followed the slots most similar in level (fast and medium) and seasonal phase. */
export function analogBand(): BandKind {
  return {
    name: "analog",
    bind: (_from, shape) => ({
      look(past, _input, rows) {
        const first = Math.max(past.first, past.last - searchedSlots);
        const usable = past.last - first - shape.horizonSteps;
        if (usable < 2 * neighbours) return;
        const chosen = nearestSlots(past, first, usable);
        const values = new Float64Array(chosen.length);
        for (let target = 0; target < shape.targets; target++) {
          for (let at = 0; at < chosen.length; at++) values[at] = followed(past, shape, target, chosen[at] ?? first);
          writeRow(values.slice().sort(), rows, target);
        }
      },
    }),
  };
}

/** The nearest neighbours of the last slot. */
function nearestSlots(past: Past, first: number, usable: number): Float64Array {
  const count = past.last - first + 1;
  const fast = new Float64Array(count);
  const medium = new Float64Array(count);
  let [quick, slow] = [Math.sqrt(past.at(first)), Math.sqrt(past.at(first))];
  let spread = 0;
  for (let at = 0; at < count; at++) {
    const root = Math.sqrt(past.at(first + at));
    quick += 0.4 * (root - quick);
    slow += 0.06 * (root - slow);
    fast[at] = quick;
    medium[at] = slow;
    spread += Math.abs(root - slow);
  }
  const unit = 1 / (spread / count + 1e-9);
  const period = past.period(0);
  const nearest = new Float64Array(neighbours).fill(Number.POSITIVE_INFINITY);
  const chosen = new Float64Array(neighbours);
  for (let at = 0; at < usable; at++) {
    let distance = (Math.abs((fast[at] ?? 0) - quick) + 0.7 * Math.abs((medium[at] ?? 0) - slow)) * unit;
    if (period > 0) {
      const apart = (count - 1 - at) % period;
      distance += (6 * Math.min(apart, period - apart)) / period;
    }
    // Penalise older nearest neighbours slightly.
    distance += (count - at) / (2 * searchedSlots);
    if (distance >= (nearest[neighbours - 1] ?? 0)) continue;
    let place = neighbours - 1;
    for (; place > 0 && (nearest[place - 1] ?? 0) > distance; place--) {
      nearest[place] = nearest[place - 1] ?? 0;
      chosen[place] = chosen[place - 1] ?? 0;
    }
    nearest[place] = distance;
    chosen[place] = first + at;
  }
  return chosen;
}

function followed(past: Past, shape: Shape, target: number, slot: number): number {
  if (target < shape.maxTarget) return past.at(slot + (shape.delays[target] ?? 1));
  let max = 0;
  for (let step = 1; step <= shape.horizonSteps; step++) max = Math.max(max, past.at(slot + step));
  return max;
}

function windowMaxima(values: Float64Array, length: number): Float64Array {
  const count = Math.max(values.length - length + 1, 0);
  const maxima = new Float64Array(count);
  // Index of the window's maximum; recomputed only when it leaves the window.
  let top = -1;
  for (let at = 0; at < count; at++) {
    const end = at + length - 1;
    if (top >= at) {
      if ((values[end] ?? 0) > (values[top] ?? 0)) top = end;
    } else {
      top = at;
      for (let on = at + 1; on <= end; on++) if ((values[on] ?? 0) > (values[top] ?? 0)) top = on;
    }
    maxima[at] = values[top] ?? 0;
  }
  return maxima.sort();
}

/** Writes the quantiles of the maximum of `draws` random draws from these values. */
function writeRow(sorted: Float64Array, rows: Float64Array, target: number, draws = 1): void {
  if (sorted.length < minValues) return;
  for (let q = 0; q < quantileCount; q++)
    rows[target * quantileCount + q] = quantileOfSorted(
      sorted,
      sorted.length,
      (quantileLevels[q] ?? 0.5) ** (1 / draws),
    );
}
