// Batch sizes and delays for messages to nodes. Batches grow with the load, and a single request is never delayed.

import type { DirectAccess } from "../../src/base/names/subjects.js";
import type { Lane } from "./call.js";

export interface LaneLimits {
  /** Messages in flight per queue. */
  readonly messages: number;
  /** Operations and bytes per message. */
  readonly ops: number;
  readonly bytes: number;
  readonly delay?: BatchDelay;
}

interface BatchDelay {
  /** A batch of this size is sent at once. */
  readonly fullOps: number;
  /** A batch for a busy node waits for the node's recent response time, within these bounds. */
  readonly minMs: number;
  readonly maxMs: number;
  /** Maximum delay of an unusually small batch for an idle node. */
  readonly lingerMs: number;
}

/** The recent traffic of one queue. */
export interface Traffic {
  messagesInFlight: number;
  opsInFlight: number;
  /** Moving averages of the response time and the batch size. */
  responseMs: number;
  batchOps: number;
  sentMs: number;
}

/** Reads gain little from batches beyond a few dozen, and two batches keep both client and node busy. */
const readLimits: LaneLimits = {
  messages: 32,
  ops: 64,
  bytes: 512 * 1024,
  delay: { fullOps: 32, minMs: 2, maxMs: 8, lingerMs: 2 },
};
/** Writes wait longer: a batch becomes one log record per fragment, and a record costs as much as dozens of writes. */
const writeLimits: LaneLimits = {
  messages: 32,
  ops: 512,
  bytes: 512 * 1024,
  delay: { fullOps: 256, minMs: 2, maxMs: 25, lingerMs: 8 },
};
const promptLimits: LaneLimits = { messages: 32, ops: 512, bytes: 512 * 1024 };
/** Leaves room above the largest send window for the scans of light client groups. */
const slowLimits: LaneLimits = { messages: 128, ops: 1, bytes: 256 * 1024 };
const probeLimits: LaneLimits = { ...slowLimits, ops: 16 };
const waitingLimits: LaneLimits = { messages: 4096, ops: 1, bytes: 256 * 1024 };

/** A node is busy with this many messages or operations in flight. */
const busyMessages = 2;
const busyOps = 8;
/** A batch for a slow, busy node would only queue there, so it grows here for this share of the response time. */
const slowDelayShare = 0.5;
const maxSlowDelayMs = 150;
/** The average batch size is reset after this long without a message. */
const idleResetMs = 50;
/** A batch of this share of the average size counts as complete, since some callers may have finished. */
const completeShare = 0.9;

export function limitsOf({ lane, access }: { readonly lane: Lane; readonly access: DirectAccess }): LaneLimits {
  if (lane === "quick") return access === "write" ? writeLimits : readLimits;
  if (lane === "prompt") return promptLimits;
  if (lane === "probe") return probeLimits;
  return lane === "slow" ? slowLimits : waitingLimits;
}

/** How long a batch of `size` should wait. `expectsMore`: callers that await other replies may soon add to it. */
export function batchDelayMs(
  { delay, ops }: LaneLimits,
  traffic: Traffic,
  size: number,
  expectsMore: boolean,
  nowMs: number,
): number {
  if (delay === undefined) return 0;
  const isBusy = traffic.messagesInFlight >= busyMessages || traffic.opsInFlight >= busyOps;
  const slowDelayMs = Math.min(maxSlowDelayMs, traffic.responseMs * slowDelayShare);
  if (isBusy && slowDelayMs > delay.maxMs && size < ops) return slowDelayMs;
  if (size >= delay.fullOps) return 0;
  if (isBusy) return Math.min(delay.maxMs, Math.max(delay.minMs, traffic.responseMs));
  if (nowMs - traffic.sentMs > idleResetMs) traffic.batchOps = 0;
  const isComplete = traffic.batchOps < busyOps || size >= (expectsMore ? 2 : completeShare) * traffic.batchOps;
  return isComplete ? 0 : Math.min(delay.lingerMs, traffic.responseMs / 2);
}

/** A node that replies slowly gets up to twice the usual timeout, because premature retries would add to its load. */
export function adaptTimeout(timeoutMs: number, { responseMs }: Traffic): number {
  return Math.max(timeoutMs, Math.min(2 * timeoutMs, Math.ceil(24 * responseMs)));
}
