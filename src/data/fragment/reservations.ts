// The ranges that transactions have reserved at a primary. A reservation blocks other writes to matching rows for a
// limited time. It is kept only in memory, so an owner that depends on it must confirm it afterwards.
// - A plain write waits, and a younger transaction is refused. An older one passes, and breaks the reservation.
// - A new reservation waits only for older ones, which prevents deadlock (wound-wait).
// - A reservation that has blocked a write is followed by a gap, so that successive ones cannot starve writers.

import { byteText, compareBytes } from "../../base/kernel/bytes.js";
import { pack } from "../../base/kernel/msgpack.js";
import { Budget } from "../query/budget.js";
import { FieldExtract, fieldsOf } from "../query/extract.js";
import { encodeFilter, matchesWithin } from "../query/filter.js";
import { ageOf, type TransactionId } from "../query/phase.js";
import type { FilteredRange } from "../query/reservation-phase.js";
import { tenantTest } from "../query/tenant-filter.js";
import type { Position, PositionRange } from "../table/table.js";
import type { TenantTable } from "../table/tenant.js";
import { coalesce, contains, countLeading, overlapsAny } from "./range.js";
import type { Replacement } from "./row-growth.js";

/** A blocked write is retried at most 150 ms after it has timed out. */
const maxGapMs = 200;
/** How long exclusive requests are treated as shared after an exclusive owner has written nothing. */
const sharedMs = maxGapMs + 50;

/** Returns one of these rows that another transaction has reserved. */
export type ReservationCheck = (updates: readonly Replacement[]) => Position | undefined;

export interface ReservationRequest {
  readonly id: TransactionId;
  readonly ranges: readonly FilteredRange[];
  readonly isExclusive: boolean;
}

export interface Reservation extends ReservationRequest {
  readonly serial: number;
  /** When the owner's turn began. */
  readonly sinceMs: number;
  untilMs: number;
  /** The transactions that had write locks in the ranges when the reservation began. */
  readonly earlier: ReadonlySet<TransactionId>;
  hasBlocked: boolean;
  hasWritten: boolean;
  isBroken: boolean;
}

export class Reservations {
  /** By the id of the operation that requested them. Includes those that have ended, until their gap is over. */
  private readonly all = new Map<string, Reservation>();
  private readonly byAge = new Map<string, readonly Reservation[]>();
  /**
   * The last exclusive reservation, if its owner wrote nothing. Those who wait behind it will probably decide the same,
   * for example because the last seat is taken, so they need not run one after the other.
   */
  private unused: Reservation | undefined;

  get size(): number {
    return this.all.size;
  }

  get rangeCount(): number {
    return [...this.all.values()].reduce((sum, { ranges }) => sum + ranges.length, 0);
  }

  get(requestId: string): Reservation | undefined {
    return this.all.get(requestId);
  }

  add(requestId: string, reservation: Reservation): void {
    const age = ageOf(reservation.id);
    this.all.set(requestId, reservation);
    this.byAge.set(age, [...(this.byAge.get(age) ?? []), reservation]);
  }

  /** When the owner's current turn on these ranges began, if it has one. Further reservations belong to that turn. */
  turnOf(request: ReservationRequest, nowMs: number): number | undefined {
    const own = (this.byAge.get(ageOf(request.id)) ?? []).filter((one) => nowMs < one.untilMs && meet(one, request));
    return own.length === 0 ? undefined : Math.min(...own.map(({ sinceMs }) => sinceMs));
  }

  mustWait(request: ReservationRequest, nowMs: number, budget?: Budget): boolean {
    for (const { ranges } of this.all.values()) budget?.charge(stepsOfSearch(ranges));
    if (this.turnOf(request, nowMs) !== undefined) return false;
    const age = ageOf(request.id);
    const { unused } = this;
    const isShared = unused !== undefined && nowMs < unused.untilMs + sharedMs && mayShareRows(unused, request);
    for (const other of this.all.values()) {
      const isEnded = nowMs >= other.untilMs;
      if (isEnded ? nowMs >= gapEndOf(other) : ageOf(other.id) > age) continue;
      if (other.hasBlocked && meet(other, request)) return true;
      if (!isShared && (other.isExclusive || request.isExclusive) && mayShareRows(other, request)) return true;
    }
    return false;
  }

  /** A row that `writer` (undefined for a plain write) may not write now. */
  blockedRow(
    table: TenantTable,
    updates: readonly Replacement[],
    writer: TransactionId | undefined,
    nowMs: number,
    budget = new Budget(),
  ): Position | undefined {
    const age = writer === undefined ? undefined : ageOf(writer);
    const passed: Reservation[] = [];
    const sorted = updates.toSorted((a, b) => compareBytes(a.change.position, b.change.position));
    for (const other of this.all.values()) {
      if (nowMs >= other.untilMs) continue;
      const hit = findAffected(table, sorted, other.ranges, budget);
      if (hit === undefined) continue;
      if (age === undefined || age > ageOf(other.id)) {
        other.hasBlocked = true;
        return hit.change.position;
      }
      passed.push(other);
    }
    // A caller can give several transactions the same age, so only the owner's exact id leaves a reservation intact.
    for (const other of passed) other[other.id === writer ? "hasWritten" : "isBroken"] = true;
    return undefined;
  }

