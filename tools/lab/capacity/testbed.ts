// A fresh cluster with a loaded table, for the checks of overload and scaling.

import type { Client } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import type { Cleanup } from "../live/cleanup.js";
import type { Finding } from "../live/findings.js";
import { Heartbeats } from "../live/heartbeats.js";
import { proportionalBytesOf } from "../live/processes.js";
import type { Login } from "../live/query-client.js";
import { TrialCluster, type TrialClusterOptions } from "../live/trial-cluster.js";
import { keyOf, textDocument } from "../load/dataset.js";
import type { GeneratorOptions } from "../load/generator.js";
import type { Path } from "../load/peers/peer.js";
import { Clients } from "../load/processes.js";
import { sum } from "../load/statistics.js";

export interface TestbedOptions extends TrialClusterOptions {
  /** Nodes that are drained before the table is created. */
  readonly drained?: readonly string[];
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
const rowsPerFragment = 100;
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
    await testbed.preload();
    return testbed;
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

  /** Memory of the cluster's processes and the generators. */
  async memoryBytes(): Promise<number> {
    const families = await Promise.all([this.cluster, ...this.generators].map((one) => one.family()));
    return sum(families.flat().map(({ pid }) => proportionalBytesOf(pid) || 0));
  }

  /** Sends one small batch at a time, which cannot saturate a node. */
  private async preload(): Promise<void> {
    const deadlineMs = 30_000;
    const splitAt = Array.from({ length: fragments - 1 }, (_, index) => keyOf((index + 1) * rowsPerFragment));
    await this.client.admin.createTable({ name: tableName, partitioning: "range", key: "string", splitAt, deadlineMs });
    const table = this.client.table(tableName);
    for (let first = 0; first < rows; first += rowsPerBatch) {
      const keys = Array.from({ length: rowsPerBatch }, (_, index) => keyOf(first + index));
      const puts = keys.map((key) => ({ op: "put" as const, key, doc: document }));
      await table.batch(puts, { deadlineMs });
    }
  }
}
