// Measures the cost of load accounting as its share of the nodes' CPU profiles. Accounting cannot be switched off, and
// throughput varies between runs by more than the target. Counters that other modules increment inline are not
// included.

import { readdir, readFile } from "node:fs/promises";
import type { Profiler } from "node:inspector";
import { join } from "node:path";
import { type Finding, target } from "../live/findings.js";
import { temporaryFolder } from "../live/trial-cluster.js";
import { sum } from "../load/statistics.js";
import { mixes } from "../load/workloads.js";
import type { Scenario, Suite } from "./suite.js";

const accountingModules = /\/src\/load\/(?!admission)|\/actors\/node\/(sampling|mixes)\.js/;
const maxShare = 0.03;

export async function checkAccounting(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const rate = 0.7 * (await suite.ramp(scenario)).capacity;
  const folder = await temporaryFolder(suite.cleanup);
  // With source maps the hosts load modules instead of a bundle, so the profiles name the files.
  const nodeOptions = ["--enable-source-maps", "--cpu-prof", `--cpu-prof-dir=${folder}`];
  await suite.withCluster(
    scenario,
    { warmUpRate: rate, nodeOptions, sampleInterval: 10 },
    async (testbed, generator) => {
      await generator.run(mixes[scenario.mix], { rate, seconds: suite.seconds(20) });
      await testbed.cluster.stop();
    },
  );
  const counts: SampleCounts[] = [];
  for (const file of await readdir(folder)) {
    const text = await readFile(join(folder, file), "utf8");
    // Only nodes load the store.
    if (text.includes("/cluster/store/store.js")) counts.push(countSamples(JSON.parse(text)));
  }
  const busy = sum(counts.map((count) => count.busy));
  const share = sum(counts.map((count) => count.accounting)) / busy;
  return [
    target(
      "accounting takes at most 3 % of the nodes' time",
      `${(100 * share).toFixed(1)} % of ${busy} profile samples`,
      share > 0 && share <= maxShare,
      { share, counts },
    ),
  ];
}

interface SampleCounts {
  busy: number;
  accounting: number;
}

/** Time in built-in functions and libraries is attributed to their caller. */
function countSamples({ nodes }: Profiler.Profile): SampleCounts {
  const counts = { busy: 0, accounting: 0 };
  const calledByAccounting = new Set<number>();
  // Callers precede their callees.
  for (const { id, callFrame, hitCount = 0, children = [] } of nodes) {
    if (callFrame.functionName !== "(idle)") counts.busy += hitCount;
    const inherits = calledByAccounting.has(id) && !callFrame.url.includes("/actors/");
    if (!inherits && !accountingModules.test(callFrame.url)) continue;
    counts.accounting += hitCount;
    for (const child of children) calledByAccounting.add(child);
  }
  return counts;
}
