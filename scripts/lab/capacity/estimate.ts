// Compares the capacity that a cluster reports with the capacity found by a load ramp.

import { printProgress } from "../live/figures.js";
import { withSpeed } from "../live/machine-speed.js";
import { queriesPerRequest } from "./requests.js";
import { sum, summarize, summaryText } from "./statistics.js";
import { type Finding, type MeasuredRamp, percent, type Scenario, type Suite, type Tested } from "./suite.js";
import { fragments, rowsPerFragment } from "./testbed.js";

const nearSaturation = 0.9;
/** Rows per second: slow enough that loading the table reveals nothing about the capacity. */
const preloadRate = 500;
/** Near saturation, an estimate reflects about this much of the recent past. */
const estimateWindowMs = 20_000;

export function checkEstimate(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  return suite.compareWithRamp(scenario, (ramp) => testEstimate(suite, scenario, ramp));
}

function testEstimate(suite: Suite, scenario: Scenario, ramp: MeasuredRamp): Promise<Tested> {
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
    const { result: heavy, speed } = await withSpeed(() => estimateAfter(rate, 60), estimateWindowMs);
    const text = ({ reported, ratio }: typeof light): string =>
      `${reported.toFixed(0)}/s, ${percent(ratio)} of ${capacity}/s${inRequests}`;
    const findings: Finding[] = [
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
    return { findings, speed };
  });
}
