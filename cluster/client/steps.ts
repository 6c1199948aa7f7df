// Runs the requests of a long operation. Each is short, so the cluster's work ends soon after the last one was sent.
// A step that fails temporarily is repeated for as long as the operation had run before it, up to a limit. A short
// operation therefore fails as promptly as a single request, and a long one outlasts a failover.

import { setTimeout as pause } from "node:timers/promises";
import { FaultError } from "../platform/fault-error.js";
import { badRequest } from "./options.js";
import type { LongOperation } from "./table-types.js";
import { stepTuning } from "./tuning.js";

export class Steps {
  private startedMs: number | undefined;
  readonly signal: AbortSignal | undefined;
  readonly report: NonNullable<LongOperation["onProgress"]>;

  constructor({
    signal,
    onProgress = () => undefined,
  }: { readonly [K in keyof LongOperation]: LongOperation[K] | undefined }) {
    if (signal !== undefined && typeof signal?.throwIfAborted !== "function")
      throw badRequest("signal must be an AbortSignal, such as the signal of an AbortController");
    if (typeof onProgress !== "function") throw badRequest("onProgress must be a function");
    this.signal = signal;
    this.report = onProgress;
  }

  /** Runs a step to its end, even if the operation is cancelled meanwhile. */
  async run<T>(step: () => Promise<T>, mayRepeat = (_error: FaultError): boolean => true): Promise<T> {
    const nowMs = performance.now();
    this.startedMs ??= nowMs;
    const endMs = nowMs + Math.min(stepTuning.maxOutageMs, nowMs - this.startedMs);
    for (;;) {
      this.signal?.throwIfAborted();
      try {
        return await step();
      } catch (error) {
        const isTemporary = error instanceof FaultError && error.retry !== "no" && error.detail.closed !== true;
        if (!isTemporary || !mayRepeat(error) || performance.now() + stepTuning.retryMs >= endMs) throw error;
        await pause(stepTuning.retryMs);
      }
    }
  }

  /** Like `run`, for a step without effects, which a cancellation need not wait for. */
  read<T>(step: () => Promise<T>, mayRepeat?: (error: FaultError) => boolean): Promise<T> {
    return untilAborted(this.run(step, mayRepeat), this.signal);
  }
}

/** Rejects with the signal's reason as soon as it is aborted. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason);
    signal.addEventListener("abort", abort, { once: true });
    if (signal.aborted) abort();
    // The signal outlives the work, so its listener would leak.
    work.finally(() => signal.removeEventListener("abort", abort)).then(resolve, reject);
  });
}
