// Runs a host in a worker thread.

import { Worker } from "node:worker_threads";
import { closeAddonGate, createAddonGate } from "../../platform/addon-gate.js";
import { entryFile } from "../../platform/entry-file.js";
import type { HeapLimits } from "../../platform/memory.js";
import { endOfPort } from "./endpoint.js";
import type { HostHandle } from "./handle.js";
import { handleTo } from "./remote.js";

export interface Thread {
  readonly worker: Worker;
  /** Resolves with the reason when the thread has exited. */
  readonly ended: Promise<string>;
  terminate(): void;
}

/** Threads inherit only Node's CPU profiling options. */
function isProfiling(option: string): boolean {
  return option.startsWith("--cpu-prof");
}

export function startThread(entry: string, name: string, heap: HeapLimits | undefined): Thread {
  const resourceLimits = heap ? { maxOldGenerationSizeMb: heap.oldMiB, maxYoungGenerationSizeMb: heap.youngMiB } : {};
  const gate = createAddonGate();
  const worker = new Worker(entryFile(entry), {
    name,
    resourceLimits,
    workerData: gate,
    execArgv: process.execArgv.filter(isProfiling),
  });
  let lastError = "";
  worker.on("error", (error) => {
    lastError = error instanceof Error ? error.message : String(error);
  });
  const ended = new Promise<string>((resolve) => {
    worker.once("exit", (code) => resolve(lastError === "" ? `its thread exited with code ${code}` : lastError));
  });
  return { worker, ended, terminate: () => void closeAddonGate(gate).then(() => worker.terminate()) };
}

export function openThread(name: string, moduleUrl: string, heap?: HeapLimits): HostHandle {
  const { worker, ended, terminate } = startThread("cluster/supervisor/processes/thread-entry.js", name, heap);
  const far = {
    name,
    pid: process.pid,
    end: endOfPort(worker),
    ended,
    dismiss: terminate,
    force: terminate,
  };
  // A thread cannot be killed by a signal, so it exits abruptly by itself between two steps.
  return handleTo(far, moduleUrl, (api) => void api.crash().catch(() => undefined));
}
