// Checks that all replicas of a fragment have the same rows, request ids and log position, and correct row counts.

import { joinBytes } from "../../../src/base/kernel/bytes.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { partitionOfFragment } from "../../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { costBytes } from "../../../src/data/fragment/copy-rate.js";
import { isCovered } from "../../../src/data/fragment/index-coverage.js";
import {
  fragmentOfKey,
  hasOrphansKey,
  metadataKey,
  metadataRange,
  positionOfRowKey,
  rowRange,
  tablePrefix,
  windowRange,
} from "../../../src/data/fragment/layout.js";
import { prefixOfParked, readParked } from "../../../src/data/fragment/parked.js";
import { contains, intersect, sameRange } from "../../../src/data/fragment/range.js";
import { decodeReplicaMetadata, isCompleteReplica, type Replica } from "../../../src/data/fragment/replica.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { SimStore } from "../store.js";
import type { World } from "../world.js";
import { bucketFaults } from "./digests.js";

interface Copy {
  readonly node: string;
  readonly replica: Replica;
  readonly store: SimStore;
}

/** Why the replicas have not converged yet, or undefined if they have. */
export function unsettled(world: World, views: readonly ClusterView[]): string | undefined {
  const leftover = leftoverIn(world, views);
  if (leftover !== undefined) return leftover;
  for (const view of views) {
    if (view.splits.size + view.merges.size > 0) return "a split or merge is in progress";
    for (const fragment of view.fragments.values()) {
      const why = unsettledFragment(world, view, fragment);
      if (why !== undefined) return why;
    }
  }
  return undefined;
}

export function unsettledFragment(world: World, view: ClusterView, fragment: FragmentView): string | undefined {
  const copies = copiesOf(world, fragment);
  if (copies.length < fragment.replicas.length)
    return `fragment ${fragment.id}: ${copies.length} of ${fragment.replicas.length} copies`;
  const indexing = copies.map((copy) => indexingOf(view, fragment, copy)).find((why) => why !== undefined);
  if (indexing !== undefined) return indexing;
  if (fragment.activatedEpoch !== fragment.epoch) return `fragment ${fragment.id} does not serve`;
  const behind = copies.find(({ replica }) => !isCompleteReplica(replica) || replica.lsn !== copies[0]?.replica.lsn);
  if (behind !== undefined)
    return `fragment ${fragment.id}: ${copies.map(({ node, replica }) => `${node} at ${replica.lsn}${isCompleteReplica(replica) ? "" : " (not whole)"}`).join(", ")}`;
  return undefined;
}

/** The time needed to copy the largest replica at this rate. */
export function longestCopyMs(world: World, views: readonly ClusterView[], bytesPerS: number): number {
  const copies = views.flatMap((view) => [...view.fragments.values()].flatMap((fragment) => copiesOf(world, fragment)));
  return Math.max(0, ...copies.map(({ replica, store }) => copyMs(replica, store, bytesPerS)));
}

/** Request ids are copied too, and far outnumber the rows in a long run. */
export function copyMs(replica: Replica, store: SimStore, bytesPerS: number): number {
  let bytes = 0;
  let count = 0;
  for (const { from, to } of [rowRange(replica.prefix, replica.range), windowRange(replica.fragment)])
    for (const { key, value } of store.bare.range(from, to, false)) {
      bytes += key.length + value.length;
      count++;
    }
  return (costBytes(bytes, count) * 1000) / bytesPerS;
}

/** Describes a replica's unfinished index work. */
function indexingOf(
  view: ClusterView,
  { id, table }: FragmentView,
  { node, replica, store }: Copy,
): string | undefined {
  const defs = view.tables.get(table)?.indexes?.filter(({ refused }) => refused === undefined) ?? [];
  if (defs.length === 0) return undefined;
  const open = defs.find((def) => !isCovered(replica.indexes, def.id));
  if (open !== undefined) return `index ${open.name} of fragment ${id} is being built on ${node}`;
  const strays = store.bare.get(hasOrphansKey(replica.prefix)) !== undefined;
  return strays ? `orphaned index entries are being swept on ${node}` : undefined;
}

/** Finds a node that is still down, or still stores a removed replica. */
function leftoverIn(world: World, views: readonly ClusterView[]): string | undefined {
  for (const { name, host, store } of world.seatsOf("node")) {
    if (host === undefined || store === undefined) return `${name} is down`;
    for (const { key } of store.bare.range(metadataRange.from, metadataRange.to, false)) {
      const id = fragmentOfKey(key);
      const fragment = views.find(({ partition }) => partition === partitionOfFragment(id))?.fragments.get(id);
      if (fragment?.replicas.some(({ node }) => node === name) !== true) return `${name} still holds fragment ${id}`;
    }
  }
  return undefined;
}

