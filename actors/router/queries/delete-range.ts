// One step of a range delete: scans pages of keys and deletes each row, until the limit or most of the time is used.
// - A row is deleted only if it still has the version that the scan saw.
// - Consecutive steps delete a key at most once, so a row that is recreated afterwards is kept.
// - Each delete is an ordinary write, which maintains unique indexes and waits for locks.
// - The cursor passes a page only when all its rows are done, so any step can be repeated.
// - The reply is sent when no delete is in flight. Its count is exact, unless it is an error with an unknown outcome.

import { limits } from "../../../src/base/config/limits.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault, ok, type Result, retryOf } from "../../../src/base/kernel/fault.js";
import type { Fields } from "../../../src/base/kernel/fields.js";
import { isGlobalUnique } from "../../../src/data/query/claims.js";
import { each, positionAt } from "../../../src/data/query/decode-parts.js";
import { DeleteProgress } from "../../../src/data/query/delete-progress.js";
import { encodeDeleteCursor, type RangeDelete } from "../../../src/data/query/delete-range.js";
import type { Position } from "../../../src/data/table/table.js";
import { faultIn } from "../faults.js";
import type { PendingRequest, RequestTracker } from "../request-tracker.js";
import type { Row } from "../rows.js";
import type { StartSubrequest, Subrequest } from "../subrequests.js";
import { keysOnly } from "../transactions/scan-page.js";
import { deleteTuning } from "./tuning.js";

export const rangeDeletesTimer = "router/range-deletes";

interface Candidate extends Pick<Row, "key" | "version"> {
  readonly position: Position;
}

interface Step {
  readonly pending: PendingRequest;
  readonly table: string;
  readonly request: RangeDelete;
  readonly startedMs: number;
  readonly progress: DeleteProgress;
  /** The scan cursor before which all rows are done. */
  cursor: string | null;
  /** The current page: its rows that are still to be deleted, last first, and the cursor after it. */
  page: { readonly rows: Candidate[]; readonly next: string | null } | undefined;
  scanned: number;
  deleted: number;
  hasTriedDelete: boolean;
  inFlight: number;
  /** Undefined if the table has no unique index across fragments. */
  readonly pace: { window: number; slowestShare: number } | undefined;
  /** Set while the step waits for the timer. */
  overload: Fault | undefined;
  failure: Fault | undefined;
}

export class RangeDeletes {
  private readonly steps = new Set<Step>();
  private isArmed = false;

  constructor(
    private readonly tracker: RequestTracker,
    private readonly startSubrequest: StartSubrequest,
  ) {}

  begin(pending: PendingRequest, table: string, request: RangeDelete, context: Context): Effects {
    this.tracker.setDeadline(pending, request.deadlineMs + deleteTuning.reportMs, context);
    const step: Step = {
      ...{ pending, table, request, startedMs: pending.deadlineMs - pending.timeoutMs },
      ...{ cursor: request.scanCursor, page: undefined, scanned: 0, deleted: 0, hasTriedDelete: false },
      ...{ inFlight: 0, overload: undefined, failure: undefined },
      pace: request.target.table.indexes?.some(isGlobalUnique)
        ? { window: deleteTuning.initialWindow, slowestShare: 0 }
        : undefined,
      progress: new DeleteProgress(request.target.hash, request.mark),
    };
    this.steps.add(step);
    return this.advance(step, context);
  }

  /** Continues the steps that were paused by an overload. */
  resume(context: Context): Effects {
    this.isArmed = false;
    return [...this.steps].flatMap((step) => {
      if (step.overload === undefined) return none;
      if (usedShare(step, context) >= deleteTuning.deleteShare) step.failure ??= step.overload;
      step.overload = undefined;
      return this.advance(step, context);
    });
  }

  private advance(step: Step, context: Context): Effects {
    const { page } = step;
    if (step.pending.finished) return this.end(step, {});
    if (step.failure !== undefined) return step.inFlight > 0 ? none : this.fail(step, step.failure);
    if (step.overload !== undefined) return none;
    if (page === undefined) return this.scan(step, context);
    if (page.rows.length > 0 && (!step.hasTriedDelete || hasTimeToDelete(step, context)))
      return this.deleteRows(step, page.rows, context);
    if (step.inFlight > 0) return none;
    if (page.rows.length > 0) return this.endEarly(step);
    if (page.next === null) return this.end(step, { deleted: step.deleted, cursor: null });
    step.cursor = page.next;
    step.page = undefined;
    const isOver = step.scanned >= step.request.limit || usedShare(step, context) >= deleteTuning.scanShare;
    return isOver ? this.endEarly(step) : this.scan(step, context);
  }

