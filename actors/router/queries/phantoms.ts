// Phantom detection for read-only transactions: was a row written at these keys, or in this range, since given log
// positions? Deletions do not count, because a row must have been written before it can be deleted.
//
// Without `since` the answer is {marks}, the current log positions. With `since` it is {changed, key?}: false only
// if every log was read to its end on the same primary. A split, merge, failover or trimmed log counts as a change.
// For a scan that was read only in part, `cursor` and `until` exclude the rows before and after that part.

import * as z from "zod";
import { limits } from "../../../src/base/config/limits.js";
import { afterBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { fault, ok, type Result } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { contains } from "../../../src/data/fragment/range.js";
import { each, filterIn, positionAt, type Target } from "../../../src/data/query/decode-parts.js";
import type { OpResult } from "../../../src/data/query/exec.js";
import type { Filter } from "../../../src/data/query/query.js";
import { decodeRange } from "../../../src/data/query/range.js";
import { orderedRangeShape } from "../../../src/data/query/range-check.js";
import { type Fields, readFields, shapes } from "../../../src/data/query/request.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import type { Call, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { rejectForFragment, type Services, send } from "../services.js";
import { namedRow } from "../transactions/row-faults.js";
import { ownScan } from "../transactions/scan-page.js";
import { type CursorWindow, decodeCursorWindow } from "./cursor-window.js";

export const phantomsOp = "phantoms";

const markShape = z.object({ fragment: z.int(), epoch: z.int(), lsn: z.int().min(0), seq: z.int().min(0) });
export const phantomsShape = orderedRangeShape.extend({
  ...shapes.scan.pick({ cursor: true, deadlineMs: true }).shape,
  until: shapes.scan.shape.cursor,
  keys: z.array(z.unknown()).optional(),
  since: z.array(markShape).optional(),
});

type Mark = z.output<typeof markShape>;
type LogPosition = Pick<Mark, "lsn" | "seq">;
type LogPage = Extract<OpResult, { op: "changes" }>;

interface Probe {
  readonly services: Services;
  readonly pending: PendingRequest;
  readonly table: Located;
  readonly filter: Filter | undefined;
  readonly isInWindow: CursorWindow;
  /** The ranges of interest, by the id of each fragment that they touch. */
  readonly ranges: ReadonlyMap<number, readonly PositionRange[]>;
}

const logEnd: LogPosition = { lsn: -1, seq: 0 };
const interrupted = fault("UNAVAILABLE", "the fragment or its primary changed");

export function startPhantoms(
  services: Services,
  pending: PendingRequest,
  table: Located,
  body: unknown,
  context: Context,
): Effects {
  const { tracker, locations, hash } = services;
  const request = readFields(phantomsShape, body, "a read of a transaction");
  if (!request.ok) return tracker.reject(pending, request.fault);
  const filter = filterIn(request.value.filter);
  if (!filter.ok) return tracker.reject(pending, filter.fault);
  const wanted = rangesOf(request.value, { table: table.def, hash });
  if (!wanted.ok) return tracker.reject(pending, wanted.fault);
  const window = windowOf(services, pending, table, request.value);
  if (!window.ok) return tracker.reject(pending, window.fault);
  const ranges = new Map<number, PositionRange[]>();
  for (const range of wanted.value)
    for (const { id } of locations.fragmentsIn(table, range.from, range.to))
      ranges.set(id, [...(ranges.get(id) ?? []), range]);
  const { since, deadlineMs } = request.value;
  if (ranges.size === 0) return tracker.reply(pending, since === undefined ? { marks: [] } : { changed: false });
  tracker.setDeadline(pending, deadlineMs, context);
  const probe: Probe = { services, pending, table, filter: filter.value, isInWindow: window.value, ranges };
  return since === undefined ? takeMarks(probe, context) : findChanges(probe, since, context);
}

function windowOf(
  { hash }: Services,
  pending: PendingRequest,
  table: Located,
  { keys, until, since: _since, ...scan }: Fields<typeof phantomsShape>,
): Result<CursorWindow> {
  if (keys !== undefined) return ok(() => true);
  const own = ownScan(pending, table, scan);
  return own.ok ? decodeCursorWindow(fieldsOf(own.value), until ?? undefined, { table: table.def, hash }) : own;
}

function rangesOf(request: Fields<typeof phantomsShape>, target: Target): Result<readonly PositionRange[]> {
  if (request.keys === undefined) {
    const range = decodeRange(target.table, request, target.hash);
    return range.ok ? ok([range.value]) : range;
  }
  const positions = each(request.keys, "keys", (key) => positionAt(target, key));
  return positions.ok ? ok(positions.value.map((from) => ({ from, to: afterBytes(from) }))) : positions;
}

/** Records each fragment's log position. One that does not reply gets none, so the later check reports a change. */
function takeMarks(probe: Probe, context: Context): Effects {
  const { services, pending, table, ranges } = probe;
  const marks: Mark[] = [];
  let open = ranges.size;
  return [...ranges.keys()].flatMap((fragment) => {
    const epoch = services.locations.fragment(table, fragment)?.epoch ?? 0;
    return readLog(probe, { fragment, epoch, ...logEnd }, context, (page) => {
      if (page !== undefined) marks.push({ fragment, epoch, lsn: page.lastLsn, seq: page.lastSeq });
      return --open === 0 ? services.tracker.reply(pending, { marks }) : none;
    });
  });
}

function findChanges(probe: Probe, since: readonly Mark[], context: Context): Effects {
  const { services, pending, table, ranges } = probe;
  const answer = (changed: boolean): Effects => services.tracker.reply(pending, { changed });
  if (since.length !== ranges.size || since.some(({ fragment }) => !ranges.has(fragment))) return answer(true);
  let open = since.length;

  function readUpTo(endLsn: number, mark: Mark, now: Context): Effects {
    if (mark.lsn >= endLsn) return --open === 0 ? answer(false) : none;
    return readLog(probe, mark, now, (page, later) => {
      if (page === undefined || page.lastLsn <= mark.lsn) return answer(true);
      const watched = ranges.get(mark.fragment) ?? [];
      const hit = page.changes.find(
        ({ position, document }) =>
          document !== undefined &&
          watched.some((range) => contains(range, position)) &&
          probe.isInWindow(position, document),
      );
      if (hit === undefined) return readUpTo(endLsn, { ...mark, lsn: page.lastLsn, seq: page.lastSeq }, later);
      return services.tracker.reply(pending, { changed: true, key: namedRow(table.def, hit.position).detail.rowKey });
    });
  }
  return since.flatMap((mark) =>
    readLog(probe, { ...mark, ...logEnd }, context, (end, later) =>
      end === undefined || end.lastLsn < mark.lsn ? answer(true) : readUpTo(end.lastLsn, mark, later),
    ),
  );
}

/**
 * Reads deletions and matching writes after a recorded log position. `then` gets undefined if that primary cannot
 * provide them.
 */
function readLog(
  { services, pending, table, filter }: Probe,
  mark: Mark,
  context: Context,
  then: (page: LogPage | undefined, context: Context) => Effects,
): Effects {
  const find = () => services.locations.fragment(table, mark.fragment);
  // A retry could reach a restarted replica, which serves its log before it has caught up.
  const abandonReason = ({ attempts, overloads }: Call) =>
    attempts > overloads || find()?.epoch !== mark.epoch ? interrupted : undefined;
  const opFor = () =>
    ({ op: "changes", afterLsn: mark.lsn, afterSeq: mark.seq, waitMs: 0, limit: limits.watchChanges, filter }) as const;
  const done = (outcome: Outcome, later: Context): Effects => {
    if (!("fault" in outcome)) return then(outcome.result.op === "changes" ? outcome.result : undefined, later);
    const isLost = outcome.fault === interrupted || outcome.fault.code === "TRIMMED";
    return isLost ? then(undefined, later) : rejectForFragment(services, pending, outcome);
  };
  // Pages can be large, so only requests for the end of the log share a message.
  const lane = mark.lsn === logEnd.lsn ? "prompt" : "waiting";
  const spec = { access: "read", lane, read: undefined, bytes: 256, find, abandonReason, opFor, done } as const;
  return send(services, pending, table, spec, context);
}
