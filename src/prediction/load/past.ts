// Accumulates load history compactly while a forecaster replays the stream: counts, and how many nodes reported.
// - Slots older than the requested history are dropped.
// - Slots may arrive in any order; counts for the same slot are added.

import type { SeriesKey, Slot } from "./aggregator.js";

export interface PastStretch {
  readonly first: number;
  /** Queries per second; 0 without requests, NaN where no node reported. */
  readonly values: Float32Array;
}

export interface TotalStretch extends PastStretch {
  /** Mean number of reporting nodes per slot. */
  readonly nodes: Float32Array;
}

export interface Past {
  add(slot: Slot): void;
  /** Sum of all series, including those that `wants` excludes; undefined if there is no data. */
  total(): TotalStretch | undefined;
  keys(): Iterable<SeriesKey>;
  /** The slot of the series' first request; infinite if it had none. */
  firstSlot(key: SeriesKey): number;
  /** History from the series' first request to the last known slot; undefined if it had no requests. */
  stretch(key: SeriesKey): PastStretch | undefined;
}

interface Counts {
  readonly slots: number[];
  readonly counts: number[];
}

const minCoverage = 0.5;
/** How many entries back a repeated slot is merged. Slots arrive nearly in order. */
const lookBack = 8;

export function createPast(slotMs: number, historySlots: number, wants: (key: SeriesKey) => boolean): Past {
  /** For each time slot, the longest duration covered by any one node's samples. */
  const heardMs = new Map<number, number>();
  /** The sum of those durations over all nodes. */
  const nodeMs = new Map<number, number>();
  /** Slots in which a node's load is missing because its clock was wrong. */
  const incomplete = new Set<number>();
  const series = new Map<SeriesKey, Counts>();
  /** Count over all series, per slot. */
  const totals = new Map<number, number>();
  let last = 0;

  function note(key: SeriesKey, slot: number, count: number): void {
    let known = series.get(key);
    if (known === undefined) {
      known = { slots: [], counts: [] };
      series.set(key, known);
    }
    const { slots, counts } = known;
    const same = slots.lastIndexOf(slot);
    if (same >= 0 && slots.length - same <= lookBack) counts[same] = (counts[same] ?? 0) + count;
    else {
      slots.push(slot);
      counts.push(count);
    }
    if (slots.length > 2 * historySlots) trim(known);
  }

  function trim({ slots, counts }: Counts): void {
    let kept = 0;
    slots.forEach((slot, at) => {
      if (slot <= last - historySlots) return;
      slots[kept] = slot;
      counts[kept++] = counts[at] ?? 0;
    });
    slots.length = kept;
    counts.length = kept;
  }

  return {
    add({ slot, heardMs: coveredMs, counts, strayNodes }) {
      heardMs.set(slot, Math.max(heardMs.get(slot) ?? 0, ...coveredMs.values()));
      for (const ms of coveredMs.values()) nodeMs.set(slot, (nodeMs.get(slot) ?? 0) + ms);
      for (const node of strayNodes ?? []) if (!coveredMs.has(node)) incomplete.add(slot);
      last = Math.max(last, slot);
      if (heardMs.size > 2 * historySlots)
        for (const old of [...heardMs.keys()])
          if (old <= last - historySlots) {
            heardMs.delete(old);
            nodeMs.delete(old);
            incomplete.delete(old);
            totals.delete(old);
          }
      let total = totals.get(slot) ?? 0;
      for (const [key, count] of counts) {
        total += count;
        if (wants(key)) note(key, slot, count);
      }
      totals.set(slot, total);
    },
    total() {
      if (totals.size === 0) return undefined;
      const oldest = last - historySlots + 1;
      const first = Math.max(
        oldest,
        [...totals.keys()].reduce((min, slot) => Math.min(min, slot), last),
      );
      return {
        first,
        values: Float32Array.from({ length: last - first + 1 }, (_, at) => {
          const coveredMs = heardMs.get(first + at) ?? 0;
          const isGap = coveredMs < minCoverage * slotMs || incomplete.has(first + at);
          return isGap ? Number.NaN : ((totals.get(first + at) ?? 0) * 1000) / coveredMs;
        }),
        nodes: Float32Array.from(
          { length: last - first + 1 },
          (_, at) => (nodeMs.get(first + at) ?? 0) / (heardMs.get(first + at) || 1),
        ),
      };
    },
    keys: () => series.keys(),
    firstSlot: (key) => series.get(key)?.slots[0] ?? Number.POSITIVE_INFINITY,
    stretch(key) {
      const known = series.get(key);
      if (known === undefined) return undefined;
      const oldest = last - historySlots + 1;
      const first = Math.max(
        oldest,
        known.slots.reduce((min, slot) => Math.min(min, slot), last),
      );
      const values = Float32Array.from({ length: last - first + 1 }, (_, at) =>
        (heardMs.get(first + at) ?? 0) < minCoverage * slotMs ? Number.NaN : 0,
      );
      for (let at = 0; at < known.slots.length; at++) {
        const into = (known.slots[at] ?? 0) - first;
        const coveredMs = heardMs.get(first + into) ?? 0;
        if (into >= 0 && coveredMs >= minCoverage * slotMs)
          values[into] = (values[into] ?? 0) + ((known.counts[at] ?? 0) * 1000) / coveredMs;
      }
      return { first, values };
    },
  };
}

/** Number of reporting nodes, each weighted by its coverage relative to the longest. */
export function nodesIn(heardMs: ReadonlyMap<string, number>): number {
  let [sum, max] = [0, 0];
  for (const ms of heardMs.values()) {
    sum += ms;
    max = Math.max(max, ms);
  }
  return max === 0 ? 0 : sum / max;
}
