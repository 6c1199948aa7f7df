// Checks that a saturated cluster adds a node, and that work is distributed in proportion to CPU.

import { percent, printProgress } from "../live/figures.js";
import { type Finding, requirement } from "../live/findings.js";
import { observing } from "../live/loops.js";
import { sum, summarize, summaryText } from "../load/statistics.js";
import { mixes } from "../load/workloads.js";
import type { Scenario, Suite } from "./suite.js";

const scaleOutSeconds = 60;
const reliefSeconds = 90;
/** A new node has relieved the others once it serves this fraction of the cluster's earlier capacity. */
const minServedShare = 0.05;
/** Health is polled, and a sample reaches the leader with the next heartbeat. */
const reportingDelaySeconds = 1;

export async function checkScaleOut(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const { capacity } = await suite.ramp(scenario);
  // The cluster's default interval makes the one-minute limit harder to meet than a short one.
  const sampleInterval = suite.options.sampleInterval ?? (suite.options.short ? 2 : 10);
  const options = { nodes: "3..6", warmUpRate: capacity / 3, sampleInterval };
  return suite.withCluster(scenario, options, async ({ client, reports }, generator) => {
    if (reports.size > 3) throw new Error("the cluster added a node before it was saturated");
    const figures = { warnedSeconds: Number.NaN, joinedSeconds: Number.NaN, servingSeconds: Number.NaN, warning: "" };
    const load = generator.run(mixes[scenario.mix], {
      rate: 2 * capacity,
      seconds: suite.options.short ? 60 : reliefSeconds,
    });
    await Promise.all([
      observing(load, (elapsed) => {
        if (reports.size > 3) figures.joinedSeconds ||= elapsed;
        const served = [...reports.values()].slice(3).map(({ qps, pressure }) => qps - (pressure?.shedQps ?? 0));
        if (sum(served) >= minServedShare * capacity) figures.servingSeconds ||= elapsed;
      }),
      observing(load, async (elapsed) => {
        const startMs = performance.now();
        const health = await client.cluster.health().catch(() => undefined);
        if (health?.verdict.state !== "saturated") return;
        figures.warnedSeconds ||= elapsed + (performance.now() - startMs) / 1000;
        figures.warning ||= health.verdict.summary;
      }),
    ]);
    const after = (seconds: number): string => (Number.isNaN(seconds) ? "never" : `after ${seconds.toFixed(1)} s`);
    return [
      requirement(
        `a saturated cluster warns within three samples of ${sampleInterval} s`,
        after(figures.warnedSeconds),
        figures.warnedSeconds <= 3 * sampleInterval + reportingDelaySeconds,
        figures,
      ),
      requirement(
        "another node runs within a minute",
        after(figures.joinedSeconds),
        figures.joinedSeconds <= scaleOutSeconds,
      ),
      requirement(
        "a new node takes load while the overload lasts",
        after(figures.servingSeconds),
        figures.servingSeconds <= reliefSeconds,
      ),
    ];
  });
}

/** Uses four nodes, because with three each node must apply every write. */
export async function checkUnevenNodes(suite: Suite, scenario: Scenario): Promise<readonly Finding[]> {
  const { cores = 1, mix } = scenario;
  const rate = 0.7 * (await suite.ramp(scenario)).capacity;
  const seconds = suite.seconds(120);
  const options = { nodes: 4, nodeCpu: [cores / 2, cores] };
  return suite.withCluster(scenario, options, async ({ client, reports }, generator) => {
    const ratios: number[] = [];
    const load = await observing(generator.run(mixes[mix], { rate, seconds }), (elapsed) => {
      const [small = 0, ...others] = ["n1", "n2", "n3", "n4"].map((node) => reports.get(node)?.work ?? Number.NaN);
      if (elapsed > 0.85 * seconds && elapsed <= seconds) ratios.push((small * others.length) / sum(others));
    });
    printProgress(`  ${summaryText(summarize(load))}`);
    const ratio = sum(ratios) / ratios.length;
    const { nodes } = await client.cluster.nodes();
    return [
      requirement(
        "a node with half the CPU gets 35 to 65 % of a peer's work",
        `${percent(ratio)} after ${seconds} s; primaries ${nodes.map(({ primaries }) => primaries).join(", ")}`,
        Math.abs(ratio - 0.5) <= 0.15,
        { ratio, nodes, reports: Object.fromEntries(reports) },
      ),
    ];
  });
}
