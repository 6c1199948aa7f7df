// Sizes heaps and buffers from the memory limit that the hosts and NATS servers of one supervisor share.

import { totalmem } from "node:os";

export interface HeapLimits {
  readonly oldMiB: number;
  readonly youngMiB: number;
}

export interface MemoryPlan {
  /** Heap limits of each host. Undefined if memory is ample, in which case V8's defaults apply. */
  readonly heap: HeapLimits | undefined;
  /** The same for routers. Their requests outlive a young generation of the default size, and must then be copied. */
  readonly routerHeap: HeapLimits;
  /** The size of each request queue and store buffer. */
  readonly bufferBytes: number;
  /** The soft limit of each nats-server, near which it collects garbage more often. */
  readonly natsMiB: number;
}

export interface ProcessCounts {
  readonly nodes: number;
  readonly routers: number;
  readonly natsServers: number;
}

const MiB = 1024 * 1024;
const fallbackMiB = 4096;
/** A host with this much memory gets full-sized buffers. */
const ampleMiB = 512;

/** The smallest of FORESHARD_MEMORY_MIB, the control group's limit and physical memory, as far as they are known. */
export function memoryLimitMiB(
  candidates = [Number(process.env.FORESHARD_MEMORY_MIB), process.constrainedMemory() / MiB, totalmem() / MiB],
): number {
  // Depending on the platform, "no limit" is reported as undefined, 0 or nearly 2^63 bytes and more.
  const known = candidates.filter((size) => size >= 1 && size < 2 ** 40);
  return known.length === 0 ? fallbackMiB : Math.floor(Math.min(...known));
}

/**
 * NATS gets a quarter of the limit. Another quarter is left for code, control hosts, forecasters and the page cache.
 * Nodes and routers, whose memory grows with load, share the rest.
 */
export function planMemory(limitMiB: number, { nodes, routers, natsServers }: ProcessCounts): MemoryPlan {
  const hostMiB = (limitMiB * (natsServers === 0 ? 0.75 : 0.5)) / Math.max(1, nodes + routers);
  const heap = {
    // Exceeding this limit terminates the host, so it is generous: it only keeps one host from exhausting the memory of
    // the others.
    oldMiB: clamp(limitMiB / 2, 256, 4096),
    youngMiB: hostMiB >= 256 ? 48 : hostMiB >= 128 ? 24 : 12,
  };
  return {
    heap: hostMiB >= ampleMiB ? undefined : heap,
    routerHeap: hostMiB >= ampleMiB ? { ...heap, youngMiB: 192 } : heap,
    bufferBytes: clamp(hostMiB / 8, 16, ampleMiB / 8) * MiB,
    natsMiB: clamp(limitMiB / 4 / Math.max(1, natsServers), 128, Number.POSITIVE_INFINITY),
  };
}

function clamp(value: number, min: number, max: number): number {
  return Math.floor(Math.min(max, Math.max(min, value)));
}
