// Alters tables under load. The model checks each write against the default TTLs that it may have seen. Once the load
// has stopped, the last settings must be shown, and the replica counts must have converged.

import type { AlterTableOptions } from "../../../cluster/client/cluster-types.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { TtlChange } from "./model.js";
import { never, type Run } from "./run.js";
import { droppedTable, pick, readOnlyTable, type TestTable } from "./scenario.js";

type Settings = Pick<AlterTableOptions, "ttlMs" | "replicas" | "tenantKey">;

const convergenceTimeoutMs = 90_000;

export class Alterations {
  readonly ttlChanges: TtlChange[] = [];
  /** The settings that were changed, by table id. */
  private readonly expected = new Map<string, Settings>();

  constructor(private readonly run: Run) {}

  async alterRepeatedly(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("alter");
    const meanMs = run.env.operatorMs * pick(random, [0.2, 1]);
    while (await run.pause(random, meanMs)) {
      const table = pick(random, run.tables);
      if (table.isOpen) await run.using([table], () => this.alter(table, this.draw(table, random)));
    }
  }

  async check(): Promise<void> {
    const { run } = this;
    for (const table of run.tables) {
      let problems: readonly string[] = [];
      const isSettled = async (): Promise<boolean> => {
        problems = await run.retry(() => this.problemsOf(table));
        return problems.length === 0;
      };
      run.expect("alterations", await until(isSettled, convergenceTimeoutMs, 500), () => `${table.id}: ${problems}`);
    }
  }

  private draw(table: TestTable, random: Random): Settings {
    const { run } = this;
    // Faults assume three replicas: with fewer, they could destroy the last copy.
    // The first table keeps two, so that there are replicas to compare.
    const minReplicas = run.has("faults") ? 3 : table === run.tables[0] ? 2 : 1;
    const replicas = minReplicas + random.below(5 - minReplicas);
    const ttl = run.has("ttl") && random.next() < 0.8 && { ttlMs: pick(random, [null, 1000, 3000, 86_400_000]) };
    // The other tables keep the key that names the workload's tenants.
    const tenancy = table.name === readOnlyTable && { tenantKey: pick(random, [null, "partition"] as const) };
    return { ...((ttl === false || random.next() < 0.4) && { replicas }), ...ttl, ...tenancy };
  }

  private async alter(table: TestTable, settings: Settings): Promise<void> {
    const { run } = this;
    const { id, name } = table;
    const call = { startMs: run.now(), endMs: never };
    if (settings.ttlMs !== undefined) this.ttlChanges.push({ table: id, ttlMs: settings.ttlMs ?? undefined, call });
    run.env.log(() => `altering ${id}: ${JSON.stringify(settings)}`);
    const request = async (): Promise<void> => {
      await run.db.admin.alterTable({ name, ...settings });
      call.endMs = run.now();
    };
    await run.administer(request, name === droppedTable ? "UNKNOWN_TABLE" : "");
    this.expected.set(id, { ...this.expected.get(id), ...settings });
    run.overlaps.record("alter", [name], run.since(call.startMs));
  }

  private async problemsOf({ id, name }: TestTable): Promise<readonly string[]> {
    const { cluster } = this.run.db;
    const expected = this.expected.get(id) ?? {};
    const { table } = await cluster.table(name);
    const settings = (["ttlMs", "replicas", "tenantKey"] as const)
      .filter((field) => field in expected && (table[field] ?? null) !== expected[field])
      .map((field) => `${field} is ${table[field]}, not ${expected[field]}`);
    const nodes = (await cluster.nodes()).nodes.filter(({ state, draining }) => state === "up" && !draining).length;
    // The planner may add replicas for reads, which raises `wanted`.
    const counts = (await cluster.fragments())
      .filter((fragment) => fragment.table === name || fragment.table.startsWith(`${name}--`))
      .filter(({ table: owner, replicas, wanted = 0 }) => {
        const ready = replicas.filter(({ state }) => state === "ready").length;
        // A count that was set for one fragment survives `alterTable`, and both halves of a split inherit it.
        const required = owner === name ? Math.min(table.replicas, wanted) : table.replicas;
        return ready < Math.min(required, nodes) || replicas.length > wanted;
      })
      .map((fragment) => `fragment ${fragment.id} of ${fragment.table} has ${JSON.stringify(fragment.replicas)}`);
    return expected.replicas === undefined ? settings : [...settings, ...counts];
  }
}
