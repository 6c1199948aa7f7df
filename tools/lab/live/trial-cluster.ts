// Runs a test cluster as a child process, the way a user would.
// - The cluster uses a temporary folder and free ports, and cleanup removes everything it started.
// - Optional proxies and a small disk are configured through ordinary options.
// - Process ids are looked up for each signal, because the supervisor restarts crashed processes.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import { type Client, connect } from "../../../cluster/index.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "./cleanup.js";
import { limitedResources, NodeLimiter, type NodeLimits } from "./node-limits.js";
import {
  hasEnded,
  killProcessTree,
  logTail,
  type NamedProcess,
  namedProcessesOf,
  type ProcessInfo,
  processTreeOf,
  runProgram,
  signal,
} from "./processes.js";
import { ProxyNetwork } from "./proxies.js";
import type { Login } from "./query-client.js";
import { SmallDisk } from "./small-disk.js";

export interface TrialClusterOptions extends NodeLimits {
  /** A count, or an autoscaling range such as `2..6`. */
  readonly nodes: number | string;
  /** Default: 1. */
  readonly natsServers?: 1 | 3;
  /** Default: threads. Any limit of the nodes implies processes. */
  readonly isolation?: "threads" | "processes";
  /** Enables `threads` and `endThread`. */
  readonly exposesThreads?: boolean;
  /** Default: always. */
  readonly restart?: "always" | "never";
  /** Routes host and server-to-server NATS connections through proxies. */
  readonly isWired?: boolean;
  /** Puts the data folder (with three servers, one server's store) on a separate disk of this size. */
  readonly diskMiB?: number;
  /** Applies `nodeCpu` only when `limitNodes` is called, instead of once the cluster is ready. */
  readonly defersCpuLimit?: boolean;
  /** Additional arguments for `npm start`. */
  readonly more?: readonly string[];
  /** The start script of another build. Default: that of this build. */
  readonly startScript?: string | undefined;
  /** Added to NODE_OPTIONS, so that they also apply to the hosts. */
  readonly inheritedOptions?: readonly string[];
  /** A module that every process of the cluster imports first. */
  readonly preloadedModule?: URL;
}

const readyFacts = z.object({
  natsUrl: z.string(),
  natsServers: z.array(z.object({ pid: z.number(), port: z.number() })),
  dataDir: z.string(),
  /** Present only if the page is enabled. */
  pageUrl: z.string().optional(),
});

export type ReadyInfo = Readonly<z.infer<typeof readyFacts>>;

const defaults = { natsServers: 1, isolation: "threads", restart: "always" } as const;
const startLimitMs = 90_000;
const stopLimitMs = 40_000;
const cli = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const ownStartScript = fileURLToPath(new URL("../../../scripts/start.js", import.meta.url));

export class TrialCluster {
  private child: ChildProcess | undefined;
  private facts: ReadyInfo | undefined;
  private network: ProxyNetwork | undefined;
  /** Present if the nodes have limits. */
  limiter: NodeLimiter | undefined;
  private ownDisk: SmallDisk | string = "no separate disk was requested";
  /** Time from process start until queries are served. */
  readyMs = 0;

  private constructor(
    private readonly cleanup: Cleanup,
    readonly folder: string,
    /** The NATS port. It stays the same across restarts, so that clients can reconnect. */
    private readonly port: number,
    private options: Required<Pick<TrialClusterOptions, keyof typeof defaults>> & TrialClusterOptions,
  ) {}

  /** Creates the data folder without starting the cluster. */
  static async prepare(cleanup: Cleanup, options: TrialClusterOptions): Promise<TrialCluster> {
    const folder = await temporaryFolder(cleanup);
    const [port = 0] = await freePorts(1);
    const cluster = new TrialCluster(cleanup, folder, port, { ...defaults, ...options });
    if (options.diskMiB !== undefined) await cluster.mountDisk(cleanup, options.diskMiB);
    if (options.isWired === true) {
      const wires = await ProxyNetwork.open(join(cluster.dataDir, "nats"), cluster.options.natsServers);
      cluster.network = wires;
      cleanup.later(() => wires.close());
    }
    // A new node can get a number above the maximum count while another one is leaving.
    const nodeNames = 2 * maxNodesOf(options);
    if (limitedResources(options).length > 0) cluster.limiter = new NodeLimiter(cleanup, nodeNames, options);
    cleanup.later(() => cluster.killAll());
    return cluster;
  }

  /** Prepares and starts a cluster. */
  static async run(cleanup: Cleanup, options: TrialClusterOptions): Promise<TrialCluster> {
    const cluster = await TrialCluster.prepare(cleanup, options);
    await cluster.start();
    return cluster;
  }

