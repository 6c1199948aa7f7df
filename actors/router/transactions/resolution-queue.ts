// Tracks the second-phase messages of transactions whose clients already have their reply. Cleanup messages are
// deferred and batched, because no request waits for them. A router delivers all of them before it shuts down.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { commitTuning } from "./tuning.js";

export interface ResolutionQueue {
  /** The number of messages in flight or deferred. */
  open: number;
  /** Defers `work` until the next flush. */
  defer(work: Work, context: Context): Effects;
  /** Runs all deferred work. */
  flush(context: Context): Effects;
  /** Flushes and stops deferring, for shutdown. */
  drain(context: Context): Effects;
}

type Work = (context: Context) => Effects;

export const resolutionTimer = "router/telling";

export function createResolutionQueue(): ResolutionQueue {
  let waiting: Work[] = [];
  let isDraining = false;
  const telling: ResolutionQueue = {
    open: 0,
    defer(work, context) {
      if (isDraining) return work(context);
      telling.open++;
      waiting.push(work);
      return waiting.length > 1
        ? none
        : [{ kind: "wake", name: resolutionTimer, afterMs: commitTuning.cleanupDelayMs }];
    },
    flush(context) {
      const due = waiting;
      waiting = [];
      telling.open -= due.length;
      return due.flatMap((work) => work(context));
    },
    drain(context) {
      isDraining = true;
      return telling.flush(context);
    },
  };
  return telling;
}
