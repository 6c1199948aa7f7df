// The fewest nodes whose disks hold the data, and whose memory holds the working set.

import { storageTuning } from "./tuning.js";

export interface Disks {
  /** The space that replicas may take on each present node, and on an added one. */
  readonly nodeBytes: readonly number[];
  readonly newNodeBytes: number;
  /** The zone of each present node. */
  readonly zones?: readonly string[];
  /** Replicas of each byte, on average. */
  readonly replicas: number;
}

/**
 * The size of all replicas that `count` nodes hold, even after the largest is lost and rebuilt on the others. With no
 * more nodes than replicas, nothing can be rebuilt. A scale-in is assumed to keep the smallest disks.
 */
export function capacityBytes(disks: Disks, count: number): number {
  const { nodeBytes, newNodeBytes, replicas } = disks;
  const added = Array.from({ length: Math.max(0, count - nodeBytes.length) }, () => newNodeBytes);
  const canRebuild = replicas > 1 && count - 1 >= replicas - 1e-9;
  const sizes = [...nodeBytes, ...added].sort((a, b) => a - b).slice(0, canRebuild ? count - 1 : count);
  return Math.min(spreadBytes(sizes, replicas), zonedBytes(disks, count));
}

/** Each place holds at most one replica of a byte, so the other replicas must fit without the largest places. */
function spreadBytes(places: readonly number[], replicas: number): number {
  const sizes = [...places].sort((a, b) => a - b);
  let rest = sum(sizes);
  let bytes = rest;
  for (let others = replicas - 1; others > 1e-9; others--) {
    rest -= sizes.pop() ?? 0;
    bytes = Math.min(bytes, (rest * replicas) / others);
  }
  return bytes;
}

/** What fits with the replicas spread over the zones. Nodes are assumed to come and go so that zones stay even. */
function zonedBytes(disks: Disks, count: number): number {
  const { nodeBytes, newNodeBytes, replicas } = disks;
  const zones = byZone(disks);
  if (zones.length < 2) return Number.POSITIVE_INFINITY;
  for (let nodes = nodeBytes.length; nodes !== count; nodes += Math.sign(count - nodes)) {
    zones.sort((a, b) => a.length - b.length || sum(a) - sum(b));
    if (nodes < count) zones[0]?.push(newNodeBytes);
    else zones.at(-1)?.pop();
  }
  const sizes = zones.filter(({ length }) => length > 0).map(sum);
  return sizes.length >= replicas ? spreadBytes(sizes, replicas) : replicas * Math.min(...sizes);
}

/** The space of each zone's nodes, in ascending order. */
function byZone({ nodeBytes, zones = [] }: Disks): number[][] {
  return [...new Set(zones)].map((zone) => nodeBytes.filter((_, at) => zones[at] === zone).sort((a, b) => a - b));
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

/** `dataBytes` is the disk space of all replicas. Returns the present count if added nodes bring no space. */
export function nodesForData(disks: Disks, dataBytes: number): number {
  const { nodeBytes, newNodeBytes, replicas } = disks;
  const fits = (count: number): boolean =>
    capacityBytes(disks, count) >= dataBytes * (count < nodeBytes.length ? storageTuning.scaleInMargin : 1);
  const added = newNodeBytes > 0 ? Math.min(maxAddedNodes, Math.ceil(dataBytes / newNodeBytes + replicas) + 1) : 0;
  let [low, high] = [1, nodeBytes.length + added];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (fits(middle)) high = middle;
    else low = middle + 1;
  }
  const counts = byZone(disks).map(({ length }) => length);
  if (low <= nodeBytes.length || Math.max(...counts) - Math.min(...counts) <= 1) return low;
  // New nodes evidently do not go to the zone that lacks space, so asking for more would never end.
  return Math.max(nodeBytes.length, nodesForData({ ...disks, zones: [] }, dataBytes));
}

const maxAddedNodes = 1000;

export interface Caches {
  readonly nodes: number;
  /** One node's cache, and the reads per second that its disk sustains. */
  readonly cacheBytes: number;
  readonly readLimit: number;
  /** Reads per second on all nodes, and those of them that miss the cache. */
  readonly reads: number;
  readonly misses: number;
}

/**
 * The fewest nodes, up to the present count, that are sure to sustain the current reads with their smaller cache.
 * A cache keeps the most used pages, so losing a share of it loses at most that share of the hits. If the working set
 * is small, the hit rate stays high and allows the next step.
 */
export function nodesForWorkingSet({ nodes, cacheBytes, readLimit, reads, misses }: Caches, dataBytes: number): number {
  const cachedBytes = Math.min(dataBytes, nodes * cacheBytes);
  for (let count = 1; count < nodes; count++) {
    if (count * cacheBytes >= cachedBytes) return count;
    const hits = (Math.max(0, reads - misses) * count * cacheBytes) / cachedBytes;
    if (reads - hits <= count * readLimit * storageTuning.readShare) return count;
  }
  return nodes;
}
