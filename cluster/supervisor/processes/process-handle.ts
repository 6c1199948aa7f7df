// Runs a host in a child process.

import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { withoutStores } from "../../platform/child-stdio.js";
import { entryFile } from "../../platform/entry-file.js";
import type { HeapLimits } from "../../platform/memory.js";
import { ampleHeapFlags } from "../../platform/memory.js";
import type { HostHandle } from "./handle.js";
import { handleTo } from "./remote.js";

const entry = fileURLToPath(entryFile("cluster/supervisor/processes/process-entry.js"));

/** `v8Threads`: how many threads V8 uses for garbage collection and compilation. */
export function openProcess(name: string, moduleUrl: string, heap?: HeapLimits, v8Threads?: number): HostHandle {
  const execArgv = [
    // The young generation is three times the size of a semi-space.
    ...(heap
      ? [`--max-old-space-size=${heap.oldMiB}`, `--max-semi-space-size=${heap.youngMiB / 3}`]
      : ampleHeapFlags()),
    ...(v8Threads === undefined ? [] : [`--v8-pool-size=${v8Threads}`]),
  ];
  // `advanced` selects structured clone. A separate process group shields the child from Ctrl-C.
  const child = withoutStores(["ignore", "ignore", "inherit", "ipc"], (stdio) =>
    fork(entry, [name], { execArgv, serialization: "advanced", detached: true, stdio }),
  );
  const ended = new Promise<string>((resolve) => {
    child.once("error", (error) => resolve(error.message));
    child.once("exit", (code, signal) =>
      resolve(signal === null ? `its process exited with code ${code}` : `its process was terminated by ${signal}`),
    );
  });
  const far = {
    name,
    pid: child.pid ?? 0,
    end: {
      post: (message: unknown) => {
        if (child.connected) child.send(message as object, () => undefined);
      },
      on: (listener: (message: unknown) => void) => child.on("message", listener),
      off: (listener: (message: unknown) => void) => child.off("message", listener),
    },
    ended,
    dismiss: () => {
      if (child.connected) child.disconnect();
    },
    force: () => void child.kill("SIGKILL"),
  };
  return handleTo(far, moduleUrl, () => void child.kill("SIGKILL"));
}
