import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";

const module = new URL("../../../cluster/platform/malloc-trim.js", import.meta.url).href;
/** A transfer to a closed port frees buffers without a garbage collection. */
const program = `import { trimMallocPeriodically } from ${JSON.stringify(module)};
  const before = process.memoryUsage.rss();
  const buffers = Array.from({ length: 1500 }, () => new Uint8Array(65_536).fill(1).buffer);
  const peak = process.memoryUsage.rss();
  const { port1 } = new MessageChannel();
  port1.close();
  port1.postMessage(null, buffers.filter((_, at) => at % 10 < 9));
  globalThis.setInterval = (tick) => ({ unref: tick });
  if (process.env.IS_BUSY) process.cpuUsage = () => ({ user: 1e9, system: 0 });
  trimMallocPeriodically();
  console.log((peak - process.memoryUsage.rss()) / (peak - before));`;

function returnedShare(env: NodeJS.ProcessEnv): number {
  return Number(execFileSync(process.execPath, ["--input-type=module", "--eval", program], { env }));
}

describe("malloc_trim", () => {
  it("returns the memory of freed buffers between live ones, unless it is switched off (glibc)", function () {
    const { header } = process.report.getReport() as { header: object };
    if (!("glibcVersionRuntime" in header)) return this.skip();
    assert.ok(returnedShare({}) > 0.6);
    assert.ok(returnedShare({ FORESHARD_MALLOC_TRIM: "off" }) < 0.3);
    assert.ok(returnedShare({ IS_BUSY: "1" }) < 0.3, "a busy process keeps its memory");
    assert.ok(returnedShare({ IS_BUSY: "1", FORESHARD_MEMORY_MIB: "128" }) > 0.6, "unless it is near its limit");
  });
});