export function checkReplicas(world: World, views: readonly ClusterView[], hash: Hash): CheckResult {
  const violations: string[] = [];
  let judged = 0;
  for (const view of views) {
    for (const fragment of view.fragments.values()) {
      const copies = copiesOf(world, fragment).filter(({ replica }) => isCompleteReplica(replica));
      for (const copy of copies) {
        const rows = rowsOf(copy);
        if (rows !== copy.replica.rows)
          violations.push(`fragment ${fragment.id} on ${copy.node} has ${rows} rows and counts ${copy.replica.rows}`);
        const other = copies.find(({ replica }) => replica.lsn === copy.replica.lsn);
        if (other === undefined || other === copy) continue;
        judged++;
        const difference = differ(other, copy, hash);
        if (difference !== undefined)
          violations.push(
            `fragment ${fragment.id} at LSN ${copy.replica.lsn}: ${other.node} and ${copy.node} differ in ${difference}`,
          );
      }
    }
  }
  for (const view of views) violations.push(...boundFaults(world, view));
  for (const { name, store } of world.seatsOf("node"))
    if (store !== undefined) violations.push(...bucketFaults(store.bare, store.flips).map((why) => `${name}: ${why}`));
  return { checker: "replicas agree", unit: "pairs of replicas", judged, needed: 1, violations };
}

/** Ranges must match the ledger and must not overlap in a store. Every stored row must belong to a replica or be parked. */
function boundFaults(world: World, view: ClusterView): string[] {
  const faults: string[] = [];
  for (const { name, store } of world.seatsOf("node")) {
    if (store === undefined) continue;
    const shelves = new Map<number, Replica[]>();
    for (const { key, value } of store.bare.range(metadataRange.from, metadataRange.to, false)) {
      const replica = decodeReplicaMetadata(fragmentOfKey(key), value);
      if (replica === undefined || partitionOfFragment(replica.fragment) !== view.partition) continue;
      shelves.set(replica.prefix, [...(shelves.get(replica.prefix) ?? []), replica]);
      const known = view.fragments.get(replica.fragment);
      if (known !== undefined && !replica.copying && !sameRange(known, replica.range))
        faults.push(`${name}: fragment ${replica.fragment} at LSN ${replica.lsn} has other bounds than the ledger`);
    }
    for (const replicas of shelves.values()) {
      for (const one of replicas)
        for (const other of replicas)
          if (one.fragment < other.fragment && intersect(one.range, other.range) !== undefined)
            faults.push(`${name}: fragments ${one.fragment} and ${other.fragment} overlap`);
    }
    const parked = readParked(store.bare);
    for (const table of Array.from({ length: view.nextTableId }, (_, id) => id)) {
      const prefix = tablePrefix(view.partition, table);
      if (!shelves.has(prefix)) shelves.set(prefix, []);
    }
    for (const [shelf, replicas] of shelves) {
      const owners = [...replicas, ...parked.filter((one) => prefixOfParked(one) === shelf)];
      const { from, to } = rowRange(shelf, { from: new Uint8Array(0), to: undefined });
      for (const { key } of store.bare.range(from, to, false))
        if (!owners.some(({ range }) => contains(range, positionOfRowKey(key))))
          faults.push(`${name}: a row with table prefix ${shelf} belongs to no replica`);
    }
  }
  return faults;
}

/** The node that has the only complete copy of the fragment on its disk, if there is just one. */
export function soleHolderOf(world: World, fragment: FragmentView): string | undefined {
  const complete = copiesOf(world, fragment).filter(({ replica }) => isCompleteReplica(replica) && replica.lsn > 0);
  return complete.length === 1 ? complete[0]?.node : undefined;
}

function copiesOf(world: World, fragment: FragmentView): Copy[] {
  const copies: Copy[] = [];
  for (const { node } of fragment.replicas) {
    const store = world.seats.find((seat) => seat.name === node)?.store;
    const kept = store?.get(metadataKey(fragment.id));
    const replica = kept === undefined ? undefined : decodeReplicaMetadata(fragment.id, kept);
    if (store !== undefined && replica !== undefined) copies.push({ node, replica, store });
  }
  return copies;
}

function rowsOf({ replica, store }: Copy): number {
  const { from, to } = rowRange(replica.prefix, replica.range);
  return [...store.bare.range(from, to, false)].length;
}

function differ(a: Copy, b: Copy, hash: Hash): string | undefined {
  if (digestOf(a, "rows", hash) !== digestOf(b, "rows", hash)) return "their rows";
  if (digestOf(a, "window", hash) !== digestOf(b, "window", hash)) return "their remembered request ids";
  const { rows, bytes, epoch } = a.replica;
  if (rows !== b.replica.rows || bytes !== b.replica.bytes)
    return `their counts: ${rows} and ${b.replica.rows} rows, ${bytes} and ${b.replica.bytes} bytes`;
  return epoch === b.replica.epoch ? undefined : "their epochs";
}

function digestOf({ replica, store }: Copy, room: "rows" | "window", hash: Hash): string {
  const range = room === "rows" ? rowRange(replica.prefix, replica.range) : windowRange(replica.fragment);
  // The table prefix may differ between nodes.
  const skip = room === "rows" ? 5 : 0;
  let digest = "";
  for (const { key, value } of store.bare.range(range.from, range.to, false))
    digest = `${hash.h64(joinBytes(new TextEncoder().encode(digest), key.subarray(skip), value))}`;
  return digest;
}
