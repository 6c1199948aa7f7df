// Reads one page in the order of a field, from all fragments of the range in parallel.
// - A fragment returns its rows up to a frontier. The page is a prefix of the merged rows up to the earliest frontier.
// - The first round reads about a page of index entries per fragment. Fragments that hold the page back are then read
//   again with a larger budget, and rows without a value are searched only when all others have run out.
// - A new reply replaces the previous one, so a row that changes between two rounds is neither lost nor repeated.
// - If a fragment is slow, a `partial` scan starts again in steps (`ordered-steps.ts`).

import { limits } from "../../../src/base/config/limits.js";
import { compareBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { intersect } from "../../../src/data/fragment/range.js";
import { planOrder } from "../../../src/data/indexes/order-plan.js";
import { encodeOrderCursor } from "../../../src/data/query/cursor.js";
import { type OrderedRow, type ScanOp, scanRowBytes } from "../../../src/data/query/exec.js";
import { comparePlaces, endOfValues, hasValue, startOfRows } from "../../../src/data/query/order.js";
import type { Order, Place } from "../../../src/data/query/query.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import type { Outcome } from "../call.js";
import { rowOf } from "../rows.js";
import { rejectForFragment, send } from "../services.js";
import { searchInSteps } from "./ordered-steps.js";
import { addExamined, type ExaminedByFragment, maxReplyBytes, noRoom, pageBytesOf, planField } from "./page.js";
import type { ScanRequest } from "./steps.js";
import { orderTuning } from "./tuning.js";

type Budget = Pick<ScanOp, "maxBytes" | "maxEntries" | "isProbe" | "isResumable">;

/** The latest reply for a subrange that lies within one fragment. */
interface Part {
  range: PositionRange;
  rows: readonly OrderedRow[];
  bytes: number;
  /** Undefined if `rows` are all that match. */
  frontier: Place | undefined;
  budget: Budget;
}

export interface OrderedRequest extends ScanRequest {
  readonly order: Order;
  /** Called instead of replying with an empty page. */
  readonly orElse: ((context: Context) => Effects) | undefined;
}

interface Scan extends OrderedRequest {
  readonly parts: Part[];
  readonly examined: ExaminedByFragment;
  readonly requestBytes: number;
  reading: number;
}

export function scanInOrder(request: OrderedRequest, context: Context): Effects {
  const { services, table, query, order } = request;
  if (query.resumed !== undefined && mayTakeSteps(request)) return searchInSteps(request, order, context);
  const fragments = services.locations.fragmentsIn(table, query.from, query.to);
  const ranges = fragments.flatMap((fragment) => intersect(fragment, query) ?? []);
  const budget = firstBudget(request, ranges.length);
  const parts = ranges.map((range) => unreadPart(range, budget, query.reverse));
  const requestBytes = 512 + pack([query.filter ?? null, query.fields ?? null, order.after ?? null]).length;
  const scan: Scan = { ...request, parts, examined: new Map(), requestBytes, reading: 0 };
  return parts.length === 0 ? advance(scan, context) : readAll(scan, [...parts], context);
}

function mayTakeSteps({ query, orElse }: OrderedRequest): boolean {
  return query.partial === true && !query.explain && orElse === undefined;
}

function unreadPart(range: PositionRange, budget: Budget, descending: boolean): Part {
  return { range, rows: [], bytes: 0, frontier: startOfRows(descending), budget };
}

function firstBudget({ services, table, query, order }: OrderedRequest, parts: number): Budget {
  if (parts <= 1) return { maxBytes: maxReplyBytes };
  const share = Math.ceil((orderTuning.firstRoundPages * pageBytesOf(services.config)) / parts);
  const maxBytes = Math.min(maxReplyBytes, Math.max(orderTuning.minShareBytes, share));
  const isPastValues = order.after !== undefined && !hasValue(order.after);
  if (isPastValues || planOrder(order, query.filter, table.def.indexes ?? []) === undefined) return { maxBytes };
  const maxEntries = (query.limit + 1) * (query.filter === undefined ? 1 : orderTuning.filteredFactor);
  if (maxEntries > limits.sliceRows) return { maxBytes, maxEntries };
  return { maxBytes: Math.min(maxBytes, orderTuning.probeBytes), maxEntries, isProbe: true };
}

function readAll(scan: Scan, parts: readonly Part[], context: Context): Effects {
  scan.reading += parts.length;
  return parts.flatMap((part) => read(scan, part, context));
}

function read(scan: Scan, part: Part, context: Context): Effects {
  const { services, pending, table, query, order } = scan;
  const { reverse, limit, filter, fields, explain } = query;
  const budget: Budget =
    mayTakeSteps(scan) && !part.budget.isProbe ? { ...part.budget, isResumable: true } : part.budget;
  const isPart = pending.countScan();
  const opFor = (fragment: FragmentView): ScanOp => {
    const { from, to } = intersect(part.range, fragment) ?? part.range;
    return {
      op: "scan",
      from,
      to,
      reverse,
      limit,
      filter,
      fields,
      read: query.read,
      order,
      explain,
      isPart,
      ...budget,
    };
  };
  return send(
    services,
    pending,
    table,
    {
      access: "read",
      lane: part.budget.isProbe ? "probe" : "slow",
      read: query.read,
      bytes: scan.requestBytes,
      find: () => services.locations.fragmentAt(table, part.range.from),
      opFor,
      done: (outcome, at) => onRead(scan, part, outcome, at),
    },
    context,
  );
}

function onRead(scan: Scan, part: Part, outcome: Outcome, context: Context): Effects {
  const { services, pending } = scan;
  if ("fault" in outcome) return rejectForFragment(services, pending, outcome);
  const { result, fragment } = outcome;
  if (result.op !== "scan") return none;
  if (result.next !== undefined) {
    pending.cancelCalls(services.dispatcher);
    return searchInSteps(scan, scan.order, context);
  }
  const bytes = result.rows.reduce((sum, row) => sum + scanRowBytes(row), 0);
  if (!services.tracker.reserveBytes(pending, Math.max(0, bytes - part.bytes)))
    return services.tracker.reject(pending, noRoom);
  part.rows = result.rows.map(({ position, version, document, sortKey = emptyBytes }) => {
    return { position, version, document, sortKey };
  });
  part.bytes = bytes;
  part.frontier = result.frontier;
  addExamined(scan.examined, fragment.id, result.examined);
  scan.reading--;
  const rest = splitOff(scan, part, fragment);
  if (rest !== undefined) return readAll(scan, [rest], context);
  return scan.reading === 0 ? advance(scan, context) : none;
}

/** If the fragment was split during the query, moves the unread remainder of `part` into a new part. */
function splitOff({ parts, query }: Scan, part: Part, { to: end }: FragmentView): Part | undefined {
  const { from, to } = part.range;
  if (end === undefined || (to !== undefined && compareBytes(end, to) >= 0)) return undefined;
  const rest = unreadPart({ from: end, to }, part.budget, query.reverse);
  part.range = { from, to: end };
  parts.push(rest);
  return rest;
}

/** Replies, or starts another round. */
function advance(scan: Scan, context: Context): Effects {
  const { parts, query } = scan;
  const compare = (a: Place, b: Place): number => comparePlaces(a, b, query.reverse);
  const merged = parts.flatMap(({ rows }) => rows).sort(compare);
  const wanted = firstPage(scan, merged);
  // A part that has filled a whole reply cannot return more, so the page ends there at the latest.
  const limitsReached = parts.flatMap(({ frontier, bytes }) => (frontier && bytes >= maxReplyBytes ? [frontier] : []));
  const [end] = [...(wanted.isFull ? wanted.rows.slice(-1) : []), ...limitsReached].sort(compare);
  const behind = parts.filter(({ frontier }) => frontier && (end === undefined || compare(frontier, end) < 0));
  if (behind.length === 0) {
    const rows = wanted.rows.filter((row) => end === undefined || compare(row, end) <= 0);
    const isLast = rows.length === merged.length && parts.every(({ frontier }) => frontier === undefined);
    return reply(scan, rows, isLast, context);
  }
  const withValues = behind.filter(({ frontier }) => frontier && compare(frontier, endOfValues(query.reverse)) < 0);
  const again = withValues.length > 0 ? withValues : behind;
  for (const part of again) {
    const { maxEntries } = part.budget;
    const isLimited = withValues.length > 0 && maxEntries !== undefined && maxEntries < 2 ** 32;
    part.budget = { maxBytes: maxReplyBytes, ...(isLimited && { maxEntries: maxEntries * orderTuning.budgetGrowth }) };
  }
  return readAll(scan, again, context);
}

function firstPage({ services, query }: Scan, merged: readonly OrderedRow[]): { rows: OrderedRow[]; isFull: boolean } {
  const rows: OrderedRow[] = [];
  let bytesLeft = pageBytesOf(services.config);
  for (const row of merged) {
    rows.push(row);
    bytesLeft -= scanRowBytes(row);
    if (rows.length >= query.limit || bytesLeft <= 0) return { rows, isFull: true };
  }
  return { rows, isFull: false };
}

function reply(scan: Scan, rows: readonly OrderedRow[], isLast: boolean, context: Context): Effects {
  const { services, pending, table, query, orElse, examined } = scan;
  const last = rows.at(-1);
  if (last === undefined && orElse !== undefined) return orElse(context);
  return services.tracker.reply(pending, {
    rows: rows.map((row) => rowOf(table.def, row.position, row, undefined)),
    cursor: isLast || last === undefined ? null : encodeOrderCursor(query.fingerprint, last, services.hash),
    ...planField(table.def, query, examined),
  });
}
