// Parks the rows of the replicas that a node gives up, and discards them when they are no longer useful.
// - A replica that starts on parked rows is stored as incomplete first, so it serves nothing until a copy has brought
//   them up to date (`shard/copies/delta.ts`). If it has no one to copy from, the rows are deleted first.
// - The list of parked ranges changes in the same commit as the metadata and the rows.
// - Discarding never deletes a row in the range of a local replica.

import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, none, type StoreClear } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { Incident } from "../../src/control/ledger/event.js";
import { includes, marksOf } from "../../src/control/ledger/standing.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import { isShortOfSpace } from "../../src/control/storage/space.js";
import {
  indexesRange,
  metadataKey,
  metadataRange,
  otherIndexRanges,
  tablePrefix,
} from "../../src/data/fragment/layout.js";
import {
  defaultParkedHours,
  isParked,
  type ParkedRange,
  parkedBaselines,
  prefixOfParked,
  readParked,
  withoutParked,
} from "../../src/data/fragment/parked.js";
import { overlapsAny, withoutRange } from "../../src/data/fragment/range.js";
import { baselinesOf, emptyReplica, metadataWrite, type Replica } from "../../src/data/fragment/replica.js";
import { replicasWithPrefix, rowClears } from "../../src/data/fragment/reshape.js";
import { isEmptyRange, type Store } from "../../src/data/fragment/store.js";
import { orphanKeys } from "../../src/data/indexes/orphans.js";
import type { PositionRange } from "../../src/data/table/table.js";
import type { ChangeHistory } from "../../src/replication/tracking/change-history.js";
import { trackingTuning } from "../../src/replication/tracking/tuning.js";
import { exceptRows } from "../shard/copies/index.js";
import type { Assignment, ShardReport } from "../shard/core/messages.js";
import { hasCopiedSince } from "./copying.js";
import type { NodeState, Parking } from "./state.js";

type Commit = Extract<Effect, { kind: "commit" }>;

const hourMs = 3_600_000;
/** Ranges at this share of the retention limit expire with older ones, so that one drain leads to one incident. */
const expiresEarly = 0.9;
/** A node that is short of space discards this share of its parked ranges, then measures again. */
const discardedShare = 0.25;
const urgentFreeShare = 0.15;
/** During a resize, most index entries may be parked for a short time. */
const resizeEndsAfterMs = 30_000;

export function createParking(store: Store): Parking {
  return { ranges: readParked(store), wallMs: 0, fragments: new Map(), hasReportedForeign: false };
}

/** Changes the commit that removes a replica, so that it keeps the rows while there is space. */
export function parkRows(state: NodeState, view: ClusterView, replica: Replica | undefined, removal: Commit): Commit {
  if (replica === undefined) return removal;
  const { range, prefix } = replica;
  const parked = parkedRangeOf(state, view, replica);
  if (parked === undefined && !isParked(rangesOf(state), prefix, range)) return removal;
  const list = state.services.parking.replace(withoutParked(rangesOf(state), prefix, range).concat(parked ?? []));
  const { writes, clears = [] } = removal;
  return {
    kind: "commit",
    writes: [...writes, list],
    clears: parked === undefined ? clears : exceptRows(clears),
  };
}

function parkedRangeOf(state: NodeState, view: ClusterView, replica: Replica): ParkedRange | undefined {
  const { partition } = view;
  if (retentionMs(state) === 0 || isShortOfSpace(state.wiring.store)) return undefined;
  const table = [...view.tables.keys()].find((id) => tablePrefix(partition, id) === replica.prefix);
  // An empty fragment is part of the layout too. If it did not return, a full one might be copied in its place.
  const isUseful = replica.rows !== 0 || replica.copying || replica.lsn > 0;
  if (table === undefined || !isUseful) return undefined;
  const parked = { partition, table, range: replica.range, parkedAtMs: state.parking.wallMs, bytes: replica.bytes };
  const { fragment } = replica;
  const awaitsRepair = state.services.reports.isOutvoted(fragment) || state.shards.get(fragment)?.needsCopy === true;
  return {
    ...parked,
    baselines: awaitsRepair || hasFailedComparison(state, view, fragment) ? [] : baselinesOf(replica),
  };
}

/** Whether the last move of the fragment to this node was undone after its digests were requested. */
function hasFailedComparison({ config }: NodeState, view: ClusterView, id: FragmentId): boolean {
  const move = [...view.pastMoves, ...view.moves.values()].findLast(
    ({ fragment, to }) => fragment === id && to === config.id,
  );
  if (move === undefined || ("outcome" in move && move.outcome === "done")) return false;
  return move.phases.some(({ phase }) => phase === "verifying");
}

