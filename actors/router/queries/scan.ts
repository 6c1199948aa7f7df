// Reads one page of a key range, prefetching from several fragments.
// - A page is a prefix of the range: a fragment's rows are returned only after all earlier fragments are exhausted.
// - Buffered rows are limited to one page, plus one reply for each prefetched fragment. No fragment is asked for more
//   rows than the page can hold.
// - Only the last page is empty, unless the query is `partial`. Every cursor lies beyond the previous one.

import { afterBytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../../src/base/kernel/effect.js";
import { none } from "../../../src/base/kernel/effect.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { intersect } from "../../../src/data/fragment/range.js";
import { planLookups } from "../../../src/data/indexes/plan.js";
import { encodeScanCursor } from "../../../src/data/query/cursor.js";
import { type ScanRow, scanRowBytes } from "../../../src/data/query/exec.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import type { Outcome } from "../call.js";
import { withLatestTable } from "../latest-table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { rowOf } from "../rows.js";
import { type QueryHandler, type QueryOf, rejectForFragment, type Services, send } from "../services.js";
import { findByValue } from "./by-value.js";
import { scanInOrder } from "./ordered-scan.js";
import {
  addExamined,
  countsRows,
  type ExaminedByFragment,
  maxReplyBytes,
  noRoom,
  pageBytesOf,
  planField,
} from "./page.js";
import { forCursor, isStepOver, restOf, type ScanRequest } from "./steps.js";
import { scanTuning } from "./tuning.js";

/** The subrange that one fragment covered when the scan began. It shrinks as rows are read. */
interface Part {
  from: Position;
  to: Position | undefined;
  readonly rows: ScanRow[];
  bytes: number;
  done: boolean;
  hasAdvanced: boolean;
  isReading: boolean;
}

interface Scan extends ScanRequest {
  readonly parts: readonly Part[];
  readonly pageBytes: number;
  readonly examined: ExaminedByFragment;
  /** The number of fragments to read concurrently through an index, or 0 if no index applies. */
  readonly indexedPrefetch: number;
  /** The fallback after a unique-value lookup, because the value may have moved to another row since. */
  readonly orElse: ((context: Context) => Effects) | undefined;
}

export const startScan: QueryHandler<"scan"> = (services, pending, table, query, context) => {
  if (query.explain !== true) return readPage(services, pending, table, query, context);
  // The plan is described from the table's definition, and the cached one may predate a change to its indexes.
  return withLatestTable(services, pending, table, (latest, later) =>
    readPage(services, pending, latest, query, later),
  );
};

const readPage: QueryHandler<"scan"> = (services, pending, table, query, context) => {
  if (query.read.level !== "strong") return scanAll(services, pending, table, query, context);
  const onFound = ([row, duplicate]: readonly Position[], later: Context): Effects => {
    if (duplicate !== undefined) return scanAll(services, pending, table, query, later);
    const isInside =
      row !== undefined &&
      compareBytes(row, query.from) >= 0 &&
      (query.to === undefined || compareBytes(row, query.to) < 0);
    if (!isInside)
      return services.tracker.reply(pending, { rows: [], cursor: null, ...planField(table.def, query, new Map()) });
    const only = { ...query, from: row, to: afterBytes(row) };
    return scanAll(services, pending, table, only, later, (last) => scanAll(services, pending, table, query, last));
  };
  return (
    findByValue(services, pending, table, query.filter, onFound, context) ??
    scanAll(services, pending, table, query, context)
  );
};

/** Calls `orElse` if no row matches. */
function scanAll(
  services: Services,
  pending: PendingRequest,
  table: Located,
  query: QueryOf<"scan">,
  context: Context,
  orElse?: (context: Context) => Effects,
): Effects {
  const { order } = query;
  if (order !== undefined) return scanInOrder({ services, pending, table, query, order, orElse }, context);
  const fragments = services.locations.fragmentsIn(table, query.from, query.to);
  const parts = fragments.flatMap((fragment) => intersect(fragment, query) ?? []).map(partOf);
  if (query.reverse) parts.reverse();
  const pageBytes = pageBytesOf(services.config);
  const indexedPrefetch =
    planLookups(query.filter, table.def.indexes ?? []) === undefined ? 0 : scanTuning.indexedAhead;
  const examined: ExaminedByFragment = new Map();
  return advance({ services, pending, table, query, parts, pageBytes, examined, indexedPrefetch, orElse }, context);
}

function partOf({ from, to }: PositionRange): Part {
  return { from, to, rows: [], bytes: 0, done: false, hasAdvanced: false, isReading: false };
}

/** Replies when the page is full or the range is exhausted; otherwise reads the next fragments. */
function advance(scan: Scan, context: Context): Effects {
  if (scan.pending.finished) return none;
  let rows = 0;
  let bytes = 0;
  let first = 0;
  for (; first < scan.parts.length; first++) {
    const part = scan.parts[first];
    if (part === undefined) break;
    rows += part.rows.length;
    bytes += part.bytes;
    if (rows >= scan.query.limit || bytes >= scan.pageBytes) return page(scan, context);
    if (!part.done) break;
  }
  const next = scan.parts[first];
  if (next === undefined || endsEarly(scan, next, context)) return page(scan, context);
  const left = { rows: scan.query.limit - rows, bytes: scan.pageBytes - bytes };
  const effects: Effect[] = [];
  const ahead = prefetchCount(scan, first, rows);
  // A large fragment takes many pages, each of which would discard what it has read of the following ones.
  const isAlone = scan.query.partial && scan.query.isContinued && first === 0;
  const count = isAlone ? 1 : Math.max(ahead, scan.indexedPrefetch);
  for (const [index, part] of scan.parts.slice(first, first + count).entries()) {
    if (part.done || part.isReading) continue;
    if (index >= ahead) {
      if (part.rows.length === 0)
        effects.push(
          ...read(scan, part, { rows: Math.min(scanTuning.indexedRows, left.rows), bytes: maxReplyBytes }, context),
        );
      continue;
    }
    const budget =
      part === next
        ? left
        : { rows: left.rows - part.rows.length, bytes: Math.min(left.bytes, maxReplyBytes) - part.bytes };
    if (budget.rows > 0 && budget.bytes > 0) effects.push(...read(scan, part, budget, context));
  }
  return effects;
}

function endsEarly(scan: Scan, next: Part, context: Context): boolean {
  return isStepOver(scan, context) && (next.hasAdvanced || next !== scan.parts[0]);
}

/** The remaining capacity of the page. */
interface PageBudget {
  readonly rows: number;
  readonly bytes: number;
}

/**
 * How many fragments to prefetch, estimated from the row counts of those already read. Rows beyond the page are wasted
 * work. The selectivity of a filter is unknown, so filtered scans use the maximum.
 */
function prefetchCount({ query, parts }: Scan, first: number, rows: number): number {
  if (query.filter !== undefined) return scanTuning.fragmentsAhead;
  if (first === 0) return 1;
  const read = parts.slice(0, first).reduce((sum, part) => sum + part.rows.length, 0);
  return Math.min(
    scanTuning.fragmentsAhead,
    Math.max(1, Math.ceil(((query.limit - rows) * first) / Math.max(1, read))),
  );
}

function read(scan: Scan, part: Part, left: PageBudget, context: Context): Effects {
  const { services, pending, table, query } = scan;
  part.isReading = true;
  const isPart = pending.countScan();
  return send(
    services,
    pending,
    table,
    {
      access: "read",
      lane: "slow",
      read: query.read,
      bytes: 512,
      find: () => nextFragment(scan, part),
      opFor: (fragment) => ({
        op: "scan",
        ...(intersect(part, fragment) ?? { from: part.from, to: part.to }),
        reverse: query.reverse,
        limit: left.rows,
        maxBytes: Math.min(left.bytes, maxReplyBytes),
        filter: query.filter,
        fields: query.fields,
        read: query.read,
        ...((query.explain || countsRows(scan)) && { explain: true }),
        ...(isPart && { isPart }),
      }),
      done: (outcome, at) => onRead(scan, part, outcome, at),
    },
    context,
  );
}

/** The fragment that contains the next position to read. */
function nextFragment(scan: Scan, part: Part): FragmentView | undefined {
  const { locations } = scan.services;
  if (!scan.query.reverse) return locations.fragmentAt(scan.table, part.from);
  return locations.fragmentsIn(scan.table, part.from, part.to).at(-1);
}

function onRead(scan: Scan, part: Part, outcome: Outcome, context: Context): Effects {
  part.isReading = false;
  if ("fault" in outcome) return rejectForFragment(scan.services, scan.pending, outcome);
  const { result, fragment } = outcome;
  if (result.op !== "scan") return none;
  let bytes = 0;
  for (const row of result.rows) {
    part.rows.push(row);
    bytes += scanRowBytes(row);
  }
  part.bytes += bytes;
  addExamined(scan.examined, fragment.id, result.examined);
  const rest = restOf(part, fragment, result.next, scan.query.reverse);
  Object.assign(part, rest, { hasAdvanced: true, done: rest === undefined });
  if (scan.services.tracker.reserveBytes(scan.pending, bytes)) return advance(scan, context);
  // The router is out of buffer space, so return a short page if its first rows have arrived.
  const first = scan.parts.find(({ rows, done }) => rows.length > 0 || !done);
  return first === undefined || first.rows.length > 0
    ? page(scan, context)
    : scan.services.tracker.reject(scan.pending, noRoom);
}

function page(scan: Scan, context: Context): Effects {
  const { services, pending, table, query, orElse } = scan;
  if (orElse !== undefined && scan.parts.every(({ rows }) => rows.length === 0)) return orElse(context);
  const taken: ScanRow[] = [];
  let bytes = 0;
  let isComplete = true;
  let unread: Part | undefined;
  outer: for (const part of scan.parts) {
    for (const row of part.rows) {
      if (taken.length >= query.limit || (bytes >= scan.pageBytes && taken.length > 0)) {
        isComplete = false;
        break outer;
      }
      taken.push(row);
      bytes += scanRowBytes(row);
    }
    if (!part.done) {
      isComplete = false;
      unread = part;
      break;
    }
  }
  const next = isComplete ? undefined : resumeAt(scan, taken.at(-1), unread);
  const cursor = next === undefined ? null : encodeScanCursor(query.fingerprint, next, services.hash);
  const rows = taken.map((row) => rowOf(table.def, row.position, row, undefined));
  const rowsExamined = [...scan.examined.values()].reduce((sum, examined) => sum + examined.rows, 0);
  const progress = cursor !== null && countsRows(scan) && { rowsExamined };
  return services.tracker.reply(pending, { rows, cursor, ...progress, ...planField(table.def, query, scan.examined) });
}

/** `unread` is the rest of the range, if the page holds all rows before it. A `partial` scan continues there. */
function resumeAt(scan: Scan, last: ScanRow | undefined, unread: Part | undefined): Position | undefined {
  const { query } = scan;
  if (query.partial && unread !== undefined) return forCursor(scan, unread)[query.reverse ? "to" : "from"];
  return last && (query.reverse ? last.position : afterBytes(last.position));
}
