// Models latency at a simulated node from its load and capacity: a rate limiter in front of a server with some
// headroom.
// - Requests that would wait longer than the default latency objective count as not served.
// - Latency grows with load, and never falls when capacity is reduced.

import { limits } from "../../src/base/config/limits.js";
import { headroom } from "../../src/prediction/load/capacity.js";

export interface QueueResult {
  /** Requests left waiting. */
  readonly backlog: number;
  readonly refused: number;
  readonly p99Ms: number;
}

/** Latency without queueing. */
const baseMs = 2;
const maxWaitMs = limits.defaultLatencyObjectiveMs;
const burstMs = 100;
const tail = Math.log(100);
const maxUse = 0.9999;

/** Simulates one window. `capacity` and `rate` are requests per second; `share` is the capacity left by copies. */
export function simulateQueue(
  backlog: number,
  rate: number,
  capacity: number,
  share: number,
  seconds: number,
): QueueResult {
  const allowed = Math.max(1e-9, capacity * share);
  const maxBacklog = (allowed * maxWaitMs) / 1000;
  const after = backlog + (rate - allowed) * seconds;
  const left = Math.min(maxBacklog, Math.max(0, after));
  const gateMs = Math.min(maxWaitMs, gateWaitMs(rate, allowed) + (Math.max(left, backlog) * 1000) / allowed);
  return {
    backlog: left,
    refused: Math.max(0, after - maxBacklog),
    p99Ms: baseMs + gateMs + serverWaitMs(rate, allowed / headroom),
  };
}

/**
 * p99 wait of random arrivals at a token bucket: a queue with constant service time whose first `burst` entries never
 * wait. The tail of its length decays by a factor of e every 1 / (2 (1 − use)) entries.
 */
function gateWaitMs(rate: number, allowed: number): number {
  const use = Math.min(maxUse, rate / allowed);
  const burst = (allowed * burstMs) / 1000;
  return (Math.max(0, tail / (2 * (1 - use)) - burst) * 1000) / allowed;
}

function serverWaitMs(rate: number, serviceRate: number): number {
  const use = Math.min(maxUse, rate / serviceRate);
  return (tail * use * 1000) / (2 * serviceRate * (1 - use));
}
