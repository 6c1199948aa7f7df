// Applies the memory and CPU limits to the processes that the start options describe.

import {
  type HeapLimits,
  type MemoryPlan,
  memoryError,
  memoryLimitMiB,
  type ProcessCounts,
  planMemory,
} from "../platform/memory.js";
import { availableCores, planNatsThreads, planNodeThreads, planV8Threads } from "../platform/threads.js";
import type { StartOptions } from "./options.js";
import type { OpenHost } from "./processes/handle.js";
import { openProcess } from "./processes/process-handle.js";
import { sharedThreads } from "./processes/shared-thread.js";
import { openThread } from "./processes/thread-handle.js";

const nodeId = /n\d+$/;
const routerId = /r\d+$/;

/** Includes the nodes that autoscaling may add on this machine. */
function maxLocalNodes(options: StartOptions): number {
  return options.scaleCommand === undefined ? (options.mostNodes ?? options.nodes) : options.nodes;
}

export function memoryPlanOf(options: StartOptions, natsServers = 1): MemoryPlan {
  return planMemory(memoryLimitMiB(), processCountsOf(options, natsServers));
}

export function memoryErrorOf(options: StartOptions, natsServers: number): string | undefined {
  return memoryError(memoryLimitMiB(), processCountsOf(options, natsServers));
}

function processCountsOf(options: StartOptions, natsServers: number): ProcessCounts {
  return {
    nodes: maxLocalNodes(options),
    routers: options.routers,
    natsServers: options.nats === undefined ? natsServers : 0,
  };
}

/** Limits for each managed NATS server, as environment variables of the Go runtime. */
export function natsEnvironmentOf(options: StartOptions, natsServers: number): Readonly<Record<string, string>> {
  return {
    GOMEMLIMIT: `${memoryPlanOf(options, natsServers).natsMiB}MiB`,
    GOMAXPROCS: String(planNatsThreads(availableCores(), natsServers, maxLocalNodes(options) + options.routers)),
  };
}

/** Settings in NODE_OPTIONS take precedence over the plan. */
export function openHostOf(options: StartOptions): OpenHost {
  const given = process.env.NODE_OPTIONS ?? "";
  const plan = /--max[-_](old|semi)[-_]space[-_]size/.test(given) ? undefined : memoryPlanOf(options);
  const heapOf = (name: string): HeapLimits | undefined => (routerId.test(name) ? plan?.routerHeap : plan?.heap);
  if (options.isolation === "threads") {
    const openShared = sharedThreadsOf(options, plan?.heap);
    return (name, moduleUrl) =>
      openShared !== undefined && nodeId.test(name)
        ? openShared(name, moduleUrl)
        : openThread(name, moduleUrl, heapOf(name));
  }
  const hosts = maxLocalNodes(options) + options.routers;
  const v8Threads = /--v8[-_]pool[-_]size/.test(given) ? undefined : planV8Threads(availableCores(), hosts);
  return (name, moduleUrl) => openProcess(name, moduleUrl, heapOf(name), v8Threads);
}

/** Undefined if each node gets its own thread. That is the default with autoscaling, where a new node must add capacity. */
function sharedThreadsOf(options: StartOptions, heap: HeapLimits | undefined): OpenHost | undefined {
  const nodes = maxLocalNodes(options);
  const planned = options.mostNodes === undefined ? planNodeThreads(availableCores(), nodes) : nodes;
  const maxThreads = options.nodeThreads ?? planned;
  if (maxThreads >= nodes) return undefined;
  return sharedThreads({ maxThreads, heap: heap && { ...heap, oldMiB: heap.oldMiB * Math.ceil(nodes / maxThreads) } });
}