  /** Connects a library client, which is closed on cleanup. */
  async client(cleanup: Cleanup): Promise<Client> {
    const client = await connect(this.ready.natsUrl);
    cleanup.later(() => client.close());
    return client;
  }

  /** Runs `foreshard` against the cluster, and returns its output. */
  command(...args: readonly string[]): Promise<string> {
    return runProgram(this.cleanup, process.execPath, [cli, ...args, "--data-dir", this.dataDir]);
  }

  get dataDir(): string {
    return join(this.folder, "data");
  }

  get logFile(): string {
    return join(this.folder, "cluster.log");
  }

  /** The supervisor's process id, or 0 before the first start. */
  get pid(): number {
    return this.child?.pid ?? 0;
  }

  get ready(): ReadyInfo {
    if (this.facts === undefined) throw new Error("the cluster is not ready");
    return this.facts;
  }

  get login(): Login {
    const { natsUrl, natsServers } = this.ready;
    const { hostname, username, password } = new URL(natsUrl);
    return {
      servers: natsServers.map(({ port }) => `${hostname}:${port}`),
      user: decodeURIComponent(username),
      pass: decodeURIComponent(password),
    };
  }

  get proxies(): ProxyNetwork {
    if (this.network === undefined) throw new Error("the cluster was started without network proxies");
    return this.network;
  }

  /** The size-limited disk, or the reason why it is unavailable. */
  get disk(): SmallDisk | string {
    return this.ownDisk;
  }

  /** Starts the cluster and waits until it is ready. A restart reuses the folder. */
  async start(change: Partial<TrialClusterOptions> = {}): Promise<void> {
    this.options = { ...this.options, ...change };
    const readyFile = join(this.folder, "ready.json");
    await rm(readyFile, { force: true });
    const begunMs = performance.now();
    const { inheritedOptions = [], startScript = ownStartScript, preloadedModule } = this.options;
    const launch = await this.limiter?.launchOption(this.folder);
    const threadFiles = new URL(`./thread-files.js?folder=${encodeURIComponent(this.threadsFolder)}`, import.meta.url);
    const imports = [preloadedModule, this.options.exposesThreads && threadFiles].filter(Boolean);
    const inherited = [
      process.env.NODE_OPTIONS,
      ...inheritedOptions,
      launch,
      ...imports.map((url) => `--import=${url}`),
    ];
    const child = spawn(process.execPath, [startScript, ...this.commandLine(readyFile)], {
      stdio: ["ignore", "pipe", "pipe"],
      detached: true,
      env: { ...process.env, ...memoryVariable(this.options), NODE_OPTIONS: inherited.join(" ").trim() },
    });
    const log = createWriteStream(this.logFile, { flags: "a" });
    child.stdout.pipe(log, { end: false });
    child.stderr.pipe(log, { end: false });
    child.once("exit", () => log.end());
    this.child = child;
    this.facts = await this.whenReady(child, readyFile, begunMs + startLimitMs);
    this.readyMs = performance.now() - begunMs;
    if (this.options.defersCpuLimit !== true) await this.limitNodes();
  }

  /** Applies the CPU quotas of a cluster that was prepared with `nodeCpu`. */
  async limitNodes(): Promise<void> {
    this.limiter?.limitCpu();
  }

  /** Shuts down gracefully and returns the duration in ms. On timeout, kills the cluster and throws. */
  async stop(): Promise<number> {
    const child = this.child;
    if (child === undefined || hasEnded(child)) return 0;
    const begunMs = performance.now();
    const exited = once(child, "exit").then(() => true);
    child.kill("SIGTERM");
    const isGraceful = await Promise.race([exited, sleep(stopLimitMs, false, { ref: false })]);
    if (!isGraceful) {
      await this.killAll();
      throw new Error(`the cluster did not stop within ${stopLimitMs / 1000} s of SIGTERM`);
    }
    return performance.now() - begunMs;
  }

  /** `kill -9` of every process at once. */
  async killAll(): Promise<number> {
    const child = this.child;
    if (child?.pid === undefined || hasEnded(child)) return 0;
    const exited = once(child, "exit");
    const killed = await killProcessTree(child.pid);
    await exited;
    return killed;
  }

  hasEnded(): boolean {
    return this.child === undefined || hasEnded(this.child);
  }

  family(): Promise<readonly ProcessInfo[]> {
    return processTreeOf(this.pid);
  }

  /** Hosts and servers as they run now. Hosts are listed only with `isolation: "processes"`. */
  async parts(): Promise<readonly NamedProcess[]> {
    return namedProcessesOf(await this.family());
  }

  /** The supervisor's running threads, as NAME.ID. The name is that of a host, or `nodes` for a shared thread. */
  async threads(): Promise<readonly string[]> {
    return this.options.exposesThreads ? readdir(this.threadsFolder) : [];
  }

