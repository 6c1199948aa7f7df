// The ranges that transactions have reserved at a primary. A reservation blocks other writes to matching rows for a
// limited time. It is kept only in memory, so an owner that depends on it must confirm it afterwards.
// - A plain write waits, and a younger transaction is refused. An older one passes, and breaks the reservation.
// - A new reservation waits only for older ones, which prevents deadlock (wound-wait).
// - A reservation that has blocked a write is followed by a gap, so that successive ones cannot starve writers.

import { sameBytes } from "../kernel/bytes.js";
import { pack } from "../kernel/msgpack.js";
import { Budget } from "../query/budget.js";
import { FieldExtract, fieldsOf } from "../query/extract.js";
import { encodeFilter, matches } from "../query/filter.js";
import { ageOf, type TransactionId } from "../query/phase.js";
import type { FilteredRange } from "../query/reservation-phase.js";
import { tenantTest } from "../query/tenant-filter.js";
import type { Position } from "../table/table.js";
import type { TenantTable } from "../table/tenant.js";
import { contains, intersect } from "./range.js";
import type { Replacement } from "./row-growth.js";

/** A blocked write is retried at most 150 ms after it has timed out. */
const maxGapMs = 200;
/** How long exclusive requests are treated as shared after an exclusive owner has written nothing. */
const sharedMs = maxGapMs + 50;

/** Returns the first of these rows that another transaction has reserved. */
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

  mustWait(request: ReservationRequest, nowMs: number): boolean {
    if (this.turnOf(request, nowMs) !== undefined) return false;
    const age = ageOf(request.id);
    const { unused } = this;
    const isShared = unused !== undefined && nowMs < unused.untilMs + sharedMs && meet(unused, request, mayShareRows);
    for (const other of this.all.values()) {
      const isEnded = nowMs >= other.untilMs;
      if (isEnded ? nowMs >= gapEndOf(other) : ageOf(other.id) > age) continue;
      if (other.hasBlocked && meet(other, request)) return true;
      if (!isShared && (other.isExclusive || request.isExclusive) && meet(other, request, mayShareRows)) return true;
    }
    return false;
  }

  /** The first row that `writer` (undefined for a plain write) may not write now. */
  blockedRow(
    table: TenantTable,
    updates: readonly Replacement[],
    writer: TransactionId | undefined,
    nowMs: number,
    budget = new Budget(),
  ): Position | undefined {
    const age = writer === undefined ? undefined : ageOf(writer);
    const passed: Reservation[] = [];
    for (const other of this.all.values()) {
      if (nowMs >= other.untilMs) continue;
      const hit = updates.find((update) => other.ranges.some((range) => affects(table, update, range, budget)));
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

function gapEndOf({ sinceMs, untilMs, hasBlocked }: Reservation): number {
  return hasBlocked ? untilMs + Math.min(maxGapMs, Math.max(1, untilMs - sinceMs)) : untilMs;
}

function meet(
  a: ReservationRequest,
  b: ReservationRequest,
  test: (a: FilteredRange, b: FilteredRange) => boolean = () => true,
): boolean {
  return a.ranges.some((one) => b.ranges.some((other) => intersect(one, other) !== undefined && test(one, other)));
}

/** Different filters are assumed to select different rows. If they do not, the younger owner has to retry. */
function mayShareRows({ filter: a }: FilteredRange, { filter: b }: FilteredRange): boolean {
  return a === undefined || b === undefined || sameBytes(pack(encodeFilter(a)), pack(encodeFilter(b)));
}

/** Whether the row belongs to the range before or after the write. Once the budget is exhausted, it is assumed to. */
function affects(table: TenantTable, { before, change }: Replacement, range: FilteredRange, budget: Budget): boolean {
  const { filter } = range;
  if (!contains(range, change.position)) return false;
  if (filter === undefined) return true;
  if (tenantTest(table, filter)?.(change.position) === false) return false;
  if (budget.isExhausted) return true;
  const fields = fieldsOf(filter);
  budget.charge(stepsPerField * fields.length);
  const extract = new FieldExtract(fields);
  return [before, change.document].some(
    (stored) => stored !== undefined && matches(filter, extract.from(stored, 0, budget), budget),
  );
}
