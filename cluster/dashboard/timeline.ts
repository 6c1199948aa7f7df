// Joins the forecast's two horizons and the planner's load into the future part of the hour timeline.

import type { PlanInfo } from "../client/index.js";
import type { Band } from "../monitoring/collector/node-forecasts.js";
import type { Day, ForecastBand } from "./topics.js";

type Steps = Pick<Band, "atMs" | "stepMs" | "low" | "middle" | "high">;

/** The short steps, which `foreshard forecast` shows, and then the long ones, which average away short peaks. */
export function joinedForecast(short: Steps | undefined, long: Steps | undefined): ForecastBand | null {
  if (short === undefined || long === undefined) return short ?? long ?? null;
  const { atMs, stepMs } = short;
  const length = Math.floor((long.atMs + long.stepMs * long.middle.length - atMs) / stepMs);
  const column = (name: "low" | "middle" | "high"): number[] =>
    Array.from({ length: Math.max(length, short.middle.length) }, (_, step) => {
      const longStep = Math.floor((atMs + step * stepMs - long.atMs) / long.stepMs);
      return short[name][step] ?? long[name][Math.max(0, longStep)] ?? 0;
    });
  return { atMs, stepMs, low: column("low"), middle: column("middle"), high: column("high") };
}

/** The load that the leaders plan with, summed over the control partitions, in the steps of the first. */
export function plannedLine(plans: readonly PlanInfo[]): NonNullable<Day["planned"]> {
  const known = plans.filter(({ loads }) => loads !== undefined);
  const { atMs = 0, stepEndsMs = [] } = known[0] ?? {};
  return stepEndsMs.map((endMs, step) => {
    const [fromMs, toMs] = [Math.round(atMs + (stepEndsMs[step - 1] ?? 0)), Math.round(atMs + endMs)];
    return { fromMs, toMs, load: known.reduce((sum, plan) => sum + loadAt(plan, (fromMs + toMs) / 2), 0) };
  });
}

function loadAt({ atMs: plannedMs = 0, stepEndsMs = [], loads }: PlanInfo, atMs: number): number {
  return loads?.mean.at(stepEndsMs.findIndex((endMs) => plannedMs + endMs > atMs)) ?? 0;
}
