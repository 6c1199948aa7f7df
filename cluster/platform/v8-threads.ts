// Sizes the pool of threads in which V8 collects garbage and compiles. Node starts four regardless of the CPU limit.
// Under a quota they leave the event loop a fraction of it, so that heartbeats stop during a full collection.

import { availableParallelism } from "node:os";
import { textOrEmpty } from "./cpu-gauge.js";
import { cpuQuotaReader } from "./cpu-quota.js";

const nodeDefault = 4;

/** The cores that this process and its children may use together. */
export function availableCores(): number {
  return Math.min(availableParallelism(), cpuQuotaReader(textOrEmpty)()?.cores ?? Number.POSITIVE_INFINITY);
}

/** Threads for each of `hosts` processes: the cores of its share that its event loop leaves free, and at least one. */
export function planV8Threads(cores: number, hosts: number): number {
  return Math.min(nodeDefault, Math.max(1, Math.floor(cores / Math.max(1, hosts)) - 1));
}
