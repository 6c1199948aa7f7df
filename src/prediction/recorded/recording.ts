// Buffers the samples of a trace (16 bytes per row) and turns them into one ascending series. Rows are sorted,
// duplicate timestamps keep the first value or the sum, and the parts of a series are added at matching timestamps.

import type { Samples } from "../forecast/replay.js";

/** A growable typed array. */
class Column {
  private held = new Float64Array(16);
  length = 0;

  push(value: number): void {
    if (this.length === this.held.length) {
      const more = new Float64Array(Math.ceil(this.length * 1.5));
      more.set(this.held);
      this.held = more;
    }
    this.held[this.length++] = value;
  }
  /** Returns the contents. The column must not be used afterwards. */
  take(): Float64Array {
    return this.length < this.held.length * 0.9 ? this.held.slice(0, this.length) : this.held.subarray(0, this.length);
  }
}

/** The samples of one part of a series, in file order. */
export class Recording {
  private readonly timesMs = new Column();
  private readonly values = new Column();
  private unsortedRows = 0;
  private lastMs = Number.NEGATIVE_INFINITY;

  push(atMs: number, value: number): void {
    if (atMs < this.lastMs) this.unsortedRows++;
    this.lastMs = atMs;
    this.timesMs.push(atMs);
    this.values.push(value);
  }
  /** Returns the samples in time order, one per timestamp. Must be called only once. */
  finish(repeats: Repeats): Recorded {
    const unsortedRows = this.unsortedRows;
    const rows = { timesMs: this.timesMs.take(), values: this.values.take() };
    return { ...oncePerTime(unsortedRows === 0 ? rows : sorted(rows), repeats), unsortedRows };
  }
}

/** How to treat rows with duplicate timestamps. */
export type Repeats = "first" | "sum";

export interface Recorded {
  readonly samples: Samples;
  readonly unsortedRows: number;
  /** Rows with a duplicate timestamp. */
  readonly repeatedRows: number;
  /** Duplicates whose value differs from the first row's. */
  readonly differingRows: number;
}

function sorted({ timesMs, values }: Samples): Samples {
  // Databases often give the newest row first.
  if (timesMs.every((atMs, row) => row === 0 || atMs < (timesMs[row - 1] ?? 0)))
    return { timesMs: timesMs.reverse(), values: values.reverse() };
  const order = Uint32Array.from(timesMs, (_, row) => row);
  order.sort((one, other) => (timesMs[one] ?? 0) - (timesMs[other] ?? 0) || one - other);
  return {
    timesMs: Float64Array.from(order, (row) => timesMs[row] ?? 0),
    values: Float64Array.from(order, (row) => values[row] ?? 0),
  };
}

/** Removes duplicate timestamps in place. */
function oncePerTime({ timesMs, values }: Samples, repeats: Repeats): Omit<Recorded, "unsortedRows"> {
  let kept = 0;
  let differingRows = 0;
  for (let row = 0; row < timesMs.length; row++) {
    const [atMs = 0, value = 0] = [timesMs[row], values[row]];
    if (kept > 0 && atMs === timesMs[kept - 1]) {
      const before = values[kept - 1] ?? 0;
      if (!Object.is(before, value)) differingRows++;
      if (repeats === "sum") values[kept - 1] = added(before, value);
      continue;
    }
    timesMs[kept] = atMs;
    values[kept++] = value;
  }
  const samples =
    kept === timesMs.length ? { timesMs, values } : { timesMs: timesMs.slice(0, kept), values: values.slice(0, kept) };
  return { samples, repeatedRows: timesMs.length - kept, differingRows };
}

/** Addition that ignores NaN. */
function added(one: number, other: number): number {
  if (Number.isNaN(one)) return other;
  return Number.isNaN(other) ? one : one + other;
}

export interface Sum {
  readonly samples: Samples;
  /** Two parts overlap in time but share no timestamp, so the result is not a true sum. */
  readonly isDisjoint: boolean;
}

/** Adds up the parts of a series. */
export function sumOf(parts: readonly Samples[]): Sum {
  const [first, second] = parts;
  if (first === undefined)
    return { samples: { timesMs: new Float64Array(), values: new Float64Array() }, isDisjoint: false };
  if (second === undefined) return { samples: first, isDisjoint: false };
  if (parts.length === 2) return sumOfTwo(first, second);
  const half = parts.length >> 1;
  const halves = [sumOf(parts.slice(0, half)), sumOf(parts.slice(half))];
  const whole = sumOf(halves.map(({ samples }) => samples));
  return { ...whole, isDisjoint: [whole, ...halves].some(({ isDisjoint }) => isDisjoint) };
}

/** With fewer rows, timestamps may be disjoint by chance. */
const enoughRows = 10;

function sumOfTwo(one: Samples, other: Samples): Sum {
  const maxLength = one.timesMs.length + other.timesMs.length;
  const timesMs = new Float64Array(maxLength);
  const values = new Float64Array(maxLength);
  let length = 0;
  for (let a = 0, b = 0; a < one.timesMs.length || b < other.timesMs.length; length++) {
    const oneMs = one.timesMs[a] ?? Number.POSITIVE_INFINITY;
    const otherMs = other.timesMs[b] ?? Number.POSITIVE_INFINITY;
    timesMs[length] = Math.min(oneMs, otherMs);
    values[length] = added(
      oneMs <= otherMs ? (one.values[a++] ?? 0) : Number.NaN,
      otherMs <= oneMs ? (other.values[b++] ?? 0) : Number.NaN,
    );
  }
  return {
    samples: { timesMs: timesMs.slice(0, length), values: values.slice(0, length) },
    isDisjoint: length === maxLength && rowsWithin(one, other) >= enoughRows && rowsWithin(other, one) >= enoughRows,
  };
}

/** Counts the rows of the first series that fall within the time span of `other`. */
function rowsWithin({ timesMs }: Samples, other: Samples): number {
  const [fromMs = 0, toMs = 0] = [other.timesMs[0], other.timesMs.at(-1)];
  return timesMs.reduce((rows, atMs) => (atMs > fromMs && atMs < toMs ? rows + 1 : rows), 0);
}
