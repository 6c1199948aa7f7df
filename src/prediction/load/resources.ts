// The resources that a node used in an interval, and how much CPU it could have had.

import type { DiskCounters } from "./disk.js";

/** CPU that several threads or processes draw on, in cores. */
export interface CpuPool {
  readonly cores: number;
  readonly used: number;
}

export interface CpuUse {
  /** Cores used by the node: its process, or its thread if the process is shared. */
  readonly own: number;
  /** Cores used by the node's event loop. */
  readonly thread: number;
  /** Fraction of the time that the thread was runnable but waited for a core or for quota. */
  readonly waiting: number;
  /** Set if several nodes run in the thread. `own` and `thread` are then this node's part of `used`. */
  readonly sharedThread?: { readonly nodes: number; readonly used: number };
  readonly machine: CpuPool;
  /** The tightest control group quota, if any. */
  readonly quota: CpuPool | undefined;
}

export interface ResourceUse {
  readonly cpu: CpuUse;
  /** Turns of the event loop in which actors ran. */
  readonly turns: number;
  /** Log appends, and their mean duration. */
  readonly appends: number;
  readonly appendMs: number;
  /** The store had a backlog that called for backpressure. */
  readonly isDiskBehind: boolean;
  readonly disk?: DiskCounters | undefined;
}

export interface ResourceGauge {
  /** Equal for nodes that run on the same kernel. */
  readonly machine: string;
  /** Returns the use since the previous call. */
  take(): ResourceUse;
  /** The current CPU quota in cores, if there is one. */
  cpuLimit?(): number | undefined;
}

export interface AvailableCpu {
  readonly cores: number;
  /** Whether the binding limit is shared with others, so that another node beside this one would add nothing. */
  readonly isShared: boolean;
  /** The node uses nearly all that it can get. */
  readonly isExhausted: boolean;
}

/** A NATS server and a router or client are assumed to grow with the load, beside the nodes. */
const otherConsumers = 2;
/** Garbage collection and store commits run beside the event loop, but only as far as it feeds them. */
const maxCoresPerThread = 1.3;
const closeCall = 0.8;
const minCores = 0.001;

/** The cores that the node would get if the load on the whole cluster rose. */
export function availableCpu(use: CpuUse, nodesOnMachine: number): AvailableCpu {
  if (use.sharedThread === undefined) return availableToThread(use, nodesOnMachine);
  const { nodes, used } = use.sharedThread;
  const { cores, isExhausted } = availableToThread(
    { ...use, own: used, thread: used },
    Math.max(1, nodesOnMachine / nodes),
  );
  // The nodes take turns, so even one that is idle now would get an equal part.
  const share = Math.max(1 / nodes, use.own / Math.max(minCores, used));
  return { cores: cores * share, isShared: true, isExhausted };
}

function availableToThread({ own, thread, waiting, machine, quota }: CpuUse, nodesOnMachine: number): AvailableCpu {
  const shareOf = ({ cores, used }: CpuPool): number =>
    own +
    Math.max(0, cores - used) / Math.min(nodesOnMachine + otherConsumers, Math.max(1, used / Math.max(minCores, own)));
  // Even on a full machine, a thread that sleeps less gets more CPU, up to its fair share.
  const ifAlwaysRunnable = own / Math.max(minCores, thread + waiting);
  const fairShare = machine.cores / (nodesOnMachine + otherConsumers);
  const ofMachine = Math.max(shareOf(machine), Math.min(fairShare, ifAlwaysRunnable));
  const ofThread = Math.min(maxCoresPerThread, Math.max(1, own / Math.max(minCores, thread)));
  const ofQuota = quota === undefined ? Number.POSITIVE_INFINITY : Math.min(quota.cores, shareOf(quota));
  const cores = Math.max(minCores, Math.min(ofMachine, ofThread, ofQuota));
  // Waiting for quota looks like waiting for a core, so the quota wins a close call.
  const pool = ofQuota * closeCall <= cores ? quota : ofThread * closeCall <= cores ? undefined : machine;
  const isShared = pool !== undefined && own < pool.used / 2;
  const isExhausted = own >= closeCall * cores || (isShared && pool.used >= 0.9 * pool.cores && own >= cores / 2);
  return { cores, isShared, isExhausted };
}
