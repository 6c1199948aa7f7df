// Scores a run: latency violations, latency, rejections, moves, bytes and node-hours. Violations on the first day, when
// there is no history, are also counted separately.
// - A window is a violation if its p99 latency exceeds the default objective or any request is rejected.

import { limits } from "../../src/base/config/limits.js";
import type { ForecastInterval } from "./forecast-source.js";
import type { QueueResult } from "./queue.js";
import type { ClusterShape, StartedAction } from "./simulated-cluster.js";

export const violationMs = limits.defaultLatencyObjectiveMs;
export const dayMs = 86_400_000;

export interface WindowState {
  readonly atMs: number;
  readonly nodes: readonly (QueueResult & { readonly rate: number })[];
  readonly moving: number;
  readonly nodesInUse: number;
  /** Like the forecast, and unlike the nodes' rates, this leaves out the work of followers. */
  readonly queries: number;
  readonly forecast: ForecastInterval | undefined;
}

/** Results for each measurement window. */
export interface Timeline {
  readonly load: Float32Array;
  /** p99 of the slowest node among those with more than 1 % of the requests. */
  readonly p99Ms: Float32Array;
  /** Utilisation of the fullest node. */
  readonly fullest: Float32Array;
  readonly moving: Float32Array;
  readonly nodesInUse: Float32Array;
  /** 1 if the window is a violation. */
  readonly violations: Float32Array;
  /** One-step forecast of the load: 90 % interval and median, or NaN without a forecast. */
  readonly low: Float32Array;
  readonly middle: Float32Array;
  readonly high: Float32Array;
}

export interface Outcome {
  readonly policy: string;
  readonly windows: number;
  readonly course: Timeline;
  readonly violations: number;
  readonly firstDayViolations: number;
  readonly p99Ms: number;
  readonly refusedShare: number;
  readonly copies: number;
  readonly handOvers: number;
  readonly splits: number;
  readonly merges: number;
  readonly bytes: number;
  readonly nodeHours: number;
  readonly begun: readonly StartedAction[];
  /** The largest share of all stored bytes that one round began to move. */
  readonly mostMovedShare: number;
  /** Moves of a fragment within its cool-down. */
  readonly hasty: number;
  readonly lastMoveMs: number;
}

export interface Score {
  note(look: WindowState): void;
  begun(one: StartedAction): void;
  round(movedShare: number): void;
  violations(): number;
  outcome(counts: Pick<Outcome, "hasty">): Outcome;
}

const minRequestShare = 0.01;
const millisPerHour = 3_600_000;

export function createScore(
  policy: string,
  { capacityQps, windowMs }: Pick<ClusterShape, "capacityQps"> & { readonly windowMs: number },
  maxWindows: number,
): Score {
  const course = courseOf(maxWindows);
  let windows = 0;
  let [violations, firstDayViolations, nodeWindows] = [0, 0, 0];
  const begun: StartedAction[] = [];
  const waits = createWaits();
  let mostMovedShare = 0;
  let [asked, refused] = [0, 0];

  function of(kind: StartedAction["kind"]): number {
    return begun.filter((one) => one.kind === kind).length;
  }

  return {
    note({ atMs, nodes, moving, nodesInUse, queries, forecast }) {
      const load = nodes.reduce((sum, { rate }) => sum + rate, 0);
      const lost = nodes.reduce((sum, node) => sum + node.refused, 0);
      const p99Ms = Math.max(0, ...nodes.filter(({ rate }) => rate > minRequestShare * load).map((node) => node.p99Ms));
      for (const node of nodes) waits.add(node.p99Ms, node.rate);
      asked += (load * windowMs) / 1000;
      refused += lost;
      const isViolation = p99Ms > violationMs || lost > 0;
      if (isViolation) violations++;
      if (isViolation && atMs < dayMs) firstDayViolations++;
      nodeWindows += nodesInUse;
      course.load[windows] = queries;
      course.p99Ms[windows] = p99Ms;
      course.fullest[windows] = Math.max(0, ...nodes.map(({ rate }) => rate / capacityQps));
      course.moving[windows] = moving;
      course.nodesInUse[windows] = nodesInUse;
      course.violations[windows] = isViolation ? 1 : 0;
      course.low[windows] = forecast?.low ?? Number.NaN;
      course.middle[windows] = forecast?.middle ?? Number.NaN;
      course.high[windows] = forecast?.high ?? Number.NaN;
      windows++;
    },
    begun: (one) => void begun.push(one),
    round(movedShare) {
      mostMovedShare = Math.max(mostMovedShare, movedShare);
    },
    violations: () => violations,
    outcome: (counts) => ({
      policy,
      windows,
      course,
      violations,
      firstDayViolations,
      p99Ms: waits.p99(),
      refusedShare: asked > 0 ? refused / asked : 0,
      copies: of("moveReplica") + of("addReplica"),
      handOvers: of("handOver"),
      splits: of("split"),
      merges: of("merge"),
      bytes: begun.reduce((sum, one) => sum + one.bytes, 0),
      nodeHours: (nodeWindows * windowMs) / millisPerHour,
      begun,
      mostMovedShare,
      ...counts,
      lastMoveMs: begun.at(-1)?.atMs ?? 0,
    }),
  };
}

function courseOf(windows: number): Timeline {
  const column = (): Float32Array => new Float32Array(windows);
  return {
    load: column(),
    p99Ms: column(),
    fullest: column(),
    moving: column(),
    nodesInUse: column(),
    violations: column(),
    low: column(),
    middle: column(),
    high: column(),
  };
}

/** Request-weighted histogram of per-node p99 latencies, in buckets of 0.1 ms. */
function createWaits(): { add(ms: number, weight: number): void; p99(): number } {
  const weights = new Float64Array(2000);
  return {
    add(ms, weight) {
      const cell = Math.min(weights.length - 1, Math.ceil(ms * 10));
      weights[cell] = (weights[cell] ?? 0) + weight;
    },
    p99() {
      const total = weights.reduce((sum, weight) => sum + weight, 0);
      let sum = 0;
      const cell = weights.findIndex((weight) => {
        sum += weight;
        return sum >= 0.99 * total;
      });
      return Math.max(0, cell) / 10;
    },
  };
}
