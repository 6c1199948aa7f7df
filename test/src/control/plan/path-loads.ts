// Loads given as explicit sample paths, for the planner's tests.

import type { Loads } from "../../../../src/control/plan/loads.js";

/** `paths` is laid out as [step × sample]. Without it, the load stays at `now`. */
export function pathLoads(
  steps: number,
  samples: number,
  fragments: readonly { readonly now: number; readonly paths: Float32Array | undefined }[],
): Loads {
  const samplesOf = (fragment: number, step: number): Float32Array => {
    const { now = 0, paths } = fragments[fragment] ?? {};
    return paths?.slice(step * samples, (step + 1) * samples) ?? new Float32Array(samples).fill(now);
  };
  const meanOf = (values: Float32Array): number => values.reduce((sum, value) => sum + value, 0) / values.length;
  return {
    steps,
    samples,
    now: (fragment) => fragments[fragment]?.now ?? 0,
    isForecast: (fragment) => fragments[fragment]?.paths !== undefined,
    addSteps(held, step, into) {
      for (const { fragment, share } of held)
        for (const [at, value] of samplesOf(fragment, step).entries()) into[at] = (into[at] ?? 0) + share * value;
    },
    summarise(fragment, tail, mean, upper) {
      for (let step = 0; step < steps; step++) {
        const sorted = samplesOf(fragment, step).sort();
        [mean[step], upper[step]] = [meanOf(sorted), meanOf(sorted.subarray(-tail))];
      }
    },
  };
}