/** Prepares the store for a new replica whose range has parked rows. If so, the replica must start in a later step. */
export function unparkRows(
  state: NodeState,
  view: ClusterView,
  { id, table, from, to }: FragmentView,
  { primary, livePeers }: Assignment,
): Effects | undefined {
  const [prefix, range] = [tablePrefix(view.partition, table), { from, to }];
  const ranges = rangesOf(state);
  if (!isParked(ranges, prefix, range) || state.wiring.store.get(metadataKey(id)) !== undefined) return undefined;
  const list = state.services.parking.replace(withoutParked(ranges, prefix, range));
  if (primary === state.config.id || livePeers.length === 0) {
    const clears = rowClears(prefix, range);
    return [{ kind: "commit", writes: [list], clears }, ...removeEntries(state, prefix, clears, true)];
  }
  const replica = {
    ...emptyReplica(id, prefix, range),
    copying: true,
    baselines: parkedBaselines(ranges, prefix, range),
  };
  return [{ kind: "commit", writes: [list, metadataWrite(replica)] }];
}

/** Call when a replica starts. No shard has removed an index that was dropped while the table had only parked rows. */
export function clearDroppedIndexes(state: NodeState, prefix: number): Effects {
  if (!isParked(rangesOf(state), prefix)) return none;
  const ids = state.services.indexes.of(prefix)?.defs.map(({ id }) => id) ?? [];
  return [{ kind: "commit", writes: [], clears: otherIndexRanges(prefix, ids) }];
}

/** Discards parked rows and change history that have expired or take space that the node needs. */
export function discardParked(state: NodeState, { wallMs }: Context): Effects {
  state.parking.wallMs = wallMs;
  return [...discard(state, unwantedRanges(state, wallMs)), ...trimHistory(state, wallMs), ...promptSweeps(state)];
}

/** A shard takes over a sweep at the end of any step, but idle ones have no steps. */
function promptSweeps({ services: { indexes, reports }, shards }: NodeState): Effects {
  return [...indexes.sweeps].flatMap(([prefix, sweeper]): Effects => {
    if (sweeper !== 0 || indexes.of(prefix) === undefined) return none;
    const slot = [...shards.values()].find(
      (one) =>
        one.prefix === prefix && ["serving", "following"].includes(reports.statuses.get(one.fragment)?.state ?? ""),
    );
    return slot === undefined ? none : [{ kind: "tell", to: slot.actor, message: { kind: "pump" } }];
  });
}

function unwantedRanges(state: NodeState, wallMs: number): readonly ParkedRange[] {
  const ranges = rangesOf(state);
  if (ranges.length === 0) return ranges;
  const explain = (why: string): void =>
    report(state, "parkedDiscarded", "healed", `rows parked on ${state.config.id} were deleted, because ${why}`);
  const crowding = inTheWay(state.wiring.store, ranges);
  if (crowding.length === ranges.length) explain("its disk is nearly full");
  if (crowding.length > 0) return crowding;
  const obstructing = takeObstructing(state, wallMs);
  if (obstructing.length > 0) {
    explain("their index entries slowed queries down");
    return obstructing;
  }
  const olderThan = (ageMs: number) => ranges.filter(({ parkedAtMs }) => wallMs - parkedAtMs >= ageMs);
  if (olderThan(retentionMs(state)).length === 0) return ranges.filter(isDropped(state));
  explain(`they reached the limit of ${retentionMs(state) / hourMs} hours (--parked-hours)`);
  return olderThan(retentionMs(state) * expiresEarly);
}

function takeObstructing(state: NodeState, wallMs: number): readonly ParkedRange[] {
  const { services, partitions, config } = state;
  const obstructed = services.parking.takeObstructed();
  if (obstructed.size === 0) return [];
  const ranges = rangesOf(state).filter((one) => obstructed.has(prefixOfParked(one)));
  return partitions.some(({ tail }) => hasCopiedSince(tail.view, config.id, wallMs - resizeEndsAfterMs)) ? [] : ranges;
}

/** The oldest ranges give way first, and all at once if there is no time to see what that frees. */
function inTheWay(store: Store, ranges: readonly ParkedRange[]): readonly ParkedRange[] {
  if (!isShortOfSpace(store)) return [];
  const space = store.diskSpace?.();
  if (space === undefined || space.freeBytes < Math.max(limits.diskFloorBytes, urgentFreeShare * space.totalBytes))
    return ranges;
  return space.isSettled ? ranges.slice(0, Math.ceil(ranges.length * discardedShare)) : [];
}

function trimHistory(state: NodeState, wallMs: number): Effects {
  const { history } = state.services.parking;
  const maxAgeMs = Math.max(retentionMs(state), trackingTuning.retention.minHours * hourMs);
  return history.trim(wallMs, maxAgeMs, maxHistoryBytes(state, history));
}

function maxHistoryBytes(state: NodeState, history: ChangeHistory): number {
  const { rowsShare, minBytes, generations } = trackingTuning.retention;
  if (history.bytes < minBytes / generations) return minBytes;
  // The history gives way after the parked rows.
  if (rangesOf(state).length === 0 && isShortOfSpace(state.wiring.store)) return minBytes;
  let rowBytes = parkedBytes(state);
  for (const { bytes, progress } of state.services.reports.statuses.values()) rowBytes += progress?.totalBytes ?? bytes;
  // Replicas that have not started report no size.
  const hasStarted = state.partitions.every(({ tail, stored }) => stored.marks?.point.seq === tail.view.seq);
  return Math.max(minBytes, rowsShare * rowBytes, hasStarted ? 0 : history.initialBytes);
}

