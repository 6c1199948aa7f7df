import assert from "node:assert/strict";
import { ampleHeapFlags } from "../../../cluster/platform/memory.js";
import { planNatsThreads, planNodeThreads, planV8Threads } from "../../../cluster/platform/threads.js";
import { openProcess } from "../../../cluster/supervisor/processes/process-handle.js";

const reportsOptions = `data:text/javascript,${encodeURIComponent(`
  const stats = () => ({ options: process.execArgv.join(" ") });
  export const startHost = () => ({ ok: true, value: { stats, stop() {}, failed: new Promise(() => {}) } });
`)}`;

describe("V8's threads", () => {
  it("are limited to one if the hosts have no cores to spare", () => {
    assert.deepEqual([planV8Threads(0.1, 1), planV8Threads(2, 1), planV8Threads(8, 4)], [1, 1, 1]);
  });

  it("use spare cores, up to Node's default", () => {
    assert.deepEqual([planV8Threads(8, 2), planV8Threads(64, 2), planV8Threads(64, 0)], [3, 4, 4]);
  });

  it("are set when a host's process starts", async () => {
    const host = openProcess("n1", reportsOptions, undefined, 1);
    try {
      assert.ok((await host.start({}, 30_000)).ok);
      const stats = await host.stats(30_000);
      assert.equal(stats.ok && stats.value.options, [...ampleHeapFlags(), "--v8-pool-size=1"].join(" "));
    } finally {
      await host.stop(false, 5000);
    }
  }).timeout(60_000);
});

describe("V8's heap flags", () => {
  it("give way to a heap size in NODE_OPTIONS", () => {
    assert.ok(ampleHeapFlags("--enable-source-maps").includes("--heap-growing-percent=300"));
    assert.deepEqual(ampleHeapFlags("--max_semi_space_size=4"), []);
  });
});

describe("nats-server's threads", () => {
  it("share half of the cores with hosts beside them, and all of them otherwise", () => {
    assert.deepEqual([planNatsThreads(2, 1, 4), planNatsThreads(16, 3, 4), planNatsThreads(16, 1, 0)], [1, 3, 16]);
  });

  it("are at least one under a small quota", () => {
    assert.equal(planNatsThreads(0.1, 3, 4), 1);
  });
});

describe("the nodes' threads", () => {
  it("leave one core free, and run at most four nodes each", () => {
    assert.deepEqual(
      [0.5, 2, 3, 4, 64].map((cores) => planNodeThreads(cores, 3)),
      [1, 1, 2, 3, 3],
    );
    assert.deepEqual(
      [1, 4, 5, 64].map((nodes) => planNodeThreads(2, nodes)),
      [1, 1, 2, 16],
    );
  });
});
