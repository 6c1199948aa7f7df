// Prepares a replica's store for a copy, and gives the replica the range of its source.
// If splits or merges have changed the range, the rows of the local replicas involved are parked first, and those of the
// new range are then taken back. A sibling that starts later finds the others.

import type { Shape } from "../../../src/api/protocol/peer.js";
import { copyBytes } from "../../../src/base/kernel/bytes.js";
import type { Effects, StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { partitionOfFragment } from "../../../src/base/names/subjects.js";
import type { Baseline } from "../../../src/data/fragment/baseline.js";
import { completeCoverage } from "../../../src/data/fragment/index-coverage.js";
import { isLockIndexKey, isRowKey, metadataKey, tablePrefix } from "../../../src/data/fragment/layout.js";
import { isParked, parkedBaselines, withoutParked } from "../../../src/data/fragment/parked.js";
import { sameRange } from "../../../src/data/fragment/range.js";
import { zeroHash } from "../../../src/data/fragment/record.js";
import { baselinesOf, type Replica } from "../../../src/data/fragment/replica.js";
import { clearsOf, overlapping, rowClears } from "../../../src/data/fragment/reshape.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import type { ShardReport } from "../core/messages.js";
import { indexesOf } from "../core/shard.js";
import { emptyIndexes, leaveOrphans } from "../indexes/index.js";
import { loadLocks } from "../locks/index.js";
import { emptyWindow } from "../log/index.js";
import type { CopyRun, WithCopies } from "./state.js";

/** Resets the replica and sets `copying`. Returns the key ranges to clear in the same commit. */
export function empty(state: WithCopies): readonly StoreClear[] {
  resetReplica(state);
  const clears = clearsOf(state.wiring.store, state.replica, state.replica.range);
  return [...clears, ...emptyIndexes(state, clears)];
}

/** The indexes count as complete, because a copy derives the entries of its rows. */
function resetReplica(state: WithCopies): void {
  const { replica } = state;
  Object.assign(replica, { lsn: 0, seq: 0, epoch: 0, hash: zeroHash, copying: true, wholeLsn: 0, stampMs: 0 });
  Object.assign(replica, {
    rows: 0,
    bytes: 0,
    missing: [],
    baseLsn: 0,
    place: undefined,
    wholeHash: undefined,
    baselines: [],
  });
  Object.assign(replica, { changedLsn: 0, sealed: false, cut: undefined, joined: undefined, isLoading: false });
  replica.indexes = completeCoverage(indexesOf(state)?.defs ?? []);
  state.window = emptyWindow(state);
  state.deferred.push(...state.events.transition("emptied"));
}

export interface Adopted {
  readonly writes: readonly StoreWrite[];
  readonly clears: readonly StoreClear[];
  readonly notifications: Effects;
}

/** Like `empty`, but keeps the rows if the copy will compare them. */
export function emptyFor(state: WithCopies, copy: CopyRun): readonly StoreClear[] {
  return copy.delta === undefined ? empty(state) : emptyExceptRows(state);
}

export function emptyExceptRows(state: WithCopies): readonly StoreClear[] {
  const { replica, wiring } = state;
  const baselines = baselinesOf(replica);
  resetReplica(state);
  replica.baselines = baselines;
  return exceptRows(clearsOf(wiring.store, replica, replica.range));
}

/** Rows that a catch-up will not read also keep their lock keys. */
export function exceptRows(clears: readonly StoreClear[]): StoreClear[] {
  return clears.filter(({ from }) => !isRowKey(from) && !isLockIndexKey(from));
}

/**
 * Empties the replica, adopts the source's range and removes merged fragments within it. Returns undefined if a live
 * local fragment overlaps the range, which means that the source or this node's view is stale.
 */
export function adopt(state: WithCopies, copy: CopyRun, shape: Shape): Adopted | undefined {
  const { replica, wiring, config } = state;
  const range = { from: copyBytes(shape.from), to: shape.to && copyBytes(shape.to) };
  const others = overlapping(wiring.store, replica.fragment, replica.prefix, range);
  if (others.some(({ fragment }) => !wiring.merges.isRetired(fragment))) return undefined;
  const isSame = sameRange(range, replica.range) && others.length === 0;
  const adopted = isSame ? { writes: [], clears: emptyFor(state, copy) } : changeRange(state, copy, range, others);
  if (copy.isSuspect) replica.baselines = [];
  if (copy.delta !== undefined) loadLocks(state, range);
  const gone = others.map(({ fragment }) => fragment);
  for (const fragment of gone) wiring.merges.absorb(fragment);
  const message: ShardReport = { kind: "reshaped", fragment: config.fragment, gone };
  return { ...adopted, notifications: isSame ? [] : [{ kind: "tell", to: config.parent, message }] };
}

function changeRange(
  state: WithCopies,
  copy: CopyRun,
  range: PositionRange,
  others: readonly Replica[],
): Omit<Adopted, "notifications"> {
  const { replica, wiring, config } = state;
  const hasTablePrefix = replica.prefix === tablePrefix(partitionOfFragment(config.fragment), config.table.id);
  if (copy.isSuspect || !hasTablePrefix) copy.delta = undefined;
  const keepsRows = copy.delta !== undefined;
  const { list, baselines } = exchangeParked(state, [replica, ...others], range, keepsRows);
  // Removed fragments may extend beyond the range. Those rows go too, unless another replica owns them.
  const clears = [
    ...emptyFor(state, copy),
    ...rowClears(replica.prefix, range),
    ...others.flatMap((other) => clearsOf(wiring.store, other, other.range)),
  ];
  Object.assign(replica, { range, baselines });
  if (!keepsRows) leaveOrphans(state, clears);
  const removals = others.map(({ fragment }) => ({ key: metadataKey(fragment), value: undefined }));
  return { writes: [...removals, ...list], clears: keepsRows ? exceptRows(clears) : clears };
}

function exchangeParked(
  { wiring, config, replica: { prefix }, stepAtMs }: WithCopies,
  given: readonly Replica[],
  taken: PositionRange,
  keepsRows: boolean,
): { readonly list: readonly StoreWrite[]; readonly baselines: readonly Baseline[] } {
  let parked = wiring.parking.ranges;
  if (!keepsRows && !isParked(parked, prefix)) return { list: [], baselines: [] };
  const [partition, table] = [partitionOfFragment(config.fragment), config.table.id];
  const parkedAtMs = wiring.clock.wallMs(stepAtMs);
  for (const one of given) {
    const own = { partition, table, range: one.range, parkedAtMs, bytes: one.bytes, baselines: baselinesOf(one) };
    parked = [...withoutParked(parked, prefix, one.range), ...(keepsRows ? [own] : [])];
  }
  const list = [wiring.parking.replace(withoutParked(parked, prefix, taken))];
  return { list, baselines: keepsRows ? parkedBaselines(parked, prefix, taken) : [] };
}
