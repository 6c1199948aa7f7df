// Manages one nats-server process: configuration file, start, readiness, restart and shutdown.
// - `start` succeeds only when the server is healthy and runs with the given settings.
// - A crashed server is restarted on the same ports with backoff. After repeated crashes it is reported and left down.
// - No process is left after `stop`.

import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { withoutStores } from "../platform/child-stdio.js";
import type { Log } from "../platform/log.js";
import { RestartBudget, restartRules } from "../platform/restart-budget.js";
import type { NatsBinary } from "./binary.js";
import { configText, type ServerSpec } from "./config.js";
import { writePrivate } from "./credentials.js";
import { guard } from "./guard.js";
import { fetchHealth, fetchSettings } from "./monitor.js";
import { until } from "./until.js";

const stopMs = 8_000;

interface Run {
  readonly child: ChildProcess;
  readonly pid: number;
  readonly ended: Promise<string>;
  readonly release: () => void;
}

export class ServerProcess {
  private run: Run | undefined;
  private stopping = false;
  private readonly budget = new RestartBudget(restartRules, Math.random);

  constructor(
    public spec: ServerSpec,
    private readonly binary: NatsBinary,
    private readonly log: Log,
    private readonly gaveUp: (name: string, why: string) => void,
    private readonly environment?: Readonly<Record<string, string>>,
  ) {}

  /** The process id, or 0 while the server is down. */
  get pid(): number {
    return this.run?.pid ?? 0;
  }

  /** `onBegun` is called once the process is spawned, before it is ready. */
  async start(readyMs: number, onBegun?: () => void): Promise<Result<void>> {
    await mkdir(this.spec.folder, { recursive: true, mode: 0o700 });
    const stale = await stopStaleServer(join(this.spec.folder, "nats-server.pid"), this.configFile);
    if (!stale.ok) return stale;
    if (stale.value) this.log("warn", "staleServerEnded", { server: this.spec.name });
    await writePrivate(this.configFile, configText(this.spec));
    return this.launch(readyMs, true, onBegun);
  }

  async stop(): Promise<void> {
    this.stopping = true;
    await this.end(this.run);
  }

  /** Stops gracefully until the next `restart`. */
  async suspend(): Promise<void> {
    const run = this.run;
    this.run = undefined;
    await this.end(run);
  }

  /** Restarts gracefully, by default with the same settings. A failed start is retried like a crash. */
  async restart(readyMs: number, changes?: Pick<ServerSpec, "port" | "durability">): Promise<Result<void>> {
    if (changes !== undefined) {
      this.spec = { ...this.spec, ...changes };
      await writePrivate(this.configFile, configText(this.spec));
    }
    await this.suspend();
    if (this.stopping) return ok(undefined);
    const back = await this.launch(readyMs, true);
    if (!back.ok && !this.stopping) void this.revive();
    return back;
  }

  private get configFile(): string {
    return join(this.spec.folder, "nats-server.conf");
  }

  private async launch(readyMs: number, first: boolean, onBegun?: () => void): Promise<Result<void>> {
    const logFrom = await stat(this.logFile).then(
      ({ size }) => size,
      () => 0,
    );
    const begun = this.begin();
    if (!begun.ok) return begun;
    const run = begun.value;
    this.run = run;
    onBegun?.();
    const early = await this.readyOrEnded(run, readyMs);
    const wrong = early ?? (await this.mistakeInSettings());
    if (wrong === undefined) {
      this.watch(run);
      return ok(undefined);
    }
    if (this.run === run) this.run = undefined;
    await this.end(run);
    const said = await this.lastWords(logFrom);
    if (first)
      return fail("ENGINE", `nats-server ${this.spec.name} ${wrong}${said === "" ? "" : `; its output: ${said}`}`);
    return fail("ENGINE", wrong);
  }

  private begin(): Result<Run> {
    // Use a separate process group, so that Ctrl-C reaches the supervisor without stopping the server first.
    const child = withoutStores(["ignore", "ignore", "pipe"], (stdio) =>
      spawn(this.binary.path, ["-c", this.configFile], {
        stdio,
        detached: true,
        env: { ...this.environment, ...process.env },
      }),
    );
    let failure = "";
    const words: string[] = [];
    child.stderr?.setEncoding("utf8").on("data", (text: string) => {
      words.push(text);
      if (words.length > 50) words.shift();
    });
    const ended = new Promise<string>((resolve) => {
      child.once("error", (error) => resolve(error.message));
      child.once("exit", (code, signal) => {
        failure = signal === null ? `exited with code ${code}` : `was killed by ${signal}`;
      });
      child.once("close", () => resolve([failure, words.join("").trim()].filter((part) => part !== "").join(": ")));
    });
    if (child.pid === undefined) return fail("ENGINE", `${this.binary.path} could not be started`);
    return ok({ child, pid: child.pid, ended, release: guard(child.pid, this.configFile) });
  }

