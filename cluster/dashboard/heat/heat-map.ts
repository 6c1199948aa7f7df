// Builds the heat map of key ranges over time: recorded load up to now, and then the load that the leader plans with.
// - Rows are today's ranges. Before a split, the rows of all pieces show the load of the whole fragment.
// - The size of the result does not depend on the number of fragments.

import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import { boundText, keyOfPosition } from "../../../src/data/table/key.js";
import type { Position, TableDef } from "../../../src/data/table/table.js";
import { hashBytes, leadingText, tenantAt } from "../../../src/data/table/tenant.js";
import { widthOf } from "../../../src/prediction/load/inherit.js";
import type { PlanAction, PlanInfo, ReshapeInfo } from "../../client/index.js";
import type { FragmentHistory } from "../../monitoring/collector/fragment-history.js";
import { actionText } from "../../monitoring/messages/plan.js";
import type { Heat, HeatMark, HeatRow } from "../topics.js";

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

// Reads a fragment's future load from the leader's plan.

class PlannedFuture {
  private readonly listed: ReadonlyMap<number, readonly number[]>;
  private readonly splits: ReadonlyMap<number, PlanAction>;

  /** `currentRate` serves for the fragments that the plan reports only as a sum. */
  constructor(
    private readonly plan: PlanInfo | undefined,
    private readonly currentRate: (fragment: number) => number,
  ) {
    this.listed = new Map(plan?.loads?.fragments.map(({ fragment, mean }) => [fragment, mean]));
    const splits = plan?.policy.mode === "shadow" ? [] : plan?.actions?.filter(({ kind }) => kind === "split");
    this.splits = new Map(splits?.map((split) => [split.fragment, split]));
  }

  /** The highest planned load of a fragment as a whole. */
  peak(fragment: number): number {
    return Math.max(0, ...(this.listed.get(fragment) ?? []));
  }

  split(fragment: number): PlanAction | undefined {
    return this.splits.get(fragment);
  }

  /** The load of the busiest of `fragments`, or of one of its pieces after a planned split. Null beyond the plan. */
  busiest(fragments: Iterable<number>, atMs: number): number | null {
    const { loads, stepEndsMs = [], atMs: plannedMs = 0 } = this.plan ?? {};
    const step = stepEndsMs.findIndex((endMs) => plannedMs + endMs > atMs);
    if (loads === undefined || step < 0) return null;
    const { now, mean, count } = loads.rest;
    const restLoad = mean[step] ?? 0;
    let most = 0;
    for (const id of fragments) {
      const share = now > 0 ? this.currentRate(id) / now : 1 / Math.max(1, count);
      const load = this.listed.get(id)?.[step] ?? share * restLoad;
      const split = this.splits.get(id);
      most = Math.max(most, split !== undefined && split.startMs <= atMs ? load / (split.pieces ?? 2) : load);
    }
    return most;
  }
}

// Names a key range for people: by its first key, or in a hash table by its share of the hash space.

const maxLength = 80;
const start = new Uint8Array(0);

export function rangeLabel(table: TableDef, from: Position, to: Position | undefined): string {
  if (from.length === 0 && to === undefined) return "all keys";
  if (table.partitioning === "range" && from.length === 0 && to !== undefined)
    return `before ${keyLabel(table, to)}`.slice(0, maxLength);
  if (table.partitioning === "range" || from.length > hashBytes) return keyLabel(table, from).slice(0, maxLength);
  const digits = Math.min(4, Math.max(0, Math.ceil(-Math.log10(100 * widthOf(from, to)))));
  const percent = (bound: Position | undefined): number => Number((100 * widthOf(start, bound)).toFixed(digits));
  return `${percent(from)}–${percent(to)} % of hashes`;
}

/** A bound may be a whole key, a partition key alone, or no key at all. */
function keyLabel(table: TableDef, bound: Position): string {
  for (const key of [table.key, { partition: "any" } as const]) {
    const read = keyOfPosition({ ...table, key }, bound);
    if (read.ok) return read.value.map((part) => partText(part)).join(" ");
  }
  const tenant = tenantAt(table, bound);
  return tenant === undefined ? boundText(table, bound) : `${tenant} …`;
}

function partText(part: Parameters<typeof leadingText>[0]): string {
  return Array.isArray(part) ? `[${part.map(partText).join(", ")}]` : (leadingText(part) ?? "(bytes)");
}

// Chooses the heat map's rows, which cover all fragments in key order.
// - Beyond `maxSingleRows` fragments, neighbours share a row, and only those that stand out keep their own.

