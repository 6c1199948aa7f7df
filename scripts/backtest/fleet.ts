// Simulates an autoscaled cluster: nodes start, receive data, carry load in proportion to it, drain and stop. Data is a
// continuous quantity, since fragments are small relative to a node and are balanced to within `unevenness`.
// - A node is billed from its request until it is drained.
// - All scalers use the leader's limits on concurrent copies and the policy's copy speed and cost.

import { simulateQueue } from "../../actors/backtest/queue.js";
import { violationMs } from "../../actors/backtest/score.js";
import { perCluster, perNode } from "../../actors/leader/moves/rebalance.js";
import type { Policy } from "../../src/config/policy.js";

export interface FleetShape {
  readonly capacityQps: number;
  /** Total size of all replicas. */
  readonly bytes: number;
  /** Time from requesting a node until it accepts data. */
  readonly startMs: number;
  readonly windowMs: number;
}

interface Member {
  readonly readyMs: number;
  /** Fraction of all data. */
  share: number;
  leaves: boolean;
}

export interface Fleet {
  /** Nodes that are not leaving; `ready` counts those among them that hold data. */
  present(): number;
  ready(): number;
  /** Sets the target node count. Returns whether it changed. */
  order(nodes: number, nowMs: number): boolean;
  /** Simulates one time window. Returns true if requests were rejected or p99 latency exceeded its limit. */
  pass(loadQps: number, nowMs: number): boolean;
  /** Billed nodes, including leaving ones. */
  paid(): number;
}

/** Load of the fullest node relative to its share of the data. */
const unevenness = 1.05;
/** Smaller shares are rounding errors. */
const epsilon = 1e-9;

export function createFleet(nodes: number, shape: FleetShape, { prices }: Policy): Fleet {
  const { capacityQps, bytes, startMs, windowMs } = shape;
  const seconds = windowMs / 1000;
  const perCopy = (prices.copyBytesPerSecond * seconds) / Math.max(1, bytes);
  let members: Member[] = Array.from({ length: nodes }, () => ({ readyMs: 0, share: 1 / nodes, leaves: false }));
  let backlog = 0;

  function move(nowMs: number): number {
    const open = members.filter(({ readyMs, leaves }) => !leaves && readyMs <= nowMs);
    const fair = 1 / Math.max(1, open.length);
    const destinations = open.filter(({ share }) => share < fair - epsilon);
    const sources = members.filter(({ share, leaves }) => share > (leaves ? 0 : fair) + epsilon);
    if (destinations.length === 0 || sources.length === 0) return 0;
    const copies = Math.min(perCluster, perNode * Math.min(destinations.length, sources.length));
    const lacks = destinations.reduce((sum, { share }) => sum + fair - share, 0);
    const moved = Math.min(lacks, copies * perCopy);
    const spare = sources.reduce((sum, { share, leaves }) => sum + share - (leaves ? 0 : fair), 0);
    for (const one of destinations) one.share += (moved * (fair - one.share)) / lacks;
    for (const one of sources) one.share -= (moved * (one.share - (one.leaves ? 0 : fair))) / spare;
    members = members.filter(({ share, leaves }) => !leaves || share > epsilon);
    return copies / Math.max(destinations.length, sources.length);
  }

  return {
    present: () => members.filter(({ leaves }) => !leaves).length,
    ready: () => members.filter(({ leaves, share }) => !leaves && share > 0).length,
    paid: () => members.length,
    order(wanted, nowMs) {
      const staying = members.filter(({ leaves }) => !leaves);
      if (wanted === staying.length) return false;
      // Drain the nodes with the least data. When scaling out, reactivate draining nodes first.
      for (const one of staying.sort((a, b) => a.share - b.share).slice(0, Math.max(0, staying.length - wanted)))
        one.leaves = true;
      const leaving = members.filter(({ leaves }) => leaves).sort((a, b) => b.share - a.share);
      let lacking = wanted - staying.length;
      for (const one of leaving.slice(0, Math.max(0, lacking))) {
        one.leaves = false;
        lacking--;
      }
      for (; lacking > 0; lacking--) members.push({ readyMs: nowMs + startMs, share: 0, leaves: false });
      members = members.filter(({ leaves, share }) => !leaves || share > epsilon);
      return true;
    },
    pass(loadQps, nowMs) {
      const copying = move(nowMs) * prices.copyShare;
      const maxShare = members.reduce((highest, { share }) => Math.max(highest, share), 0);
      const isEven = members.length === 1;
      const rate = loadQps * maxShare * (isEven ? 1 : unevenness);
      const one = simulateQueue(backlog, rate, capacityQps, 1 - copying, seconds);
      backlog = one.backlog;
      return one.refused > 0 || one.p99Ms > violationMs;
    },
  };
}
