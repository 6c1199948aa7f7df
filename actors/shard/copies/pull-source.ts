// Serves the destination of a copy-on-write move with the recent request ids, log position and missing rows.
// - The source must be complete. To serve rows it must also have reached the requester's base LSN, or they could be
//   stale.
// - A range reply states the range that it covers. Rows that it omits within that range do not exist.

import type { PeerAnswer, PeerRequest, PulledRows, PullRange, WindowSlice } from "../../../src/api/protocol/peer.js";
import { afterBytes, type Bytes, joinBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Effects, ReplyTo } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { costBytes, entriesWithin } from "../../../src/data/fragment/copy-rate.js";
import { documentStart, positionOfRowKey, rowKey, rowRange } from "../../../src/data/fragment/layout.js";
import { isLockEntry, lockRangeOfRow, parseLockPosition } from "../../../src/data/fragment/lock-entry.js";
import { maxPageBytes, maxPayloadBytes } from "../../../src/data/fragment/message-sizes.js";
import { contains, intersect } from "../../../src/data/fragment/range.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { type ReadPlan, type StoreEntry, spanOf } from "../../../src/data/fragment/store.js";
import { readWindow, windowKeysAfter } from "../../../src/data/fragment/window-transfer.js";
import { maxSteps } from "../../../src/data/query/budget.js";
import type { Position, PositionRange } from "../../../src/data/table/table.js";
import { replicaIncomplete, wrongFragment } from "../core/answer.js";
import { rowIndexingSteps } from "../indexes/index.js";
import { lockEntries } from "../locks/index.js";
import { shapeOf } from "../reshape/index.js";
import type { WithCopies } from "./state.js";
import { chargeRows } from "./strain.js";

const minReplyBytes = 256;

type Entry = readonly [Bytes, Bytes];

function reply(to: ReplyTo, body: PeerAnswer): Effects {
  return [{ kind: "reply", to, body }];
}

export function* sourcePlan(state: WithCopies, request: Extract<PeerRequest, { kind: "window" | "pull" }>): ReadPlan {
  const { fragment, prefix } = state.replica;
  const maxBytes = boundedBytes(request.maxBytes);
  const maxEntries = entriesWithin(maxBytes);
  if (request.kind === "window") return yield [spanOf(windowKeysAfter(fragment, request.after), maxEntries, maxBytes)];
  const { positions, range } = request;
  yield positions.map((position) => rowKey(prefix, position));
  if (lockEntries(state).size > 0)
    yield positions.map((position) => spanOf(rowRange(prefix, lockRangeOfRow(position)), lockEntries(state).size));
  if (range !== null) yield [spanOf(rowRange(prefix, rangeOf(range)), maxEntries + 1, maxBytes, range.reverse)];
}

export function onWindowRequest(
  state: WithCopies,
  request: Extract<PeerRequest, { kind: "window" }>,
  from: ReplyTo,
): Effects {
  const { replica, wiring } = state;
  if (!isCompleteReplica(replica)) return reply(from, { fault: replicaIncomplete(state) });
  const entries: Entry[] = [];
  const budget = replyBudget(request.maxBytes);
  const next = readWindow(wiring.store, replica.fragment, request.after, {
    fits: (bytes) => request.pieces !== true || budget.fits(bytes),
    add(key, value) {
      entries.push([Uint8Array.from(key), new Uint8Array(value)]);
      return budget.fills(key.length + value.length);
    },
  });
  const { fragment, lsn, seq, epoch, hash, stampMs, rows, bytes } = replica;
  const digest = digestOf(wiring.hash, entries);
  const window: WindowSlice = {
    ...{ fragment, entries, done: next === undefined, lsn, seq, epoch, hash, stampMs },
    ...{ rows: Math.max(0, rows), bytes: Math.max(0, bytes), shape: shapeOf(replica), digest },
  };
  return reply(from, { window });
}

export function onPullRequest(
  state: WithCopies,
  request: Extract<PeerRequest, { kind: "pull" }>,
  from: ReplyTo,
): Effects {
  const { replica } = state;
  if (!isCompleteReplica(replica)) return reply(from, { fault: replicaIncomplete(state) });
  if (replica.lsn < request.baseLsn) return reply(from, { fault: isBehind(state, request.baseLsn) });
  const asked = request.range;
  const range = asked === null ? undefined : intersect(replica.range, rangeOf(asked));
  const outside = request.positions.some((position) => !contains(replica.range, position));
  if (outside || (asked !== null && range === undefined)) return reply(from, { fault: wrongFragment(state) });
  const found = findRows(state, request.positions, replyBudget(request.maxBytes));
  const read =
    asked === null || range === undefined ? undefined : readRange(state, range, asked.reverse, request.maxBytes);
  const rows = read?.rows ?? [];
  const bytes = rows.reduce((sum, [position, value]) => sum + position.length + value.length, 0);
  const pulled: PulledRows = {
    fragment: replica.fragment,
    lsn: replica.lsn,
    hash: replica.hash,
    found,
    rows,
    covered: read === undefined ? null : { from: read.covered.from, to: read.covered.to ?? null },
    lateMs: chargeRows(state, costBytes(bytes, rows.length)),
    digest: pullDigest(state.wiring.hash, found, rows),
  };
  return reply(from, { pulled });
}