interface Candidate {
  readonly table: string;
  /** The highest recorded or planned load. */
  readonly peak: number;
  readonly hasPlannedStep: boolean;
}

const maxSingleRows = 36;
const maxTables = 6;
const maxNotable = 12;
const sharedRows = 10;
/** A fragment stands out with this multiple of the mean peak. Noise in an even load then changes no row. */
const notableFactor = 3;

/** `fragments` are in order of table and key. The quietest of many tables share the last row. */
export function rowsOf<F extends Candidate>(fragments: readonly F[]): F[][] {
  if (fragments.length <= maxSingleRows) return fragments.map((fragment) => [fragment]);
  const meanPeak = fragments.reduce((sum, { peak }) => sum + peak, 0) / fragments.length;
  const notable = new Set(
    fragments
      .filter(({ peak, hasPlannedStep }) => hasPlannedStep || peak > notableFactor * meanPeak)
      .sort((a, b) => b.peak - a.peak)
      .slice(0, maxNotable),
  );
  const tables = busiestTables(fragments);
  const shown = fragments.filter(({ table }) => tables.has(table));
  const perRow = Math.ceil(shown.length / sharedRows);
  const rows: F[][] = [];
  for (const [at, fragment] of shown.entries()) {
    const [before, row] = [shown[at - 1], rows.at(-1)];
    const continues = before?.table === fragment.table && !notable.has(before) && !notable.has(fragment);
    if (continues && row !== undefined && row.length < perRow) row.push(fragment);
    else rows.push([fragment]);
  }
  const others = fragments.filter(({ table }) => !tables.has(table));
  return others.length === 0 ? rows : [...rows, others];
}

function busiestTables(fragments: readonly Candidate[]): ReadonlySet<string> {
  const peaks = new Map<string, number>();
  for (const { table, peak } of fragments) peaks.set(table, Math.max(peak, peaks.get(table) ?? 0));
  const ranked = [...peaks].sort(([, a], [, b]) => b - a);
  return new Set(ranked.slice(0, maxTables).map(([table]) => table));
}

// Finds the fragments that held a key range at an earlier time, because loads are recorded by fragment.

type Lineage = Pick<ClusterView, "fragments" | "taken">;

/**
 * The splits and merges of a control partition, newest first. The leader reports only the latest ones, so earlier ones
 * are dated by the first or last request to the fragment. So are all of them while no leader replies.
 */
function reshapesOf(
  view: Lineage,
  listed: readonly ReshapeInfo[] | undefined,
  history: FragmentHistory,
): ReshapeInfo[] {
  const reported = listed ?? [];
  const known = new Set(reported.map(({ kind, other }) => `${kind} ${other}`));
  const oldestMs = listed === undefined ? Number.POSITIVE_INFINITY : (listed[0]?.atMs ?? Number.NEGATIVE_INFINITY);
  const dated = (kind: ReshapeInfo["kind"], fragment: number | undefined, other: number): ReshapeInfo[] => {
    const atMs = history.activeMs(other)?.[kind === "split" ? 0 : 1];
    if (fragment === undefined || atMs === undefined || atMs > oldestMs || known.has(`${kind} ${other}`)) return [];
    return atMs > (history.activeMs(fragment)?.[0] ?? atMs) ? [{ kind, fragment, other, atMs }] : [];
  };
  const splits = [...view.fragments.values()].flatMap(({ id, base }) => dated("split", base?.parent, id));
  const merges = view.taken.flatMap(({ left, right }) => dated("merge", left, right));
  return [...[...splits, ...merges].sort((a, b) => a.atMs - b.atMs), ...reported].reverse();
}

/** Follows a range into the past. `reshapes` are newest first. */
class RangeHolders {
  private readonly ids: Set<number>;
  private next = 0;

  constructor(
    present: readonly number[],
    private readonly reshapes: readonly ReshapeInfo[],
  ) {
    this.ids = new Set(present);
  }

  /** The fragments that overlapped the range at a time, which must not be later than in the previous call. */
  at(atMs: number): ReadonlySet<number> {
    for (; ; this.next++) {
      const reshape = this.reshapes[this.next];
      if (reshape === undefined || reshape.atMs <= atMs) return this.ids;
      const { kind, fragment, other } = reshape;
      if (kind === "split" && this.ids.delete(other)) this.ids.add(fragment);
      if (kind === "merge" && this.ids.has(fragment)) this.ids.add(other);
    }
  }
}
