// Preloaded into a test cluster's supervisor, because a signal cannot reach a single thread. Each running thread gets a
// file NAME.ID in the folder that this module's URL names. Removing the file ends the thread, as a full heap would.

import { existsSync, mkdirSync, rmSync, watch, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import threads, { type WorkerOptions } from "node:worker_threads";

const folder = new URL(import.meta.url).searchParams.get("folder");

if (threads.isMainThread && folder !== null) {
  const running = new Map<string, threads.Worker>();
  const fileOf = (name: string): string => join(folder, name);
  mkdirSync(folder, { recursive: true });
  watch(folder, { persistent: false }, () => {
    for (const [file, worker] of running) if (!existsSync(file)) void worker.terminate();
  });
  threads.Worker = class extends threads.Worker {
    constructor(entry: string | URL, options?: WorkerOptions) {
      super(entry, options);
      const file = fileOf(`${options?.name}.${this.threadId}`);
      writeFileSync(file, "");
      running.set(file, this);
      this.once("exit", () => {
        running.delete(file);
        rmSync(file, { force: true });
      });
    }
  };
  syncBuiltinESMExports();
}