/** Each row is sent together with its lock entries. */
function findRows(
  state: WithCopies,
  positions: readonly Bytes[],
  budget: ReplyBudget,
): (readonly [Bytes, Bytes | null])[] {
  const { replica, wiring } = state;
  const found: (readonly [Bytes, Bytes | null])[] = [];
  for (const position of positions) {
    const row: typeof found = [];
    if (lockEntries(state).size > 0) {
      const { from, to } = rowRange(replica.prefix, lockRangeOfRow(position));
      for (const { key, value } of wiring.store.range(from, to, false))
        row.push([positionOfRowKey(key).slice(), value.slice()]);
    }
    const value = wiring.store.get(rowKey(replica.prefix, position))?.slice() ?? null;
    row.push([position, value]);
    if (found.length > 0 && !budget.fits(bytesOf(row))) break;
    found.push(...row);
    if (budget.fills(bytesOf(row), stepsOf(state, row))) break;
  }
  return found;
}

function readRange(
  state: WithCopies,
  range: PositionRange,
  reverse: boolean,
  maxBytes: number,
): { readonly rows: Entry[]; readonly covered: PositionRange } {
  const { replica, wiring } = state;
  const { from, to } = rowRange(replica.prefix, range);
  const budget = replyBudget(maxBytes);
  const rows: Entry[] = [];
  let isFull = false;
  for (const row of rowsWithLocks(wiring.store.range(from, to, reverse))) {
    isFull = rows.length > 0 && !budget.fits(bytesOf(row));
    if (!isFull) rows.push(...row);
    isFull ||= budget.fills(bytesOf(row), stepsOf(state, row));
    if (isFull) break;
  }
  const last = isFull ? rows.at(-1)?.[0] : undefined;
  if (last === undefined) return { rows, covered: range };
  return { rows, covered: reverse ? { from: last, to: range.to } : { from: range.from, to: afterBytes(last) } };
}

/** Groups the lock entries of each row, which may be absent, with that row. */
function* rowsWithLocks(stored: Iterable<StoreEntry>): Iterable<readonly Entry[]> {
  let group: Entry[] = [];
  let groupRow: Position | undefined;
  for (const { key, value } of stored) {
    const position = positionOfRowKey(key).slice();
    const row = isLockEntry(value, documentStart) ? parseLockPosition(position).row : position;
    if (groupRow !== undefined && !sameBytes(row, groupRow)) {
      yield group;
      group = [];
    }
    groupRow = row;
    group.push([position, value.slice()]);
  }
  if (group.length > 0) yield group;
}

function bytesOf(entries: PulledRows["found"]): number {
  return entries.reduce((sum, [position, value]) => sum + position.length + (value?.length ?? 0), 0);
}

function stepsOf(state: WithCopies, entries: PulledRows["found"]): number {
  return entries.reduce((sum, [, value]) => sum + rowIndexingSteps(state, value ?? undefined), 0);
}

interface ReplyBudget {
  /** Whether the message has room for this many more bytes. */
  fits(bytes: number): boolean;
  /** Counts an entry, and reports whether the reply has reached the requested size or enough work of indexing. */
  fills(bytes: number, steps?: number): boolean;
}

function boundedBytes(requested: number): number {
  return Math.min(Math.max(minReplyBytes, requested), maxPageBytes());
}

function replyBudget(maxBytes: number): ReplyBudget {
  const limitBytes = boundedBytes(maxBytes);
  const maxEntries = entriesWithin(limitBytes);
  let taken = 0;
  let count = 0;
  let work = 0;
  return {
    fits: (bytes) => taken + bytes <= maxPayloadBytes(),
    fills(bytes, steps = 0) {
      work += steps;
      taken += bytes;
      count++;
      return taken >= limitBytes || count >= maxEntries || work >= maxSteps.chunk;
    },
  };
}

function isBehind({ config, replica }: WithCopies, baseLsn: number) {
  const note = `the replica of fragment ${config.fragment} on ${config.node} is at LSN ${replica.lsn}, behind the requested LSN ${baseLsn}`;
  return fault("UNAVAILABLE", note);
}

export function rangeOf({ from, to }: Pick<PullRange, "from" | "to">): PositionRange {
  return { from, to: to ?? undefined };
}

export function digestOf(hash: Hash, entries: readonly Entry[]): Bytes {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, hash.h64(joinBytes(...entries.flat())));
  return bytes;
}

const absent = Uint8Array.of(0);
const present = Uint8Array.of(1);

export function pullDigest(hash: Hash, found: PulledRows["found"], rows: PulledRows["rows"]): Bytes {
  const singles = found.flatMap(([position, value]) =>
    value === null ? [position, absent] : [position, present, value],
  );
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, hash.h64(joinBytes(...singles, ...rows.flat())));
  return bytes;
}
