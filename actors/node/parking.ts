// Parks the rows of the replicas that a draining node gives up, and discards them when they are no longer useful.
// - A replica that starts on parked rows is stored as incomplete first, so it serves nothing until a copy has compared
//   every row with another replica (`shard/copy-delta.ts`). If it has no one to copy from, the rows are deleted first.
// - The list of parked ranges changes in the same commit as the metadata and the rows. It is also kept in memory,
//   because one step may park a range and start a replica on it.
// - Discarding never deletes a row in the range of a local replica.

import { limits } from "../../src/config/limits.js";
import { supports } from "../../src/config/versions.js";
import {
  indexesRange,
  isRowKey,
  metadataKey,
  metadataRange,
  rowRange,
  tablePrefix,
} from "../../src/fragment/layout.js";
import {
  defaultParkedHours,
  isParked,
  type ParkedRange,
  parkedWrite,
  prefixOfParked,
  readParked,
  withoutParked,
} from "../../src/fragment/parked.js";
import { withoutRange } from "../../src/fragment/range.js";
import { emptyReplica, metadataWrite, type Replica } from "../../src/fragment/replica.js";
import { replicasWithPrefix } from "../../src/fragment/reshape.js";
import { isEmptyRange, type Store } from "../../src/fragment/store.js";
import type { Context } from "../../src/kernel/context.js";
import { type Effect, type Effects, none, type StoreWrite } from "../../src/kernel/effect.js";
import type { Incident } from "../../src/ledger/event.js";
import { includes, marksOf } from "../../src/ledger/standing.js";
import type { ClusterView, FragmentView } from "../../src/ledger/view.js";
import type { FragmentId } from "../../src/names/subjects.js";
import type { PositionRange } from "../../src/table/table.js";
import { requestOrphanSweep } from "../shard/indexes.js";
import type { Assignment, ShardReport } from "../shard/state.js";
import { reportIncident } from "../shard/status.js";
import type { NodeState, Parking } from "./state.js";

type Commit = Extract<Effect, { kind: "commit" }>;

const hourMs = 3_600_000;
/** Ranges at this share of the retention limit expire with older ones, so that one drain leads to one incident. */
const expiresEarly = 0.9;

export function createParking(store: Store): Parking {
  return { ranges: readParked(store), wallMs: 0, fragments: new Map(), hasReportedForeign: false };
}

/** Changes the commit that removes a replica, so that it keeps the rows if the node is being drained. */
export function parkRows(state: NodeState, view: ClusterView, replica: Replica | undefined, removal: Commit): Commit {
  const { partition } = view;
  const isWanted = view.nodes.get(state.config.id)?.draining === true && retentionMs(state) > 0;
  if (replica === undefined || !isWanted || !supports(view, "parkedRows") || isShortOfSpace(state)) return removal;
  const table = [...view.tables.keys()].find((id) => tablePrefix(partition, id) === replica.prefix);
  if (table === undefined || (replica.rows === 0 && !replica.copying)) return removal;
  const { range, prefix } = replica;
  const { ranges, wallMs: parkedAtMs } = state.parking;
  const list = setRanges(state, [...withoutParked(ranges, prefix, range), { partition, table, range, parkedAtMs }]);
  const clears = removal.clears?.filter(({ from }) => !isRowKey(from)) ?? [];
  return { kind: "commit", writes: [...removal.writes, list], clears };
}

/** Prepares the store for a new replica whose range has parked rows. If so, the replica starts in a later step. */
export function unparkRows(
  state: NodeState,
  view: ClusterView,
  { id, table, from, to }: FragmentView,
  { primary, livePeers }: Assignment,
): Effects | undefined {
  const [prefix, range] = [tablePrefix(view.partition, table), { from, to }];
  const { ranges } = state.parking;
  if (!isParked(ranges, prefix, range) || state.wiring.store.get(metadataKey(id)) !== undefined) return undefined;
  const list = setRanges(state, withoutParked(ranges, prefix, range));
  const commit: Commit =
    primary !== state.config.id && livePeers.length > 0
      ? { kind: "commit", writes: [list, metadataWrite({ ...emptyReplica(id, prefix, range), copying: true })] }
      : { kind: "commit", writes: [list, ...sweepOf(state, prefix, [range])], clears: [rowRange(prefix, range)] };
  const message: ShardReport = { kind: "reshaped", fragment: id, gone: [] };
  return [commit, { kind: "tell", to: "node", message }];
}

