// Assembles the planner's input from the view, the heartbeats, the forecasts and the declared load.

import type { Policy } from "../../../src/base/config/policy.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import { clusterHealth } from "../../../src/control/health/cluster.js";
import { isReshaping } from "../../../src/control/ledger/fold.js";
import type { Move } from "../../../src/control/ledger/move.js";
import { defaultFragmentBytes, requesters } from "../../../src/control/ledger/reshape.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import type { PendingMove, PlanFragment, PlanInput, PlanNode, Scenario } from "../../../src/control/plan/input.js";
import { splitsPartitions } from "../../../src/data/table/split-key.js";
import { horizonsOf } from "../../../src/prediction/forecast/horizons.js";
import { isHotTail } from "../../../src/prediction/load/key-trend.js";
import { isFull } from "../capacity.js";
import { DiskRoom, rowBytesOf } from "../disk-room.js";
import { splitRestriction } from "../indexes.js";
import { isResizing } from "../moves/settling.js";
import { takesWork } from "../sessions.js";
import type { LeaderState } from "../state.js";
import { sizingTuning } from "../tuning.js";
import { hotKeyText, partitionText } from "./cutter.js";
import { type Declaration, type DeclarationRound, declaredOn, isDuring } from "./declarations.js";
import { buildLoadForecast, type LoadForecast, stepsAt } from "./load-forecast.js";

/** Time after an election for all nodes to report their replicas. */
export const settledMs = 5000;
/** The period over which demand is averaged. */
const averagedMs = 30_000;
const maxDeclaredWindows = 8;
/** A fragment on which one partition has this share of the load is not worth splitting around it. */
const dominantShare = 0.75;

export interface InputRound extends DeclarationRound {
  readonly state: LeaderState;
  readonly policy: Policy;
  readonly declarations: readonly Declaration[];
}

export function inputOf(round: InputRound): { readonly input: PlanInput; readonly loadForecast: LoadForecast } {
  const { state, view, workload, context, policy, declarations } = round;
  const { planner, config } = state;
  const { wallMs, nowMs } = context;
  const own = config.sampleIntervalMs ? horizonsOf(config.sampleIntervalMs).map((one) => one.slotMs) : [policy.roundMs];
  const slotMs = planner.slotMs.length > 0 && planner.forecastCache.size() > 0 ? planner.slotMs : own;
  const edgesMs = declarations.flatMap(({ windows }) => windows.flatMap(({ fromMs, toMs }) => [fromMs, toMs]));
  const steps = stepsAt(wallMs, slotMs, policy, edgesMs);
  const ids = [...view.fragments.keys()].sort((a, b) => a - b);
  const reshaped = lastReshaped(view);
  const loadForecast = buildLoadForecast(planner.forecastCache, ids, slotMs, steps, wallMs, policy, 0, {
    workload,
    declarations,
    describes: ({ news, heardAtMs }) => heardAtMs - nowMs >= (reshaped.get(news.fragment) ?? -Infinity) - wallMs,
  });
  const history = { moved: lastMoved(view, planner.begun), reshaped, next: splitOff(view) };
  const fragments = ids.flatMap((id) => view.fragments.get(id) ?? []).map((one) => fragmentOf(round, one, history));
  const disks = new DiskRoom(state, { view });
  const started = [...view.moves.values(), ...view.pastMoves].filter(
    ({ by, strategy, startedMs }) =>
      by === requesters.load && strategy !== "leader-only" && Math.abs(wallMs - startedMs) < policy.roundMs,
  );
  const input: PlanInput = {
    nowMs: wallMs,
    grid: { endsMs: steps.endsMs },
    nodes: nodesOf(round),
    fragments,
    moves: [...view.moves.values()].map(pendingMove),
    loads: loadForecast.loads,
    scenarios: declaredScenarios(round, ids, loadForecast),
    mayCopy(id, from, to) {
      const fragment = view.fragments.get(id);
      return fragment !== undefined && disks.fits(to, fragment, "planned", from);
    },
    isResizing: !isSettled(round),
    isAfterDeclaredPeak: Math.abs(wallMs - planner.declarations.endedMs) < Math.min(averagedMs, 3 * policy.roundMs),
    startedBytes: started.reduce((sum, { fragment }) => sum + bytesOf(state, view, fragment), 0),
  };
  return { input, loadForecast };
}

export function bytesOf(state: LeaderState, { fragments }: ClusterView, id: FragmentId): number {
  const fragment = fragments.get(id);
  return (fragment && rowBytesOf(state, fragment)) ?? 0;
}

/** Whether no join or drain is running, or has just ended. */
export function isSettled({
  state: { sessions },
  view,
  context: { nowMs, wallMs },
}: Pick<InputRound, "state" | "view" | "context">): boolean {
  const hasJustResized = view.pastMoves.some(
    ({ cause, endedMs }) => (cause === "join" || cause === "drain") && wallMs - endedMs < averagedMs,
  );
  return !hasJustResized && !isResizing(view, (node) => nowMs - (sessions.get(node)?.sinceMs ?? -Infinity) < settledMs);
}

