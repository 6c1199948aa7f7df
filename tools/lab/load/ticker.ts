// The thread of `pacedLoop`. At fixed intervals, it posts the intended time of the tick in `hrtime` milliseconds.

import { parentPort, workerData } from "node:worker_threads";

const intervalMs: number = workerData;
const neverNotified = new Int32Array(new SharedArrayBuffer(4));
const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

for (let tickMs = nowMs(); ; tickMs += intervalMs) {
  Atomics.wait(neverNotified, 0, 0, Math.max(0, tickMs - nowMs()));
  parentPort?.postMessage(tickMs);
}
