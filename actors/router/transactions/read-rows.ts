// Strong reads of single rows on behalf of a request, and a way to run many of them.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/base/kernel/effect.js";
import { ownersIn } from "../../../src/data/query/claims.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import type { Document } from "../../../src/data/query/query.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { documentOf } from "../rows.js";
import { type OperationSpec, type Services, send } from "../services.js";
import { commitTuning } from "./tuning.js";

export interface ReadRow {
  readonly version: number;
  readonly document: Document;
}

type StoredRow = Extract<OpResult, { op: "get" }>["row"];

export type Owners = readonly Position[];

export type Callback<T> = (result: T, context: Context) => Effects;

/** Runs `task` for each item, a bounded number at a time, and passes on the results in the items' order. */
export function mapConcurrently<T, R>(
  items: readonly T[],
  task: (item: T, done: Callback<R>, context: Context) => Effects,
  then: Callback<readonly R[]>,
  context: Context,
): Effects {
  const results: R[] = [];
  const queue = items.entries();
  let running = 0;
  let isStarting = false;
  const fill = (now: Context): Effects => {
    const effects: Effect[] = [];
    // A task may finish at once; recursing for each would overflow the stack.
    isStarting = true;
    while (running < commitTuning.concurrentReads) {
      const next = queue.next();
      if (next.done === true) break;
      const [at, item] = next.value;
      running++;
      effects.push(...task(item, (result, later) => finish(at, result, later), now));
    }
    isStarting = false;
    return running > 0 ? effects : [...effects, ...then(results, now)];
  };
  const finish = (at: number, result: R, now: Context): Effects => {
    results[at] = result;
    running--;
    return isStarting ? none : fill(now);
  };
  return fill(context);
}

interface ReadRowOptions extends Pick<OperationSpec, "isMaintenance"> {
  readonly onDropped?: (context: Context) => Effects;
}

/** Like `readStored`, but decodes the document. */
export function readRow(
  services: Services,
  pending: PendingRequest,
  table: Located,
  position: Position,
  then: Callback<ReadRow | undefined>,
  context: Context,
  options?: ReadRowOptions,
): Effects {
  const decode: Callback<StoredRow> = (row, later) =>
    then(row && { version: row.version, document: documentOf(row.document, undefined).doc }, later);
  return readStored(services, pending, table, position, decode, context, options);
}

/** A fault ends the request, unless the table was dropped and `onDropped` is given. */
export function readStored(
  services: Services,
  pending: PendingRequest,
  table: Located,
  position: Position,
  then: Callback<StoredRow>,
  context: Context,
  { onDropped, isMaintenance }: ReadRowOptions = {},
): Effects {
  const done = (outcome: Outcome, later: Context): Effects => {
    if ("fault" in outcome)
      return outcome.fault.code === "UNKNOWN_TABLE" && onDropped !== undefined
        ? onDropped(later)
        : services.tracker.reject(pending, outcome.fault);
    return outcome.result.op === "get" ? then(outcome.result.row, later) : none;
  };
  const spec = {
    ...({ access: "read", lane: "quick", read: { level: "strong" }, bytes: position.length + 32 } as const),
    find: () => services.locations.fragmentAt(table, position),
    opFor: () => ({ op: "get", position, read: { level: "strong" } }) as const,
  };
  return send(services, pending, table, { ...spec, isMaintenance, done }, context);
}

/** The rows that have claimed each value. The values of a dropped index have no owner. */
export function readOwners(
  services: Services,
  pending: PendingRequest,
  claims: readonly { readonly values: Located; readonly place: Position }[],
  then: Callback<readonly Owners[]>,
  context: Context,
): Effects {
  const read = ({ values, place }: (typeof claims)[number], done: Callback<Owners>, now: Context): Effects => {
    const onRow: Callback<ReadRow | undefined> = (row, later) => done(ownersIn(row?.document ?? {}), later);
    return readRow(services, pending, values, place, onRow, now, { onDropped: (later) => done([], later) });
  };
  return mapConcurrently(claims, read, then, context);
}
