// Closed-loop and open-loop drivers. A closed loop waits for each reply; an open loop sends on a schedule. The
// request callback must record failures rather than throw.

import { setTimeout as sleep, setImmediate as yieldToIo } from "node:timers/promises";

/** An open loop that is behind its schedule reads replies after this many requests. */
const maxBurst = 2048;
/** An open loop notices within this time that it should stop. */
const maxSleepMs = 100;

export async function closedLoop(
  clients: number,
  shouldContinue: () => boolean,
  ask: (client: number) => Promise<unknown>,
): Promise<void> {
  const one = async (client: number): Promise<void> => {
    while (shouldContinue()) await ask(client);
  };
  await Promise.all(Array.from({ length: clients }, (_, client) => one(client)));
}

/** Runs `work`, which may throw, for 0 to `count` - 1 with bounded concurrency. */
export async function forEachOf(
  count: number,
  concurrency: number,
  work: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  await closedLoop(
    concurrency,
    () => next < count,
    () => work(next++),
  );
}

/** Calls `send` at each of the `times`, in milliseconds after `startMs`. `dueMs` is the intended send time. */
export async function openLoop(
  startMs: number,
  times: Iterable<number>,
  shouldContinue: (dueMs: number) => boolean,
  send: (dueMs: number, nowMs: number) => void,
): Promise<void> {
  let nowMs = performance.now();
  let burst = 0;
  for (const time of times) {
    const dueMs = startMs + time;
    for (; shouldContinue(dueMs) && (nowMs < dueMs || burst >= maxBurst); nowMs = performance.now()) {
      burst = 0;
      const aheadMs = dueMs - performance.now();
      await (aheadMs > 0 ? sleep(Math.min(maxSleepMs, Math.max(1, aheadMs))) : yieldToIo());
    }
    if (!shouldContinue(dueMs)) return;
    burst++;
    send(dueMs, nowMs);
  }
}

export function* evenlySpaced(perSecond: number): Iterable<number> {
  for (let index = 0.5; perSecond > 0; index++) yield (index * 1000) / perSecond;
}

/** Calls `observe` at intervals until `work` has finished, and returns the result of `work`. */
export async function observing<T>(
  work: Promise<T>,
  observe: (elapsedSeconds: number) => unknown,
  intervalMs = 500,
): Promise<T> {
  const startMs = performance.now();
  const finished = work.then(() => true);
  while (!(await Promise.race([finished, sleep(intervalMs, false, { ref: false })])))
    await observe((performance.now() - startMs) / 1000);
  return work;
}
