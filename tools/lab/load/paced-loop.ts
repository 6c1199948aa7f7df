// An open loop with evenly spaced requests. Node's timers would add up to 1 ms to every latency, which is more than a
// fast store takes to reply, so a thread provides the ticks.

import { once } from "node:events";
import { Worker } from "node:worker_threads";

export async function pacedLoop(
  perSecond: number,
  shouldContinue: () => boolean,
  send: (dueMs: number, nowMs: number) => void,
): Promise<void> {
  const ticker = new Worker(new URL("./ticker.js", import.meta.url), { workerData: 1000 / perSecond });
  ticker.on("message", (tickMs: number) => {
    if (!shouldContinue()) return void ticker.removeAllListeners("message").terminate();
    const lateMs = Number(process.hrtime.bigint()) / 1e6 - tickMs;
    const nowMs = performance.now();
    send(nowMs - lateMs, nowMs);
  });
  await once(ticker, "exit");
}
