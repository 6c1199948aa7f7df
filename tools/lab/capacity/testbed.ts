// A fresh cluster with a loaded table for capacity measurements, and the capacity that its nodes report.

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Cleanup } from "../live/cleanup.js";
import type { Finding } from "../live/findings.js";
import { Heartbeats } from "../live/heartbeats.js";
import { namedProcessesOf, type ProcessInfo, processTreeOf, proportionalBytesOf } from "../live/processes.js";
import type { Login } from "../live/query-client.js";
import { TrialCluster, type TrialClusterOptions } from "../live/trial-cluster.js";
import { textDocument } from "../load/dataset.js";
import type { GeneratorOptions } from "../load/generator.js";
import { keyOf } from "../load/keys.js";
import type { Path } from "../load/peers/peer.js";
import { Clients } from "../load/processes.js";
import { sum } from "../load/statistics.js";

export interface TestbedOptions extends TrialClusterOptions {
  /** Rows per second at which the table is loaded. Default: as fast as one caller can. */
  readonly preloadRate?: number;
  /** Nodes that are drained before the table is created. */
  readonly drained?: readonly string[];
}

export interface Usage {
  readonly cpuMs: number;
  readonly rssBytes: number;
}

interface ClientOptions extends Partial<GeneratorOptions> {
  readonly via?: Path;
  readonly login?: Login;
  readonly table?: string;
  readonly processes?: number;
}

export const tableName = "rows";
export const document = textDocument(980);
export const fragments = 36;
export const rowsPerFragment = 100;
const rowsPerBatch = 20;
export const rows = fragments * rowsPerFragment;

export class Testbed {
  private readonly generators: Clients[] = [];

  private constructor(
    private readonly cleanup: Cleanup,
    readonly cluster: TrialCluster,
    readonly client: Client,
    readonly heartbeats: Heartbeats,
  ) {}

  /** CPU quotas take effect only with `cluster.limitNodes()`, so that the caller can warm up the nodes first. */
  static async start(cleanup: Cleanup, options: TestbedOptions): Promise<Testbed> {
    const cluster = await TrialCluster.run(cleanup, { ...options, defersCpuLimit: true });
    const testbed = new Testbed(
      cleanup,
      cluster,
      await cluster.client(cleanup),
      await Heartbeats.watch(cleanup, cluster),
    );
    for (const node of options.drained ?? []) await testbed.client.admin.drain(node);
    await testbed.preload(options.preloadRate ?? Number.POSITIVE_INFINITY);
    return testbed;
  }

  get reports(): Heartbeats["reports"] {
    return this.heartbeats.reports;
  }

  checkLeases(): Promise<Finding> {
    return this.heartbeats.checkLeases(this.client);
  }

  async generator(options: ClientOptions = {}): Promise<Clients> {
    const { via: kind = "library", login = this.cluster.login, table = tableName, processes, ...rest } = options;
    const load = { rows, documents: document.value.length, deadlineMs: limits.defaultDeadlineMs, ...rest };
    const generator = await Clients.start(this.cleanup, { kind, login, table }, load, processes);
    this.generators.push(generator);
    return generator;
  }

  /** CPU time and memory of the cluster's processes and the generators, by name. */
  async usage(): Promise<ReadonlyMap<string, Usage>> {
    const processes = await processTreeOf(process.pid);
    const names = this.namesOf(processes);
    const usage = new Map<string, Usage>();
    for (const { pid, cpuMs, rssBytes } of processes) {
      const name = names.get(pid);
      if (name === undefined) continue;
      const known = usage.get(name) ?? { cpuMs: 0, rssBytes: 0 };
      usage.set(name, { cpuMs: known.cpuMs + cpuMs, rssBytes: known.rssBytes + rssBytes });
    }
    return usage;
  }

  /** Memory of the cluster's processes and the generators. */
  async memoryBytes(): Promise<number> {
    const families = await Promise.all([this.cluster, ...this.generators].map((one) => one.family()));
    return sum(families.flat().map(({ pid }) => proportionalBytesOf(pid) || 0));
  }

  /** Incidents and moves, either of which can explain an unusual result. */
  async events(): Promise<readonly string[]> {
    const { cluster } = this.client;
    const [incidents, moves] = await Promise.all([cluster.incidents(), cluster.moves(true)]);
    return [
      ...incidents.map(({ node, what, note }) => `incident: ${node} ${what} ${note}`),
      ...moves.map(({ fragment, from, to, why = "" }) => `move: fragment ${fragment} from ${from} to ${to} ${why}`),
    ];
  }

  private namesOf(processes: readonly ProcessInfo[]): ReadonlyMap<number, string> {
    const names = new Map(namedProcessesOf(processes).map(({ pid, name }) => [pid, name]));
    names.set(this.cluster.pid, "supervisor");
    for (const pid of this.generators.flatMap(({ pids }) => pids)) names.set(pid, "client");
    return names;
  }

  /** Sends one small batch at a time, which cannot saturate a node. */
  private async preload(rate: number): Promise<void> {
    const deadlineMs = 30_000;
    const splitAt = Array.from({ length: fragments - 1 }, (_, index) => keyOf((index + 1) * rowsPerFragment));
    await this.client.admin.createTable({ name: tableName, partitioning: "range", key: "string", splitAt, deadlineMs });
    const table = this.client.table(tableName);
    for (let first = 0; first < rows; first += rowsPerBatch) {
      const keys = Array.from({ length: rowsPerBatch }, (_, index) => keyOf(first + index));
      const puts = keys.map((key) => ({ op: "put" as const, key, doc: document }));
      await Promise.all([table.batch(puts, { deadlineMs }), sleep((rowsPerBatch * 1000) / rate)]);
    }
  }
}
