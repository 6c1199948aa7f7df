// Lists the periods that a plan must serve, with each fragment's load in them as a mean and a spread.
// - The present comes first, and the forecast steps follow it in order.
// - A spread is the scale of the logistic distribution that has the forecast's mean and upper tail.

import type { Policy } from "../../base/config/policy.js";
import type { PlanInput, Scenario } from "./input.js";
import { beginOf } from "./price.js";

export interface Period {
  readonly kind: "present" | "forecast" | Scenario["kind"];
  /** Of a declared window, its profiles. */
  readonly name: string;
  /** Relative to now. */
  readonly beginMs: number;
  readonly endMs: number;
  readonly weight: number;
}

export interface Outlook {
  readonly periods: readonly Period[];
  /** Laid out as [fragment × period]. */
  readonly mean: Float32Array;
  readonly spread: Float32Array;
  /** The correlation between the forecast errors of two fragments, from 0 to 1. */
  readonly correlation: number;
}

export const present = 0;

/** Load that is certain counts as much as this many forecast steps. */
export const certainWeight = 6;
/** The correlation is measured on the primaries of this many nodes. */
const sampledNodes = 4;
/** A forecast within this multiple of a fragment's highest known load announces nothing new. */
const familiarRatio = 1.5;
/** A forecast whose upper tail exceeds its mean by this share of the fragment's peak does not know when that comes. */
const vagueShare = 0.4;

export function usesForecasts({ mode }: Policy): boolean {
  return mode === "predictive" || mode === "shadow";
}

export function outlookOf(input: PlanInput, policy: Policy): Outlook {
  const { fragments, loads, grid } = input;
  const [steps, scenarios] = usesForecasts(policy) ? [loads.steps, input.scenarios ?? []] : [0, []];
  const periods: Period[] = [
    { kind: "present", name: "", beginMs: 0, endMs: Number.POSITIVE_INFINITY, weight: certainWeight },
    ...grid.endsMs.slice(0, steps).map((endMs, step): Period => {
      const beginMs = beginOf(grid, step);
      // A later round can still avert a distant overload.
      return { kind: "forecast", name: "", beginMs, endMs, weight: 1 / (1 + beginMs / policy.horizonMs) };
    }),
    ...scenarios.map(({ kind, name, beginMs, endMs }): Period => {
      const isDeclared = kind === "declared";
      const weight = isDeclared ? certainWeight : 1;
      return { kind, name, beginMs, endMs: isDeclared ? endMs : Number.POSITIVE_INFINITY, weight };
    }),
  ];
  const mean = new Float32Array(fragments.length * periods.length);
  const spread = new Float32Array(mean.length);
  const peaks = scenarios.filter(({ kind }) => kind !== "declared");
  const hasRecurred = peaks.some(({ kind }) => kind === "recurring");
  const tail = tailOf(policy, loads.samples);
  const scalesPerTail = 1 + Math.log(loads.samples / tail);
  const [middle, upper] = [new Float32Array(loads.steps), new Float32Array(loads.steps)];
  for (let at = 0; at < fragments.length; at++) {
    const row = at * periods.length;
    mean[row] = loads.now(at);
    if (steps > 0) loads.summarise(at, tail, middle, upper);
    const between = steps > 0 ? loadBetweenPeaks(input, peaks, at, middle, upper) : undefined;
    if (between !== undefined) for (const amounts of [middle, upper]) amounts.fill(between);
    const highest = peaks.reduce((max, peak) => Math.max(max, peak.loads[at] ?? 0), loads.now(at));
    for (let step = 0; step < steps; step++) {
      const expected = middle[step] ?? 0;
      // Once peaks recur, they say more about a fragment's bursts than the errors of its young or inherited forecast.
      const maxUpper = hasRecurred ? familiarRatio * Math.max(highest, expected) : Infinity;
      mean[row + 1 + step] = expected;
      spread[row + 1 + step] = Math.max(0, Math.min(maxUpper, upper[step] ?? 0) - expected) / scalesPerTail;
    }
    for (const [index, scenario] of scenarios.entries()) mean[row + 1 + steps + index] = scenario.loads[at] ?? 0;
  }
  const outlook = { periods, mean, spread, correlation: 1 };
  return steps === 0 ? outlook : { ...outlook, correlation: correlationOf(input, outlook, tail, scalesPerTail) };
}

