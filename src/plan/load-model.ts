// The planner's model of the cluster: node capacities, replica placement, and each node's load per step. Every node has
// summary statistics; nodes that are examined closely also get a matrix of samples.
// - If the sum of the fragments' tail means is below a node's limit, its risk is at most the tail fraction (tail means
//   are subadditive), and it needs no matrix.
// - Summaries and matrices always reflect the same placement.
// - Moves in progress count as completed.

import type { FragmentId, NodeId } from "../names/subjects.js";
import type { Grid, Loads } from "./loads.js";

export interface PlanNode {
  readonly id: NodeId;
  /** Empty if the node has no zone. */
  readonly zone: string;
  /** In load units. Zero or out of range means unknown: the node is reported, and neither sheds nor receives load. */
  readonly capacity: number;
  /** Can accept load: up, neither draining nor leaving, and with free disk space. */
  readonly isOpen: boolean;
  /** The node has been observed to run out of its own CPU. */
  readonly isSaturated?: boolean;
  /** The node's machine, while that machine's CPU is its bottleneck. */
  readonly exhaustedMachine?: string | undefined;
  /** Its current load causes no transfers in this round. Forecast load still does. */
  readonly defersRelief?: boolean;
  /** Whether the planner last moved load to or from the node, if that was recent and capacities are estimates. */
  readonly lastTransfer?: "in" | "out" | undefined;
}

export interface PlanFragment {
  readonly id: FragmentId;
  readonly table?: string | undefined;
  /** Nodes with a ready replica, primary first. */
  readonly places: readonly NodeId[];
  /** Size of one replica. */
  readonly bytes: number;
  /** Fraction of the load that any replica can serve. Default: 0. */
  readonly spreadShare?: number;
  /** Fraction of the load that is writes. Default: half of the primary-only load. */
  readonly writeShare?: number;
  /** Measured fraction of the load that each follower repeats. Default: `writeShare` times `applyShare`. */
  readonly followerShare?: number;
  /** Number of read replicas added by the planner. Default: 0. */
  readonly spare?: number;
  /** Time of the last move, if any. */
  readonly movedMs?: number;
  /** Like `movedMs`, but ignoring moves that only filled a new node. */
  readonly placedMs?: number | undefined;
  /** Time of the last split or merge, if any. */
  readonly cutMs?: number;
  /** Moving, splitting or without a serving primary; the planner skips it. */
  readonly isBusy?: boolean;
  /** Holds more than one key. Default: true. */
  readonly isSplittable?: boolean;
  /** The next fragment of the table, if the planner split it off. */
  readonly next?: FragmentId;
}

/** A move in progress. */
export interface PendingMove {
  readonly fragment: FragmentId;
  readonly from: NodeId;
  readonly to: NodeId;
  /** The primary role moves too. */
  readonly role: boolean;
  /** The move copies data, so it counts against the limit on concurrent moves. */
  readonly copies: boolean;
}

export interface LoadModelInput {
  readonly nowMs: number;
  readonly grid: Grid;
  readonly nodes: readonly PlanNode[];
  readonly fragments: readonly PlanFragment[];
  readonly moves: readonly PendingMove[];
  /** Indexed by position in `fragments`. */
  readonly loads: Loads;
  /** Whether the fragment may be copied to `to`, for example as far as its disk is concerned. Default: yes. */
  readonly mayCopy?: (fragment: FragmentId, from: NodeId | undefined, to: NodeId) => boolean;
  /** Loads and capacities derive from measured work instead of query counts. */
  readonly isMeasured?: boolean;
  /** A join or drain is running or has just ended, which distorts the measurements. */
  readonly isResizing?: boolean;
  /** Cost of applying writes on a follower, as a fraction of the write load. */
  readonly applyShare: number;
  /** Utilisation at which the policy considers a node full. */
  readonly fullShare: number;
  /** Number of samples in a tail mean; see `tailOf`. */
  readonly tail: number;
}

export const maxPlaces = 9;

/** Minimum number of samples above capacity for the risk to exceed `risk`. */
export function tailOf(risk: number, samples: number): number {
  return Math.min(samples, Math.floor(risk * samples) + 1);
}

