import assert from "node:assert/strict";
import type { ClusterMonitor } from "../../../../cluster/monitoring/collector/monitor.js";
import { createTraffic } from "../../../../cluster/monitoring/collector/traffic.js";
import { createMetricSet } from "../../../../cluster/monitoring/metrics/metric-set.js";
import { operationMetrics } from "../../../../cluster/monitoring/metrics/operation-metrics.js";
import { silentGauges } from "../../../../src/prediction/load/gauges.js";
import { createTallies, noteIn } from "../../../../src/prediction/load/tally.js";

describe("metrics of operations", () => {
  it("export zero for every outcome, so that the first error has a rate", async () => {
    const tallies = createTallies();
    noteIn(tallies.of(0, 1), 0, "done", 2);
    const traffic = createTraffic();
    const load = { ...silentGauges.read(), refused: 0, lostSamples: 0 };
    const sample = { node: "n1", incarnation: "i", interval: 1, intervalMs: 1000, spanMs: 1000, part: 0, parts: 1 };
    traffic.take({ ...sample, load, cells: [], tallies: tallies.take() });
    const sheet = createMetricSet();
    const lookout = { traffic, routers: () => [] } as unknown as ClusterMonitor;
    operationMetrics(sheet, lookout, { of: () => "users" })();
    const lines = (await sheet.text()).split("\n").filter((line) => line.startsWith("foreshard_operations_total{"));
    const told = lines.map((line) => /outcome="(\w+)"\} (\d+)/.exec(line)?.slice(1));
    assert.deepEqual(told, [
      ["done", "1"],
      ["refused", "0"],
      ["again", "0"],
      ["unknown", "0"],
    ]);
  });
});