/** Declared loads add up to the most at the start of some window, so each profile's next start is a scenario. */
function declaredScenarios(round: InputRound, ids: readonly FragmentId[], { loads }: LoadForecast): Scenario[] {
  const { declarations, context } = round;
  const { wallMs } = context;
  const starts = declarations.map(({ windows }) => Math.max(wallMs, windows[0]?.fromMs ?? 0));
  return [...new Set(starts)]
    .sort((a, b) => a - b)
    .slice(0, maxDeclaredWindows)
    .map((atMs) => {
      const active = declarations.filter((one) => isDuring(one, atMs, atMs + 1));
      const endMs = Math.max(...active.map(({ windows }) => windows.find(({ toMs }) => toMs > atMs)?.toMs ?? atMs));
      // The part of the current load that was declared is not counted again.
      const usualOf = (id: FragmentId, at: number): number =>
        Math.max(0, loads.now(at) - declaredOn(declarations, id, wallMs, wallMs + 1));
      return {
        ...{ kind: "declared", beginMs: atMs - wallMs, endMs: endMs - wallMs },
        name: active.map(({ profile }) => profile.name).join(", "),
        loads: ids.map((id, at) => usualOf(id, at) + declaredOn(active, id, atMs, atMs + 1)),
      };
    });
}

function nodesOf({ state, view, workload, policy, context }: InputRound): PlanNode[] {
  const { sessions, planner, config } = state;
  const bottlenecks = new Map(clusterHealth(view, sessions).nodes.map(({ id, bottleneck }) => [id, bottleneck]));
  const uncounted = new Set(planner.declarations.uncounted());
  const waiting = new Set<NodeId>();
  // The pieces of a long cut move while it goes on.
  const isFresh = (sinceMs = -Infinity): boolean => context.nowMs - sinceMs < policy.roundMs;
  for (const fragment of view.fragments.values())
    if (uncounted.has(fragment.id) || isFresh(planner.cutter.cuttingSince(fragment.id))) waiting.add(fragment.primary);
  return [...view.nodes.values()].map(({ id, zone, state: liveness, draining }) => ({
    id,
    zone,
    capacity: liveness === "up" ? workload.capacity(id) / config.partitions : 0,
    isOpen: liveness === "up" && !draining && takesWork(sessions.get(id)) && !isFull(state, id, 0),
    isSaturated: bottlenecks.get(id) === "cpu" || sessions.get(id)?.signals?.saturation?.disk?.exhaustedBy === "reads",
    exhaustedMachine:
      workload.isMeasured && bottlenecks.get(id) === "machine" ? sessions.get(id)?.power?.machine : undefined,
    defersRelief: waiting.has(id),
  }));
}

/** When each fragment was last moved, and split or merged, and its right neighbour if the planner split that off. */
type History = Readonly<Record<"moved" | "reshaped" | "next", ReadonlyMap<FragmentId, number>>>;

function fragmentOf(round: InputRound, fragment: FragmentView, history: History): PlanFragment {
  const { state, view } = round;
  const { sessions, planner, config } = state;
  const { id, primary, replicas, epoch, activatedEpoch, replicasSpare } = fragment;
  const ready = replicas.filter((replica) => replica.state === "ready").map(({ node }) => node);
  // Replicas on a node that is down serve no load.
  const alive = ready.filter((node) => view.nodes.get(node)?.state === "up");
  const [bytes, next] = [bytesOf(state, view, id), history.next.get(id)];
  // Only halves on the same nodes are merged, so those know both sizes.
  const sizeOn = (node: NodeId, of = -1): number => sessions.status(node, of)?.bytes ?? 0;
  const mergedBytes = next === undefined ? 0 : Math.max(...ready.map((node) => sizeOn(node, id) + sizeOn(node, next)));
  const staysSplit =
    config.fragmentBytes !== 0 &&
    mergedBytes > Math.min(config.fragmentBytes ?? defaultFragmentBytes, sizingTuning.maxRejoinedBytes);
  const isChanging = isReshaping(view, id) || planner.cutter.cuttingSince(id) !== undefined;
  return {
    id,
    table: view.tables.get(fragment.table)?.name,
    places: [primary, ...alive.filter((node) => node !== primary)],
    bytes,
    isBusy: activatedEpoch !== epoch || ready.length !== replicas.length || isChanging,
    splitObstacle: splitObstacleOf(round, fragment),
    ...sharesOf(round, id),
    spare: alive.length === replicas.length ? replicasSpare : 0,
    movedMs: history.moved.get(id),
    cutMs: later(history.reshaped.get(id), planner.cut.get(id)),
    next: staysSplit ? undefined : next,
  };
}