export interface LoadModel {
  nowMs: number;
  readonly input: LoadModelInput;
  readonly steps: number;
  readonly samples: number;
  readonly nodes: readonly PlanNode[];
  readonly fragments: readonly PlanFragment[];
  readonly nodeAt: ReadonlyMap<NodeId, number>;
  readonly fragmentAt: ReadonlyMap<FragmentId, number>;
  /** The node index of each replica, primary first, with `maxPlaces` entries per fragment. */
  readonly places: Int32Array;
  readonly copies: Uint8Array;
  /** Fragments to skip: already moving, or moved in this round. */
  readonly busy: Uint8Array;
  /** Fragments on each node. */
  readonly held: number[][];
  /** Mean forecast load, laid out as [node × step]. */
  readonly mean: Float64Array;
  readonly upper: Float64Array;
  /** Recent load, by node index. */
  readonly now: Float64Array;
  readonly matrices: Map<number, Float64Array>;
  /** Cached results derived from a node's load samples, by node and key. Invalidated when its load changes. */
  readonly worked: Map<number, Map<string, Float64Array>>;
  /** Utilisation at which a node is full. `setFullShare` raises it above the policy's value if that is unattainable. */
  fullShare: number;
  /** Total size of all replicas. */
  totalBytes: number;
  /** Cache of recently drawn sample paths. `summary` is a scratch buffer for one fragment. */
  readonly drawn: Map<number, Float32Array>;
  readonly summary: { fragment: number; readonly mean: Float32Array; readonly upper: Float32Array };
}

export function createLoadModel(input: LoadModelInput): LoadModel {
  const { nodes, fragments, loads, nowMs } = input;
  const { steps, samples } = loads;
  const model: LoadModel = {
    nowMs,
    input,
    steps,
    samples,
    nodes,
    fragments,
    nodeAt: new Map(nodes.map(({ id }, at) => [id, at])),
    fragmentAt: new Map(fragments.map(({ id }, at) => [id, at])),
    places: new Int32Array(fragments.length * maxPlaces).fill(-1),
    copies: new Uint8Array(fragments.length),
    busy: new Uint8Array(fragments.length),
    held: nodes.map(() => []),
    mean: new Float64Array(nodes.length * steps),
    upper: new Float64Array(nodes.length * steps),
    now: new Float64Array(nodes.length),
    matrices: new Map(),
    worked: new Map(),
    fullShare: input.fullShare,
    totalBytes: 0,
    drawn: new Map(),
    summary: { fragment: -1, mean: new Float32Array(steps), upper: new Float32Array(steps) },
  };
  const landed = movesByFragment(input);
  for (let at = 0; at < fragments.length; at++) settle(model, at, landed);
  return model;
}

function movesByFragment({ moves }: LoadModelInput): ReadonlyMap<FragmentId, PendingMove> {
  return new Map(moves.map((move) => [move.fragment, move]));
}

function settle(model: LoadModel, at: number, landed: ReadonlyMap<FragmentId, PendingMove>): void {
  const fragment = model.fragments[at];
  if (fragment === undefined) return;
  const move = landed.get(fragment.id);
  const ids = move === undefined ? fragment.places : placesAfter(fragment.places, move);
  const places: number[] = [];
  for (const id of ids) {
    const node = model.nodeAt.get(id);
    if (node !== undefined && places.length < maxPlaces) places.push(node);
  }
  model.busy[at] = fragment.isBusy === true || move !== undefined || places.length === 0 ? 1 : 0;
  put(model, at, places);
}

/** Replica placement after the move completes. */
export function placesAfter(places: readonly NodeId[], { from, to, role, copies }: PendingMove): readonly NodeId[] {
  const [primary] = places;
  const kept = places.filter((node) => node !== to && !(copies && node === from));
  return role || primary === from ? [to, ...kept] : [...kept, to];
}

/** Size of one replica; out-of-range values count as 0. */
export function bytesOf({ fragments }: LoadModel, at: number): number {
  const bytes = fragments[at]?.bytes ?? 0;
  return bytes >= 0 && bytes < 2 ** 53 ? bytes : 0;
}

export function capacityOf({ nodes }: LoadModel, node: number): number {
  const capacity = nodes[node]?.capacity ?? 0;
  return capacity > 0 && capacity < 1e15 ? capacity : 0;
}

