// Summarises the loads of a planning round for the plan report.
// - The listed fragments and the rest add up to the total, however many fragments there are.

import type { PlannedLoads, StepLoads } from "../../../src/api/protocol/plan-report.js";
import { linesThatFit } from "../../../src/api/protocol/reply-page.js";
import { beginOf } from "../../../src/control/plan/price.js";
import type { Round } from "../state.js";
import { isDuring } from "./declarations.js";
import type { FragmentLoads } from "./outlook-memory.js";

const maxListed = 64;

/** Each fragment's load in queries per second. With measured capacities, the planner's unit also counts followers. */
export function fragmentLoads({ input, workload, declarations }: Round): FragmentLoads[] {
  const { loads, fragments, grid } = input;
  let [own, followed] = [0, 0];
  for (const [at, { followerShare = 0, places }] of fragments.entries()) {
    own += loads.now(at);
    followed += loads.now(at) * followerShare * (places.length - 1);
  }
  const scale = workload.isMeasured && own > 0 ? 1 + followed / own : 1;
  const upper = new Float32Array(grid.endsMs.length);
  return fragments.map(({ id, table = "", places: [primary = ""] }, at) => {
    const mean = new Float32Array(grid.endsMs.length);
    loads.summarise(at, 1, mean, upper);
    // A declared query may weigh much more than the present ones.
    const inQueries = (load: number, step: number): number => {
      const [fromMs, toMs] = [input.nowMs + beginOf(grid, step), input.nowMs + (grid.endsMs[step] ?? 0)];
      const parts = declarations.flatMap(
        (one) => (one.parts.has(id) && isDuring(one, fromMs, toMs) && one.parts.get(id)) || [],
      );
      return parts.reduce((sum, part) => sum + part.qps - scale * part.load, scale * load);
    };
    return { id, table, primary, now: scale * loads.now(at), mean: mean.map(inQueries) };
  });
}

/** Each of the two lists takes at most `maxBytes`. */
export function plannedLoads(all: readonly FragmentLoads[], steps: number, maxBytes: number): PlannedLoads {
  const byTable = new Map<string, FragmentLoads[]>();
  for (const one of all) {
    const own = byTable.get(one.table);
    if (own === undefined) byTable.set(one.table, [one]);
    else own.push(one);
  }
  const sums = [...byTable].map(([table, own]) => ({ table, ...sumOf(own, steps) }));
  const ranked = byPeak(all);
  const lineOf = (one: FragmentLoads) => ({ fragment: one.id, ...sumOf([one], steps) });
  const fragments = linesThatFit(ranked.slice(0, maxListed), lineOf, maxBytes);
  const rest = ranked.slice(fragments.length);
  return {
    ...sumOf(all, steps),
    tables: linesThatFit(byPeak(sums).slice(0, maxListed), (table) => table, maxBytes),
    fragments,
    rest: { count: rest.length, ...sumOf(rest, steps) },
  };
}

function byPeak<T extends { readonly now: number; readonly mean: Iterable<number> }>(all: readonly T[]): T[] {
  return all
    .map((one) => ({ one, peak: Math.max(one.now, ...one.mean) }))
    .sort((a, b) => b.peak - a.peak)
    .map(({ one }) => one);
}

function sumOf(all: readonly FragmentLoads[], steps: number): StepLoads {
  const total = (loadOf: (one: FragmentLoads) => number): number => {
    const sum = all.reduce((before, one) => before + loadOf(one), 0);
    return sum >= 100 ? Math.round(sum) : Math.round(sum * 10) / 10;
  };
  return {
    now: total(({ now }) => now),
    mean: Array.from({ length: steps }, (_, step) => total(({ mean }) => mean[step] ?? 0)),
  };
}
