// State of the simulated cluster: replica placement, moves and splits, and the capacity that they consume.
// - The primary role transfers at the end of a move, or at its start with copy-on-write. A running copy consumes
//   capacity on both nodes.
// - Impossible actions (the fragment is already moving, the destination has a replica) are ignored.

import type { Policy } from "../../src/base/config/policy.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { placeFragments } from "../../src/control/placement/place.js";
import { createRing } from "../../src/control/placement/ring.js";
import type { Action } from "../../src/control/plan/action.js";
import { type PendingMove, type PlanFragment, placesAfter } from "../../src/control/plan/input.js";
import { PeakMemory } from "../../src/control/plan/peaks.js";
import type { Demand } from "./demand.js";
import { joined, type Mix, mixOf, scaled } from "./mix.js";

export interface ClusterShape {
  readonly nodes: number;
  /** Each node's capacity in queries per second. */
  readonly capacityQps: number;
  readonly replicas: number;
  readonly fragmentBytes: number;
  /** Fraction of the load that any replica may serve. */
  readonly spreadShare: number;
  /** Fraction of the load that is writes. Default: half of the load that only primaries serve. */
  readonly writeShare?: number;
}

export interface SimulatedFragment {
  readonly id: number;
  places: readonly string[];
  bytes: number;
  mix: Mix;
  /** Number of added read replicas. */
  spare: number;
  movedMs: number | undefined;
  cutMs: number | undefined;
  /** The next fragment, if both are pieces of one. */
  next: number | undefined;
}

interface Underway extends PendingMove {
  readonly endsMs: number;
  /** Copy-on-write: the primary role has already moved. */
  readonly isPulling: boolean;
  readonly adds: boolean;
}

export interface StartedAction {
  readonly atMs: number;
  readonly kind: Action["kind"];
  readonly fragment: number;
  readonly from: string;
  readonly to: string;
  readonly bytes: number;
  readonly cause: Action["cause"];
  readonly isLate: boolean;
  readonly why: string;
}

export interface SimulatedCluster {
  readonly fragments: readonly SimulatedFragment[];
  /** The planner's memory, which follows splits and merges. */
  readonly peaks: PeakMemory;
  fragment(id: number): SimulatedFragment | undefined;
  /** Incremented whenever the distribution of load changes. */
  version(): number;
  moves(): readonly PendingMove[];
  /** Total size of all replicas. */
  storedBytes(): number;
  land(nowMs: number): void;
  /** Starts an action. Returns undefined if it is impossible. */
  begin(action: Action, nowMs: number): StartedAction | undefined;
  /** The fragments as planner input, with times shifted by `aheadMs`. */
  planned(aheadMs: number): readonly PlanFragment[];
  /** Nodes that hold or are receiving a replica. */
  inUse(): ReadonlySet<string>;
  /** Share of a node's capacity that copies take. */
  copying(node: string): number;
  /** Fragments that were moved twice within the cool-down, other than to stop shedding. */
  hasty(): number;
}

export function nodeNames({ nodes }: Pick<ClusterShape, "nodes">): readonly string[] {
  return Array.from({ length: nodes }, (_, at) => `n${at + 1}`);
}

const maxCopyShare = 0.9;

