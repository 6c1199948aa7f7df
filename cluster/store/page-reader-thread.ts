// The thread of a `PageReader`. It announces every read to the kernel before it waits for the next one, so that the disk
// works on all of them at once. An error ends the thread.

import { readSync } from "node:fs";
import { type MessagePort, parentPort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { loadAddonsThrough } from "../platform/addon-gate.js";

export interface ReaderSetup {
  readonly fd: number;
  readonly ring: SharedArrayBuffer;
  readonly addonGate: Int32Array;
}

/** The thread takes lists of these, and replies with the number that it has completed. */
export type ReadOrder = readonly [position: number, length: number, ringOffset: number];

/** Completed reads are reported together, but soon enough that further ones keep the disk busy. */
const report = { reads: 16, afterMs: 1 };

const { fd, ring, addonGate }: ReaderSetup = workerData;
loadAddonsThrough(addonGate);
const { advise } = await import("../platform/page-cache.js");
const port = parentPort as MessagePort;
const buffer = new Uint8Array(ring);
const announced: ReadOrder[] = [];

function announce(orders: readonly ReadOrder[]): void {
  for (const [position, length] of orders) advise(fd, "willNeed", position, length);
  announced.push(...orders);
}

/** Returns the number of completed reads. */
function readSome(): number {
  const endMs = performance.now() + report.afterMs;
  let completed = 0;
  do {
    for (let more = receiveMessageOnPort(port); more !== undefined; more = receiveMessageOnPort(port))
      announce(more.message);
    const [position, length, ringOffset] = announced.shift() as ReadOrder;
    readSync(fd, buffer, ringOffset, length, position);
  } while (++completed < report.reads && announced.length > 0 && performance.now() < endMs);
  return completed;
}

port.on("message", (orders: readonly ReadOrder[]) => {
  announce(orders);
  while (announced.length > 0) port.postMessage(readSome());
});
