// Sizes heaps and buffers from the memory limit that the hosts and NATS servers of one supervisor share.

import { totalmem } from "node:os";
import { controlGroupReader, type ReadText, textOrEmpty } from "./control-groups.js";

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
  /** Each node's memory for RocksDB: its block cache and write buffers. */
  readonly storeBytes: number;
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
const shares = { hosts: 0.25, nats: 0.15, stores: 1 / 12 };
/** Memory for the supervisor and control host, and for each node, router and NATS server. */
const minimum = { baseMiB: 128, eachMiB: 32 };

/** The smallest of FORESHARD_MEMORY_MIB, the control groups' limits and physical memory, as far as they are known. */
export function memoryLimitMiB(
  candidates = [
    Number(process.env.FORESHARD_MEMORY_MIB),
    process.constrainedMemory() / MiB,
    groupLimitMiB(),
    totalmem() / MiB,
  ],
): number {
  // Depending on the platform, "no limit" is reported as undefined, 0 or nearly 2^63 bytes and more.
  const known = candidates.filter((size) => size >= 1 && size < 2 ** 40);
  return known.length === 0 ? fallbackMiB : Math.floor(Math.min(...known));
}

/** Infinity without a limit. Node reads only the process's own group, but a slice or container around it limits too. */
export function groupLimitMiB(read: ReadText = textOrEmpty): number {
  const files = controlGroupReader(read, "memory")().flatMap(({ folder, version }) =>
    (version === 2 ? ["memory.max", "memory.high"] : ["memory.limit_in_bytes"]).map((name) => `${folder}/${name}`),
  );
  return Math.min(...files.map((file) => Number(read(file))).filter((bytes) => bytes > 0)) / MiB;
}

/** Why the processes cannot run within the limit, if so. */
export function memoryError(limitMiB: number, { nodes, routers, natsServers }: ProcessCounts): string | undefined {
  const neededMiB = minimum.baseMiB + minimum.eachMiB * (nodes + routers + natsServers);
  if (limitMiB >= neededMiB) return undefined;
  return (
    `the memory limit of ${limitMiB} MiB is too small: this configuration needs at least ${neededMiB} MiB; ` +
    "raise the container's limit or FORESHARD_MEMORY_MIB, or run fewer nodes and routers on this machine"
  );
}

/** Nodes, routers and NATS share two fifths of the limit. The rest is left to the page cache, which holds the rows. */
export function planMemory(limitMiB: number, { nodes, routers, natsServers }: ProcessCounts): MemoryPlan {
  const hostMiB = (limitMiB * (shares.hosts + (natsServers === 0 ? shares.nats : 0))) / Math.max(1, nodes + routers);
  const heap = {
    // Exceeding this limit terminates the host, so it is generous: it only keeps one host from exhausting the memory of
    // the others.
    oldMiB: clamp(limitMiB / 2, 256, 4096),
    youngMiB: hostMiB >= 256 ? 48 : hostMiB >= 64 ? 24 : 12,
  };
  const bufferMiB = clamp(hostMiB / 8, 16, ampleMiB / 8);
  return {
    heap: hostMiB >= ampleMiB ? undefined : heap,
    routerHeap: hostMiB >= ampleMiB ? { ...heap, youngMiB: 192 } : heap,
    bufferBytes: bufferMiB * MiB,
    storeBytes: clamp((limitMiB * shares.stores) / Math.max(1, nodes), 4 * bufferMiB, Number.POSITIVE_INFINITY) * MiB,
    natsMiB: clamp((limitMiB * shares.nats) / Math.max(1, natsServers), 128, Number.POSITIVE_INFINITY),
  };
}

/**
 * V8's flags for a host process without heap limits. V8 counts message buffers towards the heap, so by default a busy
 * node's small heap is collected several times a second. Any heap size in NODE_OPTIONS turns the flags off.
 */
export function ampleHeapFlags(nodeOptions: string = process.env.NODE_OPTIONS ?? ""): readonly string[] {
  return /space[-_]size/.test(nodeOptions) ? [] : ["--heap-growing-percent=300", "--min-semi-space-size=16"];
}

function clamp(value: number, min: number, max: number): number {
  return Math.floor(Math.min(max, Math.max(min, value)));
}
