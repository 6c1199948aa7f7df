// Builds the heat map of key ranges over time: recorded load up to now, and then the load that the leader plans with.
// - Rows are today's ranges. Before a split, the rows of all pieces show the load of the whole fragment.
// - The size of the result does not depend on the number of fragments.

import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import type { TableDef } from "../../../src/data/table/table.js";
import type { PlanAction, PlanInfo, ReshapeInfo } from "../../client/index.js";
import type { FragmentHistory } from "../../monitoring/collector/fragment-history.js";
import { actionText } from "../../monitoring/messages/plan.js";
import type { Heat, HeatMark, HeatRow } from "../topics.js";
import { PlannedFuture } from "./future.js";
import { rangeLabel } from "./labels.js";
import { RangeHolders, reshapesOf } from "./lineage.js";
import { type Candidate, rowsOf } from "./rows.js";

export interface HeatSources {
  readonly nowMs: number;
  readonly nodeCapacity: number;
  readonly views: readonly Pick<ClusterView, "partition" | "tables" | "order" | "fragments" | "taken">[];
  readonly history: FragmentHistory;
  /** Without the actions that have started. */
  readonly plans: readonly PlanInfo[];
  /** Moves that are running or have succeeded. */
  readonly moves: readonly { fragment: number; table: string; from: string; to: string; startedMs: number }[];
}

/** What is known of one control partition. */
interface Partition {
  readonly plan: PlanInfo | undefined;
  readonly future: PlannedFuture;
  readonly reshapes: readonly ReshapeInfo[];
}

interface Range extends Candidate {
  readonly def: TableDef;
  readonly fragment: FragmentView;
  readonly partition: Partition;
}

const maxMarksInRow = 40;

export function heatMapOf(sources: HeatSources): Heat {
  const { nowMs, nodeCapacity, history, plans } = sources;
  const recorded = history.edgesMs();
  const pastEdges = recorded.length === 0 ? [nowMs] : recorded;
  const { atMs = 0, stepEndsMs = [] } = plans.find(({ loads }) => loads !== undefined) ?? {};
  const futureEdges = stepEndsMs.map((endMs) => Math.round(atMs + endMs)).filter((ms) => ms > (pastEdges.at(-1) ?? 0));
  const edgesMs = [...pastEdges, ...futureEdges];
  const pastColumns = pastEdges.length - 1;
  const rows = rowsOf(rangesOf(sources, pastColumns)).map((ranges) => rowOf(ranges, sources, edgesMs, pastColumns));
  const events = plans.flatMap((plan) => plan.events ?? []).map(({ name, fromMs, toMs }) => ({ name, fromMs, toMs }));
  return { nowMs, nodeCapacity, edgesMs, pastColumns, rows, events };
}

function rangesOf({ views, history, plans }: HeatSources, pastColumns: number): Range[] {
  const tables = views.flatMap((view) => {
    const plan = plans.find(({ partition }) => partition === view.partition);
    // The newest column may still be incomplete.
    const future = new PlannedFuture(plan, (id) => history.rate(id, Math.max(0, pastColumns - 2)));
    const partition = { plan, future, reshapes: reshapesOf(view, plan?.reshapes, history) };
    const planned = new Set(plan?.actions?.map(({ fragment }) => fragment));
    return [...view.tables.values()].map((def) => ({ view, def, partition, planned }));
  });
  return tables
    .sort((a, b) => (a.def.name < b.def.name ? -1 : 1))
    .flatMap(({ view, def, partition, planned }) =>
      (view.order.get(def.id) ?? []).flatMap((id): Range[] => {
        const fragment = view.fragments.get(id);
        if (fragment === undefined) return [];
        const peak = Math.max(partition.future.peak(id), history.peak(id));
        return [{ table: def.name, def, fragment, partition, peak, hasPlannedStep: planned.has(id) }];
      }),
    );
}

