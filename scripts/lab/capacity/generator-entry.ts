// Entry point of an open-loop generator process. It sends requests on a fixed schedule, regardless of replies.

import { setTimeout as sleep, setImmediate as yieldToIo } from "node:timers/promises";
import { seededRandom } from "../../../src/kernel/random.js";
import type { GeneratorOptions, Run } from "./messages.js";
import { mixes, openSender, type Sender } from "./requests.js";
import { notSent, Recorder, type SecondStats, sum } from "./statistics.js";

/** Requests that are further overdue are counted as failed, which bounds the generator's own backlog. */
const maxLagMs = 1000;
/** Like a server under a flood of requests, the generator keeps reading replies while it is behind schedule. */
const maxBurst = 2048;
const random = seededRandom(1);

async function run(send: Sender, options: GeneratorOptions, { mix, steps }: Run): Promise<readonly SecondStats[]> {
  const recorder = new Recorder(sum(steps.map(({ seconds }) => seconds)), options.deadlineMs);
  const operations = mixes[mix];
  const startMs = performance.now();
  const elapsedMs = (): number => performance.now() - startMs;
  let inFlight = 0;
  const request = (dueMs: number): void => {
    inFlight++;
    const operation = operations[Math.floor(random.next() * operations.length)] ?? "get";
    send(operation, Math.floor(random.next() * options.rows), (code) => {
      inFlight--;
      recorder.record(dueMs, elapsedMs(), code);
    });
  };
  let stepStartMs = 0;
  let nowMs = 0;
  let burst = 0;
  for (const { rate, seconds } of steps) {
    for (let index = 0; index < rate * seconds; index++) {
      const dueMs = stepStartMs + (index * 1000) / rate;
      for (; nowMs < dueMs || burst >= maxBurst; nowMs = elapsedMs()) {
        burst = 0;
        const aheadMs = dueMs - elapsedMs();
        await (aheadMs > 0 ? sleep(Math.max(1, aheadMs)) : yieldToIo());
      }
      burst++;
      if (nowMs - dueMs > maxLagMs) recorder.record(dueMs, nowMs, notSent);
      else request(dueMs);
    }
    stepStartMs += seconds * 1000;
  }
  while (inFlight > 0 || elapsedMs() < stepStartMs) await sleep(5);
  return recorder.seconds;
}

process.once("message", async (options: GeneratorOptions) => {
  const send = await openSender(options);
  process.on("message", async (message: Run) => process.send?.(await run(send, options, message)));
  process.send?.([]);
});
process.on("disconnect", () => process.exit(0));
