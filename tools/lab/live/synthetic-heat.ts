// Generates the heat map of a synthetic cluster with the dashboard's own code: tenants with a range each, one that was
// split for a past peak, and one that has announced a launch.

import type { PlanAction, PlanInfo } from "../../../cluster/client/index.js";
import { type HeatSources, heatMapOf } from "../../../cluster/dashboard/heat/heat-map.js";
import type { Heat } from "../../../cluster/dashboard/topics.js";
import { createFragmentHistory } from "../../../cluster/monitoring/collector/fragment-history.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { keyWriter, writeKeyValue, writtenBytes } from "../../../src/data/table/tuple.js";

export interface SyntheticLoad {
  readonly nodes: readonly string[];
  readonly fragments: number;
  readonly nowMs: number;
  readonly tables: readonly string[];
  readonly capacity: number;
  loadAt(atMs: number): number;
}

const minuteMs = 60_000;
const sampleMs = 10_000;
const tenants = ["acme", "birch", "cobalt", "delta", "ember", "fjord", "globex", "harbor", "indigo", "juniper"];
/** Fragment ids, and minutes from now. */
const pastPeak = { parent: 2, child: 3, splitAt: -36, from: -30, to: -14 } as const;
const launch = { fragment: 6, pieces: 4, splitAt: 22, from: 30, to: 45 } as const;

export function syntheticHeat(cluster: SyntheticLoad): Heat {
  return heatMapOf(syntheticSources(cluster));
}

export function syntheticSources(cluster: SyntheticLoad): HeatSources {
  const { nodes, fragments, nowMs, tables, capacity } = cluster;
  const history = createFragmentHistory();
  const newest = Math.floor(nowMs / sampleMs) - 1;
  // One sample stands for the three of a column.
  for (let interval = newest - 359; interval <= newest; interval++) {
    const atMs = interval * sampleMs;
    const total = cluster.loadAt(atMs);
    const cells = Array.from({ length: interval % 3 === 0 ? fragments : 0 }, (_, fragment) => {
      const count = (3 * loadOf(cluster, fragment, atMs, total) * sampleMs) / 1000;
      return { fragment, table: 0, group: "client", ops: [{ kind: 0, count, bytes: 0, serviceMs: 0 }] };
    });
    history.take({ interval, intervalMs: sampleMs, cells });
  }
  const [table = "", from = ""] = [tables[0], nodes[pastPeak.parent % nodes.length]];
  const to = nodes[pastPeak.child % nodes.length] ?? "";
  const moves = [{ fragment: pastPeak.child, table, from, to, startedMs: nowMs + (pastPeak.splitAt + 2) * minuteMs }];
  return { nowMs, nodeCapacity: capacity, views: [viewOf(cluster)], history, plans: [planOf(cluster)], moves };
}

function loadOf(cluster: SyntheticLoad, id: number, atMs: number, total = cluster.loadAt(atMs)): number {
  const { fragments, nowMs, capacity } = cluster;
  const minute = (atMs - nowMs) / minuteMs;
  const usual = (total / fragments) * (0.7 + 0.5 * Math.sin(id * 2.4) + 0.2 * Math.sin(minute / 9 + id));
  const isSplit = minute >= pastPeak.splitAt;
  if (id === pastPeak.child && !isSplit) return 0;
  const isPastPeak =
    (id === pastPeak.parent || id === pastPeak.child) && minute >= pastPeak.from && minute < pastPeak.to;
  const isLaunch = id === launch.fragment && minute >= launch.from && minute < launch.to;
  return usual + (isPastPeak ? 0.6 * capacity : 0) + (isLaunch ? 1.4 * capacity : 0);
}

/** The first table has half of the fragments, by tenant. The others are hash tables. */
function viewOf({ nodes, fragments, tables }: SyntheticLoad): HeatSources["views"][number] {
  const view = emptyView(0);
  const ranged = tables.length === 1 ? fragments : Math.ceil(fragments / 2);
  const perTable = Math.ceil((fragments - ranged) / (tables.length - 1));
  for (let id = 0; id < fragments; id++) {
    const table = id < ranged ? 0 : 1 + Math.floor((id - ranged) / perTable);
    const order = view.order.get(table) ?? [];
    const bound = (at: number): Uint8Array | undefined => {
      if (at === 0) return new Uint8Array(0);
      if (table === 0) return at === ranged ? undefined : tenantBound(at);
      return at === perTable ? undefined : Uint8Array.of((256 * at) / perTable, ((65_536 * at) / perTable) % 256, 0, 0);
    };
    const [from, to, primary] = [bound(order.length), bound(order.length + 1), nodes[id % nodes.length]];
    view.fragments.set(id, { id, table, from, to, primary } as FragmentView);
    order.push(id);
    view.order.set(table, order);
    const partitioning = table === 0 ? "range" : "hash";
    view.tables.set(table, {
      id: table,
      name: tables[table] ?? "",
      partitioning,
      key: { partition: "string" },
      replicas: 3,
    });
  }
  return view;
}

function tenantBound(at: number): Uint8Array {
  const tenant = tenants[at < pastPeak.child ? at : at - 1] ?? `tenant${String(at).padStart(4, "0")}`;
  const writer = keyWriter();
  writeKeyValue(writer, at === pastPeak.child ? `${tenant}/52000` : `${tenant}/`);
  return writtenBytes(writer);
}

function planOf(cluster: SyntheticLoad): PlanInfo {
  const { nodes, fragments, nowMs, tables } = cluster;
  const at = (minute: number): number => nowMs + minute * minuteMs;
  const stepEndsMs = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 15, 20, 22, 25, 30, 35, 40, 45, 50, 55, 60].map(
    (m) => m * minuteMs,
  );
  const loadsOf = (id: number) => ({
    now: loadOf(cluster, id, nowMs),
    mean: stepEndsMs.map((endMs) => loadOf(cluster, id, nowMs + endMs - 1)),
  });
  const listed = Array.from({ length: Math.min(64, fragments) }, (_, fragment) => ({ fragment, ...loadsOf(fragment) }));
  const flat = { now: 1, mean: stepEndsMs.map(() => 1) };
  const common = {
    ...{ table: tables[0] ?? "", fragment: launch.fragment, from: nodes[launch.fragment % nodes.length] ?? "" },
    ...{ bytes: 0, lastsMs: 0, deadlineMs: at(launch.from), isLate: false, cause: "forecast" as const },
    ...{ gain: 1, riskBefore: 1, riskAfter: 0, riskTo: 0, why: "" },
  };
  const handovers = Array.from({ length: launch.pieces - 1 }, (_, more): PlanAction => {
    const to = nodes[(launch.fragment + more + 1) % nodes.length] ?? "";
    return { ...common, kind: "handOver", piece: more + 2, to, startMs: at(launch.splitAt + 3) };
  });
  const window = { fromMs: at(launch.from), toMs: at(launch.to) };
  return {
    ...{ partition: 0, policy: { mode: "predictive" }, atMs: nowMs, stepEndsMs },
    loads: { ...flat, tables: [], fragments: listed, rest: { ...flat, count: fragments - listed.length } },
    actions: [{ ...common, kind: "split", pieces: launch.pieces, startMs: at(launch.splitAt) }, ...handovers],
    events: [{ name: "launch", group: "tenant:fjord", tables: [], ...window, state: "planned", text: "", remedy: "" }],
    reshapes: [{ kind: "split", fragment: pastPeak.parent, other: pastPeak.child, atMs: at(pastPeak.splitAt) }],
  };
}