/** The load at which the node is full. */
export function limitOf(model: LoadModel, node: number): number {
  return capacityOf(model, node) * model.fullShare;
}

/** Allowance for load that cannot be balanced perfectly. */
const unevenness = 1.05;

/**
 * Sets the utilisation at which a node is full: the policy's value or, if the cluster as a whole will exceed it, the
 * utilisation under an even distribution. No moves can bring all nodes below that, and trying wastes scarce capacity.
 */
export function setFullShare(model: LoadModel): void {
  const { steps, nodes, mean, input } = model;
  const sums = new Float64Array(steps);
  let capacity = 0;
  nodes.forEach((_, node) => {
    if (!mayTakeLoad(model, node)) return;
    capacity += capacityOf(model, node);
    for (let step = 0; step < steps; step++) sums[step] = (sums[step] ?? 0) + (mean[node * steps + step] ?? 0);
  });
  const evened = capacity === 0 ? 0 : Math.max(0, ...sums) / capacity;
  const share = evened <= input.fullShare ? input.fullShare : Math.min(1, evened * unevenness);
  if (share === model.fullShare) return;
  model.fullShare = share;
  model.worked.clear();
}

/** Whether at least half of the node's current load comes from fragments with a trusted forecast. */
export function hasTrustedForecast(model: LoadModel, node: number): boolean {
  const { loads } = model.input;
  let forecastLoad = 0;
  for (const fragment of model.held[node] ?? [])
    if (loads.isForecast(fragment)) forecastLoad += loads.now(fragment) * weightOn(model, fragment, node);
  return forecastLoad * 2 >= (model.now[node] ?? 0);
}

/** Whether the node can accept load and has a known capacity. */
export function mayTakeLoad(model: LoadModel, node: number): boolean {
  return model.nodes[node]?.isOpen === true && capacityOf(model, node) > 0;
}

export function placesOf({ places, copies }: LoadModel, at: number): number[] {
  return Array.from(places.subarray(at * maxPlaces, at * maxPlaces + (copies[at] ?? 0)));
}

export function primaryOf({ places }: LoadModel, at: number): number {
  return places[at * maxPlaces] ?? -1;
}

/** Fraction of the fragment's load on replica number `place` (0 is the primary) out of `count`. */
export function weightOf({ fragments, input }: LoadModel, at: number, place: number, count: number): number {
  const { spreadShare = 0, writeShare = 0.5 * (1 - unit(spreadShare)), followerShare } = fragments[at] ?? {};
  const spread = unit(spreadShare) / Math.max(1, count);
  return place === 0 ? 1 - spread * (count - 1) : spread + unit(followerShare ?? unit(writeShare) * input.applyShare);
}

function unit(share: number): number {
  return share >= 0 && share <= 1 ? share : 0;
}

/** Fraction of the fragment's load currently on `node`. */
export function weightOn(model: LoadModel, at: number, node: number): number {
  const count = model.copies[at] ?? 0;
  for (let place = 0; place < count; place++)
    if (model.places[at * maxPlaces + place] === node) return weightOf(model, at, place, count);
  return 0;
}

export interface Change {
  readonly node: number;
  /** Fraction of the fragment's load that the node gains; negative if it loses load. */
  readonly delta: number;
}

/** Load change per node if the fragment's replicas were placed on `next`. */
export function changesBy(model: LoadModel, at: number, next: readonly number[]): Change[] {
  const before = placesOf(model, at);
  const changes = new Map<number, number>();
  before.forEach((node, place) => {
    changes.set(node, -weightOf(model, at, place, before.length));
  });
  next.forEach((node, place) => {
    changes.set(node, (changes.get(node) ?? 0) + weightOf(model, at, place, next.length));
  });
  return [...changes].filter(([, delta]) => Math.abs(delta) > 1e-12).map(([node, delta]) => ({ node, delta }));
}

/** Places the fragment's replicas on `next` and updates the node loads. */
export function place(model: LoadModel, at: number, next: readonly number[]): void {
  const before = placesOf(model, at);
  for (const { node, delta } of changesBy(model, at, next)) addLoad(model, at, node, delta);
  for (const node of before) if (!next.includes(node)) drop(model.held[node], at);
  for (const node of next) if (!before.includes(node)) model.held[node]?.push(at);
  write(model, at, next);
}

