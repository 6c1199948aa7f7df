// Applies the memory and CPU limits to the processes that the start options describe.

import { type MemoryPlan, memoryLimitMiB, planMemory } from "../platform/memory.js";
import { availableCores, planV8Threads } from "../platform/v8-threads.js";
import type { StartOptions } from "./options.js";
import type { OpenHost } from "./processes/handle.js";
import { openProcess } from "./processes/process-handle.js";
import { openThread } from "./processes/thread-handle.js";

/** Includes the nodes that autoscaling may add on this machine. */
function maxLocalNodes(options: StartOptions): number {
  return options.scaleCommand === undefined ? (options.mostNodes ?? options.nodes) : options.nodes;
}

export function memoryPlanOf(options: StartOptions, natsServers = 1): MemoryPlan {
  return planMemory(memoryLimitMiB(), {
    nodes: maxLocalNodes(options),
    routers: options.routers,
    natsServers: options.nats === undefined ? natsServers : 0,
  });
}

/** Settings in NODE_OPTIONS take precedence over the plan. */
export function openHostOf(options: StartOptions): OpenHost {
  const given = process.env.NODE_OPTIONS ?? "";
  const heap = /--max[-_](old|semi)[-_]space[-_]size/.test(given) ? undefined : memoryPlanOf(options).heap;
  if (options.isolation === "threads") return (name, moduleUrl) => openThread(name, moduleUrl, heap);
  const hosts = maxLocalNodes(options) + options.routers;
  const v8Threads = /--v8[-_]pool[-_]size/.test(given) ? undefined : planV8Threads(availableCores(), hosts);
  return (name, moduleUrl) => openProcess(name, moduleUrl, heap, v8Threads);
}