/**
 * The load that stands in for the forecast of a fragment whose peaks are known, if the forecast cannot say when they
 * come. Such forecasts would add up to peaks that have never coincided. Undefined if the forecast counts.
 */
function loadBetweenPeaks(
  { loads, scenarios = [] }: PlanInput,
  peaks: readonly Scenario[],
  at: number,
  middle: Float32Array,
  upper: Float32Array,
): number | undefined {
  const seen = [loads.now(at), ...peaks.map((peak) => peak.loads[at] ?? 0)];
  const [lowest, highest] = [Math.min(...seen), Math.max(...seen)];
  const isDeclared = ({ kind, loads: own }: Scenario): boolean =>
    kind === "declared" && (own[at] ?? 0) > familiarRatio * loads.now(at);
  if (lowest >= vagueShare * highest || scenarios.some(isDeclared)) return undefined;
  const recurs = peaks.some((peak) => peak.kind === "recurring" && familiarRatio * (peak.loads[at] ?? 0) > highest);
  if (!loads.isForecast(at)) return recurs ? lowest : undefined;
  const isVague = middle.some((load, step) => (upper[step] ?? 0) - load > vagueShare * Math.max(highest, load));
  return isVague && (recurs || middle.every((load) => load <= familiarRatio * highest)) ? lowest : undefined;
}

/** The number of samples whose mean stands for the upper tail. It lies near the quantile that `risk` leaves out. */
export function tailOf({ risk }: Policy, samples: number): number {
  return Math.max(1, Math.min(samples >> 1, Math.round(2 * risk * samples)));
}

/** The correlation at which the spreads of the nodes with the highest peaks agree with their joint sample paths. */
function correlationOf(input: PlanInput, { periods, mean, spread }: Outlook, tail: number, scales: number): number {
  const { fragments, loads } = input;
  const led = new Map<string, number[]>();
  for (const [at, { places }] of fragments.entries()) {
    const own = led.get(places[0] ?? "");
    if (own === undefined) led.set(places[0] ?? "", [at]);
    else own.push(at);
  }
  const peaks = [...led.values()].map((held) => {
    let peak = { held, step: 0, mean: 0, spread: 0, upper: 0 };
    for (let step = 0; step < loads.steps; step++) {
      let [sum, spreads] = [0, 0];
      for (const at of held) {
        sum += mean[at * periods.length + 1 + step] ?? 0;
        spreads += spread[at * periods.length + 1 + step] ?? 0;
      }
      const upper = sum + scales * spreads;
      if (upper > peak.upper) peak = { held, step, mean: sum, spread: spreads, upper };
    }
    return peak;
  });
  let [joint, independent, together] = [0, 0, 0];
  for (const peak of peaks.sort((a, b) => b.upper - a.upper).slice(0, sampledNodes)) {
    if (peak.spread === 0) continue;
    const samples = new Float64Array(loads.samples);
    const held = peak.held.map((fragment) => ({ fragment, share: 1 }));
    loads.addSteps(held, peak.step, samples);
    const top = samples.sort().subarray(-tail);
    joint += (Math.max(0, top.reduce((sum, value) => sum + value, 0) / tail - peak.mean) / scales) ** 2;
    for (const at of peak.held) independent += (spread[at * periods.length + 1 + peak.step] ?? 0) ** 2;
    together += peak.spread ** 2;
  }
  return together <= independent * 1.001
    ? 1
    : Math.min(1, Math.max(0, (joint - independent) / (together - independent)));
}
