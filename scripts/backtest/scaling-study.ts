// Compares scaling strategies: how many nodes each uses, when, and how much it saves.
// - A fixed cluster is compared at equal violations, and a reactive one also at equal node-hours, since either metric
//   alone can be made to look good.

import type { RecordedForecasts } from "../../actors/backtest/recorded-forecasts.js";
import { type ScalingOutcome, type ScalingShape, scale, type TotalLoad } from "./scaling.js";

export interface ScalingRow extends Omit<ScalingOutcome, "scaler"> {
  readonly name: string;
  /** Mean node count for each hour of the day, with hour 0 at the start of the trace. */
  readonly byHour: readonly number[];
}

/** Cost and violations of one strategy at one setting. */
export interface ScalingPoint {
  readonly name: string;
  readonly nodeHours: number;
  readonly violations: number;
}

export interface ScalingStudy {
  readonly rows: readonly ScalingRow[];
  readonly points: readonly ScalingPoint[];
}

const targets = [0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9] as const;
const risks = [0.3, 0.2, 0.1, 0.05, 0.02, 0.01] as const;
const maxStaticNodes = 64;
const bisections = 10;
const hoursADay = 24;

export function studyScaling(
  load: TotalLoad,
  forecasts: RecordedForecasts,
  truth: RecordedForecasts,
  shape: ScalingShape & { readonly plots: boolean },
  onProgress: (share: number) => void = () => undefined,
): ScalingStudy {
  const rowOf = (name: string, { scaler: _scaler, ...outcome }: ScalingOutcome): ScalingRow => ({
    ...outcome,
    name,
    byHour: byHourOf(outcome.nodes, shape.windowMs),
  });
  const pointOf = ({ scaler, nodeHours, violations }: ScalingOutcome): ScalingPoint => ({
    name: scaler,
    nodeHours,
    violations,
  });
  const predictive = scale("predictive", load, forecasts, shape);
  const oracle = scale("oracle", load, truth, shape);
  const reactive = scale("reactive", load, undefined, shape);
  onProgress(0.3);
  const fixed = fixedUpTo(load, predictive.violations, shape);
  const enough = fixed.at(-1);
  onProgress(0.4);
  const level = atEqualHours(load, predictive.nodeHours, shape);
  onProgress(0.6);
  const reacting = (shape.plots ? targets : []).map((target) =>
    scale("reactive", load, undefined, { ...shape, target }),
  );
  onProgress(0.8);
  const predicting = (shape.plots ? risks : []).map((risk) =>
    scale("predictive", load, forecasts, { ...shape, policy: { ...shape.policy, risk } }),
  );
  const isEnough = enough !== undefined && enough.violations <= predictive.violations;
  return {
    rows: [
      ...(isEnough ? [rowOf("static", enough)] : []),
      rowOf(`reactive at ${Math.round(shape.target * 100)} %`, reactive),
      rowOf(`reactive at ${Math.round(level.target * 100)} %`, level.outcome),
      rowOf("predictive", predictive),
      rowOf("oracle", oracle),
    ],
    points: [...fixed, ...reacting, ...predicting, oracle].map(pointOf),
  };
}

/** Runs fixed clusters of increasing size, up to the first with at most `violations` violations. */
function fixedUpTo(load: TotalLoad, violations: number, shape: ScalingShape): readonly ScalingOutcome[] {
  const found: ScalingOutcome[] = [];
  for (let nodes = shape.least; nodes <= maxStaticNodes; nodes++) {
    found.push(scale("static", load, undefined, { ...shape, nodes }));
    if ((found.at(-1)?.violations ?? 0) <= violations) break;
  }
  return found;
}

/** Finds the target utilisation at which reactive scaling uses `nodeHours`. */
function atEqualHours(
  load: TotalLoad,
  nodeHours: number,
  shape: ScalingShape,
): { readonly target: number; readonly outcome: ScalingOutcome } {
  let [low, high] = [0.05, 2];
  let best = { target: shape.target, outcome: scale("reactive", load, undefined, shape) };
  for (let turn = 0; turn < bisections; turn++) {
    const target = (low + high) / 2;
    const outcome = scale("reactive", load, undefined, { ...shape, target });
    if (outcome.nodeHours > nodeHours) low = target;
    else high = target;
    if (Math.abs(outcome.nodeHours - nodeHours) < Math.abs(best.outcome.nodeHours - nodeHours))
      best = { target, outcome };
  }
  return best;
}

function byHourOf(nodes: Float32Array, windowMs: number): number[] {
  const sums = new Float64Array(hoursADay);
  const counts = new Float64Array(hoursADay);
  nodes.forEach((count, window) => {
    const hour = Math.floor((window * windowMs) / 3_600_000) % hoursADay;
    sums[hour] = (sums[hour] ?? 0) + count;
    counts[hour] = (counts[hour] ?? 0) + 1;
  });
  return Array.from(sums, (sum, hour) => sum / Math.max(1, counts[hour] ?? 0));
}
