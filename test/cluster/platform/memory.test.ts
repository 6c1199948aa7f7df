import assert from "node:assert/strict";
import { groupLimitMiB, memoryError, memoryLimitMiB, planMemory } from "../../../cluster/platform/memory.js";
import { openProcess } from "../../../cluster/supervisor/processes/process-handle.js";
import { openThread } from "../../../cluster/supervisor/processes/thread-handle.js";
import { limits } from "../../../src/base/config/limits.js";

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

  it("finds the tightest limit of the control group and its ancestors", () => {
    const limitOf = (files: Readonly<Record<string, string | number>>): number =>
      groupLimitMiB((path) => `${files[path.replace("/sys/fs/cgroup", "")] ?? ""}\n`);
    const v2 = {
      "/proc/self/mountinfo": "30 25 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw",
      "/proc/self/cgroup": "0::/db.slice/foreshard.service",
      "/db.slice/foreshard.service/memory.max": "max",
      "/other.slice/memory.max": MiB,
    };
    assert.equal(limitOf(v2), Number.POSITIVE_INFINITY);
    for (const group of ["", "/db.slice", "/db.slice/foreshard.service"])
      for (const file of ["memory.max", "memory.high"])
        assert.equal(limitOf({ ...v2, "/db.slice/memory.max": 4096 * MiB, [`${group}/${file}`]: 2048 * MiB }), 2048);
    const v1 = {
      "/proc/self/mountinfo": "31 25 0:27 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory",
      "/proc/self/cgroup": "5:cpu:/other\n4:memory:/pod/app",
      "/memory/pod/app/memory.limit_in_bytes": "9223372036854771712",
      "/memory/pod/memory.limit_in_bytes": 512 * MiB,
    };
    assert.equal(limitOf(v1), 512);
  });

  it("keeps the default sizes if memory is ample, except for routers", () => {
    const routerHeap = { oldMiB: 4096, youngMiB: 192 };
    assert.deepEqual(planMemory(8192, counts), {
      heap: undefined,
      routerHeap,
      bufferBytes: limits.nodeBytes,
      storeBytes: 256 * MiB,
      natsMiB: 1228,
    });
  });

  it("divides a small limit among the processes", () => {
    const heap = { oldMiB: 512, youngMiB: 24 };
    assert.deepEqual(planMemory(1024, counts), {
      heap,
      routerHeap: heap,
      bufferBytes: 16 * MiB,
      storeBytes: 64 * MiB,
      natsMiB: 153,
    });
    assert.equal(planMemory(1024, { nodes: 1, routers: 1, natsServers: 0 }).bufferBytes, 25 * MiB);
  });

  it("rejects a limit that the processes cannot run in", () => {
    assert.match(memoryError(200, counts) ?? "", /200 MiB.*at least 288 MiB/);
    assert.equal(memoryError(288, counts), undefined);
  });

  it("never goes below working sizes", () => {
    const heap = { oldMiB: 256, youngMiB: 12 };
    assert.deepEqual(planMemory(1, counts), {
      heap,
      routerHeap: heap,
      bufferBytes: 16 * MiB,
      storeBytes: 64 * MiB,
      natsMiB: 128,
    });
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