function rowOf(ranges: readonly Range[], sources: HeatSources, edgesMs: readonly number[], past: number): HeatRow {
  const parts = [...new Set(ranges.map(({ partition }) => partition))].map((partition) => {
    const ids = ranges.filter((range) => range.partition === partition).map(({ fragment }) => fragment.id);
    return { loads: loadsOf(ids, partition, sources.history, edgesMs, past), marks: marksOf(ids, partition, sources) };
  });
  const loads = edgesMs.slice(1).map((_, column) => {
    const known = parts.flatMap((part) => part.loads[column] ?? []);
    return known.length === 0 ? null : Number(Math.max(...known).toPrecision(3));
  });
  const marks = parts
    .flatMap((part) => part.marks)
    .filter(({ atMs }) => atMs >= (edgesMs[0] ?? 0))
    .sort((a, b) => a.atMs - b.atMs)
    .slice(-maxMarksInRow);
  return { ...headOf(ranges, sources.history), loads, marks };
}

function headOf(ranges: readonly Range[], history: FragmentHistory): Omit<HeatRow, "loads" | "marks"> {
  const [first, last, count] = [ranges[0], ranges.at(-1), ranges.length];
  if (first === undefined || first.table !== last?.table) {
    const tables = new Set(ranges.map(({ table }) => table)).size;
    return { table: `${tables} other tables`, label: "all keys", count, sinceMs: 0 };
  }
  const { table, def, fragment, partition } = first;
  const { id, from, primary } = fragment;
  const sinceMs = partition.reshapes.find(({ kind, other }) => kind === "split" && other === id)?.atMs ?? 0;
  const head = { table, label: rangeLabel(def, from, last.fragment.to), count, sinceMs };
  if (count > 1) return head;
  const [tenant, split] = [history.tenant(id), partition.future.split(id)];
  const isDue = split !== undefined && !hasHappened(split, partition);
  return {
    ...head,
    fragment: id,
    primary,
    ...(tenant !== undefined && { tenant }),
    ...(isDue && { split: { atMs: split.startMs, pieces: split.pieces ?? 2 } }),
  };
}

function loadsOf(
  ids: readonly number[],
  { plan, future, reshapes }: Partition,
  history: FragmentHistory,
  edgesMs: readonly number[],
  past: number,
): (number | null)[] {
  const middles = edgesMs.slice(1).map((endMs, column) => (endMs + (edgesMs[column] ?? 0)) / 2);
  const planned = new RangeHolders(ids, reshapes).at(plan?.atMs ?? Number.POSITIVE_INFINITY);
  const loads = middles.map((atMs, column) => (column < past ? 0 : future.busiest(planned, atMs)));
  const holders = new RangeHolders(ids, reshapes);
  for (let column = past - 1; column >= 0; column--)
    for (const id of holders.at(middles[column] ?? 0))
      loads[column] = Math.max(loads[column] ?? 0, history.rate(id, column));
  return loads;
}

/** A plan lists a split or merge until the next round. */
function hasHappened({ kind, fragment }: PlanAction, { plan, reshapes }: Partition): boolean {
  return reshapes.some((done) => done.kind === kind && done.fragment === fragment && done.atMs >= (plan?.atMs ?? 0));
}

function marksOf(ids: readonly number[], partition: Partition, { moves, nowMs }: HeatSources): HeatMark[] {
  const own = new Set(ids);
  const moved = moves
    .filter(({ fragment }) => own.has(fragment))
    .map(({ table, fragment, from, to, startedMs }): HeatMark => {
      return { atMs: startedMs, kind: "move", isAhead: false, text: `${table}/${fragment} from ${from} to ${to}` };
    });
  const reshaped = partition.reshapes
    .filter(({ kind, fragment, other }) => own.has(kind === "split" ? other : fragment))
    .map(({ kind, fragment, other, atMs }): HeatMark => {
      const text = kind === "split" ? `${other} was split off ${fragment}` : `${other} was merged into ${fragment}`;
      return { atMs, kind, isAhead: false, text: `fragment ${text}` };
    });
  const prefix = partition.plan?.policy.mode === "shadow" ? "(would be done) " : "";
  const planned = (partition.plan?.actions ?? [])
    .filter((action) => own.has(action.fragment) && !hasHappened(action, partition))
    .map((action): HeatMark => {
      const { kind, piece, startMs } = action;
      return {
        atMs: Math.max(nowMs, startMs),
        kind: kind === "split" || kind === "merge" ? kind : "move",
        isAhead: true,
        text: prefix + actionText(action, nowMs),
        ...(piece !== undefined && { piece }),
      };
    });
  return [...moved, ...reshaped, ...planned];
}
