// Tracks operations that were rejected for lack of capacity and never served: demand that the served counts miss.
// - An operation counts once, however often it is retried. If a retry succeeds, it counts as served.
// - A write's retry is recognised by its request id, a read's by its target and arrival time.
// - Memory is bounded; beyond the limit, a rejection counts as unserved immediately.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { Op } from "../../data/query/exec.js";
import { addUnserved, type Cell } from "./counter.js";
import { kindOf } from "./kinds.js";
import { estimatedWork } from "./work.js";

export interface UnservedLoad {
  /** Records a rejection that asked for a retry after `retryAfterMs`. */
  refused(op: Op, cell: Cell, retryAfterMs: number, nowMs: number): void;
  /** Records a served operation, which may be a retry. */
  served(op: Op, nowMs: number): void;
  /** Counts the rejected operations that were not retried in time as unserved load. */
  settle(nowMs: number): void;
}

interface Waiting {
  readonly cell: Cell;
  readonly kind: number;
  readonly work: number;
  /** Window in which a retry is expected. */
  readonly fromMs: number;
  readonly untilMs: number;
}

/** Expected range of a client's retry delay, as multiples of `retryAfterMs`. */
const earliest = 0.25;
const latest = 4;
const minRetryWindowMs = 1_000;
const maxWaiting = 20_000;

/** How long after a rejection the operation counts as unserved. A sender that retries later corrects the count. */
export function retryWindowMs(retryAfterMs: number): number {
  return Math.max(minRetryWindowMs, retryAfterMs * latest);
}

export function createUnservedLoad(): UnservedLoad {
  const waiting = new Map<string, Waiting[]>();
  let count = 0;

  function expire({ cell, kind, work }: Waiting): void {
    addUnserved(cell, kind, 1, work);
    count--;
  }
  /** Removes and returns a rejected operation that this one may be a retry of. */
  function takeRejected(name: string, nowMs: number): Waiting | undefined {
    const queue = waiting.get(name);
    if (queue === undefined) return undefined;
    // Expired entries of a hot key must not be searched again for every request.
    for (let first = queue[0]; first !== undefined && first.untilMs < nowMs; first = queue[0]) {
      expire(first);
      queue.shift();
    }
    const at = queue.findIndex(({ fromMs, untilMs }) => fromMs <= nowMs && nowMs <= untilMs);
    if (at < 0) return undefined;
    const [found] = queue.splice(at, 1);
    if (queue.length === 0) waiting.delete(name);
    count--;
    return found;
  }

  return {
    refused(op, cell, retryAfterMs, nowMs) {
      const name = retryKey(op);
      const again = takeRejected(name, nowMs);
      if (count >= maxWaiting) return addUnserved(cell, kindOf(op), 1, estimatedWork(op));
      const one = {
        kind: kindOf(op),
        work: estimatedWork(op),
        cell: again?.cell ?? cell,
        fromMs: op.op === "write" ? nowMs : nowMs + retryAfterMs * earliest,
        untilMs: nowMs + retryWindowMs(retryAfterMs),
      };
      const queue = waiting.get(name);
      if (queue === undefined) waiting.set(name, [one]);
      else queue.push(one);
      count++;
    },
    served(op, nowMs) {
      if (count > 0) takeRejected(retryKey(op), nowMs);
    },
    settle(nowMs) {
      for (const [name, queue] of waiting) {
        const left = queue.filter(({ untilMs }) => untilMs >= nowMs);
        for (const one of queue) if (one.untilMs < nowMs) expire(one);
        if (left.length === 0) waiting.delete(name);
        else if (left.length < queue.length) waiting.set(name, left);
      }
    },
  };
}

/** A key shared by all attempts of an operation. Different callers' reads of one row differ only in arrival time. */
function retryKey(op: Op): string {
  switch (op.op) {
    case "write":
      return op.requestId;
    case "get":
      return `${kindOf(op)} ${textOf(op.position)}`;
    case "changes":
      return `${kindOf(op)} ${op.afterLsn}.${op.afterSeq}`;
    default:
      return `${kindOf(op)} ${textOf(op.from)}`;
  }
}

function textOf(bytes: Bytes): string {
  return String.fromCharCode(...bytes.subarray(0, 256));
}
