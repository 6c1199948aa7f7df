// Entry point of a worker thread that runs several hosts, each on its own port.

import { setTimeout as sleep } from "node:timers/promises";
import { parentPort, workerData } from "node:worker_threads";
import { loadAddonsThrough } from "../../platform/addon-gate.js";
import { endOfPort } from "./endpoint.js";
import { crashLimitMs, type ServedHost, serveHost } from "./inside.js";
import type { HostClosed, ThreadCommand } from "./shared-thread.js";

if (parentPort === null) throw new Error("this module must run in a worker thread");
loadAddonsThrough(workerData);
const hosts = new Map<number, ServedHost>();
let isAborting = false;

/** If closing fails, the rejection ends the thread. */
async function close(id: number, why: string): Promise<void> {
  await hosts.get(id)?.close();
  if (hosts.delete(id)) parentPort?.postMessage({ id, why } satisfies HostClosed);
}

/** Closes the stores first, because LMDB can deadlock if a thread exits while it is writing. */
async function abort(error: unknown): Promise<void> {
  if (isAborting) return;
  isAborting = true;
  await Promise.race([Promise.allSettled([...hosts.values()].map((host) => host.close())), sleep(crashLimitMs)]);
  process.removeAllListeners("uncaughtException");
  // This ends the thread and gives the supervisor the reason.
  process.nextTick(() => {
    throw error;
  });
}

process.on("uncaughtException", (error) => void abort(error));
parentPort.on("message", (command: ThreadCommand) => {
  if (command.kind === "abort") return void abort(new Error(command.why));
  const { id } = command;
  if (command.kind === "close") return void close(id, "it was terminated");
  if (!isAborting)
    hosts.set(
      id,
      serveHost(endOfPort(command.port), (why) => void close(id, why)),
    );
});
