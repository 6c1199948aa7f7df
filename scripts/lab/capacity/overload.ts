// Checks goodput, leases, deadlines, memory, recovery and fairness when demand exceeds capacity.

import { nodeLost } from "../../../actors/router/cluster-ops.js";
import { defaultTiming, limits } from "../../../src/config/limits.js";
import { mebibytes, printProgress } from "../live/figures.js";
import { withSpeed } from "../live/machine-speed.js";
import { totalOf } from "../live/memory.js";
import { notSent, type SecondStats, type Summary, summarize, summaryText } from "./statistics.js";
import {
  type Finding,
  type MeasuredRamp,
  observing,
  percent,
  type Scenario,
  type Suite,
  type Tested,
} from "./suite.js";
import type { Testbed } from "./testbed.js";

/** Long enough to include the pauses that occur at any load under a CPU quota. */
const baselineSeconds = 16;
const maxRecoverySeconds = 5;
/** Consecutive normal seconds that count as recovery. */
const steadySeconds = 3;
/** Allowed growth of peak memory from the middle third of the overload to the last. */
const maxMemoryGrowth = 1.1;
const memorySampleSeconds = 2;

/** Bytes by name of the process. */
type Memory = ReadonlyMap<string, number>;

export function checkOverload(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  return suite.compareWithRamp(scenario, (ramp) => testOverload(suite, scenario, ramp));
}

function testOverload(suite: Suite, scenario: Scenario, { capacity, peak }: MeasuredRamp): Promise<Tested> {
  const duration = suite.seconds(60);
  return suite.withCluster(scenario, {}, async (testbed, generator) => {
    const baseline = await generator.run(scenario.mix, { rate: capacity / 2, seconds: suite.seconds(baselineSeconds) });
    const load = generator.run(
      scenario.mix,
      { rate: 2 * capacity, seconds: duration },
      { rate: capacity / 2, seconds: maxRecoverySeconds + steadySeconds },
    );
    const peaks: Memory[] = [];
    let nextSample = 0;
    const sampleMemory = async (elapsed: number): Promise<void> => {
      const third = Math.floor((3 * elapsed) / duration);
      if (third >= 3 || elapsed < nextSample) return;
      nextSample = elapsed + memorySampleSeconds;
      const bytes = await testbed.memoryBytes();
      if (!(totalOf(bytes) <= totalOf(peaks[third] ?? new Map()))) peaks[third] = bytes;
    };
    const { result: seconds, speed } = await withSpeed(() => observing(load, sampleMemory));
    const twofold = summarize(seconds.slice(0, duration));
    printProgress(`  ${summaryText(twofold)}`);
    const afterwards = seconds.slice(duration).map((second) => summarize([second]).overallP99Ms.toFixed(0));
    printProgress(`  p99 in the following seconds: ${afterwards.join(", ")} ms`);
    const leases = await leaseFinding(testbed);
    const fivefold = summarize(await generator.run(scenario.mix, { rate: 5 * capacity, seconds: suite.seconds(15) }));
    printProgress(`  ${summaryText(fivefold)}`);
    const findings = [
      goodputFinding("requirement", "twice", twofold, peak, 0.7),
      leases,
      deadlineFinding(summarize(seconds)),
      memoryFinding(peaks),
      recoveryFinding(seconds.slice(duration), summarize(baseline.slice(2)).p99Ms, suite.options.latencyObjective),
      goodputFinding("target", "five times", fivefold, peak, 0.9),
    ];
    return { findings, speed };
  });
}

function goodputFinding(kind: Finding["kind"], factor: string, load: Summary, peak: number, min: number): Finding {
  const skipped = load.errors[notSent] === undefined ? "" : `; the client could not send ${load.errors[notSent]}`;
  return {
    kind,
    criterion: `goodput at least ${percent(min)} of the peak at ${factor} the capacity`,
    measured: `${load.goodput.toFixed(0)}/s, ${percent(load.goodput / peak)} of ${peak.toFixed(0)}/s${skipped}`,
    passed: load.goodput >= min * peak,
    figures: { ...load, peak },
  };
}