  endThread(thread: string): Promise<void> {
    return rm(join(this.threadsFolder, thread), { force: true });
  }

  /** Returns false if the named process is not running. */
  async signal(name: string, how: NodeJS.Signals): Promise<boolean> {
    const part = [...(await this.parts()), { name: "supervisor", pid: this.pid }].find(
      (candidate) => candidate.name === name,
    );
    return part !== undefined && signal(this.pid, part.pid, how);
  }

  /**
   * Kills a process and runs `work` while the supervisor is suspended and cannot restart it. Other host processes and
   * servers keep running.
   */
  async whileDown(name: string, work: () => Promise<void>): Promise<void> {
    if (!(await signal(this.pid, this.pid, "SIGSTOP"))) throw new Error("the cluster has exited");
    try {
      const pids = (await this.parts()).filter((part) => part.name === name).map(({ pid }) => pid);
      for (const pid of pids) await signal(this.pid, pid, "SIGKILL");
      const isGone = async () => !(await this.family()).some(({ pid }) => pids.includes(pid));
      if (!(await until(isGone, 5_000, 5))) throw new Error(`${name} did not exit`);
      await work();
    } finally {
      await signal(this.pid, this.pid, "SIGCONT");
    }
  }

  /** Runs `work` while a process is suspended, so its files resemble a disk snapshot. False if it is not running. */
  async whileFrozen(name: string, work: () => Promise<void>): Promise<boolean> {
    if (!(await this.signal(name, "SIGSTOP"))) return false;
    try {
      await work();
      return true;
    } finally {
      await this.signal(name, "SIGCONT");
    }
  }

  private get threadsFolder(): string {
    return join(this.folder, "threads");
  }

  private async mountDisk(cleanup: Cleanup, sizeMiB: number): Promise<void> {
    const folder = this.options.natsServers === 1 ? this.dataDir : join(this.dataDir, "nats", "2");
    await mkdir(folder, { recursive: true, mode: 0o700 });
    const disk = await SmallDisk.mount(folder, sizeMiB);
    this.ownDisk = disk;
    if (typeof disk !== "string") cleanup.later(() => disk.unmount());
  }

  private commandLine(readyFile: string): string[] {
    const { nodes, natsServers, isolation, restart, more = [] } = this.options;
    const options: readonly (readonly [string, string | number])[] = [
      ["nodes", nodes],
      ["nats-servers", natsServers],
      ["isolation", this.limiter === undefined ? isolation : "processes"],
      ["restart", restart],
      ["data-dir", this.dataDir],
      ["port", this.port],
      ["page", "off"],
      ["ready-file", readyFile],
      ...(this.network === undefined ? [] : advertised(this.network)),
    ];
    return [...options.flatMap(([name, value]) => [`--${name}`, String(value)]), ...more];
  }

  private async whenReady(child: ChildProcess, readyFile: string, limitMs: number): Promise<ReadyInfo> {
    while (performance.now() < limitMs) {
      const text = await readFile(readyFile, "utf8").catch(() => undefined);
      if (text !== undefined) return readyFacts.parse(JSON.parse(text));
      if (hasEnded(child)) throw new Error(`the cluster exited during startup:\n${await logTail(this.logFile)}`);
      await sleep(10);
    }
    throw new Error(`the cluster was not ready within ${startLimitMs / 1000} s:\n${await logTail(this.logFile)}`);
  }
}

function maxNodesOf({ nodes }: TrialClusterOptions): number {
  return Number(String(nodes).split("..").at(-1));
}

/** The supervisor sizes the heaps, but is outside the nodes' limits. The router and NATS get a node's share each. */
function memoryVariable(options: TrialClusterOptions): NodeJS.ProcessEnv {
  const { nodeMemory } = options;
  return nodeMemory === undefined ? {} : { FORESHARD_MEMORY_MIB: String(nodeMemory * (maxNodesOf(options) + 2)) };
}

function advertised({ clientAddresses, routeAddresses }: ProxyNetwork): readonly (readonly [string, string])[] {
  const clients = ["nats-advertise", clientAddresses.join(",")] as const;
  return routeAddresses.length === 0 ? [clients] : [clients, ["route-advertise", routeAddresses.join(",")]];
}

export async function temporaryFolder(cleanup: Cleanup): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), "foreshard-trial-"));
  cleanup.later(() => removeFolder(folder));
  return folder;
}

/** Removes the folder, unless `FORESHARD_KEEP_TRIAL` is set to preserve its logs. */
async function removeFolder(folder: string): Promise<void> {
  if (process.env.FORESHARD_KEEP_TRIAL === undefined)
    await rm(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 200 });
  else process.stderr.write(`keeping the test folder ${folder}\n`);
}
