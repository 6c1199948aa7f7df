// Compares the capacity that a cluster reports with the capacity found by a load ramp.

import { printProgress } from "../live/figures.js";
import { queriesPerRequest } from "./requests.js";
import { sum, summarize, summaryText } from "./statistics.js";
import { type Finding, percent, type Scenario, type Suite } from "./suite.js";
import { fragments, rowsPerFragment } from "./testbed.js";

const nearSaturation = 0.9;
/** Rows per second: slow enough that loading the table reveals nothing about the capacity. */
const preloadRate = 500;

export async function checkEstimate(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const ramp = await suite.ramp(scenario);
  const rate = nearSaturation * ramp.capacity;
  const capacity = Math.round(ramp.capacity * queriesPerRequest(scenario.mix, fragments, rowsPerFragment));
  const inRequests = capacity === ramp.capacity ? "" : ` (${ramp.capacity} requests/s)`;
  return suite.withCluster(scenario, { warmUpRate: rate / 3, preloadRate }, async (testbed, generator) => {
    const estimateAfter = async (offered: number, seconds: number) => {
      const load = summarize(await generator.run(scenario.mix, { rate: offered, seconds: suite.seconds(seconds) }));
      printProgress(`  ${summaryText(load)}`);
      const reported = sum([...testbed.reports.values()].map(({ capacityQps }) => capacityQps));
      return { capacity, reported, ratio: reported / capacity, load, nodes: Object.fromEntries(testbed.reports) };
    };
    const light = await estimateAfter(rate / 3, 20);
    const saturated = [...testbed.saturatedNodes].join(", ");
    const heavy = await estimateAfter(rate, 60);
    const text = ({ reported, ratio }: typeof light): string =>
      `${reported.toFixed(0)}/s, ${percent(ratio)} of ${capacity}/s${inRequests}`;
    return [
      {
        kind: "requirement",
        criterion: "estimate within a factor of 2 at a third of the load",
        measured: text(light) + (saturated === "" ? "" : `; invalid because ${saturated} learned from saturation`),
        passed: light.ratio >= 0.5 && light.ratio <= 2 && saturated === "",
        figures: light,
      },
      {
        kind: "requirement",
        criterion: "estimate within 25 % near saturation",
        measured: text(heavy),
        passed: Math.abs(heavy.ratio - 1) <= 0.25,
        figures: heavy,
      },
    ];
  });
}
