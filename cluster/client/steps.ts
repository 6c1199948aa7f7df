// Runs the requests of a long operation. Each is short, so the cluster's work ends soon after the last one was sent.
// A step that fails temporarily is repeated for as long as the operation had run before it, up to a limit. A short
// operation therefore fails as promptly as a single request, and a long one outlasts a failover.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { FaultError } from "../platform/fault-error.js";
import type { Fields } from "./call.js";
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

/** Sends a step that a router of the cluster executes, and repeats it until its deadline while none is available. */
export async function askRouter(
  send: (body: Fields) => Promise<Fields>,
  body: Fields,
  signal: AbortSignal | undefined,
): Promise<Fields> {
  const { retryMs } = stepTuning;
  const endMs = performance.now() + Number(body.deadlineMs ?? limits.defaultDeadlineMs);
  for (let attempt = body; ;) {
    try {
      return await send(attempt);
    } catch (error) {
      const leftMs = Math.floor(endMs - performance.now()) - retryMs;
      if (!(error instanceof FaultError) || error.code !== "UNAVAILABLE" || leftMs < retryMs) throw error;
      await pause(retryMs);
      signal?.throwIfAborted();
      attempt = { ...body, deadlineMs: leftMs };
    }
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