/** The approximate size of the parked rows, uncompressed and without their indexes. */
export function parkedBytes(state: NodeState): number {
  return rangesOf(state).reduce((sum, { bytes = 0 }) => sum + Math.max(0, bytes), 0);
}

/** The fragments of a control partition in whose range this node has parked rows. */
export function parkedFragments(state: NodeState, view: ClusterView): readonly FragmentId[] | undefined {
  const ranges = rangesOf(state);
  if (ranges.length === 0) return undefined;
  const known = state.parking.fragments.get(view.partition);
  if (known?.seq === view.seq) return known.ids;
  const ids = [...view.fragments.values()]
    .filter((fragment) =>
      overlapsAny(state.services.parking.rangesOf(tablePrefix(view.partition, fragment.table)), fragment),
    )
    .map(({ id }) => id);
  state.parking.fragments.set(view.partition, { seq: view.seq, ids });
  return ids;
}

/**
 * Handles a store of another cluster or an abandoned history. Any parked rows are deleted together with the stored
 * views, and the node joins empty. A store with replicas is left alone.
 */
export function onForeignStore(state: NodeState, view: ClusterView): Effects {
  const { parking, config, wiring } = state;
  const { partition } = view;
  // An unused ledger may have replaced this store's own. The leader decides that before it admits the node.
  if (marksOf(view).use === undefined && view.nodes.get(config.id)?.incarnation !== config.incarnation) return none;
  const found = `the disk of ${config.id} belongs to another cluster or an abandoned history`;
  if (!isEmptyRange(wiring.store, metadataRange)) {
    const remedy = "the node cannot join. Keep its folder, which may hold the only copies, and run: foreshard recover";
    if (!parking.hasReportedForeign) report(state, "storeForeign", "noticed", `${found}; ${remedy}`);
    parking.hasReportedForeign = true;
    return none;
  }
  report(state, "parkedDiscarded", "healed", `${found}; any parked rows were deleted, and it joins empty`);
  const forget: Commit = { kind: "commit", writes: state.partitions.flatMap(({ stored }) => stored.erase()) };
  const message: ShardReport = { kind: "reshaped", fragment: partition, gone: [] };
  return [...discard(state, rangesOf(state)), forget, { kind: "tell", to: "node", message }];
}

function isDropped({ partitions }: NodeState): (parked: ParkedRange) => boolean {
  return ({ partition, table }) => {
    const own = partitions[partition];
    const isCurrent = own?.stored.marks?.point.seq === own?.tail.view.seq;
    return (
      own !== undefined &&
      isCurrent &&
      includes(own.tail.view, own.stored.marks?.point) &&
      !own.tail.view.tables.has(table)
    );
  };
}

function discard(state: NodeState, gone: readonly ParkedRange[]): Effects {
  if (gone.length === 0) return none;
  const list = state.services.parking.replace(rangesOf(state).filter((one) => !gone.includes(one)));
  const tables = [...new Set(gone.map(prefixOfParked))].map((prefix) => {
    const replicas = replicasWithPrefix(state.wiring.store, prefix);
    const ranges = gone.filter((one) => prefixOfParked(one) === prefix).map(({ range }) => range);
    const unowned = replicas.reduce<readonly PositionRange[]>((left, { range }) => withoutRange(left, range), ranges);
    const clears = unowned.flatMap((range) => rowClears(prefix, range));
    return { clears, entries: removeEntries(state, prefix, clears, replicas.length > 0) };
  });
  return [
    { kind: "commit", writes: [list], clears: tables.flatMap(({ clears }) => clears) },
    ...tables.flatMap(({ entries }) => entries),
  ];
}

/** Clears a table's index entries and history with its last local rows, and otherwise requests a sweep for orphans. */
export function removeEntries(
  state: NodeState,
  prefix: number,
  clears: readonly StoreClear[],
  hasReplicas: boolean,
): Effects {
  if (!hasReplicas && !isParked(rangesOf(state), prefix)) {
    state.services.indexes.endSweep(prefix);
    const history = state.services.parking.history.keysOfTable(prefix);
    return [{ kind: "commit", writes: [], clears: [indexesRange(prefix), orphanKeys(prefix), ...history] }];
  }
  if (isEmptyRange(state.wiring.store, indexesRange(prefix))) return none;
  return [{ kind: "commit", writes: state.services.indexes.requestSweep(prefix, clears) }];
}

/** The parked ranges, oldest first. Shards change them too, which invalidates what the node has derived from them. */
function rangesOf({ parking, services }: NodeState): readonly ParkedRange[] {
  const { ranges } = services.parking;
  if (ranges !== parking.ranges) parking.fragments.clear();
  parking.ranges = ranges;
  return ranges;
}

function retentionMs({ config }: NodeState): number {
  return (config.parkedHours ?? defaultParkedHours) * hourMs;
}

function report({ services, config }: NodeState, subtype: string, outcome: Incident["outcome"], note: string): void {
  services.reports.addIncident({ node: config.id, what: "storeReplaced", subtype, outcome, fragments: [], note });
}
