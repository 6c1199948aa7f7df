// Reads a whole range for one result, in as many requests (steps) as it takes. The cursor holds all state between them.
// - Each position is either unread or part of the result, because a reply changes both at once. Ranges do not name
//   fragments, so a row counts once whatever is split, merged or moved, and any step can be repeated on any router.
// - Only a `partial` query is interrupted, and then it gets none of its result.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { fail, type Result, retryOf } from "../../../src/base/kernel/fault.js";
import { covers, intersect } from "../../../src/data/fragment/range.js";
import type { Op } from "../../../src/data/query/exec.js";
import type { Place, Unread } from "../../../src/data/query/query.js";
import { tenantOfFilter } from "../../../src/data/query/tenant-filter.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { withoutForeignKeys } from "../../../src/data/table/tenant-range.js";
import type { Result as NodeResult, Outcome } from "../call.js";
import { faultIn } from "../faults.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type QueryOf, rejectForFragment, type Services, send } from "../services.js";
import { stepTuning } from "./tuning.js";

export interface RangeRequest<Query = QueryOf<"scan" | "aggregate">> {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly query: Query;
}

export type ScanRequest = RangeRequest<QueryOf<"scan">>;

/** Builds the result of a query from the replies of fragments. */
export interface Accumulator {
  opFor(range: Unread): Op;
  /** Adds a reply, and returns where the fragment stopped, if it did so early. */
  add(result: NodeResult): Result<{ readonly next?: Position | undefined; readonly walked?: Place | undefined }>;
  /** Whether the range can still change the result. */
  needs(range: Unread): boolean;
  /** The reply of a step that leaves these ranges. */
  interim(unread: readonly Unread[]): object;
  finish(): Result<object>;
}

export function isStepOver({ pending, query }: RangeRequest, { nowMs }: Context): boolean {
  const stepMs = Math.min(stepTuning.maxMs, pending.timeoutMs * stepTuning.timeoutShare);
  return query.partial === true && nowMs >= pending.deadlineMs - pending.timeoutMs + stepMs;
}

/** The range as a cursor may show it. A read stops at any row, and a tenant must not learn of the others' rows. */
export function forCursor({ pending, table, query }: RangeRequest, { from, to, after }: Unread): Unread {
  const tenant = pending.isTenant ? tenantOfFilter(query.filter) : undefined;
  if (tenant !== undefined) return withoutForeignKeys(table.def, tenant, { from, to });
  const fits = after !== undefined && after.sortKey.length + after.position.length <= stepTuning.maxPlaceBytes;
  return fits ? { from, to, after } : { from, to };
}

export class Step {
  private unread: Unread[];
  private readonly reading = new Set<Unread>();
  private readonly isReverse: boolean;
  private hasAdvanced = false;
  /** The query has needed more than one read of a fragment, or more than one step. */
  private isLong: boolean;
  private isAbandoned = false;

  constructor(
    private readonly request: RangeRequest,
    private readonly accumulator: Accumulator,
  ) {
    const { query } = request;
    this.unread = (query.resumed?.unread ?? [{ from: query.from, to: query.to }]).flatMap((range) =>
      clip(range, query),
    );
    this.isReverse = query.op === "scan" && query.reverse;
    this.isLong = query.resumed !== undefined;
  }

  start(context: Context): Effects {
    const { pending, query } = this.request;
    const { amendReply = (reply) => reply } = pending;
    if (query.partial) pending.amendReply = (reply) => (this.survives(reply) ? this.interim() : amendReply(reply));
    return this.advance(context);
  }

  /** A timeout or overload at one fragment must not discard the work of the others. The next step retries it. */
  private survives(reply: object): boolean {
    const why = faultIn(reply);
    return why !== undefined && retryOf(why.code) !== "no" && this.isLong && this.hasAdvanced && !this.isAbandoned;
  }

  private interim(): object {
    return this.accumulator.interim(this.unread.map((range) => forCursor(this.request, range)));
  }

  private advance(context: Context): Effects {
    const { request, accumulator, reading } = this;
    const { services, pending } = request;
    this.unread = this.unread.filter((range) => reading.has(range) || accumulator.needs(range));
    if (this.unread.length === 0) {
      const result = accumulator.finish();
      return result.ok ? services.tracker.reply(pending, result.value) : services.tracker.reject(pending, result.fault);
    }
    if (this.hasAdvanced && isStepOver(request, context))
      return reading.size === 0 ? services.tracker.reply(pending, this.interim()) : none;
    this.divide();
    const idle = this.unread.filter((range) => !reading.has(range));
    return idle.slice(0, stepTuning.fragmentsAtOnce - reading.size).flatMap((range) => this.read(range, context));
  }

  /** Cuts ranges at the bounds of fragments. Those that cannot be read yet stay in one range, to keep cursors short. */
  private divide(): void {
    const { unread, request } = this;
    for (const [at, range] of unread.entries()) {
      if (unread.length > stepTuning.fragmentsAtOnce) return;
      if (this.reading.has(range)) continue;
      const fragment = request.services.locations.fragmentAt(request.table, range.from);
      if (fragment?.to !== undefined && !covers(fragment, range))
        unread.splice(at, 1, { ...range, to: fragment.to }, { ...range, from: fragment.to });
    }
  }

  private read(range: Unread, context: Context): Effects {
    if (this.isAbandoned) return none;
    const { services, pending, table, query } = this.request;
    const { locations } = services;
    this.reading.add(range);
    const spec: OperationSpec = {
      ...{ access: "read", lane: "slow", read: query.read, bytes: 512 },
      find: () =>
        this.isReverse
          ? locations.fragmentsIn(table, range.from, range.to).at(-1)
          : locations.fragmentAt(table, range.from),
      opFor: (fragment) => this.accumulator.opFor({ ...range, ...intersect(range, fragment) }),
      done: (outcome, later) => this.onRead(range, outcome, later),
    };
    return send(services, pending, table, spec, context);
  }

  private onRead(range: Unread, outcome: Outcome, context: Context): Effects {
    const { services, pending } = this.request;
    if ("fault" in outcome) {
      // The request may start again with a new definition of its table.
      this.isAbandoned = retryOf(outcome.fault.code) === "no";
      return rejectForFragment(services, pending, outcome);
    }
    const added = this.accumulator.add(outcome.result);
    if (!added.ok) return services.tracker.reject(pending, added.fault);
    const { next, walked } = added.value;
    // A fragment that was split meanwhile has answered for only a part of the range.
    const after = (covers(outcome.fragment, range) ? walked : undefined) ?? range.after;
    const rest = restOf(range, outcome.fragment, next, this.isReverse);
    this.unread.splice(this.unread.indexOf(range), 1, ...(rest === undefined ? [] : [{ ...rest, after }]));
    this.reading.delete(range);
    this.hasAdvanced = true;
    this.isLong ||= next !== undefined;
    return this.advance(context);
  }
}

/** What remains of `range` once `fragment` has been read up to `next`, or to its end. */
export function restOf(
  range: PositionRange,
  fragment: PositionRange,
  next: Position | undefined,
  isReverse: boolean,
): PositionRange | undefined {
  if (isReverse) return intersect(range, { from: range.from, to: next ?? fragment.from });
  const from = next ?? fragment.to;
  return from && intersect(range, { from, to: undefined });
}

function clip(range: Unread, bounds: PositionRange): readonly Unread[] {
  const inside = intersect(range, bounds);
  return inside === undefined ? [] : [{ ...range, ...inside }];
}

export const otherResult = fail("UNDECODABLE", "a node answered with the result of another operation");