/** A lease can lapse briefly without the leader declaring the node lost, so gaps between heartbeats count too. */
async function leaseFinding({ client, maxHeartbeatGapMs }: Testbed): Promise<Finding> {
  const lost = (await client.cluster.incidents()).filter(({ what }) => what === nodeLost).map(({ node }) => node);
  return {
    kind: "requirement",
    criterion: "no node loses its lease",
    measured: `${lost.length} lost; heartbeats at most ${maxHeartbeatGapMs.toFixed(0)} ms apart`,
    passed: lost.length === 0 && maxHeartbeatGapMs < defaultTiming.nodeLeaseMs,
    figures: { lost, maxHeartbeatGapMs },
  };
}

function deadlineFinding({ maxMs }: Summary): Finding {
  return {
    kind: "requirement",
    criterion: "replies arrive by their deadline plus 1 s",
    measured: `slowest ${maxMs.toFixed(0)} ms; deadline ${limits.defaultDeadlineMs} ms`,
    passed: maxMs <= limits.defaultDeadlineMs + 1000,
    figures: { maxMs },
  };
}

/** `peaks`: the sample with the largest total in each third of the overload. */
function memoryFinding(peaks: readonly Memory[]): Finding {
  const bytesByThird = peaks.map(totalOf);
  const [, middle = Number.NaN, last = Number.NaN] = bytesByThird;
  for (const name of peaks[0]?.keys() ?? [])
    printProgress(`  memory of ${name}: ${peaks.map((peak) => mebibytes(peak.get(name) ?? 0)).join(", ")}`);
  return {
    kind: "requirement",
    criterion: "memory of cluster and client is bounded",
    measured: `peak in each third: ${bytesByThird.map(mebibytes).join(", ")}`,
    passed: last <= maxMemoryGrowth * middle,
    figures: { bytesByThird },
  };
}

/** Latency is normal when the p99 is at most twice the baseline, or 10 ms above it, and within the objective. */
export function recoveryFinding(seconds: readonly SecondStats[], baselineMs: number, objectiveMs: number): Finding {
  const limitMs = Math.min(objectiveMs, Math.max(2 * baselineMs, baselineMs + 10));
  const p99Ms = seconds.map((second) => summarize([second]).overallP99Ms);
  const first = p99Ms.findIndex(
    (_, at) => p99Ms.slice(at, at + steadySeconds).filter((ms) => ms <= limitMs).length === steadySeconds,
  );
  return {
    kind: "requirement",
    criterion: `latency recovers within ${maxRecoverySeconds} s`,
    measured: `p99 ${first < 0 ? "did not stay" : `after ${first} s stayed`} below ${limitMs.toFixed(0)} ms`,
    passed: Number.isFinite(baselineMs) && first >= 0 && first <= maxRecoverySeconds,
    figures: { baselineMs, p99Ms },
  };
}

/** The light client's normal latency is measured while the other group uses half of the capacity. */
export async function checkFairness(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const { capacity } = await suite.ramp(scenario);
  const { mix, via } = scenario;
  const seconds = suite.seconds(15);
  return suite.withCluster(scenario, {}, async (testbed, heavy) => {
    const login = await testbed.client.admin.addUser({ user: "light", role: "writer" });
    const light = await testbed.generator({ login, via });
    const lightBeside = async (rate: number): Promise<Summary> => {
      const [results] = await Promise.all([
        light.run(mix, { rate: Math.min(100, capacity / 20), seconds }),
        heavy.run(mix, { rate, seconds }),
      ]);
      return summarize(results.slice(1));
    };
    const normal = await lightBeside(capacity / 2);
    const flooded = await lightBeside(3 * capacity);
    return [
      {
        kind: "target",
        criterion: "a light client's p99 at most doubles during a flood",
        measured: `${normal.p99Ms.toFixed(0)} ms, then ${flooded.p99Ms.toFixed(0)} ms; ${percent(flooded.errorShare)} failed`,
        passed: flooded.overallP99Ms / normal.p99Ms <= 2,
        figures: { normal, flooded },
      },
    ];
  });
}
