// Prepares, appends and applies the records of splits and merges. In a merge, a `seal` record ends the right fragment's
// log, and an `absorb` record then extends the left fragment's range.
// - A split record contains the child's row count, which is computed in batches and adjusted for concurrent writes.
// - No strong read is served while a seal is in flight, because the left neighbour may already have taken over (I7).
// - An absorb record is applied only once the local right neighbour is sealed. If that cannot happen, the replica is
//   copied again.
// - Requests for rows outside the new range are rejected, and the router retries them.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { Shape } from "../../../src/api/protocol/peer.js";
import { limits } from "../../../src/base/config/limits.js";
import { afterBytes, type Bytes, compareBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects, StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { type FragmentId, partitionOfFragment } from "../../../src/base/names/subjects.js";
import { requesters } from "../../../src/control/ledger/reshape.js";
import {
  documentStart,
  lockIndexRange,
  positionOfRowKey,
  rowKey,
  rowRange,
  tablePrefix,
  windowRange,
} from "../../../src/data/fragment/layout.js";
import { isLockEntry } from "../../../src/data/fragment/lock-entry.js";
import { contains } from "../../../src/data/fragment/range.js";
import { type FragmentRecord, noChanges } from "../../../src/data/fragment/record.js";
import { isCompleteReplica, type Replica } from "../../../src/data/fragment/replica.js";
import { noRequests } from "../../../src/data/fragment/request-set.js";
import { absorbReplica, mergeLsn, readReplica, rightOf, splitReplica } from "../../../src/data/fragment/reshape.js";
import { isEmptyRange, type ReadPlan, spanOf } from "../../../src/data/fragment/store.js";
import { keepsAll } from "../../../src/data/fragment/window.js";
import { partitionSplitRemedy, splitKeyBefore, splitsPartitions } from "../../../src/data/table/split-key.js";
import type { Position } from "../../../src/data/table/table.js";
import { hashBytes } from "../../../src/data/table/tenant.js";
import { halvingCut, isIndivisible, shareFrom } from "../../../src/prediction/load/keys.js";
import { afterLoad, forRelief, forReplication, startLoad } from "../core/loading.js";
import type { ShardReport } from "../core/messages.js";
import { applyRules, keep, type Owner, type Rules, untilEmptied, whileServingRange } from "../core/owner.js";
import { adjustCount, sliceFrom } from "../core/rows.js";
import { isStoreExhausted, publishStatus } from "../core/shard.js";
import { requiresSingleFragment, type WithIndexes } from "../indexes/index.js";
import { loadLocks } from "../locks/index.js";
import { emptyWindow, submitMark } from "../log/index.js";
import { shardTuning } from "../tuning.js";

const $reshaping = Symbol("reshaping");

export interface WithReshape extends WithIndexes {
  readonly [$reshaping]: Reshaping;
}

interface Reshaping {
  /** The search for a split key, and the count of the rows after it. */
  splitCount: SplitCount | undefined;
  /** The loading of request ids before a split into `other` or a merge with it. */
  windowLoad: { readonly other: FragmentId; isDone: boolean } | undefined;
  /** Why the split into `child` was rejected. */
  refusal: { readonly child: FragmentId; readonly why: string } | undefined;
  /** The share of the load that the last split gave to its child. */
  upperLoad: { readonly child: FragmentId; readonly share: number } | undefined;
  /** The right fragment of a merge, which must stop accepting records before the merge can be applied. */
  awaited: { readonly right: FragmentId; lsn: number; sinceMs: number } | undefined;
}

/** Counts the rows and bytes that a split will give away. Concurrent writes below `cursor` adjust the count. */
interface SplitCount {
  readonly child: FragmentId;
  /** The split key. It is undefined during the search for the median, which is `left` bytes ahead. */
  at: Position | undefined;
  left: number;
  cursor: Position;
  rows: number;
  bytes: number;
  done: boolean;
}

function createReshaping(): Reshaping {
  return { splitCount: undefined, windowLoad: undefined, refusal: undefined, upperLoad: undefined, awaited: undefined };
}

/** `refusal` and `upperLoad` name their split, and are reported only while the ledger shows it. */
const rules: Rules<WithReshape, Reshaping> = {
  splitCount: whileServingRange,
  windowLoad: whileServingRange,
  refusal: keep,
  upperLoad: keep,
  awaited: untilEmptied,
};

export const reshapeOwner = {
  create: () => ({ [$reshaping]: createReshaping() }),
  transition: (state, event) => applyRules(state, event, rules, state[$reshaping], createReshaping()),
  messages: {
    survey: (state, _message, context) =>
      afterLoad(state, splitCountPlan(state), forRelief, context, () => onSplitCount(state)),
  },
} satisfies Owner<WithReshape>;

const { awaitMs } = shardTuning.merges;

/** Appends the next record of a split or merge. Returns undefined if none is ready. */
export function submitReshape(state: WithReshape, epoch: number, context: Context): Effects | undefined {
  const { assignment, replica } = state;
  if (assignment.seal === true && !replica.sealed) return submitMark(state, "seal", epoch, replica.seq, context);
  if (assignment.absorb !== undefined && replica.joined?.right !== assignment.absorb)
    return takeOver(state, assignment.absorb, epoch, context);
  const { split } = assignment;
  if (split === undefined || replica.cut?.child === split.child || state[$reshaping].refusal?.child === split.child)
    return undefined;
  return state[$reshaping].splitCount?.done === true &&
    state[$reshaping].splitCount.child === split.child &&
    isWindowLoaded(state, split.child)
    ? submitSplit(state, state[$reshaping].splitCount, epoch, context)
    : undefined;
}

/** Starts preparing a split that the ledger requests. */
export function prepareSplit(state: WithReshape): Effects {
  const { assignment, replica } = state;
  const { splitCount, refusal } = state[$reshaping];
  const { split } = assignment;
  if (state.mode.kind !== "serving" || split === undefined || replica.cut?.child === split.child) {
    state[$reshaping].splitCount = undefined;
    return [];
  }
  if (splitCount?.child === split.child || refusal?.child === split.child) return [];
  if (requiresSingleFragment(state)) {
    refuseSplit(state, "a table-wide unique index requires all rows to be in one fragment; drop the index first");
    return [];
  }
  const at = split.at ?? (isBySize(state) ? undefined : cutByLoad(state));
  if (at === "indivisible") {
    refuseSplit(
      state,
      `nearly all of the fragment's load is on one key or partition, so a split would not spread it; ${remedyOf(state, "specify a split key to split anyway")}`,
    );
    return [];
  }
  if (at !== undefined && !isInside(replica, at)) {
    refuseSplit(state, "the split key is at the edge of the fragment or outside it; choose a key inside its range");
    return [];
  }
  if (at !== undefined && splitKeyBefore(state.config.table, at).length < at.length) {
    refuseSplit(state, `the split key lies inside a partition; ${partitionSplitRemedy(state.config.table.name)}`);
    return [];
  }
  const start = at ?? replica.range.from;
  state[$reshaping].splitCount = {
    child: split.child,
    at,
    left: replica.bytes / 2,
    cursor: start,
    rows: 0,
    bytes: 0,
    done: false,
  };
  return again(state);
}

function remedyOf({ config: { table } }: WithReshape, usual: string): string {
  return splitsPartitions(table) || table.key.sort === undefined ? usual : partitionSplitRemedy(table.name);
}

function isBySize({ assignment }: WithReshape): boolean {
  return assignment.split?.by === requesters.size;
}

function again(state: WithReshape): Effects {
  return [{ kind: "tell", to: state.config.self, message: { kind: "survey" } }];
}

function splitCountPlan(state: WithReshape): ReadPlan {
  const { splitCount } = state[$reshaping];
  return splitCount?.done === false ? [[sliceFrom(state, splitCount.cursor, limits.sliceRows)]] : [];
}

/** Processes one batch of rows in order to find the median key by bytes and count the rows after it. */
function onSplitCount(state: WithReshape): Effects {
  const { wiring } = state;
  const { splitCount } = state[$reshaping];
  if (splitCount === undefined || splitCount.done || state.mode.kind !== "serving") return [];
  const { from, to, maxEntries, maxBytes } = sliceFrom(state, splitCount.cursor, limits.sliceRows);
  let bytes = 0;
  let scanned = 0;
  for (const { key, value } of wiring.store.range(from, to, false)) {
    const position = positionOfRowKey(key);
    const rowBytes = position.length + value.length;
    const isPastMedian = splitCount.left <= rowBytes / 2;
    // Never split between a row and its lock entries.
    if (splitCount.at === undefined && isPastMedian && !isLockEntry(value, documentStart)) {
      const at = cutBefore(state, position);
      if (at !== undefined) {
        splitCount.at = at;
        // Count from the split key, which in a hash table may precede this row.
        splitCount.cursor = at;
        return again(state);
      }
    }
    if (splitCount.at === undefined) splitCount.left -= rowBytes;
    else {
      splitCount.rows++;
      splitCount.bytes += rowBytes;
    }
    splitCount.cursor = afterBytes(position);
    bytes += value.length;
    if (++scanned >= maxEntries || bytes >= maxBytes) return again(state);
  }
  return counted(state, splitCount);
}

function counted(state: WithReshape, survey: SplitCount): Effects {
  const { config, replica } = state;
  if (survey.at === undefined) {
    const at = config.table.partitioning === "hash" && !isBySize(state) ? middleOfHashes(replica) : undefined;
    if (at === undefined || !isInside(replica, at)) {
      refuseSplit(state, `the fragment has too few keys to be split; ${remedyOf(state, "specify a split key")}`);
      return [];
    }
    Object.assign(survey, { at, cursor: at });
    return again(state);
  }
  survey.done = true;
  // From now on, every change at or after the split key adjusts the count.
  survey.cursor = endOfAll;
  return [{ kind: "tell", to: state.config.self, message: { kind: "pump" } }];
}

/** Sorts after every row position. */
const endOfAll: Bytes = new Uint8Array(limits.keyBytes + 16).fill(0xff);

function middleOfHashes({ range }: Replica): Position {
  const edge = (position: Position | undefined, absent: number): number => {
    if (position === undefined) return absent;
    const padded = new Uint8Array(hashBytes);
    padded.set(position.subarray(0, hashBytes));
    return new DataView(padded.buffer).getUint32(0);
  };
  const at = new Uint8Array(hashBytes);
  const low = edge(range.from, 0);
  const high = edge(range.to, 2 ** 32);
  new DataView(at.buffer).setUint32(0, Math.floor((low + high) / 2));
  return at;
}

function refuseSplit(state: WithReshape, why: string): void {
  const child = state.assignment.split?.child;
  if (child === undefined) return;
  state[$reshaping].splitCount = undefined;
  state[$reshaping].refusal = { child, why };
  publishStatus(state);
}

/** Adjusts a pending split's row count for the record's changes. Call before `record` is applied. */
export function countChanges(state: WithReshape, record: FragmentRecord): void {
  const { splitCount } = state[$reshaping];
  if (splitCount?.at !== undefined)
    adjustCount(state, splitCount, { from: splitCount.at, to: splitCount.cursor }, record.changes);
}

/** Loads the request ids that the split into `other`, or the merge with it, will copy. Writes continue meanwhile. */
function isWindowLoaded(state: WithReshape, other: number): boolean {
  const { [$reshaping]: reshaping, config } = state;
  if (reshaping.windowLoad?.other === other) return reshaping.windowLoad.isDone;
  const load = { other, isDone: false };
  reshaping.windowLoad = load;
  load.isDone = !startLoad(state, reshapePlan(state, other), forReplication, () => {
    load.isDone = true;
    return [{ kind: "tell", to: config.self, message: { kind: "pump" } }];
  });
  return load.isDone;
}

function submitSplit(state: WithReshape, survey: SplitCount, epoch: number, context: Context): Effects {
  const { child, at, rows, bytes } = survey;
  if (at === undefined) return [];
  const body = { ...noChanges, rowsDelta: -rows, bytesDelta: -bytes, mark: { kind: "split" as const, child, at } };
  return submitMark(state, "split", epoch, state.replica.seq, context, body);
}

/**
 * Appends the merge record if the local right neighbour has stopped accepting records, and otherwise waits for that.
 */
function takeOver(state: WithReshape, right: number, epoch: number, context: Context): Effects | undefined {
  const { replica, wiring } = state;
  const other = readReplica(wiring.store, right);
  const ready = other?.sealed === true && isCompleteReplica(other) && other.prefix === replica.prefix;
  if (!ready || replica.range.to === undefined || compareBytes(replica.range.to, other.range.from) !== 0) {
    wiring.merges.awaitSeal(right, state.config.self);
    return undefined;
  }
  if (!isWindowLoaded(state, right)) return undefined;
  const lsn = mergeLsn(replica, other, wiring.store);
  const requests = { ...noRequests, horizon: keepsAll };
  const mark = { kind: "absorb" as const, right, rightLsn: other.lsn, rightHash: other.hash, after: replica.lsn };
  const body = { ...noChanges, requests, rowsDelta: other.rows, bytesDelta: other.bytes, mark, lsn };
  return submitMark(state, "absorb", epoch, replica.seq, context, body);
}

/** Whether `record` can be applied now. */
export function isReady(state: WithReshape, record: FragmentRecord): "yes" | "wait" | "never" {
  const { mark } = record;
  if (state.replica.isLoading || record.kind === "load") return isReadyDuringLoad(state, record);
  if (record.kind === "data") return record.writer !== state.config.writer && isStoreExhausted(state) ? "wait" : "yes";
  if (mark?.kind === "split") return isInside(state.replica, mark.at) ? "yes" : "never";
  if (mark?.kind !== "absorb") return "yes";
  const { store, merges } = state.wiring;
  if (rightOf(state.replica, mark, store) !== undefined) {
    state[$reshaping].awaited = undefined;
    return "yes";
  }
  const right = readReplica(store, mark.right);
  if (right === undefined || right.prefix !== state.replica.prefix) return "never";
  merges.awaitSeal(mark.right, state.config.self);
  const known = state[$reshaping].awaited;
  if (known?.right !== mark.right || known.lsn !== right.lsn)
    state[$reshaping].awaited = { right: mark.right, lsn: right.lsn, sinceMs: state.stepAtMs };
  else if (state.stepAtMs - known.sinceMs > awaitMs && !isSealDelayed(state, known.sinceMs)) return "never";
  return "wait";
}

/** A replica without the files is copied. Any control record that leaves the range alone discards them. */
function isReadyDuringLoad({ replica, wiring }: WithReshape, { kind, mark }: FragmentRecord): "yes" | "wait" | "never" {
  if (!replica.isLoading || kind === "data" || mark !== undefined) return "never";
  return kind === "load" && isEmptyRange(wiring.store, rowRange(replica.prefix, replica.range)) ? "wait" : "yes";
}

/** Whether the neighbour's final record may be delayed by a backlog, in any stream. A primary does not wait for it. */
function isSealDelayed({ assignment, config, wiring, stepAtMs }: WithReshape, sinceMs: number): boolean {
  return assignment.primary !== config.node && wiring.load.isAnyDeliveryDelayed(sinceMs, stepAtMs);
}

interface Reshaped {
  readonly writes: readonly StoreWrite[];
  readonly clears: readonly StoreClear[];
}

/** Changes the range for a split or absorb record. Call before the replica advances to the record. */
export function reshape(state: WithReshape, record: FragmentRecord): Reshaped {
  const { replica, wiring } = state;
  const { mark } = record;
  if (mark?.kind === "split") {
    const writes = splitReplica(replica, { ...record, mark }, wiring.store);
    return { writes, clears: [] };
  }
  if (mark?.kind !== "absorb") return { writes: [], clears: [] };
  const right = rightOf(replica, mark, wiring.store);
  invariant(right !== undefined, "an absorbed fragment is sealed and complete");
  const { to } = replica.range;
  invariant(to !== undefined && compareBytes(to, right.range.from) === 0, "merged ranges are adjacent");
  state.window = emptyWindow(state);
  const { writes, clears } = absorbReplica(replica, right, { ...record, mark }, wiring.store, state.window);
  loadLocks(state, right.range);
  wiring.merges.absorb(mark.right);
  return { writes, clears };
}

/** Notifies the node or the left neighbour of a range change. Call after the record is applied. */
export function afterReshape(state: WithReshape, record: FragmentRecord): Effects {
  const { config, wiring } = state;
  if (record.kind === "seal") return notifyLeft(state);
  const { mark } = record;
  if (mark === undefined) return [];
  if (mark.kind === "split") {
    const upperLoad = shareFrom(sampleOf(state), mark.at);
    if (upperLoad !== undefined) state[$reshaping].upperLoad = { child: mark.child, share: upperLoad };
    wiring.load.splitKeys(config.fragment, mark.child, mark.at);
  }
  const message: ShardReport = {
    kind: "reshaped",
    fragment: config.fragment,
    gone: mark.kind === "absorb" ? [mark.right] : [],
  };
  if (mark.kind === "absorb") wiring.merges.endWait(mark.right);
  return [{ kind: "tell", to: config.parent, message }];
}

/** Wakes the left fragment of a merge if it is waiting for this replica to stop accepting records. */
export function notifyLeft({ wiring, config, replica }: WithReshape): Effects {
  const left = wiring.merges.waiterOf(config.fragment);
  return left === undefined || !replica.sealed ? [] : [{ kind: "tell", to: left, message: { kind: "neighbour" } }];
}

/** The range metadata that is sent with a copy. */
export function shapeOf({ range, changedLsn, sealed, cut, joined }: Replica): Shape {
  return { from: range.from, to: range.to, changedLsn, sealed, cut, joined };
}

function sampleOf({ config, wiring }: WithReshape): readonly Position[] {
  return wiring.load.keys.get(config.fragment)?.sample() ?? [];
}

/** The key that halves the sampled load, or `indivisible` if no key splits off a significant share. */
function cutByLoad(state: WithReshape): Position | "indivisible" | undefined {
  const sample = sampleOf(state);
  const at = halvingCut(sample, (position) => cutBefore(state, position));
  return isIndivisible(sample, at) ? "indivisible" : at;
}

/** The split key just before `position`, or undefined at the fragment's edge. */
function cutBefore({ config, replica }: WithReshape, position: Position): Position | undefined {
  const at = splitKeyBefore(config.table, position);
  return isInside(replica, at) ? at : undefined;
}

function isInside({ range }: Replica, at: Position): boolean {
  return compareBytes(range.from, at) < 0 && contains(range, at);
}

const allEntries = Number.MAX_SAFE_INTEGER;

/** The reads of a split, or of a merge with `right`. */
export function* reshapePlan({ replica, wiring: { store } }: WithReshape, right?: FragmentId): ReadPlan {
  yield [spanOf(windowRange(replica.fragment), allEntries)];
  const other = right === undefined ? undefined : readReplica(store, right);
  if (other === undefined) return;
  const locks = lockIndexRange(other.prefix, other.range);
  yield [spanOf(windowRange(other.fragment), allEntries), spanOf(locks, allEntries)];
  yield Array.from(store.range(locks.from, locks.to, false), ({ key }) => rowKey(other.prefix, positionOfRowKey(key)));
}

/** Progress of a running split or merge, for the leader. */
export function reshapeStatus({
  assignment,
  replica,
  [$reshaping]: { refusal, upperLoad },
  config,
}: WithReshape): Pick<ReplicaStatus, "cut" | "upperLoad" | "joined" | "refused" | "apart"> {
  const { split, absorb } = assignment;
  return {
    ...(split !== undefined && replica.cut?.child === split.child ? { cut: replica.cut } : {}),
    ...(split !== undefined && upperLoad?.child === split.child ? { upperLoad: upperLoad.share } : {}),
    ...(split !== undefined && refusal?.child === split.child ? { refused: refusal } : {}),
    ...(absorb !== undefined && replica.joined?.right === absorb ? { joined: replica.joined } : {}),
    ...(replica.prefix === tablePrefix(partitionOfFragment(config.fragment), config.table.id) ? {} : { apart: true }),
  };
}
