// Benchmarks a planning round on large clusters. Loads are seeded daily cycles with noise, which put a few nodes at
// risk. In a launch, one fragment also declares a fifth of the cluster's capacity.

import { performance } from "node:perf_hooks";
import { defaultPolicy } from "../../../src/base/config/policy.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import type { PlanFragment, PlanInput } from "../../../src/control/plan/input.js";
import type { Loads } from "../../../src/control/plan/loads.js";
import { planRound } from "../../../src/control/plan/plan.js";
import { mebibytes, printTable } from "../live/figures.js";

const steps = 23;
const samples = 200;
const stepMs = 150_000;
const replicas = 3;
const capacity = 1000;
const sizes = [
  { nodes: 50, fragments: 4000, isLaunch: false },
  { nodes: 50, fragments: 4000, isLaunch: true },
  { nodes: 1000, fragments: 100_000, isLaunch: false },
];

/** Computes loads on demand, like the leader. */
function loadsOf(count: number, meanLoad: number): Loads {
  const random = seededRandom(7);
  const scale = Float32Array.from({ length: count }, () => meanLoad * (0.5 + random.next()));
  const phase = Uint8Array.from({ length: count }, () => random.below(steps));
  // Lookup tables keep load generation out of the measurement.
  const wave = Float64Array.from({ length: 2 * steps }, (_, step) => 1 + 0.5 * Math.sin((step * 2 * Math.PI) / steps));
  const at = (fragment: number, step: number): number =>
    (scale[fragment] ?? 0) * (wave[step + (phase[fragment] ?? 0)] ?? 0);
  return {
    steps,
    samples,
    now: (fragment) => at(fragment, 0),
    isForecast: () => true,
    addSteps(held, step, into) {
      for (const { fragment, share } of held)
        for (let sample = 0; sample < samples; sample++) {
          const rank = (fragment * 31 + sample * 77) % samples;
          into[sample] = (into[sample] ?? 0) + share * at(fragment, step) * (0.9 + (0.2 * rank) / samples);
        }
    },
    summarise(fragment, tail, mean, upper) {
      for (let step = 0; step < steps; step++) {
        mean[step] = at(fragment, step);
        upper[step] = at(fragment, step) * (1.1 - (0.1 * tail) / samples);
      }
    },
  };
}

function inputOf({ nodes, fragments, isLaunch }: (typeof sizes)[number]): PlanInput {
  const random = seededRandom(11);
  const ids = Array.from({ length: nodes }, (_, at) => `n${at}`);
  const listed = Array.from({ length: fragments }, (_, at): PlanFragment => {
    const primary = random.below(nodes);
    const places = Array.from({ length: replicas }, (_unused, copy) => ids[(primary + copy * 17) % nodes] ?? "");
    return { id: at + 1, places, bytes: 2 ** 28, followerShare: 0.05 };
  });
  const loads = loadsOf(fragments, (0.5 * capacity * nodes) / fragments);
  const declared = listed.map((_, at) => loads.now(at) + (at === 0 ? 0.2 * nodes * capacity : 0));
  return {
    nowMs: 0,
    grid: { endsMs: Array.from({ length: steps }, (_, step) => (step + 1) * stepMs) },
    nodes: ids.map((id) => ({ id, zone: "", capacity, isOpen: true })),
    fragments: listed,
    moves: [],
    loads,
    scenarios: isLaunch ? [{ kind: "declared", name: "launch", beginMs: 6e5, endMs: 12e5, loads: declared }] : [],
  };
}

const rows = sizes.map((size) => {
  const input = inputOf(size);
  const [began, cpu] = [performance.now(), process.cpuUsage()];
  const { actions } = planRound(input, defaultPolicy());
  const times = [performance.now() - began, process.cpuUsage(cpu).user / 1000].map((ms) => ms.toFixed(0));
  const load = size.isLaunch ? "launch" : "daily";
  return [size.nodes, size.fragments, load, ...times, mebibytes(process.memoryUsage().rss), actions.length];
});
printTable(["nodes", "fragments", "load", "round, ms", "CPU, ms", "memory", "actions"], rows);
