import assert from "node:assert/strict";
import { openProcess } from "../../../../cluster/supervisor/processes/process-handle.js";
import { horizonsOf } from "../../../../src/forecast/horizons.js";
import { seriesBytes } from "../../../../src/forecast/series.js";

const blockSizes = horizonsOf(10_000).map(({ slotMs, steps, historySlots }) =>
  seriesBytes({ intervalMs: slotMs, horizonSteps: steps, historySlots }),
);
/** Frees nine series out of ten. A transfer to a closed port frees a buffer without a garbage collection. */
const dropsSeries = `data:text/javascript,${encodeURIComponent(`
  function stats() {
    const before = process.memoryUsage.rss();
    const series = Array.from({ length: 500 }, () => [${blockSizes}].map((size) => new Uint8Array(size).fill(1).buffer));
    const peak = process.memoryUsage.rss();
    const { port1 } = new MessageChannel();
    port1.close();
    port1.postMessage(null, series.filter((_, at) => at % 10 < 9).flat());
    return { returnedShare: (peak - process.memoryUsage.rss()) / (peak - before) };
  }
  export const startHost = () => ({ ok: true, value: { stats, stop() {}, failed: new Promise(() => {}) } });
`)}`;

describe("a forecaster's process", () => {
  it("returns the memory of dropped series to the operating system", async function () {
    if (process.platform !== "linux") return this.skip();
    const host = openProcess("f1", dropsSeries);
    try {
      assert.ok((await host.start({}, 30_000)).ok);
      const stats = await host.stats(30_000);
      assert.ok(stats.ok && Number(stats.value.returnedShare) > 0.7, JSON.stringify(stats));
    } finally {
      await host.stop(false, 5000);
    }
  });
});