  private scan(step: Step, context: Context): Effects {
    const limit = Math.min(limits.scanDefaultLimit, step.request.limit - step.scanned);
    const body = { ...step.request.range, cursor: step.cursor, limit, fields: keysOnly, partial: true };
    return this.send(step, "scan", body, context, (reply, why) => {
      if (why !== undefined) return noteFault(step, why);
      const rows = each(reply.rows as readonly Row[], "rows", (row) => candidateOf(step.request, row));
      if (!rows.ok) return noteFault(step, rows.fault);
      step.scanned += rows.value.length;
      step.page = { rows: step.progress.startPage(rows.value).reverse(), next: reply.cursor as string | null };
    });
  }

  private deleteRows(step: Step, rows: Candidate[], context: Context): Effects {
    const window = Math.min(
      step.pace?.window ?? deleteTuning.maxWindow,
      Math.ceil(deleteTuning.sharedWindow / this.steps.size),
    );
    const effects: Effect[] = [];
    step.hasTriedDelete = true;
    // If the router stops now, the caller must not be told that nothing was done.
    step.pending.adminChanges = 1;
    while (step.inFlight < window) {
      const row = rows.pop();
      if (row === undefined) break;
      step.progress.begin(row.position);
      const record = (_reply: Fields, why: Fault | undefined): void => {
        if (why === undefined) step.deleted++;
        if (why === undefined || why.code === "CONFLICT") return step.progress.finish(row.position);
        rows.push(row);
        noteFault(step, why);
      };
      effects.push(...this.send(step, "delete", { key: row.key, ifVersion: row.version }, context, record));
    }
    return effects;
  }

  private send(
    step: Step,
    op: string,
    fields: Fields,
    context: Context,
    record: (reply: Fields, why: Fault | undefined) => void,
  ): Effects {
    const deadlineMs = Math.max(1, Math.floor(step.startedMs + step.request.deadlineMs - context.nowMs));
    const sentMs = context.nowMs;
    const done: Subrequest["done"] = (reply, later) => {
      step.inFlight--;
      if (op === "delete") adaptWindow(step, later.nowMs - sentMs);
      record(reply, faultIn(reply));
      return [...this.arm(step), ...this.advance(step, later)];
    };
    const isOnly = step.inFlight++ === 0;
    const body = { ...fields, deadlineMs };
    return this.startSubrequest({ parent: step.pending, table: step.table, op, body, isOnly, done }, context);
  }

  private arm({ overload }: Step): Effects {
    if (overload === undefined || this.isArmed) return none;
    this.isArmed = true;
    return [{ kind: "wake", name: rangeDeletesTimer, afterMs: deleteTuning.overloadPauseMs }];
  }

  /** A temporary failure after some progress only ends the step. The next step reports it if it persists. */
  private fail(step: Step, why: Fault): Effects {
    const { deleted } = step;
    if (isTemporary(why) && (deleted > 0 || step.cursor !== step.request.scanCursor)) return this.endEarly(step);
    if (why.code !== "UNKNOWN_OUTCOME")
      return this.end(step, { fault: { ...why, detail: { ...why.detail, deleted } } });
    const message = "some rows may or may not have been deleted; it is safe to repeat the request";
    return this.end(step, { fault: fault(why.code, message, { deleted }) });
  }

  private endEarly(step: Step): Effects {
    const cursor = encodeDeleteCursor({ ...step.request, scanCursor: step.cursor, mark: step.progress.mark });
    return this.end(step, { deleted: step.deleted, cursor });
  }

  private end(step: Step, reply: object): Effects {
    this.steps.delete(step);
    return this.tracker.reply(step.pending, reply);
  }
}

function candidateOf({ target }: RangeDelete, { key, version }: Row): Result<Candidate> {
  const position = positionAt(target, key);
  return position.ok ? ok({ key, version, position: position.value }) : position;
}

function usedShare({ startedMs, request }: Step, { nowMs }: Context): number {
  return (nowMs - startedMs) / request.deadlineMs;
}

function hasTimeToDelete(step: Step, context: Context): boolean {
  return usedShare(step, context) + 2 * (step.pace?.slowestShare ?? 0) < deleteTuning.deleteShare;
}

function adaptWindow({ pace, request }: Step, elapsedMs: number): void {
  if (pace === undefined) return;
  const share = elapsedMs / request.deadlineMs;
  pace.slowestShare = Math.max(pace.slowestShare, share);
  pace.window =
    share < deleteTuning.quickShare ? Math.min(deleteTuning.maxWindow, pace.window + 1) : Math.max(1, pace.window - 1);
}

/** An unknown outcome takes precedence, because it makes the count uncertain. */
function noteFault(step: Step, why: Fault): void {
  if (why.code === "OVERLOADED") step.overload = why;
  else if (step.failure === undefined || isUncertain(why)) step.failure = why;
}

/** A write that timed out and may have been applied fails with UNKNOWN_OUTCOME instead of DEADLINE_EXCEEDED. */
function isUncertain({ code }: Fault): boolean {
  return retryOf(code) === "ask" && code !== "DEADLINE_EXCEEDED";
}

function isTemporary(why: Fault): boolean {
  return retryOf(why.code) !== "no" && !isUncertain(why);
}
