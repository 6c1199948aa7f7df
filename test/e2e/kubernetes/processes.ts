// Child processes of the Kubernetes tests. They inherit no environment, so none can find another cluster's address.

import { spawn } from "node:child_process";
import { closeSync, openSync, readFileSync } from "node:fs";

export interface Running {
  isRunning(): boolean;
  signal(signal: NodeJS.Signals): void;
  /** Signals the process, and resolves once it has exited. It is killed after `graceMs`. */
  stop(signal?: NodeJS.Signals, graceMs?: number): Promise<void>;
}

export function startProcess(
  [program, ...args]: readonly [string, ...string[]],
  logFile: string,
  env: Readonly<Record<string, string>> = {},
): Running {
  const log = openSync(logFile, "a");
  const child = spawn(program, args, { env, stdio: ["ignore", log, log] });
  closeSync(log);
  let isRunning = true;
  const kill = (): boolean => child.kill("SIGKILL");
  process.once("exit", kill);
  const exited = new Promise((resolve) => child.once("exit", resolve).once("error", resolve)).then(() => {
    isRunning = false;
    process.off("exit", kill);
  });
  return {
    isRunning: () => isRunning,
    signal: (signal) => void child.kill(signal),
    async stop(signal = "SIGKILL", graceMs = 0) {
      child.kill(signal);
      const timer = setTimeout(kill, graceMs);
      await exited;
      clearTimeout(timer);
    },
  };
}

export function logTail(file: string, lines = 12): string {
  return `--- ${file}\n${readFileSync(file, "utf8").split("\n").slice(-lines).join("\n")}`;
}