function put(model: LoadModel, at: number, places: readonly number[]): void {
  write(model, at, places);
  for (const [place, node] of places.entries()) {
    model.held[node]?.push(at);
    addLoad(model, at, node, weightOf(model, at, place, places.length));
  }
}

/** Records the placement without updating node loads. */
export function write(model: LoadModel, at: number, next: readonly number[]): void {
  const { places, copies } = model;
  model.totalBytes += bytesOf(model, at) * (next.length - (copies[at] ?? 0));
  places.fill(-1, at * maxPlaces, (at + 1) * maxPlaces);
  places.set(next, at * maxPlaces);
  copies[at] = next.length;
}

function drop(held: number[] | undefined, at: number): void {
  const index = held?.indexOf(at) ?? -1;
  if (index >= 0) held?.splice(index, 1);
}

/** Adds the node's share of each fragment to its load. */
export function addLoads(model: LoadModel, node: number, fragments: readonly number[]): void {
  for (const at of fragments) addLoad(model, at, node, weightOn(model, at, node));
}

function addLoad(model: LoadModel, at: number, node: number, share: number): void {
  const { steps, mean, upper, now, matrices, worked, input } = model;
  worked.delete(node);
  const { mean: ownMean, upper: ownUpper } = summaryOf(model, at);
  const row = node * steps;
  for (let step = 0; step < steps; step++) {
    mean[row + step] = (mean[row + step] ?? 0) + share * (ownMean[step] ?? 0);
    upper[row + step] = (upper[row + step] ?? 0) + share * (ownUpper[step] ?? 0);
  }
  now[node] = (now[node] ?? 0) + share * input.loads.now(at);
  const matrix = matrices.get(node);
  if (matrix !== undefined) addTo(matrix, pathsOf(model, at), share);
}

function addTo(matrix: Float64Array, paths: Float32Array, share: number): void {
  for (let at = 0; at < matrix.length; at++) matrix[at] = (matrix[at] ?? 0) + share * (paths[at] ?? 0);
}

/** Size of the path cache, in fragments: enough for the candidates being compared. */
const maxCachedPaths = 128;

/** Returns a fragment's forecast load as [step × sample]. The caller must not modify or retain the buffer. */
export function pathsOf({ drawn, steps, samples, input }: LoadModel, at: number): Float32Array {
  const known = drawn.get(at);
  if (known !== undefined) return known;
  let paths: Float32Array | undefined;
  if (drawn.size >= maxCachedPaths)
    for (const [oldest, used] of drawn) {
      drawn.delete(oldest);
      paths = used;
      break;
    }
  paths ??= new Float32Array(steps * samples);
  input.loads.draw(at, paths);
  drawn.set(at, paths);
  return paths;
}

/** Memoises a result derived from the node's load samples. */
export function memoized(model: LoadModel, node: number, key: string, work: () => Float64Array): Float64Array {
  let answers = model.worked.get(node);
  if (answers === undefined) {
    answers = new Map();
    model.worked.set(node, answers);
  }
  const known = answers.get(key);
  if (known !== undefined) return known;
  const answer = work();
  answers.set(key, answer);
  return answer;
}

/** Returns a fragment's mean and upper-tail mean load per step, valid until the next call for another fragment. */
export function summaryOf({ summary, input }: LoadModel, at: number): { mean: Float32Array; upper: Float32Array } {
  if (summary.fragment !== at) {
    input.loads.summarise(at, input.tail, summary.mean, summary.upper);
    summary.fragment = at;
  }
  return summary;
}

const maxCachedMatrices = 4096;

/** The node's total load as [step × samples], built on first use. */
export function matrixOf(model: LoadModel, node: number): Float64Array {
  const known = model.matrices.get(node);
  if (known !== undefined) return known;
  const matrix = new Float64Array(model.steps * model.samples);
  for (const at of model.held[node] ?? []) addTo(matrix, pathsOf(model, at), weightOn(model, at, node));
  for (const [oldest] of model.matrices) {
    if (model.matrices.size < maxCachedMatrices) break;
    model.matrices.delete(oldest);
  }
  model.matrices.set(node, matrix);
  return matrix;
}
