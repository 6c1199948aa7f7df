// An open loop with evenly spaced requests. Node's timers would add up to 1 ms to every latency, which is more than a
// fast store takes to reply, so a thread provides the ticks.

import { once } from "node:events";
import { Worker } from "node:worker_threads";

/** Like `openLoop`. No request is skipped if this process falls behind. */
export async function pacedLoop(
  perSecond: number,
  shouldContinue: () => boolean,
  ask: (dueMs: number) => Promise<unknown>,
): Promise<void> {
  const inFlight = new Set<Promise<unknown>>();
  const ticker = new Worker(new URL("./ticker.js", import.meta.url), { workerData: 1000 / perSecond });
  ticker.on("message", (tickMs: number) => {
    if (!shouldContinue()) return void ticker.removeAllListeners("message").terminate();
    const lateMs = Number(process.hrtime.bigint()) / 1e6 - tickMs;
    const asking = ask(performance.now() - lateMs);
    inFlight.add(asking);
    void asking.then(() => inFlight.delete(asking));
  });
  await once(ticker, "exit");
  await Promise.all(inFlight);
}