  /** Whether no other writer has changed the reserved rows since the reservation began. */
  isIntact(id: TransactionId, serial: number, nowMs: number): boolean {
    const found = this.byAge.get(ageOf(id))?.find((one) => one.id === id && one.serial === serial);
    return found !== undefined && !found.isBroken && nowMs < found.untilMs;
  }

  release(id: TransactionId, nowMs: number): void {
    for (const one of this.byAge.get(ageOf(id)) ?? []) {
      if (one.id !== id || one.untilMs <= nowMs) continue;
      one.untilMs = nowMs;
      if (one.isExclusive) this.unused = one.hasWritten || one.isBroken ? undefined : one;
    }
    this.prune(nowMs);
  }

  prune(nowMs: number): void {
    for (const [requestId, one] of this.all) {
      if (gapEndOf(one) > nowMs) continue;
      this.all.delete(requestId);
      const age = ageOf(one.id);
      const left = this.byAge.get(age)?.filter((other) => other !== one) ?? [];
      if (left.length === 0) this.byAge.delete(age);
      else this.byAge.set(age, left);
    }
  }

  /** When the next reservation or gap ends. */
  nextChangeMs(nowMs: number): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const one of this.all.values()) nextMs = Math.min(nextMs, nowMs < one.untilMs ? one.untilMs : gapEndOf(one));
    return nextMs;
  }
}

const stepsPerField = 10;
const stepsPerRow = 3;

function gapEndOf({ sinceMs, untilMs, hasBlocked }: Reservation): number {
  return hasBlocked ? untilMs + Math.min(maxGapMs, Math.max(1, untilMs - sinceMs)) : untilMs;
}

/** The work of finding a range among others or among rows. */
function stepsOfSearch(ranges: readonly PositionRange[]): number {
  return ranges.reduce((sum, { from }) => sum + 4 + (from.length >> 3), 0);
}

/** The ranges of a request, sorted and disjoint, so that they can be searched. */
interface Extent {
  readonly all: readonly PositionRange[];
  /** By the text of the filter, which is empty if there is none. */
  readonly byFilter: ReadonlyMap<string, readonly PositionRange[]>;
}

const extents = new WeakMap<readonly FilteredRange[], Extent>();

export function extentOf(ranges: readonly FilteredRange[]): Extent {
  const known = extents.get(ranges);
  if (known !== undefined) return known;
  const filled = ranges.filter((range) => contains(range, range.from));
  const byFilter = new Map<string, PositionRange[]>();
  for (const range of filled) {
    const name = range.filter === undefined ? "" : byteText(pack(encodeFilter(range.filter)));
    byFilter.set(name, [...(byFilter.get(name) ?? []), range]);
  }
  const extent = { all: coalesce(filled), byFilter: new Map([...byFilter].map(([name, of]) => [name, coalesce(of)])) };
  extents.set(ranges, extent);
  return extent;
}

function overlap(held: readonly PositionRange[] = [], asked: readonly PositionRange[] = []): boolean {
  return asked.length > 0 && held.some((range) => overlapsAny(asked, range));
}

function meet(held: ReservationRequest, asked: ReservationRequest): boolean {
  return overlap(extentOf(held.ranges).all, extentOf(asked.ranges).all);
}

/** Different filters are assumed to select different rows. If they do not, the younger owner has to retry. */
function mayShareRows(held: ReservationRequest, asked: ReservationRequest): boolean {
  const { all, byFilter } = extentOf(asked.ranges);
  return [...extentOf(held.ranges).byFilter].some(([name, ranges]) =>
    name === "" ? overlap(ranges, all) : overlap(ranges, byFilter.get("")) || overlap(ranges, byFilter.get(name)),
  );
}

function findAffected(
  table: TenantTable,
  sorted: readonly Replacement[],
  ranges: readonly FilteredRange[],
  budget: Budget,
): Replacement | undefined {
  budget.charge(stepsOfSearch(ranges));
  for (const range of ranges)
    for (let at = countLeading(sorted, ({ change }) => compareBytes(change.position, range.from) < 0); ; at++) {
      const update = sorted[at];
      if (update === undefined || !contains(range, update.change.position)) break;
      if (affects(table, update, range, budget)) return update;
    }
  return undefined;
}

/** Whether the row matches before or after the write. Once the budget is exhausted, it is assumed to. */
function affects(
  table: TenantTable,
  { before, change }: Replacement,
  { filter }: FilteredRange,
  budget: Budget,
): boolean {
  if (filter === undefined || budget.isExhausted) return true;
  budget.charge(stepsPerRow + (change.position.length >> 5));
  if (tenantTest(table, filter)?.(change.position) === false) return false;
  const fields = fieldsOf(filter);
  budget.charge(stepsPerField * fields.length);
  const extract = new FieldExtract(fields);
  return [before, change.document].some(
    (stored) => stored !== undefined && matchesWithin(filter, extract.from(stored, 0, budget), budget) !== false,
  );
}
