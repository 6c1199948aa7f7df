import assert from "node:assert/strict";
import { once } from "node:events";
import type { Worker } from "node:worker_threads";
import { type ComputeOutcome, createCompute } from "../../../../cluster/runtime/workers/pool.js";
import { hangMs } from "../../../hang.js";

describe("worker pool", () => {
  const run = (compute: ReturnType<typeof createCompute>, job: string, input: unknown): Promise<ComputeOutcome> =>
    new Promise((resolve) => compute.run(job, input, resolve));
  const code = (outcome: ComputeOutcome): string => (outcome.ok ? "done" : outcome.fault.code);
  const bytes = { chunks: [new Uint8Array(100_000).fill(3)] };

  it("computes a digest that depends on both bytes and chunk boundaries", async () => {
    const compute = createCompute();
    const first = await run(compute, "digest", { chunks: [Uint8Array.of(1, 2), Uint8Array.of(3)] });
    const same = await run(compute, "digest", { chunks: [Uint8Array.of(1, 2), Uint8Array.of(3)] });
    const other = await run(compute, "digest", { chunks: [Uint8Array.of(1), Uint8Array.of(2, 3)] });
    assert.ok(first.ok && same.ok && other.ok);
    assert.equal(first.output, same.output);
    assert.notEqual(first.output, other.output);
    await compute.close();
  });

  it("answers every job: an error for bad input, OVERLOADED for a full queue, UNAVAILABLE after closing", async () => {
    const compute = createCompute({ threads: 1, queue: 2, heapMiB: 64 });
    assert.equal(code(await run(compute, "digest", "nonsense")), "BAD_REQUEST");
    const codes = (await Promise.all(Array.from({ length: 12 }, () => run(compute, "digest", bytes)))).map(code);
    assert.ok(codes.includes("done") && codes.includes("OVERLOADED"), codes.join());
    assert.equal(codes.filter((one) => one !== "done" && one !== "OVERLOADED").length, 0);
    await compute.close();
    assert.equal(code(await run(compute, "digest", bytes)), "UNAVAILABLE");
  });

  it("survives a job whose thread runs out of memory", async () => {
    const compute = createCompute({ threads: 1, queue: 8, heapMiB: 16 });
    const chunks = Array.from({ length: 600_000 }, () => Uint8Array.of(1));
    assert.equal(code(await run(compute, "digest", { chunks })), "UNAVAILABLE");
    assert.equal(code(await run(compute, "digest", bytes)), "done");
    await compute.close();
  });

  it("rejects the jobs of threads that cannot start", async () => {
    const compute = createCompute({ threads: 1, queue: 8, heapMiB: 64 });
    const failAtStart = (worker: Worker): void => void worker.emit("error", new Error("no thread"));
    process.on("worker", failAtStart);
    const outcome = await run(compute, "digest", { chunks: [] }).finally(() => process.off("worker", failAtStart));
    assert.equal(code(outcome), "UNAVAILABLE");
    assert.equal(code(await run(compute, "digest", { chunks: [] })), "done");
    await compute.close();
  });

  it("runs short jobs on one thread under a small CPU quota", async () => {
    const threadsAdded = async (quotaCores: number | undefined): Promise<number> => {
      const compute = createCompute(undefined, () => quotaCores);
      await run(compute, "digest", { chunks: [] });
      let added = 0;
      const count = (): number => added++;
      process.on("worker", count);
      await Promise.all([1, 2, 3].map(() => run(compute, "digest", { chunks: [] })));
      process.off("worker", count);
      await compute.close();
      return added;
    };
    assert.deepEqual([await threadsAdded(0.1), await threadsAdded(undefined)], [0, 1]);
  });

  it("can start a thread before the first job", async () => {
    const compute = createCompute();
    const started = once(process, "worker", { signal: AbortSignal.timeout(hangMs) });
    compute.warmAfter(1);
    await started;
    await compute.close();
  });
});