  private async readyOrEnded(run: Run, readyMs: number): Promise<string | undefined> {
    let ended: string | undefined;
    void run.ended.then((how) => {
      ended = how;
    });
    let health = "does not answer";
    const settled = await until(
      async () => {
        if (ended !== undefined || this.stopping) return true;
        health = await fetchHealth(this.spec.monitorPort, this.spec.hasRemotePeers);
        return health === "ok" && ended === undefined;
      },
      readyMs,
      15,
    );
    if (ended !== undefined) return `did not start: it ${ended}`;
    if (this.stopping) return "was stopped during startup";
    return settled ? undefined : `was not ready within ${Math.round(readyMs / 1000)} s: ${health}`;
  }

  private async mistakeInSettings(): Promise<string | undefined> {
    const settings = await fetchSettings(this.spec.monitorPort);
    if (settings === undefined) return "does not report its settings on its monitoring port";
    if (settings.jetstream === undefined)
      return "runs without JetStream, which holds all data: use a complete nats-server";
    if (settings.jetstream.syncAlways !== (this.spec.durability === "always"))
      return "ignores the configured sync_interval: use an official nats-server build";
    if (settings.maxPayloadBytes < 1024 * 1024) return "has a max_payload below 1 MiB";
    return undefined;
  }

  private watch(run: Run): void {
    void run.ended.then((how) => {
      run.release();
      if (this.run !== run || this.stopping) return;
      this.run = undefined;
      this.log("error", "natsServerDied", { server: this.spec.name, pid: run.pid, how });
      void this.revive();
    });
  }

  private async revive(): Promise<void> {
    for (;;) {
      const pauseMs = this.budget.nextMs(performance.now());
      if (pauseMs === undefined) {
        this.gaveUp(
          this.spec.name,
          `nats-server ${this.spec.name} died too often within a minute; see ${this.logFile}`,
        );
        return;
      }
      await sleep(pauseMs);
      if (this.stopping) return;
      const back = await this.launch(60_000, false);
      if (back.ok) {
        this.log("info", "natsServerRestarted", { server: this.spec.name, pid: this.pid });
        return;
      }
      if (this.stopping) return;
      this.log("error", "natsServerRestartFailed", { server: this.spec.name, why: back.fault.message });
    }
  }

  private async end(run: Run | undefined): Promise<void> {
    if (run === undefined) return;
    if (run.child.exitCode === null && run.child.signalCode === null) {
      const exited = once(run.child, "exit").then(() => true);
      run.child.kill("SIGTERM");
      const hasExited = await Promise.race([exited, sleep(stopMs, false, { ref: false })]);
      if (!hasExited) {
        run.child.kill("SIGKILL");
        await exited;
      }
    }
    run.release();
  }

  private get logFile(): string {
    return join(this.spec.folder, "nats-server.log");
  }

  /** The last errors and warnings that the server logged in this run. */
  private async lastWords(logFrom: number): Promise<string> {
    const bytes = await readFile(this.logFile).catch(() => Buffer.alloc(0));
    const fresh = bytes.length >= logFrom ? bytes.subarray(logFrom) : bytes;
    const errors = fresh
      .toString("utf8")
      .split("\n")
      .filter((line) => /\[(ERR|FTL|WRN)\]/.test(line))
      .map((line) => line.replace(/^.*?\[(ERR|FTL|WRN)\] /, ""))
      .filter((line) => !line.startsWith("Plaintext passwords"));
    return errors.slice(-3).join("; ").slice(0, 600);
  }
}

// Stops a nats-server left behind by an earlier run on the same data folder.
// - Pids are reused, so a process is stopped only if its command line names this folder's configuration file.

const run = promisify(execFile);

/** Returns true if a leftover server was found and stopped. */
async function stopStaleServer(pidFile: string, configFile: string): Promise<Result<boolean>> {
  const pid = Number.parseInt(await readFile(pidFile, "utf8").catch(() => ""), 10);
  if (!Number.isSafeInteger(pid) || pid <= 1) return ok(false);
  const runs = async (): Promise<boolean> => (await commandLine(pid)).includes(configFile);
  if (!(await runs())) return ok(false);
  const gone = async (): Promise<boolean> => !(await runs());
  signal(pid, "SIGTERM");
  if (await until(gone, 5_000)) return ok(true);
  signal(pid, "SIGKILL");
  if (await until(gone, 5_000)) return ok(true);
  return fail("ENGINE", `a previous nats-server of this data folder (pid ${pid}) did not exit: stop it manually`, {
    pid,
  });
}

async function commandLine(pid: number): Promise<string> {
  const fromProc = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => undefined);
  if (fromProc !== undefined) return fromProc;
  if (process.platform === "linux") return "";
  return run("ps", ["-o", "command=", "-p", String(pid)]).then(
    ({ stdout }) => stdout,
    () => "",
  );
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // The process has already exited.
  }
}
