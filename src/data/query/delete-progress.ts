// Records which keys a range delete has finished. A step can end in the middle of a page, which the next step scans
// again. Without this record, it would also delete the rows that were recreated in between.
// Invariant: a key is finished if it is at most `last` and not in `unfinished`. Deletes first begin in scan order.

import { compareBytes } from "../../base/kernel/bytes.js";
import type { Hash } from "../../base/kernel/hash.js";
import type { Position } from "../table/table.js";

export interface DeleteMark {
  /** The highest position whose delete has begun. */
  readonly last: Position;
  /** Hashes of the positions whose delete has begun but not finished. Whole keys could make a cursor too long. */
  readonly unfinished: readonly string[];
}

export class DeleteProgress {
  private last: Position | undefined;
  private unfinished: Set<string>;

  constructor(
    private readonly hash: Hash,
    mark: DeleteMark | undefined,
  ) {
    this.last = mark?.last;
    this.unfinished = new Set(mark?.unfinished);
  }

  get mark(): DeleteMark | undefined {
    return this.last && { last: this.last, unfinished: [...this.unfinished] };
  }

  /** Returns the rows of the next page that are still to be deleted. */
  startPage<Row extends { readonly position: Position }>(rows: readonly Row[]): Row[] {
    const fresh = rows.filter(({ position }) => this.isAhead(position));
    const earlier = rows.slice(0, rows.length - fresh.length);
    const retried = earlier.filter(({ position }) => this.unfinished.has(this.digest(position)));
    // The scan has passed `last`, so the other unfinished rows no longer exist or match.
    if (fresh.length > 0) this.unfinished = new Set(retried.map(({ position }) => this.digest(position)));
    return [...retried, ...fresh];
  }

  begin(position: Position): void {
    if (this.isAhead(position)) this.last = position;
    this.unfinished.add(this.digest(position));
  }

  finish(position: Position): void {
    this.unfinished.delete(this.digest(position));
  }

  private isAhead(position: Position): boolean {
    return this.last === undefined || compareBytes(position, this.last) > 0;
  }

  private digest(position: Position): string {
    return this.hash.h64(position).toString(36);
  }
}
