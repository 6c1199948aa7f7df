// Calls the exported functions of a module on threads of its own, which start with the first call.
// A call fails if its thread ends. Errors keep only their message.

import type { Transferable } from "node:worker_threads";
import { Piscina } from "piscina";
import { closeAddonGate, createAddonGate } from "../platform/addon-gate.js";
import { programFile } from "../platform/entry-file.js";
import type { Call } from "./threads-entry.js";

type Functions<Module> = { [Name in keyof Module]: (input: never) => unknown };

export class ModuleThreads<Module extends Functions<Module>> {
  private readonly addonGate = createAddonGate();
  private pool: Piscina | undefined;
  private isClosed = false;
  private readonly file: string;

  /**
   * `module` is relative to the build folder. A single thread stays, and runs its calls concurrently. Of several, each
   * runs one call, and ends when idle.
   */
  constructor(
    module: string,
    private readonly maxThreads = 1,
  ) {
    this.file = programFile(module).href;
  }

  call<Name extends keyof Module & string>(
    name: Name,
    input: Parameters<Module[Name]>[0],
    transferList: Transferable[] = [],
  ): Promise<Awaited<ReturnType<Module[Name]>>> {
    if (this.isClosed) return Promise.reject(new Error("the store is being closed"));
    this.pool ??= new Piscina({
      filename: new URL("./threads-entry.js", import.meta.url).href,
      workerData: this.addonGate,
      minThreads: 1,
      maxThreads: this.maxThreads,
      concurrentTasksPerWorker: this.maxThreads === 1 ? 1024 : 1,
      idleTimeout: 60_000,
      atomics: "disabled",
      recordTiming: false,
      execArgv: [],
    }).on("error", () => undefined);
    const call: Call = { module: this.file, name, input };
    return this.pool.run(call, { transferList: transferList as never });
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await closeAddonGate(this.addonGate);
    await this.pool?.destroy();
  }
}
