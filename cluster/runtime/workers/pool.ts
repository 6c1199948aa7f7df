// A thread pool for work that would block the event loop, created at the first job or some time after start-up. Idle
// threads exit except for one: starting a thread costs 0.1 s of CPU, which would slow requests during a move.
// - Input buffers are transferred, not copied, so the caller loses them.
// - The queue is bounded; excess jobs fail with OVERLOADED.
// - Every job gets a reply, even if its thread dies or the pool is closed.
// - A store job posts `opened` once it has its read transaction. It never writes, and is signalled to stop before its
//   thread is terminated.

import { setTimeout as sleep } from "node:timers/promises";
import { MessageChannel } from "node:worker_threads";
import type { Piscina } from "piscina";
import { type Fault, fault, isFaultCode } from "../../../src/base/kernel/fault.js";
import { closeAddonGate, createAddonGate } from "../../platform/addon-gate.js";
import { textOrEmpty } from "../../platform/control-groups.js";
import { cpuLimitReader } from "../../platform/cpu-quota.js";
import type { Snapshot } from "../../store/store.js";
import type { Task } from "./compute.js";
import { buffersIn } from "./transfer.js";

export type ComputeOutcome =
  { readonly ok: true; readonly output: unknown } | { readonly ok: false; readonly fault: Fault };

export interface Compute {
  run(job: string, input: unknown, done: (outcome: ComputeOutcome) => void): void;
  /** Runs a job on a store snapshot, which is released as soon as the job has opened it or has failed. */
  runOn(snapshot: Snapshot, job: string, input: unknown, done: (outcome: ComputeOutcome) => void): void;
  /** Signals that the host is handling a request or log record, so that store jobs yield. */
  noteActivity(): void;
  /** Starts a thread after `ms`, so that the first job does not have to. */
  warmAfter(ms: number): void;
  close(): Promise<void>;
}

export interface ComputeLimits {
  readonly threads: number;
  readonly queue: number;
  readonly heapMiB: number;
}

export const computeLimits: ComputeLimits = { threads: 2, queue: 256, heapMiB: 256 };
const idleMs = 60_000;
const closeMs = 5_000;
const threadStartCpuMs = 200;
/** Well below the time for which the store holds a snapshot. */
const maxWaitMs = 2000;

export function createCompute(
  bounds: ComputeLimits = computeLimits,
  quotaCores: () => number | undefined = () => cpuLimitReader(textOrEmpty)()?.cores,
): Compute {
  /** Resolves when the most recent job has ended. */
  let last: Promise<unknown> | undefined;
  let pool: Promise<Piscina> | undefined;
  let closed = false;
  let warming: NodeJS.Timeout | undefined;
  const addonGate = createAddonGate();
  const stop = new Int32Array(new SharedArrayBuffer(4));
  const activity = new Int32Array(new SharedArrayBuffer(4));

  async function open(): Promise<Piscina> {
    const { Piscina } = await import("piscina");
    const threads = new Piscina({
      filename: new URL("./thread.js", import.meta.url).href,
      workerData: addonGate,
      minThreads: 1,
      maxThreads: bounds.threads,
      maxQueue: bounds.queue,
      idleTimeout: idleMs,
      concurrentTasksPerWorker: 1,
      atomics: "disabled",
      closeTimeout: closeMs,
      recordTiming: false,
      resourceLimits: { maxOldGenerationSizeMb: bounds.heapMiB },
    });
    // Piscina emits this for a thread that fails without a job. One that failed to start is not replaced, so queued
    // jobs would wait forever. They are rejected instead, and the next job creates a new pool.
    threads.on("error", () => {
      if (closed || threads.threads.length > 0) return;
      pool = undefined;
      threads.destroy().catch(() => undefined);
    });
    return threads;
  }

  function submit(task: Task, done: (outcome: ComputeOutcome) => void): void {
    if (closed) return void setImmediate(done, { ok: false, fault: fault("UNAVAILABLE", "the host is stopping") });
    pool ??= open();
    const transferList = task.store === undefined ? buffersIn(task.input) : [task.store.port];
    const previous = last;
    const current = pool;
    const result = pool.then(async (piscina) => {
      // Under a small CPU quota, starting another thread takes longer than most jobs and slows requests for seconds.
      // The same holds for the many short jobs of a copy on any machine.
      const cores = Math.min(1, quotaCores() ?? 1);
      if ((cores < 1 || task.store !== undefined) && piscina.threads.length < bounds.threads)
        await Promise.race([previous, sleep(Math.min(maxWaitMs, threadStartCpuMs / cores), undefined, { ref: false })]);
      if (pool !== current) throw new Error("it could not be started");
      // Piscina derives this type from the wrong overload of `postMessage`.
      return piscina.run(task, { transferList: transferList as never });
    });
    last = result.catch(() => undefined);
    result.then(
      (output: unknown) => done(decode(output)),
      (error: unknown) => done({ ok: false, fault: threadFault(error) }),
    );
  }

  return {
    run: (job, input, done) => submit({ job, input }, done),
    runOn({ dir, budget, release }, job, input, done) {
      const { port1, port2 } = new MessageChannel();
      port1.once("message", release);
      submit({ job, input, store: { dir, budget, port: port2, stop, activity } }, (outcome) => {
        port1.close();
        release();
        done(outcome);
      });
    },
    noteActivity: () => void Atomics.add(activity, 0, 1),
    warmAfter(ms) {
      warming = setTimeout(() => {
        pool ??= open();
      }, ms).unref();
    },
    async close() {
      closed = true;
      clearTimeout(warming);
      Atomics.store(stop, 0, 1);
      await closeAddonGate(addonGate);
      const threads = await pool;
      await threads?.close({ force: true }).catch(() => undefined);
      await threads?.destroy().catch(() => undefined);
    },
  };
}

function decode(result: unknown): ComputeOutcome {
  if (typeof result === "object" && result !== null && "ok" in result) {
    if (result.ok === true && "value" in result) return { ok: true, output: result.value };
    if ("fault" in result) return { ok: false, fault: faultIn(result.fault) };
  }
  return { ok: false, fault: fault("INTERNAL", "a worker thread returned an invalid result") };
}

function faultIn(value: unknown): Fault {
  if (typeof value === "object" && value !== null && "code" in value && "message" in value && isFaultCode(value.code))
    return fault(value.code, String(value.message));
  return fault("INTERNAL", "a worker thread failed without an error message");
}

/** Piscina distinguishes a dead thread from a full queue only by the error message. */
function threadFault(error: unknown): Fault {
  const words = error instanceof Error ? error.message : String(error);
  return words.includes("queue is at limit")
    ? fault("OVERLOADED", "too many computations are waiting; try again later", { retryAfterMs: 100 })
    : fault("UNAVAILABLE", `a worker thread exited before it finished its job: ${words}`);
}
