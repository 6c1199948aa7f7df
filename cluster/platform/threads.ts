// Chooses the number of threads for nodes, V8 and nats-server from the CPU that they share.

import { availableParallelism } from "node:os";
import { textOrEmpty } from "./control-groups.js";
import { cpuLimitReader } from "./cpu-quota.js";

const nodeDefault = 4;
/** Nodes in one thread take turns, so more of them could delay heartbeats. */
const maxNodesPerThread = 4;

/** The cores that this process and its children may use together. */
export function availableCores(): number {
  return Math.min(availableParallelism(), cpuLimitReader(textOrEmpty)()?.cores ?? Number.POSITIVE_INFINITY);
}

/**
 * Threads for garbage collection and compilation in each of `hosts` processes: the cores of its share that its event
 * loop leaves free. Under a quota, Node's default starves the event loop, and heartbeats stop during a full collection.
 */
export function planV8Threads(cores: number, hosts: number): number {
  return Math.min(nodeDefault, Math.max(1, Math.floor(cores / Math.max(1, hosts)) - 1));
}

/**
 * GOMAXPROCS for each of `servers`, which get half of the cores if there are hosts beside them. Go wakes an idle thread
 * for nearly every message, and that thread spins on a core that a host could use.
 */
export function planNatsThreads(cores: number, servers: number, hosts: number): number {
  return Math.ceil(cores / (hosts > 0 ? 2 : 1) / Math.max(1, servers));
}

/** Threads for a fixed number of nodes. One core is left for NATS, routers and background work. */
export function planNodeThreads(cores: number, nodes: number): number {
  return Math.min(nodes, Math.max(Math.ceil(cores) - 1, Math.ceil(nodes / maxNodesPerThread)));
}
