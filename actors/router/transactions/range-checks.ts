// Enforces the `checkRange` conditions of one attempt:
//   1. The ranges are reserved, which keeps other writers out of them.
//   2. Ordinary strong scans compare them with the expected rows.
//   3. The coordinator locks the transaction's rows.
//   4. The reservations are confirmed. Between steps 3 and 4, all conditions therefore held at the same instant.
//   5. The coordinator proposes the commit. Recovery cannot repeat step 4, so it aborts the attempt if it comes first.

import { limits } from "../../../src/base/config/limits.js";
import { supports } from "../../../src/base/config/versions.js";
import { byteText, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { contains } from "../../../src/data/fragment/range.js";
import { RowsDigest } from "../../../src/data/fragment/rows-digest.js";
import type { TableRange } from "../../../src/data/query/decode-transaction.js";
import type { TransactionId } from "../../../src/data/query/phase.js";
import type { RangeCheck } from "../../../src/data/query/range-check.js";
import { encodeRange, maxHoldMs } from "../../../src/data/query/reservation-phase.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { Resume } from "./pauses.js";
import { type Callback, mapConcurrently } from "./read-rows.js";
import type { Request } from "./request.js";
import { ReservedRanges } from "./reserved-ranges.js";
import { inOp, namedRow } from "./row-faults.js";
import { createRowQueues, type LockModes } from "./row-queues.js";
import { keysOnly, type ScannedRow, type Scanner, scanPage } from "./scan-page.js";
import { rangeTuning } from "./tuning.js";

/**
 * A scan waits for a lost reply for more than half of its timeout. Waiting much longer than a reservation lasts is
 * useless, and delays the transactions that are queued for the same range.
 */
const scanTimeoutMs = 2 * maxHoldMs;

interface Coordinator extends Scanner {
  readonly rangeTurns: RangeTurns;
}

export class RangeChecks {
  private turn: Resume | undefined;
  private reserved: ReservedRanges | undefined;
  /** When the first of the expected rows expires, which no reservation can prevent. */
  private untilMs: number | undefined;

  constructor(
    private readonly coordinator: Coordinator,
    private readonly request: Request,
    private readonly ranges: readonly TableRange<Located>[],
    private readonly id: TransactionId,
  ) {}

  /** Steps 1 and 2. The fault is CONFLICT if a range has other rows. */
  verify(then: Callback<Fault | undefined>, context: Context): Effects {
    const { request, ranges, coordinator } = this;
    const name = ranges[0]?.table.def.name;
    request.pending.waitingFor = `other transactions use a range of table ${name}`;
    const compareAll = (now: Context): Effects => {
      request.pending.waitingFor = `a range of table ${name} was still being scanned`;
      return mapConcurrently<TableRange<Located>, Fault | undefined>(
        ranges,
        (range, done, later) => this.compare(range, done, later),
        (faults, later) => then(faults.find(Boolean), later),
        now,
      );
    };
    this.turn = (now) => {
      // Rivals that expect the same rows all fail once one of them commits, so they need not wait for each other.
      const wanted = ranges.map(({ table, check: { range } }) => ({ table, range, isExclusive: false }));
      const holdMs = Math.min(maxHoldMs, rangeTuning.holdStepMs * request.tries);
      this.reserved = new ReservedRanges(coordinator.services, request.pending, this.id, wanted);
      return this.reserved.reserve(holdMs, (why, later) => (why ? then(why, later) : compareAll(later)), now);
    };
    return coordinator.rangeTurns.enter(request, this.turn, context);
  }

  /** Step 4. */
  confirm(then: Callback<Fault | undefined>, context: Context): Effects {
    invariant(this.reserved !== undefined, "ranges are verified before they are confirmed");
    return this.reserved.confirm(this.untilMs, then, context);
  }

  release(context: Context): Effects {
    const released = this.reserved?.release(context) ?? none;
    return this.turn === undefined ? released : [...released, ...this.coordinator.rangeTurns.leave(this.turn, context)];
  }

  private compare(range: TableRange<Located>, done: Callback<Fault | undefined>, context: Context): Effects {
    const { table, check, opIndex } = range;
    const digest = new RowsDigest();
    const wanted = check.count + (check.allowsMore ? 0 : 1);
    const readFrom = (cursor: unknown, seen: number, now: Context): Effects => {
      const body = { ...check.scan, cursor, limit: Math.min(limits.scanLimit, wanted - seen), fields: keysOnly };
      const scan = {
        pending: this.request.pending,
        table,
        body,
        isOnly: range === this.ranges[0],
        chargedScans: this.chargedScans(range === this.ranges[0] && seen === 0),
        timeoutMs: scanTimeoutMs,
      };
      return scanPage(this.coordinator, scan, now, (page, later) => {
        if (!page.ok) return done(retryableIfLate(table, page.fault), later);
        const { rows, cursor: next } = page.value;
        const isEnd = next === null || seen + rows.length >= wanted;
        const row = changedRow(check, seen, rows, isEnd);
        if (row !== undefined) return done(inOp(opIndex, changed(table, row)), later);
        this.noteExpiry(rows);
        digest.add(rows.map((one) => one.row));
        if (!isEnd) return readFrom(next, seen + rows.length, later);
        const isSame = typeof check.expected !== "string" || check.expected === digest.text;
        return done(isSame ? undefined : inOp(opIndex, changed(table, undefined)), later);
      });
    };
    return wanted === 0 ? done(undefined, context) : readFrom(check.scan.cursor, 0, context);
  }

  /** An attempt pays for one scan. If it paid for all, a rate quota could delay every attempt beyond its reservation. */
  private chargedScans(isFirstPage: boolean): number | undefined {
    const views = this.coordinator.services.locations.views();
    return views.every((view) => supports(view, "scanParts")) ? Number(isFirstPage) : undefined;
  }

  private noteExpiry(rows: readonly ScannedRow[]): void {
    for (const { row } of rows)
      if (row.expiresAt !== undefined) this.untilMs = Math.min(row.expiresAt.getTime(), this.untilMs ?? Infinity);
  }
}

function retryableIfLate({ def }: Located, why: Fault): Fault {
  if (why.code !== "DEADLINE_EXCEEDED") return why;
  return fault("UNAVAILABLE", `a range of table ${def.name} could not be scanned within ${maxHoldMs} ms`);
}

/** The first row that was added, removed or written. `rows` begin at index `first` of the scan. */
function changedRow(
  { expected }: RangeCheck,
  first: number,
  rows: readonly ScannedRow[],
  isEnd: boolean,
): Position | undefined {
  if (typeof expected === "string") return undefined;
  for (const [at, { position, row }] of rows.entries()) {
    const wanted = expected[first + at];
    if (wanted === undefined) return position;
    if (sameBytes(wanted.position, position) && wanted.version === row.version) continue;
    const isUnchanged = expected.some((one) => sameBytes(one.position, position) && one.version === row.version);
    return isUnchanged ? wanted.position : position;
  }
  return isEnd ? expected[first + rows.length]?.position : undefined;
}

function changed({ def }: Located, position: Position | undefined): Fault {
  const row = position && namedRow(def, position);
  const what = row?.text ?? `a row of table ${def.name}`;
  const note = `the range no longer has the expected rows: ${what} was added, changed or removed`;
  return fault("CONFLICT", note, row?.detail ?? { table: def.name });
}

/**
 * Lets a router's transactions on the same range verify it one at a time. Of those that write into a range that they
 * have all read, only one can commit, and running hundreds at once would delay that one beyond its reservation.
 */
export class RangeTurns {
  private readonly queues = createRowQueues<Resume>();
  private readonly due: Resume[] = [];

  /** A request with priority does not queue, because those ahead of it may be waiting for its reservations. */
  enter(request: Request, start: Resume, context: Context): Effects {
    return request.age !== undefined || this.queues.enter(start, modesOf(request)) ? start(context) : none;
  }

  leave(start: Resume, context: Context): Effects {
    // A turn may end at once; recursing for each would overflow the stack.
    const isNested = this.due.length > 0;
    this.due.push(...this.queues.leave(start));
    if (isNested) return none;
    const effects: Effect[] = [];
    for (const next of this.due) effects.push(...next(context));
    this.due.length = 0;
    return effects;
  }
}

function modesOf({ ranges = [], steps }: Request): LockModes {
  return new Map(
    ranges.map(({ table: { def }, check: { range } }) => [
      `${def.name} ${byteText(pack(encodeRange(range)))}`,
      steps.some(
        ({ table, step }) => table.def.id === def.id && step.act !== "check" && contains(range, step.position),
      ),
    ]),
  );
}
