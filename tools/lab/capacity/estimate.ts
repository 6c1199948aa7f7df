// Compares the capacity that a cluster reports with the capacity found by a load ramp.
// The ramp runs on the same cluster, directly after the estimates have been read. On a shared host, two ramps a few
// minutes apart can differ by more than the tolerance, so an earlier one only determines the load.

import { percent, printProgress } from "../live/figures.js";
import type { Finding } from "../live/findings.js";
import { sum, summarize, summaryText } from "../load/statistics.js";
import { mixes, rangeRows, type Workload } from "../load/workloads.js";
import type { Scenario, Suite } from "./suite.js";
import { fragments, rowsPerFragment } from "./testbed.js";

const nearSaturation = 0.9;
/** Rows per second: slow enough that loading the table reveals nothing about the capacity. */
const preloadRate = 500;

/** Nodes count a range read once for each fragment that it touches. */
function queriesPerRequest({ mix: { range = 0, aggregate = 0 } }: Workload): number {
  return 1 + ((range + aggregate) * (fragments - 1) * (rangeRows - 1)) / (fragments * rowsPerFragment);
}

export async function checkEstimate(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const expected = await suite.approximateCapacity(scenario);
  const rate = nearSaturation * expected;
  const queries = queriesPerRequest(mixes[scenario.mix]);
  return suite.withCluster(scenario, { warmUpRate: rate / 3, preloadRate }, async (testbed, generator) => {
    const estimateAfter = async (offered: number, seconds: number) => {
      const load = summarize(
        await generator.run(mixes[scenario.mix], { rate: offered, seconds: suite.seconds(seconds) }),
      );
      printProgress(`  ${summaryText(load)}`);
      const reported = sum([...testbed.reports.values()].map(({ capacityQps }) => capacityQps));
      return { reported, load, nodes: Object.fromEntries(testbed.reports) };
    };
    const light = await estimateAfter(rate / 3, 20);
    const saturated = [...testbed.heartbeats.saturatedNodes].join(", ");
    const heavy = await estimateAfter(rate, 60);
    const ramp = await suite.rampFrom(heavy.load.goodput, generator, scenario.mix);
    const capacity = Math.round(ramp.capacity * queries);
    const compare = (estimate: typeof light, isClose: (ratio: number) => boolean) => {
      const { reported, load } = estimate;
      const ratio = reported / capacity;
      const measured =
        `${reported.toFixed(0)}/s, ${percent(ratio)} of ${capacity}/s, at ${percent(load.offered / ramp.capacity)} load; ` +
        `${percent(reported / (expected * queries))} of the earlier ramp`;
      return { measured, passed: isClose(ratio), figures: { ...estimate, capacity, ratio, expected, ramp } };
    };
    const atLightLoad = compare(light, (ratio) => ratio >= 0.5 && ratio <= 2 && saturated === "");
    if (saturated !== "") atLightLoad.measured += `; invalid because ${saturated} learned from saturation`;
    return [
      { kind: "requirement", criterion: "estimate within a factor of 2 at a third of the load", ...atLightLoad },
      {
        kind: "requirement",
        criterion: "estimate within 25 % near saturation",
        ...compare(heavy, (ratio) => Math.abs(ratio - 1) <= 0.25),
      },
    ];
  });
}
