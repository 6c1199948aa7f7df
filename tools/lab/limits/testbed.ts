// The cluster of the limits profile, with the client library and the command line of the same build.
// Nothing is judged by its speed: work counts as stuck only if it still fails long after the last fault.

import { execFile } from "node:child_process";
import { rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { Call } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import { type Client, type connect, FaultError, type UserLogin } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Cleanup } from "../live/cleanup.js";
import { openQueryClient, type QueryClient } from "../live/query-client.js";
import { untilFullyReplicated } from "../live/replication.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { scriptOf } from "../upgrade/release.js";
import type { Programs } from "../workload/live.js";
import { plainCall } from "../workload/plain-call.js";
import { errorText, type Verdicts } from "./verdicts.js";

export const nodeCount = 3;
export const stuckMs = 60_000;
/** The deadline of one attempt. */
export const deadline = { deadlineMs: 20_000 } as const;
const transientOutput = /^error (ENGINE|UNAVAILABLE|OVERLOADED|DEADLINE_EXCEEDED|UNKNOWN_OUTCOME):/m;

export interface TestbedOptions {
  readonly build: string;
  readonly natsServers: 1 | 3;
  readonly verdicts: Verdicts;
  log(line: string): void;
}

export interface Context {
  readonly bed: Testbed;
  readonly random: Random;
}

export class Testbed {
  readonly verdicts: Verdicts;
  /** Sends one plain NATS request. */
  readonly request: Call;
  /** Sends plain NATS requests to the cluster's router. */
  readonly plain: Client;
  /** When the current fault will end, on the monotonic clock. */
  faultEndMs = 0;
  private names = 0;

  private constructor(
    readonly cleanup: Cleanup,
    readonly options: TestbedOptions,
    readonly cluster: TrialCluster,
    readonly queryClient: QueryClient,
    /** The client library. */
    public db: Client,
  ) {
    this.verdicts = options.verdicts;
    this.request = plainCall(queryClient.ask);
    this.plain = createClient(this.request, queryClient.close);
  }

  static async open(cleanup: Cleanup, options: TestbedOptions): Promise<Testbed> {
    const { build, natsServers } = options;
    const startScript = scriptOf(build, "start");
    const settings = { nodes: nodeCount, natsServers, isolation: "processes", startScript } as const;
    const cluster = await TrialCluster.prepare(cleanup, settings);
    const preloadedModule = new URL("shifted-clock.js", import.meta.url);
    preloadedModule.searchParams.set("file", clockFileOf(cluster));
    await writeFile(clockFileOf(cluster), "0");
    await cluster.start({ preloadedModule });
    const queryClient = await openQueryClient(cluster.login);
    cleanup.later(queryClient.close);
    return new Testbed(cleanup, options, cluster, queryClient, await openClient(cleanup, build, cluster.ready.natsUrl));
  }

  /** Opens another library client, by default as the operator. */
  connect(login?: UserLogin): Promise<Client> {
    const url = new URL(this.cluster.ready.natsUrl);
    if (login !== undefined) Object.assign(url, { username: login.user, password: login.pass });
    return this.retry(() => openClient(this.cleanup, this.options.build, url.href));
  }

  async withClient<T>(work: (client: Client) => Promise<T>, login?: UserLogin): Promise<T> {
    const client = await this.connect(login);
    return work(client).finally(client.close);
  }

  /** Replaces `db`, so that a client that fails to recover is not taken for a failure of the cluster. */
  async reconnect(): Promise<void> {
    await this.db.close();
    this.db = await this.connect();
  }

  newName(prefix: string): string {
    return `${prefix}-${++this.names}`;
  }

  newFolder(prefix: string): string {
    return join(this.cluster.folder, this.newName(prefix));
  }

  /** Repeats `work` while it fails with a retryable error. */
  async retry<T>(work: () => Promise<T>): Promise<T> {
    for (const startMs = performance.now(); ; await sleep(200)) {
      try {
        return await work();
      } catch (error) {
        if (!(error instanceof FaultError) || error.retry === "no" || error.code === "INTERNAL") throw error;
        this.failIfStuck(startMs, errorText(error));
      }
    }
  }

  /** Waits until `pending` returns undefined instead of what is missing. A new answer counts as progress. */
  async until(pending: () => Promise<string | undefined>): Promise<void> {
    const seen = new Set<string>();
    for (let progressMs = 0; ; await sleep(150)) {
      const missing = await this.retry(pending);
      if (missing === undefined) return;
      if (!seen.has(missing)) progressMs = performance.now();
      seen.add(missing);
      this.failIfStuck(progressMs, missing);
    }
  }

  async untilReplicated(): Promise<void> {
    const missing = await untilFullyReplicated(this.cluster, this.queryClient, stuckMs);
    if (missing !== undefined) throw new Error(`stuck for ${stuckMs / 1000} s: ${missing}`);
  }

  /** Runs the command line. If it fails, the error has its output, and is retryable if its cause is. */
  command(...args: readonly string[]): Promise<void> {
    return this.spawn(args, 2 * stuckMs).ended;
  }

  spawn(args: readonly string[], timeout = 0): { readonly ended: Promise<void>; kill(): void } {
    const env = { ...process.env, FORESHARD_URL: this.cluster.ready.natsUrl };
    const words = [scriptOf(this.options.build, "foreshard"), ...args];
    let kill = (): void => undefined;
    const ended = new Promise<void>((resolve, reject) => {
      const child = execFile(process.execPath, words, { env, timeout, killSignal: "SIGKILL" }, (error, _, stderr) => {
        if (error === null) return resolve();
        const output = stderr.replace(/\s+/g, " ").slice(-600);
        const message = `foreshard ${args[0]} ${error.killed ? "did not end" : "failed"}: ${output}`;
        reject(transientOutput.test(stderr) ? new FaultError({ code: "UNAVAILABLE", message }) : new Error(message));
      });
      kill = () => void child.kill("SIGKILL");
    });
    this.cleanup.later(kill);
    return { ended, kill };
  }

  /** Sets the wall clock of the supervisor and all hosts, relative to the real time. */
  async shiftClock(offsetMs: number): Promise<void> {
    const file = clockFileOf(this.cluster);
    await writeFile(`${file}.new`, String(offsetMs));
    await rename(`${file}.new`, file);
  }

  private failIfStuck(sinceMs: number, why: string): void {
    if (this.cleanup.hasStarted()) throw new Error("the cluster has been removed");
    if (performance.now() > Math.max(sinceMs, this.faultEndMs) + stuckMs)
      throw new Error(`stuck for ${stuckMs / 1000} s: ${why}`);
  }
}

function clockFileOf({ folder }: TrialCluster): string {
  return join(folder, "clock-offset");
}

async function openClient(cleanup: Cleanup, build: string, url: string): Promise<Client> {
  const client = await (await programsOf(build)).connect(url);
  cleanup.later(client.close);
  return client;
}

/** Loads the client library of a build, which may be another release. */
export async function programsOf(build: string): Promise<Programs> {
  const url = pathToFileURL(join(build, "dist", "cluster", "client", "index.js"));
  const library: { readonly connect: typeof connect; readonly FaultError: typeof FaultError } = await import(url.href);
  // The checkers recognize faults with `instanceof`.
  if (library.FaultError !== FaultError) Object.setPrototypeOf(library.FaultError.prototype, FaultError.prototype);
  return { connect: library.connect, cli: scriptOf(build, "foreshard") };
}
