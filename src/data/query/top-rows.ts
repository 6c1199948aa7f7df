// Keeps the first rows of an order, from rows that arrive in any order.
// - Memory is bounded: the list is full at `limit` rows or `maxBytes`, and a better row then evicts the last ones.
// - A full list stays full, and its last row only moves forward, so a row that was rejected never belongs in it later.
// - A row that is offered again, perhaps after a change, is kept once.

import { byteText } from "../../base/kernel/bytes.js";
import { type OrderedRow, scanRowBytes } from "./exec.js";
import { comparePlaces } from "./order.js";
import type { Place } from "./query.js";

export interface TopRowsOptions {
  readonly limit: number;
  readonly maxBytes: number;
  readonly descending: boolean;
  /** Only rows after this place are kept. */
  readonly after: Place | undefined;
}

export class TopRows {
  private readonly rows: OrderedRow[] = [];
  private readonly positions = new Set<string>();
  private bytes = 0;

  constructor(private readonly options: TopRowsOptions) {}

  /** The last row of a full list, or undefined while there is room. */
  get bound(): Place | undefined {
    const { limit, maxBytes } = this.options;
    return this.rows.length >= limit || this.bytes >= maxBytes ? this.rows.at(-1) : undefined;
  }

  /** Whether no row after `place` can enter the list. */
  endsBy(place: Place): boolean {
    const { bound } = this;
    return bound !== undefined && this.compare(bound, place) <= 0;
  }

  admits(place: Place): boolean {
    const { after } = this.options;
    if (this.endsBy(place) || (after !== undefined && this.compare(place, after) <= 0)) return false;
    return !this.positions.has(byteText(place.position));
  }

  /** Adds a row that `admits` has accepted. */
  add(row: OrderedRow): void {
    const { rows, positions, options } = this;
    rows.splice(this.countUpTo(row), 0, row);
    positions.add(byteText(row.position));
    this.bytes += scanRowBytes(row);
    for (let last = rows.at(-1); last !== undefined; last = rows.at(-1)) {
      if (rows.length <= options.limit && this.bytes - scanRowBytes(last) < options.maxBytes) return;
      rows.pop();
      positions.delete(byteText(last.position));
      this.bytes -= scanRowBytes(last);
    }
  }

  /** The rows in order, up to and including `place`, or all of them. */
  upTo(place: Place | undefined): readonly OrderedRow[] {
    return place === undefined ? this.rows : this.rows.slice(0, this.countUpTo(place));
  }

  private countUpTo(place: Place): number {
    let low = 0;
    let high = this.rows.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(this.rows[middle] as OrderedRow, place) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private compare(a: Place, b: Place): number {
    return comparePlaces(a, b, this.options.descending);
  }
}