/** Discards parked rows that have expired, belong to a dropped table or take space that the node needs. */
export function discardParked(state: NodeState, { wallMs }: Context): Effects {
  const { parking, config } = state;
  parking.wallMs = wallMs;
  if (parking.ranges.length === 0) return none;
  const rows = `the rows parked on ${config.id}`;
  if (isShortOfSpace(state)) {
    report(state, "parkedDiscarded", "healed", `${rows} were deleted, because its disk is nearly full`);
    return discard(state, parking.ranges);
  }
  const olderThan = (ageMs: number) => parking.ranges.filter(({ parkedAtMs }) => wallMs - parkedAtMs >= ageMs);
  if (olderThan(retentionMs(state)).length === 0) return discard(state, parking.ranges.filter(isDropped(state)));
  const limit = `${retentionMs(state) / hourMs} hours (--parked-hours)`;
  report(state, "parkedDiscarded", "healed", `${rows} were deleted, because they reached the limit of ${limit}`);
  return discard(state, olderThan(retentionMs(state) * expiresEarly));
}

/** The fragments of a control partition in whose range this node has parked rows. */
export function parkedFragments({ parking }: NodeState, view: ClusterView): readonly FragmentId[] | undefined {
  if (parking.ranges.length === 0) return undefined;
  const known = parking.fragments.get(view.partition);
  if (known?.seq === view.seq) return known.ids;
  const ids = [...view.fragments.values()]
    .filter((fragment) => isParked(parking.ranges, tablePrefix(view.partition, fragment.table), fragment))
    .map(({ id }) => id);
  parking.fragments.set(view.partition, { seq: view.seq, ids });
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
  return [...discard(state, parking.ranges), forget, { kind: "tell", to: "node", message }];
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
  const clears = gone.flatMap((parked) => {
    const prefix = prefixOfParked(parked);
    return replicasWithPrefix(state.wiring.store, prefix)
      .reduce<readonly PositionRange[]>((left, { range }) => withoutRange(left, range), [parked.range])
      .map((range) => rowRange(prefix, range));
  });
  const sweeps = [...new Set(gone.map(prefixOfParked))].flatMap((prefix) =>
    sweepOf(
      state,
      prefix,
      gone.filter((one) => prefixOfParked(one) === prefix).map(({ range }) => range),
    ),
  );
  const kept = state.parking.ranges.filter((one) => !gone.includes(one));
  return [{ kind: "commit", writes: [setRanges(state, kept), ...sweeps], clears }];
}

/** Parked rows may still have index entries, which become orphans when the rows are deleted. */
function sweepOf(
  { wiring: { store }, shared }: NodeState,
  prefix: number,
  ranges: readonly PositionRange[],
): StoreWrite[] {
  const rows = ranges.map((range) => rowRange(prefix, range));
  return isEmptyRange(store, indexesRange(prefix)) ? [] : requestOrphanSweep({ store, shared }, prefix, rows);
}

function setRanges({ parking }: NodeState, ranges: readonly ParkedRange[]): StoreWrite {
  parking.ranges = ranges;
  parking.fragments.clear();
  return parkedWrite(ranges);
}

function retentionMs({ config }: NodeState): number {
  return (config.parkedHours ?? defaultParkedHours) * hourMs;
}

function isShortOfSpace({ wiring }: NodeState): boolean {
  return (wiring.store.freeBytes?.() ?? Number.POSITIVE_INFINITY) < limits.diskFloorBytes;
}

function report({ shared, config }: NodeState, subtype: string, outcome: Incident["outcome"], note: string): void {
  reportIncident(shared, { node: config.id, what: "storeReplaced", subtype, outcome, fragments: [], note });
}
