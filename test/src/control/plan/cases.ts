// Builds small clusters for planner tests, and runs rounds in which each move completes before the next round.

import { decodePolicy, type Policy } from "../../../../src/base/config/policy.js";
import type { Action } from "../../../../src/control/plan/action.js";
import type { PlanFragment, PlanInput, PlanNode } from "../../../../src/control/plan/input.js";
import type { Grid, Loads } from "../../../../src/control/plan/loads.js";
import { type Plan, planRound } from "../../../../src/control/plan/plan.js";
import { pathLoads } from "./path-loads.js";

export const samples = 40;

export interface CaseFragment {
  readonly id: number;
  readonly places: readonly string[];
  readonly bytes?: number;
  readonly spreadShare?: number;
  readonly followerShare?: number;
  readonly isSplittable?: boolean;
  readonly spare?: number;
  readonly movedMs?: number;
  readonly cutMs?: number;
  readonly next?: number;
  /** Load as a function of time, and the relative width of its forecast. */
  readonly load: (atMs: number) => number;
  readonly spread?: number;
  readonly isForecast?: boolean;
}

export function policyOf(given: object = {}): Policy {
  // Nodes are full at 100 % of capacity, to keep numbers round.
  const policy = decodePolicy({ fullShare: 1, ...given });
  if (!policy.ok) throw new Error(policy.fault.message);
  return policy.value;
}

export function gridOf(steps: number, stepMs: number): Grid {
  return { endsMs: Array.from({ length: steps }, (_, step) => (step + 1) * stepMs) };
}

export function nodesOf(capacities: Readonly<Record<string, number>>): PlanNode[] {
  return Object.entries(capacities).map(([id, capacity]) => ({ id, zone: "", capacity, isOpen: true }));
}

export function loadsOf(fragments: readonly CaseFragment[], grid: Grid, nowMs: number): Loads {
  const steps = grid.endsMs.length;
  const all = fragments.map((fragment, at) => {
    const paths = new Float32Array(steps * samples);
    grid.endsMs.forEach((endMs, step) => {
      const mean = fragment.load(nowMs + endMs);
      for (let sample = 0; sample < samples; sample++) {
        const place = ((sample * 7 + at * 3) % samples) / (samples - 1) - 0.5;
        paths[step * samples + sample] = mean * (1 + 2 * (fragment.spread ?? 0.1) * place);
      }
    });
    return { now: fragment.load(nowMs), paths: fragment.isForecast === false ? undefined : paths };
  });
  return pathLoads(steps, samples, all);
}

export function planFor(
  nodes: readonly PlanNode[],
  fragments: readonly CaseFragment[],
  policy: Policy,
  nowMs = 0,
  grid = gridOf(12, 60_000),
  more: Partial<PlanInput> = {},
): Plan {
  const loads = loadsOf(fragments, grid, nowMs);
  return planRound({ nowMs, grid, nodes, fragments: fragments.map(planFragment), moves: [], loads, ...more }, policy);
}

export function planFragment({ bytes = 1000, isSplittable, ...rest }: CaseFragment): PlanFragment {
  return { ...rest, bytes, splitObstacle: isSplittable === false ? "one key has all of its load" : undefined };
}

export interface Begun {
  readonly atMs: number;
  readonly fragment: number;
  readonly bytes: number;
  readonly kind: string;
  readonly isUrgent: boolean;
}

export interface Walk {
  readonly begun: readonly Begun[];
  readonly fragments: readonly CaseFragment[];
  /** Bytes begun in each round. */
  readonly rounds: readonly number[];
}

/** Runs planning rounds, completing each due action immediately. */
export function walk(
  nodes: readonly PlanNode[],
  start: readonly CaseFragment[],
  policy: Policy,
  rounds: number,
  roundMs = policy.roundMs,
): Walk {
  const fragments = start.map((fragment) => ({ ...fragment }));
  const begun: Begun[] = [];
  const bytes: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const nowMs = round * roundMs;
    const plan = planFor(nodes, fragments, policy, nowMs);
    let spent = 0;
    for (const action of plan.actions) {
      if (action.startMs > nowMs) continue;
      spent += action.bytes;
      begun.push({
        atMs: nowMs,
        fragment: action.fragment,
        bytes: action.bytes,
        kind: action.kind,
        isUrgent: action.isUrgent === true,
      });
      const at = fragments.findIndex(({ id }) => id === action.fragment);
      const fragment = fragments[at];
      if (fragment === undefined) continue;
      fragments[at] = after(fragment, action, nowMs);
      if (action.kind !== "split") continue;
      const { pieces = 2 } = action;
      const piece = {
        ...fragment,
        cutMs: nowMs,
        load: (atMs: number) => fragment.load(atMs) / pieces,
        bytes: (fragment.bytes ?? 1000) / pieces,
      };
      fragments[at] = piece;
      for (let left = pieces; left > 1; left--) fragments.push({ ...piece, id: 1000 + fragments.length });
    }
    bytes.push(spent);
  }
  return { begun, fragments, rounds: bytes };
}

function after(fragment: CaseFragment, action: Action, nowMs: number): CaseFragment {
  const { places, spare = 0 } = fragment;
  switch (action.kind) {
    case "split":
    case "merge":
      return { ...fragment, cutMs: nowMs };
    case "addReplica":
      return { ...fragment, places: [...places, action.to], spare: spare + 1, movedMs: nowMs };
    case "removeReplica":
      return { ...fragment, places: places.filter((node) => node !== action.from), spare: spare - 1, movedMs: nowMs };
    default:
      return { ...fragment, places: placesAfter(places, action), movedMs: nowMs };
  }
}

function placesAfter(
  places: readonly string[],
  { kind, from, to, role }: Extract<Action, { role: boolean }>,
): string[] {
  const next = kind === "handOver" ? places : places.map((node) => (node === from ? to : node));
  return role ? [to, ...next.filter((node) => node !== to)] : [...next];
}
