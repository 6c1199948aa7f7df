// Repeats an idempotent request while the cluster reports a temporary fault.

import { setTimeout as sleep } from "node:timers/promises";
import { FaultError } from "../client/index.js";

const delayMs = 250;

/** `request` receives the number of the attempt, from 1. Throws the last fault. */
export async function withRetries<T>(request: (attempt: number) => Promise<T>, maxAttempts = 20): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await request(attempt);
    } catch (error) {
      if (attempt >= maxAttempts || !(error instanceof FaultError) || error.retry === "no") throw error;
      await sleep(delayMs);
    }
  }
}

/** Stops waiting for `work` when the signal is aborted. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason);
    if (signal?.aborted === true) abort();
    signal?.addEventListener("abort", abort);
    void work.then(resolve, reject).finally(() => signal?.removeEventListener("abort", abort));
  });
}

/** Returns false, early, once the signal is aborted. */
export function pause(ms: number, signal: AbortSignal): Promise<boolean> {
  return sleep(Math.max(0, ms), true, { signal }).catch(() => false);
}
