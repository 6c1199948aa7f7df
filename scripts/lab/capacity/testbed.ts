// A fresh cluster with a loaded table for capacity measurements, and the capacity that its nodes report.

import { setTimeout as sleep } from "node:timers/promises";
import type { Msg } from "nats";
import type { Client } from "../../../cluster/client/index.js";
import { limits } from "../../../src/config/limits.js";
import { unpack } from "../../../src/kernel/msgpack.js";
import type { NodeCapacity } from "../../../src/load/capacity-report.js";
import { subjects } from "../../../src/names/subjects.js";
import { decodeHeartbeat, type Heartbeat, isRenewal } from "../../../src/protocol/control.js";
import type { Cleanup } from "../live/cleanup.js";
import { connectCore } from "../live/nats-admin.js";
import { namedProcessesOf, type ProcessInfo, processTreeOf, proportionalBytesOf } from "../live/processes.js";
import { TrialCluster, type TrialClusterOptions } from "../live/trial-cluster.js";
import { keyOf } from "../load/keys.js";
import { OpenLoopGenerator } from "./generator.js";
import type { GeneratorOptions } from "./messages.js";
import { document, tableName } from "./requests.js";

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

export const fragments = 36;
export const rowsPerFragment = 100;
const rowsPerBatch = 20;
export const rows = fragments * rowsPerFragment;

export class Testbed {
  /** The load and capacity in each node's latest heartbeat. */
  readonly reports = new Map<string, NodeCapacity>();
  /** Nodes that have based an estimate on observed saturation. */
  readonly saturatedNodes = new Set<string>();
  maxHeartbeatGapMs = 0;
  private readonly lastHeartbeatMs = new Map<string, number>();
  private readonly generators: OpenLoopGenerator[] = [];

  private constructor(
    private readonly cleanup: Cleanup,
    readonly cluster: TrialCluster,
    readonly client: Client,
  ) {}

  /** CPU quotas take effect only with `cluster.limitNodes()`, so that the caller can warm up the nodes first. */
  static async start(cleanup: Cleanup, options: TestbedOptions): Promise<Testbed> {
    const cluster = await TrialCluster.run(cleanup, { ...options, defersCpuLimit: true });
    const testbed = new Testbed(cleanup, cluster, await cluster.client(cleanup));
    await testbed.watchHeartbeats();
    for (const node of options.drained ?? []) await testbed.client.admin.drain(node);
    await testbed.preload(options.preloadRate ?? Number.POSITIVE_INFINITY);
    return testbed;
  }

  async generator(options: Partial<GeneratorOptions> = {}): Promise<OpenLoopGenerator> {
    const defaults = { login: this.cluster.login, via: "library", deadlineMs: limits.defaultDeadlineMs, rows } as const;
    const generator = await OpenLoopGenerator.start(this.cleanup, { ...defaults, ...options });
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

  /** Memory of the cluster's processes and the generators, by name. */
  async memoryBytes(): Promise<ReadonlyMap<string, number>> {
    const family = await this.cluster.family();
    const names = this.namesOf(family);
    const bytes = new Map<string, number>();
    for (const { pid } of [...family, ...this.generators]) {
      const name = names.get(pid) ?? "other";
      bytes.set(name, (bytes.get(name) ?? 0) + proportionalBytesOf(pid));
    }
    return bytes;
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
    for (const { pid } of this.generators) names.set(pid, "client");
    return names;
  }

  private async watchHeartbeats(): Promise<void> {
    const nats = await connectCore(this.cluster);
    this.cleanup.later(() => nats.close());
    const callback = (error: Error | null, message: Msg): void => {
      if (error !== null) throw error;
      const body = unpack(message.data);
      if (body.ok && isRenewal(body.value)) return this.onHeartbeat(body.value);
      const heartbeat = body.ok ? decodeHeartbeat(body.value) : body;
      if (heartbeat.ok) this.onHeartbeat(heartbeat.value);
    };
    for (const subject of [subjects.heartbeats, subjects.heartbeatsTo]) nats.subscribe(subject, { callback });
  }

  private onHeartbeat({ node, power }: Pick<Heartbeat, "node" | "power">): void {
    const nowMs = performance.now();
    this.maxHeartbeatGapMs = Math.max(this.maxHeartbeatGapMs, nowMs - (this.lastHeartbeatMs.get(node) ?? nowMs));
    this.lastHeartbeatMs.set(node, nowMs);
    if (power !== undefined) this.reports.set(node, power);
    if (power?.source === "saturation") this.saturatedNodes.add(node);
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
