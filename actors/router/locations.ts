// Looks up tables and fragments in the cached views, one per control partition. A lookup never waits: if the result is
// stale, the node rejects the operation and the router retries.

import type { Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { Random } from "../../src/base/kernel/random.js";
import { isName, type NodeId, partitionOfTable } from "../../src/base/names/subjects.js";
import { type LedgerPoint, pointOf, tableIdentity } from "../../src/control/ledger/history.js";
import { FragmentIndex, fragmentsIn, tableNamed } from "../../src/control/ledger/lookup.js";
import type { AbsorbedFragment } from "../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { Position, TableDef } from "../../src/data/table/table.js";

/** Provides views: from the ledger inside the cluster, and from a router in a client. */
export interface ViewSource {
  start(): Effects;
  /** Returns undefined if the message does not concern the views. */
  on(message: WorldMessage): { readonly effects: Effects; readonly changed: boolean } | undefined;
  /** Signals that the view may be stale: a node has seen `seq`, or rejected an operation (`seq` is 0). */
  hint(partition: number, seq: number): Effects;
  view(partition: number): ClusterView | undefined;
  /**
   * Counts the refreshes started and completed. A table is certainly missing only if a refresh that started after the
   * request does not contain it. Pushed views always count as refreshed.
   */
  refreshes(partition: number): { readonly begun: number; readonly ended: number };
  /** The number of control partitions, or 0 until it is known. */
  partitions(): number;
  /** Why routers refuse to send views, while the cluster awaits recovery. */
  refusal?(): string | undefined;
}

/** A table and its control partition. */
export interface Located {
  readonly def: TableDef;
  readonly partition: number;
  /** When the table's cluster was created. A client can outlive a cluster. */
  readonly createdMs?: number;
}

export interface Locations {
  /** Whether the views of all partitions are loaded. */
  ready(): boolean;
  views(): readonly ClusterView[];
  table(name: string): Located | undefined;
  /** Whether the table still exists. After a rollback or restore, another one may have its name and id. */
  has(table: Located): boolean;
  point(partition: number): LedgerPoint | undefined;
  partitionOf(name: string): number;
  fragmentAt(table: Located, position: Position): FragmentView | undefined;
  fragmentsIn(table: Located, from: Position, to: Position | undefined): readonly FragmentView[];
  /** Returns undefined for a fragment of another table, because the id may come from a client's cursor. */
  fragment(table: Located, id: number): FragmentView | undefined;
  /** Fragments that were recently merged into their left neighbours. */
  mergedFragments(table: Located): readonly AbsorbedFragment[];
  /** Ledger sequence of the view that contains the table. */
  seq(table: Located): number;
  /** Picks a random ready replica on a live node that is not `avoided`, or the primary if there is none. */
  readerOf(table: Located, fragment: FragmentView, random: Random, avoided?: ReadonlyMap<NodeId, unknown>): NodeId;
}

/** Identifies a client's view. Undefined if it came from a router before release 0.4. */
export function pointIn(view: ClusterView | undefined): LedgerPoint | undefined {
  return view?.createdMs ? pointOf(view) : undefined;
}

const utf8 = new TextEncoder();

export function createLocations(source: ViewSource, hash: Hash): Locations {
  const viewOf = ({ def, partition, createdMs }: Located): ClusterView | undefined => {
    const view = source.view(partition);
    const current = view?.tables.get(def.id);
    if (current === def) return view;
    if (view === undefined || current?.name !== def.name) return undefined;
    // A router before release 0.4 does not identify its cluster.
    if (!createdMs || view.createdMs === 0) return view;
    return tableIdentity(view, current) === tableIdentity({ createdMs }, def) ? view : undefined;
  };
  const everyView = (): ClusterView[] => {
    const views: ClusterView[] = [];
    for (let partition = 0; partition < source.partitions(); partition++) {
      const view = source.view(partition);
      if (view !== undefined) views.push(view);
    }
    return views;
  };
  // This runs for every request, so hashing is skipped if there is only one partition.
  const partitionOf = (name: string): number =>
    source.partitions() <= 1 ? 0 : partitionOfTable(hash.h32(utf8.encode(name)), source.partitions());
  const index = new FragmentIndex();
  /** Consecutive requests for a table share one result. */
  let latest: Located | undefined;
  return {
    ready: () => source.partitions() > 0 && everyView().length === source.partitions(),
    views: everyView,
    has: (table) => viewOf(table) !== undefined,
    point: (partition) => pointIn(source.view(partition)),
    partitionOf,
    table(name) {
      if (name !== latest?.def.name && !isName(name)) return undefined;
      const partition = partitionOf(name);
      const view = source.view(partition);
      const def = view === undefined ? undefined : tableNamed(view, name);
      if (view === undefined || def === undefined) return undefined;
      if (def !== latest?.def || partition !== latest.partition) latest = { def, partition, createdMs: view.createdMs };
      return latest;
    },
    fragmentAt(table, position) {
      const view = viewOf(table);
      return view === undefined ? undefined : index.at(view, table.def.id, position);
    },
    fragmentsIn(table, from, to) {
      const view = viewOf(table);
      return view === undefined ? [] : fragmentsIn(view, table.def.id, { from, to });
    },
    fragment(table, id) {
      const fragment = viewOf(table)?.fragments.get(id);
      return fragment?.table === table.def.id ? fragment : undefined;
    },
    mergedFragments: (table) => viewOf(table)?.taken ?? [],
    seq: (table) => source.view(table.partition)?.seq ?? 0,
    readerOf(table, fragment, random, avoided) {
      const view = viewOf(table);
      const ready = fragment.replicas.filter(
        ({ state, node }) => state === "ready" && view?.nodes.get(node)?.state === "up" && avoided?.has(node) !== true,
      );
      return ready[random.below(ready.length)]?.node ?? fragment.primary;
    },
  };
}