export function createSimulatedCluster(
  demand: Demand,
  shape: ClusterShape,
  { prices, coolDownMs }: Policy,
  hash: Hash,
): SimulatedCluster {
  const fragments = settled(demand, shape, hash);
  const byId = new Map(fragments.map((one) => [one.id, one]));
  const { copyShare } = prices;
  const peaks = new PeakMemory();
  let moves: Underway[] = [];
  let [hasty, born, version] = [0, fragments.length, 0];
  let seen: { readonly version: number; readonly aheadMs: number; readonly fragments: PlanFragment[] } | undefined;
  let used: { readonly version: number; readonly nodes: ReadonlySet<string> } | undefined;

  function landOne(move: Underway): void {
    const { fragment, from, to, role, copies, adds, isPulling, endsMs } = move;
    const one = byId.get(fragment);
    if (one === undefined) return;
    if (adds) {
      one.places = [...one.places, to];
      one.spare++;
    } else if (isPulling) one.places = one.places.filter((node) => node !== from);
    else one.places = placesAfter(one.places, { fragment, from, to, role, copies });
    one.movedMs = endsMs;
  }

  function moveOf(one: SimulatedFragment, action: Action, nowMs: number): Underway | undefined {
    if (!("to" in action)) return undefined;
    const { fragment, from, to } = action;
    const copies = action.kind !== "handOver";
    const holds = one.places.includes(to);
    if (copies ? holds : !holds) return undefined;
    const copyMs = Math.max(prices.copyAtLeastMs, (one.bytes * 1000) / prices.copyBytesPerSecond);
    const endsMs = nowMs + (copies ? copyMs : prices.handOverMs);
    const isPulling = action.kind === "moveReplica" && action.strategy === "copy-on-write";
    const role = action.kind !== "addReplica" && action.role;
    const adds = action.kind === "addReplica";
    return { fragment, from, to, role, copies, endsMs, isPulling, adds };
  }

  /** Cuts the last of `pieces` equal pieces off. */
  function splitOff(one: SimulatedFragment, pieces: number, nowMs: number): void {
    const child = { ...one, id: ++born, mix: scaled(one.mix, 1 / pieces), bytes: one.bytes / pieces, cutMs: nowMs };
    Object.assign(one, { mix: scaled(one.mix, 1 - 1 / pieces), bytes: one.bytes - child.bytes, cutMs: nowMs });
    one.next = child.id;
    fragments.push(child);
    byId.set(child.id, child);
    peaks.split(one.id, child.id, 1 / pieces);
  }

  function join(one: SimulatedFragment, right: number, nowMs: number): boolean {
    const other = byId.get(right);
    if (other === undefined || one.next !== right || moves.some(({ fragment }) => fragment === right)) return false;
    one.mix = joined(one.mix, other.mix);
    one.bytes += other.bytes;
    one.cutMs = nowMs;
    one.movedMs = later(one.movedMs, other.movedMs);
    one.next = other.next;
    peaks.merge(one.id, right);
    fragments.splice(fragments.indexOf(other), 1);
    byId.delete(right);
    return true;
  }

  return {
    fragments,
    peaks,
    fragment: (id) => byId.get(id),
    version: () => version,
    moves: () => moves,
    storedBytes: () => fragments.reduce((sum, { bytes, places }) => sum + bytes * places.length, 0),
    land(nowMs) {
      if (!moves.some(({ endsMs }) => endsMs <= nowMs)) return;
      for (const move of moves) if (move.endsMs <= nowMs) landOne(move);
      moves = moves.filter(({ endsMs }) => endsMs > nowMs);
      version++;
    },
    begin(action, nowMs) {
      const one = byId.get(action.fragment);
      if (one === undefined || moves.some(({ fragment }) => fragment === action.fragment)) return undefined;
      const plain = {
        atMs: nowMs,
        kind: action.kind,
        fragment: one.id,
        from: action.from,
        to: "to" in action ? action.to : "",
      };
      const { cause, isLate, why, bytes } = action;
      version++;
      if (action.kind === "split") for (let left = action.pieces ?? 2; left > 1; left--) splitOff(one, left, nowMs);
      else if (action.kind === "merge") {
        if (!join(one, action.right, nowMs)) return undefined;
      } else if (action.kind === "removeReplica") {
        one.places = one.places.filter((node) => node !== action.from);
        one.spare--;
        one.movedMs = nowMs;
      } else {
        const move = moveOf(one, action, nowMs);
        if (move === undefined) return undefined;
        if (!action.isUrgent && nowMs - (one.movedMs ?? Number.NEGATIVE_INFINITY) < coolDownMs) hasty++;
        moves.push(move);
        if (move.isPulling) one.places = [move.to, ...one.places];
      }
      return { ...plain, bytes, cause, isLate, why };
    },
    planned(aheadMs) {
      if (seen?.version !== version || seen.aheadMs !== aheadMs)
        seen = { version, aheadMs, fragments: fragments.map((one) => plannedOf(one, shape, aheadMs)) };
      return seen.fragments;
    },
    inUse() {
      if (used?.version !== version)
        used = {
          version,
          nodes: new Set([...fragments.flatMap(({ places }) => places), ...moves.map(({ to }) => to)]),
        };
      return used.nodes;
    },
    copying: (node) =>
      Math.min(
        maxCopyShare,
        moves.filter(({ copies, from, to }) => copies && (from === node || to === node)).length * copyShare,
      ),
    hasty: () => hasty,
  };
}

function plannedOf(
  { id, places, bytes, spare, movedMs, cutMs, next }: SimulatedFragment,
  { spreadShare, writeShare }: ClusterShape,
  aheadMs: number,
): PlanFragment {
  return {
    id,
    places,
    bytes,
    ...(spare > 0 ? { spare } : {}),
    ...(next === undefined ? {} : { next }),
    ...(cutMs === undefined ? {} : { cutMs: cutMs + aheadMs }),
    ...(spreadShare > 0 ? { spreadShare } : {}),
    ...(writeShare === undefined ? {} : { writeShare }),
    ...(movedMs === undefined ? {} : { movedMs: movedMs + aheadMs }),
  };
}

/** Initial placement uses the hash ring, as in a real cluster. */
function settled(demand: Demand, { nodes, replicas, fragmentBytes }: ClusterShape, hash: Hash): SimulatedFragment[] {
  const ring = createRing(
    nodeNames({ nodes }).map((id) => ({ id, zone: "", weight: 1 })),
    hash,
  );
  const ids = Array.from({ length: demand.fragments }, (_, at) => at + 1);
  const placed = placeFragments(ring, ids, replicas, new Map());
  return placed.map(({ fragment, nodes: places }) => ({
    id: fragment,
    places,
    bytes: fragmentBytes,
    mix: mixOf(demand.parts.filter((part) => part.fragment === fragment)),
    spare: 0,
    movedMs: undefined,
    cutMs: undefined,
    next: undefined,
  }));
}

function later(one: number | undefined, other: number | undefined): number | undefined {
  return one === undefined || other === undefined ? (one ?? other) : Math.max(one, other);
}
