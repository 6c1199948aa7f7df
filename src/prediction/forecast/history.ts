// Ring buffer of a series' recent slots, with gap filling.
// - An observed slot never changes; a late sample may replace the fill of a missing one.
// - Gaps are filled only from the past: short ones with the last value, longer ones with the value a season earlier.

import type { Carver } from "./block.js";
import type { Shape } from "./shape.js";

/** Longer gaps are filled with the values from one season earlier. */
const shortGapSlots = 3;

export interface History {
  readonly cap: number;
  readonly values: Float32Array;
  /** One bit for each slot: whether it was observed. */
  readonly seen: Uint8Array;
  /** Three counters: the number of slots appended, the index of the last one, and the length of the trailing gap. */
  readonly marks: Float64Array;
}

export function carveHistory(from: Carver, shape: Shape): History {
  const cap = shape.historySlots;
  return { cap, values: from.f32(cap), seen: from.u8(Math.ceil(cap / 8)), marks: from.f64(3) };
}

/** A history that is not part of a series' block. */
export function createHistory(cap: number): History {
  return { cap, values: new Float32Array(cap), seen: new Uint8Array(Math.ceil(cap / 8)), marks: new Float64Array(3) };
}

export function historyCount(history: History): number {
  return Math.min(history.marks[0] ?? 0, history.cap);
}

/** Total slots appended, including those evicted from the buffer. */
export function slotsPushed(history: History): number {
  return history.marks[0] ?? 0;
}

/** The last slot, or -1 before the first. */
export function lastSlot(history: History): number {
  return (history.marks[0] ?? 0) === 0 ? -1 : (history.marks[1] ?? -1);
}

export function firstSlot(history: History): number {
  return lastSlot(history) - historyCount(history) + 1;
}

/** The value of a slot, filled where it was missing; NaN outside of the window. */
export function valueAt(history: History, slot: number): number {
  const last = lastSlot(history);
  if (slot > last || slot <= last - historyCount(history) || slot < 0) return Number.NaN;
  return history.values[slot % history.cap] ?? Number.NaN;
}

export function isSeen(history: History, slot: number): boolean {
  const last = lastSlot(history);
  return slot <= last && slot > last - historyCount(history) && bitOf(history, slot);
}

/** Appends a slot and returns the stored value. NaN marks a gap, which is filled; `season` is the period in slots. */
export function pushSlot(history: History, slot: number, value: number, season: number): number {
  const missing = Number.isNaN(value);
  const gap = missing ? (history.marks[2] ?? 0) + 1 : 0;
  const kept = missing ? fillOf(history, slot, gap, season) : value;
  history.values[slot % history.cap] = kept;
  mark(history, slot, !missing);
  history.marks[0] = (history.marks[0] ?? 0) + 1;
  history.marks[1] = slot;
  history.marks[2] = gap;
  return history.values[slot % history.cap] ?? 0;
}

/** The retained history, with NaN for missing slots. */
export function stretchOf(history: History): { readonly first: number; readonly values: Float32Array } {
  const first = Math.max(0, firstSlot(history));
  const length = Math.max(0, lastSlot(history) - first + 1);
  const values = Float32Array.from({ length }, (_, at) =>
    isSeen(history, first + at) ? valueAt(history, first + at) : Number.NaN,
  );
  return { first, values };
}

/** Up to `maxSlots` recent slots with gaps filled, as the models see them. Faster than reading slot by slot. */
export function lastValues(
  history: History,
  maxSlots: number,
): { readonly first: number; readonly values: Float32Array } {
  const length = Math.min(maxSlots, historyCount(history));
  const first = lastSlot(history) + 1 - length;
  const from = Math.max(0, first) % history.cap;
  const values = new Float32Array(length);
  const untilEnd = Math.min(length, history.cap - from);
  values.set(history.values.subarray(from, from + untilEnd));
  values.set(history.values.subarray(0, length - untilEnd), untilEnd);
  return { first, values };
}

/** Replaces an imputed value with a late sample. Returns false if the slot was already observed, or is too old. */
export function fillLate(history: History, slot: number, value: number): boolean {
  const last = lastSlot(history);
  if (slot > last || slot <= last - historyCount(history) || isSeen(history, slot)) return false;
  history.values[slot % history.cap] = value;
  mark(history, slot, true);
  if (slot === last) history.marks[2] = 0;
  return true;
}

/** Clears the history, for example after a gap longer than the ring buffer. */
export function clearHistory(history: History): void {
  history.marks.fill(0);
  history.seen.fill(0);
}

function bitOf({ seen, cap }: History, slot: number): boolean {
  const bit = slot % cap;
  return ((seen[bit >> 3] ?? 0) & (1 << (bit & 7))) !== 0;
}

function mark({ seen, cap }: History, slot: number, wasSeen: boolean): void {
  const bit = slot % cap;
  const before = seen[bit >> 3] ?? 0;
  seen[bit >> 3] = wasSeen ? before | (1 << (bit & 7)) : before & ~(1 << (bit & 7));
}

function fillOf(history: History, slot: number, gap: number, season: number): number {
  const earlier = gap > shortGapSlots && season > 1 ? valueAt(history, slot - season) : Number.NaN;
  const before = Number.isNaN(earlier) ? valueAt(history, slot - 1) : earlier;
  return Number.isNaN(before) ? 0 : before;
}
