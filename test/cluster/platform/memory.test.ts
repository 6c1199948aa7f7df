import assert from "node:assert/strict";
import { memoryError, memoryLimitMiB, planMemory } from "../../../cluster/platform/memory.js";
import { openProcess } from "../../../cluster/supervisor/processes/process-handle.js";
import { openThread } from "../../../cluster/supervisor/processes/thread-handle.js";
import { limits } from "../../../src/config/limits.js";

const MiB = 1024 * 1024;
const counts = { nodes: 3, routers: 1, natsServers: 1 };
const reportsHeapLimit = `data:text/javascript,${encodeURIComponent(`
  import { getHeapStatistics } from "node:v8";
  const stats = () => ({ bytes: getHeapStatistics().heap_size_limit });
  export const startHost = () => ({ ok: true, value: { stats, stop() {}, failed: new Promise(() => {}) } });
`)}`;

describe("memory sizing", () => {
  it("uses the smallest known limit, or a fallback", () => {
    assert.equal(memoryLimitMiB([Number.NaN, 1024, 16_384]), 1024);
    assert.equal(memoryLimitMiB([-1, 0, 16_384]), 16_384);
    assert.equal(memoryLimitMiB([Number.NaN, 2 ** 64 / MiB, 0]), 4096);
  });

  it("keeps the default sizes if memory is ample, except for routers", () => {
    const routerHeap = { oldMiB: 4096, youngMiB: 192 };
    assert.deepEqual(planMemory(8192, counts), {
      heap: undefined,
      routerHeap,
      bufferBytes: limits.nodeBytes,
      natsMiB: 1228,
    });
  });

  it("divides a small limit among the processes", () => {
    const heap = { oldMiB: 512, youngMiB: 24 };
    assert.deepEqual(planMemory(1024, counts), { heap, routerHeap: heap, bufferBytes: 16 * MiB, natsMiB: 153 });
    assert.equal(planMemory(1024, { nodes: 1, routers: 1, natsServers: 0 }).bufferBytes, 25 * MiB);
  });

  it("rejects a limit that the processes cannot run in", () => {
    assert.match(memoryError(200, counts) ?? "", /200 MiB is too small.*at least 288 MiB; raise/);
    assert.equal(memoryError(288, counts), undefined);
  });

  it("never goes below working sizes", () => {
    const heap = { oldMiB: 256, youngMiB: 12 };
    assert.deepEqual(planMemory(1, counts), { heap, routerHeap: heap, bufferBytes: 16 * MiB, natsMiB: 128 });
  });

  for (const open of [openThread, openProcess])
    it(`${open.name} applies the heap limits`, async () => {
      const host = open("n1", reportsHeapLimit, { oldMiB: 256, youngMiB: 12 });
      try {
        assert.ok((await host.start({}, 30_000)).ok);
        const stats = await host.stats(30_000);
        assert.ok(stats.ok);
        // V8 versions differ in how they count the young generation.
        assert.ok(Math.abs(Number(stats.value.bytes) / MiB - 268) <= 12, JSON.stringify(stats));
      } finally {
        await host.stop(false, 5000);
      }
    }).timeout(60_000);
});