/** How the fragment's load falls on its replicas, with the largest declared load mixed in. */
function sharesOf(round: InputRound, id: FragmentId): Pick<PlanFragment, "spreadShare" | "followerShare"> {
  const { state, workload, policy, declarations } = round;
  const [mix, demand] = [state.planner.mixes.get(id), state.planner.demands.get(id)];
  const measured = demand?.work && (workload.isMeasured || mix === undefined) ? demand : undefined;
  const spreadShare = measured?.spreadShare ?? mix?.spread;
  // A configured capacity limits only the queries that a node serves.
  const followerShare = workload.isMeasured ? (measured?.followerShare ?? (mix && mix.writes * policy.applyShare)) : 0;
  const { writeShare, parts } = largestOn(declarations, id) ?? {};
  if (writeShare === undefined) return { spreadShare, followerShare };
  const load = parts?.get(id)?.load ?? 0;
  const declared = load / (load + (workload.load(id) ?? 0));
  return {
    spreadShare: (spreadShare ?? 0) * (1 - declared * writeShare),
    followerShare: workload.isMeasured
      ? (1 - declared) * (followerShare ?? 0) + declared * writeShare * policy.applyShare
      : 0,
  };
}

/** The declaration that puts the most load on the fragment. */
export function largestOn(declarations: readonly Declaration[], id: FragmentId): Declaration | undefined {
  const loadOf = (one: Declaration | undefined): number => one?.parts.get(id)?.load ?? 0;
  return declarations.reduce<Declaration | undefined>((a, b) => (loadOf(b) > loadOf(a) ? b : a), undefined);
}

function splitObstacleOf(round: InputRound, fragment: FragmentView): string | undefined {
  const { state, view, workload, policy, context, declarations } = round;
  const { id, primary } = fragment;
  const [table, status] = [view.tables.get(fragment.table), state.sessions.status(primary, id)];
  if (table === undefined) return undefined;
  if (status?.rows === 0) return "it has no rows to split at yet; load them before the peak";
  if (status?.rows === 1) return hotKeyText;
  if (isHotTail(status?.tail, state.planner.mixes.get(id)))
    return "its load is writes of growing keys, which no split divides; give the keys a hashed prefix";
  const { load = 0, ranges } = largestOn(declarations, id)?.parts.get(id) ?? {};
  if (
    ranges !== undefined &&
    table.key.sort !== undefined &&
    !splitsPartitions(table) &&
    load > dominantShare * (load + (workload.load(id) ?? 0))
  )
    return partitionText(table);
  const refused = view.pastReshapes.findLast((one) => one.fragment === id && one.by === requesters.load);
  const isRefused = refused?.outcome === "cancelled" && context.wallMs - refused.endedMs < policy.splitCoolDownMs;
  return (
    splitRestriction(table)?.message ??
    state.planner.cutter.obstacleOf(fragment) ??
    (isRefused ? refused.why : undefined)
  );
}

function pendingMove({ fragment, from, to, role, strategy }: Move): PendingMove {
  return { fragment, from, to, role, copies: strategy !== "leader-only" };
}

/** A piece counts as moved when its parent was. `begun` reaches further back than the ledger's history. */
function lastMoved({ pastMoves, pastReshapes }: ClusterView, begun: ReadonlyMap<FragmentId, number>) {
  const moved = new Map(begun);
  const note = (id: FragmentId, atMs: number | undefined): void => {
    if (atMs !== undefined) moved.set(id, Math.max(moved.get(id) ?? atMs, atMs));
  };
  for (const { fragment, startedMs, endedMs, outcome } of pastMoves)
    note(fragment, outcome === "done" ? endedMs : startedMs);
  for (const { kind, fragment, other, endedMs } of pastReshapes) {
    const [heir, atMs] = kind === "split" ? [other, moved.get(fragment)] : [fragment, moved.get(other)];
    if (atMs !== undefined && atMs <= endedMs) note(heir, atMs);
  }
  return moved;
}

function lastReshaped({ pastReshapes }: ClusterView): ReadonlyMap<FragmentId, number> {
  const done = pastReshapes.filter(({ outcome }) => outcome === "done");
  return new Map(done.flatMap(({ fragment, other, endedMs }) => [fragment, other].map((id) => [id, endedMs])));
}

/** Maps each fragment to the neighbour that the planner split off it. Other bounds are never removed. */
function splitOff({ order, fragments }: ClusterView): ReadonlyMap<FragmentId, FragmentId> {
  const next = new Map<FragmentId, FragmentId>();
  for (const ids of order.values())
    for (const [at, id] of ids.entries()) if (fragments.get(id)?.splitCause === "load") next.set(ids[at - 1] ?? -1, id);
  return next;
}

function later(one: number | undefined, other: number | undefined): number | undefined {
  return one === undefined || other === undefined ? (one ?? other) : Math.max(one, other);
}
