// Reads and changes the CPUs on which a process may run (Linux). Lists have the kernel's format, such as `0-3,8`.

import { type ChildProcess, spawn } from "node:child_process";
import { readdirSync } from "node:fs";
import { withoutStores } from "./child-stdio.js";
import { textOrEmpty } from "./cpu-gauge.js";
import { allowedCpusOf } from "./cpu-list.js";

export interface Affinity {
  /** The distinct CPU lists of the process's threads; none if they cannot be read. */
  listsOf(pid: number): readonly string[];
  /** Applies to all threads, but may miss one that is starting. Failures are ignored. Calls must not overlap. */
  set(pid: number, list: string): Promise<void>;
  close(): void;
}

/** Node.js cannot set an affinity, and each fork stalls all its threads. One shell therefore runs every command. */
const script = `while read -r pid list; do taskset -a -p -c "$list" "$pid" >/dev/null; echo; done`;

export function openAffinity(env: NodeJS.ProcessEnv = process.env): Affinity {
  let shell: ChildProcess | undefined;
  let done: (() => void) | undefined;
  let isClosed = false;

  function startShell(): ChildProcess {
    const child = withoutStores(["pipe", "pipe", "ignore"], (stdio) =>
      spawn("/bin/sh", ["-c", script, "foreshard-affinity"], { stdio, env }),
    );
    const onEnd = (): void => {
      if (shell !== child) return;
      shell = undefined;
      done?.();
    };
    child.on("error", onEnd).on("exit", onEnd);
    child.stdin?.on("error", () => undefined);
    child.stdout?.on("error", () => undefined).on("data", () => done?.());
    return child;
  }

  return {
    listsOf,
    set: (pid, list) =>
      new Promise<void>((resolve) => {
        if (isClosed) return resolve();
        done = resolve;
        shell ??= startShell();
        shell.stdin?.write(`${pid} ${list}\n`);
      }).catch(() => undefined),
    close() {
      isClosed = true;
      shell?.stdin?.end();
    },
  };
}

function listsOf(pid: number): readonly string[] {
  const folder = `/proc/${pid}/task`;
  try {
    return [
      ...new Set(readdirSync(folder).flatMap((id) => allowedCpusOf(textOrEmpty(`${folder}/${id}/status`)) ?? [])),
    ];
  } catch {
    return [];
  }
}
