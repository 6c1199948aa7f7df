// The Foreshard process of one machine, which can be restarted from another build on the same data folder.

import { type ChildProcess, spawn } from "node:child_process";
import { closeSync, existsSync, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "../live/cleanup.js";
import { endChild, hasEnded, logTail } from "../live/processes.js";
import { scriptOf } from "./release.js";

const startTimeoutMs = 120_000;
const stopTimeoutMs = 60_000;

export class Machine {
  private child: ChildProcess | undefined;
  private starts = 0;

  constructor(
    private readonly cleanup: Cleanup,
    readonly name: string,
    private readonly folder: string,
    private readonly options: readonly string[],
  ) {
    cleanup.later(() => this.stop("SIGKILL"));
  }

  /** Resolves once the machine serves. Otherwise throws with the end of its output. */
  async start(build: string, ...more: readonly string[]): Promise<void> {
    if (this.cleanup.hasStarted()) throw new Error("the run was interrupted");
    const dataDir = join(this.folder, this.name);
    const readyFile = `${dataDir}.ready.json`;
    const logFile = `${dataDir}.${++this.starts}.log`;
    rmSync(readyFile, { force: true });
    const args = [
      ...[scriptOf(build, "start"), "--machine", this.name, "--nodes", "1", "--control", "1", "--page", "off"],
      ...["--data-dir", dataDir, "--ready-file", readyFile, ...this.options, ...more],
    ];
    const log = openSync(logFile, "w");
    const child = spawn(process.execPath, args, { stdio: ["ignore", log, log], detached: true });
    closeSync(log);
    this.child = child;
    await until(async () => existsSync(readyFile) || hasEnded(child), startTimeoutMs, 100);
    if (!existsSync(readyFile)) throw new Error(`${this.name} did not start:\n${await logTail(logFile)}`);
  }

  async stop(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    if (this.child !== undefined) await endChild(this.child, signal, stopTimeoutMs);
  }
}
