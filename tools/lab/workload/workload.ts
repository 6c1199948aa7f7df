// The combined workload: callers and operators use many features at once through the public interfaces, and every
// result is compared with the reference model. The simulator and the chaos script run the same code.

import { setTimeout as sleep } from "node:timers/promises";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { tenantGroup } from "../../../src/prediction/load/tenant-group.js";
import { Alterations } from "./alterations.js";
import { Backups } from "./backups.js";
import { CalendarChanges } from "./calendar.js";
import { Caller } from "./caller.js";
import { Intruder, tenantTables } from "./credentials.js";
import type { Environment } from "./environment.js";
import type { Feature } from "./features.js";
import { checkFeed, type Feed, openPublication, openWatch } from "./feeds.js";
import { type Interval, type Operation, type Rules, rowId } from "./model.js";
import { OrderedQueries } from "./ordered.js";
import { changePlacement, resizeRepeatedly, splitPartitions } from "./placement.js";
import { PointInTime } from "./point-in-time.js";
import { checkQueryStatistics } from "./query-statistics.js";
import { checkQuota, setRowQuota } from "./quotas.js";
import { RangeDeletes, updateRepeatedly } from "./ranges.js";
import { type Action, actionFeatures, type CallerOptions } from "./request.js";
import { describeOperation, Run, readsOfScan } from "./run.js";
import {
  droppedTable,
  pick,
  readOnlyTable,
  type Tenant,
  type TestTable,
  tableNames,
  throttledTenant,
} from "./scenario.js";
import { checkIndexes, createTable, maintainIndex, recreateRepeatedly, setSchemasRepeatedly } from "./schema.js";
import { type DeadEnd, findDeadEnd } from "./serial-order.js";
import { maxTtlMs, StepSource, uniqueFields } from "./steps.js";
import type { CheckResult } from "./verdict.js";

export interface CombinedReport {
  readonly verdicts: readonly CheckResult[];
  /** Requests by `ok` or error code. */
  readonly outcomes: Readonly<Record<string, number>>;
  readonly overlaps: readonly string[];
}

const allActions: readonly Action[] = [
  "get",
  "getMany",
  "scan",
  "write",
  "write",
  "batch",
  "transact",
  "elect",
  "function",
  "snapshot",
  "scanAndWrite",
  "writeAndRead",
  "updateFirst",
];
const soloRequests = 4;
const minRequests = 30;

export class CombinedWorkload {
  private readonly callers: Caller[] = [];
  private readonly feeds: Feed[] = [];
  private readonly tasks: Promise<void>[] = [];
  private readonly backups: Backups;
  private readonly ordered: OrderedQueries;
  private readonly pointInTime: PointInTime;
  private readonly calendar: CalendarChanges;
  private readonly alterations: Alterations;
  private readonly rangeDeletes: RangeDeletes;

  private constructor(private readonly run: Run) {
    this.backups = new Backups(run);
    this.ordered = new OrderedQueries(run);
    this.pointInTime = new PointInTime(run);
    this.calendar = new CalendarChanges(run);
    this.alterations = new Alterations(run);
    this.rangeDeletes = new RangeDeletes(run);
  }

  /** Creates the tables, users and feeds. */
  static async open(env: Environment, seed: number, features: readonly Feature[]): Promise<CombinedWorkload> {
    const { client } = await env.connect("library");
    const workload = new CombinedWorkload(new Run(env, features, seededRandom(seed).fork("combined"), client));
    await workload.setUp();
    return workload;
  }

  start(): void {
    const { run } = this;
    const spawn = (task: Promise<void>): void => void this.tasks.push(this.guard(task));
    if (!run.has("faults")) run.healthySinceMs = run.now();
    for (const caller of this.callers) spawn(this.drive(caller));
    for (const kind of ["split", "merge", "move"] as const) if (run.has(kind)) spawn(changePlacement(run, kind));
    if (run.has("partitionSplits")) spawn(splitPartitions(run));
    if (run.has("park")) spawn(resizeRepeatedly(run));
    for (const table of run.tables) {
      if (run.has("index")) for (const field of ["flag", "n"]) spawn(maintainIndex(run, table, field, false));
      if (run.has("unique")) for (const field of uniqueFields) spawn(maintainIndex(run, table, field, true));
      if (table.name === droppedTable) spawn(recreateRepeatedly(run, table, () => this.watch(table)));
    }
    if (run.has("rowQuota")) for (const tenant of run.tenants.slice(1)) spawn(setRowQuota(run, tenant));
    if (run.has("alter")) spawn(this.alterations.alterRepeatedly());
    if (run.has("ordered")) spawn(this.ordered.drive());
    if (run.has("calendar")) spawn(this.calendar.changeRepeatedly());
    if (run.has("deleteRange")) spawn(this.rangeDeletes.deleteRepeatedly());
    if (run.has("updateRange")) spawn(updateRepeatedly(run));
    if (run.has("schema")) spawn(setSchemasRepeatedly(run));
    if (tenantTables(run).length > 0) spawn(new Intruder(run).tryRepeatedly());
    if (run.has("backup")) spawn(this.backups.takeRepeatedly());
    if (run.has("pitr") && run.has("faults")) for (const table of run.tables) spawn(this.pointInTime.probe(table));
    if (run.has("pitr")) spawn(this.pointInTime.recordWithInterruptions());
  }

  /** Records when a fault was active (in milliseconds since 1970), for the report of overlapping features. */
  recordFault(interval: Interval): void {
    this.run.overlaps.record("faults", tableNames, interval);
  }

  /** Call when faults have stopped. From `recoveryMs` later, valid requests must succeed. */
  async finish(recoveryMs: number): Promise<void> {
    const { run } = this;
    run.healthySinceMs = Math.min(run.healthySinceMs, run.now() + recoveryMs);
    run.isStopping = true;
    await Promise.all(this.tasks);
    this.rangeDeletes.recordResults();
    await sleep(Math.max(0, run.healthySinceMs - run.now()) + 1);
    await this.guard(this.checkAtRest());
    await Promise.all([...this.feeds, ...this.callers].map((part) => part.close()));
    await run.db.close();
  }

  /** The arguments of `findDeadEnd` for each tenant. */
  histories(): readonly { readonly history: readonly Operation[]; readonly rules: Rules }[] {
    const { tenants, unique, schemas, defaultTtlMs, env } = this.run;
    const common = { skewMs: env.skewMs, defaultTtlMs, ttlChanges: this.alterations.ttlChanges, unique, schemas };
    return tenants.map(({ history, quotas }) => ({ history, rules: { ...common, quotas } }));
  }

  report(): CombinedReport {
    const { run } = this;
    for (const { history, rules } of this.histories()) {
      const deadEnd = findDeadEnd(history, rules);
      run.expect("model", !deadEnd, () => (deadEnd ? this.explain(deadEnd, history) : ""), history.length);
    }
    const verdicts = [
      run.result("model", minRequests),
      run.result("errors", minRequests),
      run.result("indexes", 1),
      run.result("feeds", Number(run.has("watch") || run.has("publish"))),
      run.result("backups", Number(run.has("backup"))),
      run.result("alterations", Number(run.has("alter"))),
      run.result("calendar", Number(run.has("calendar"))),
      run.result("credentials", Number(tenantTables(run).length > 0)),
      run.result("ordered", Number(run.has("ordered"))),
      run.result("quotas", Number(run.has("rowQuota"))),
      run.result("statistics", 1),
    ];
    return { verdicts, outcomes: Object.fromEntries(run.outcomes), overlaps: run.overlaps.pairs() };
  }

  private async setUp(): Promise<void> {
    const { run } = this;
    for (const table of run.tables) {
      run.env.log(() => JSON.stringify(table.definition));
      await createTable(run, table);
      await this.watch(table);
      if (run.has("publish") && table.name !== droppedTable) this.feeds.push(await openPublication(run, table));
    }
    const tables = tableNames.filter((name) => name !== readOnlyTable);
    await run.env.addUser({ user: "restricted", role: "writer", tables, reads: [readOnlyTable] });
    await run.env.addUser({ user: "throttled", role: "operator" });
    const perSecond = Math.ceil(pick(run.random, [2000, 6000]) / run.env.thinkMs);
    if (run.has("rateQuota")) await run.retry(() => run.db.admin.setQuota({ group: "throttled", perSecond }));
    if (run.has("rateQuota") && run.has("tenants"))
      await run.retry(() => run.db.admin.setQuota({ group: tenantGroup(throttledTenant), perSecond }));
    for (const options of run.tenants.flatMap((tenant) => this.callersOf(tenant))) {
      const session = await (options.tables === undefined
        ? run.env.connect(options.kind, options.user)
        : run.retry(() => run.env.connectTenant(options.tenant.name)));
      this.callers.push(new Caller(run, options, run.random.fork(options.name), session));
    }
  }

  private async watch(table: TestTable): Promise<void> {
    if (this.run.has("watch")) this.feeds.push(await openWatch(this.run, table));
  }

  private callersOf(tenant: Tenant): CallerOptions[] {
    const { run } = this;
    const random = run.random.fork(`callers ${tenant.name}`);
    const source = new StepSource(run, tenant, random.fork("steps"));
    const enabled = allActions.filter((action) => {
      const feature = actionFeatures[action];
      return feature === undefined || run.has(feature);
    });
    // Some tenants only pass a flag among the rows of one table, and look for it in read-only transactions.
    const isElection = !tenant.isBulk && run.has("transactions") && run.has("functions") && random.next() < 0.2;
    const mixed = enabled.filter((action) => action === "write" || random.next() < 0.7);
    const usual = tenant.isBulk ? (["bulk", "scan", "getMany"] as const) : mixed;
    const common = { tenant, source, isElection, actions: isElection ? (["elect", "snapshot"] as const) : usual };
    const restricted = run.has("roles") && !tenant.isBulk ? "restricted" : undefined;
    const throttled = run.has("rateQuota") && !tenant.isBulk ? "throttled" : undefined;
    const plainUser = pick(random, [throttled, restricted] as const);
    const callers: CallerOptions[] = [
      { ...common, name: `${tenant.name}-lib`, kind: "library", user: restricted },
      { ...common, name: `${tenant.name}-plain`, kind: "plain", user: plainUser },
      { ...common, name: `${tenant.name}-lib2`, kind: "library", user: random.next() < 0.3 ? throttled : undefined },
    ];
    if (tenant.isBulk) return callers.slice(0, 2);
    const tables = tenantTables(run);
    // A tenant credential uses the cluster's routers, like a plain client.
    if (tables.length > 0)
      callers[1] = { ...common, name: `${tenant.name}-own`, kind: "plain", user: undefined, tables };
    return callers;
  }

  /** The callers of a tenant send in simultaneous bursts, so that they collide, and rows expire in the pauses. */
  private async drive(caller: Caller): Promise<void> {
    const { run } = this;
    const { name, tenant, isElection } = caller.options;
    const burstRequests = isElection ? 10 : 4;
    const random = run.random.fork(`pace ${name}`);
    const periodMs = run.env.thinkMs * (4 + run.tenants.indexOf(tenant));
    while (await run.pause(random, tenant.isBulk ? run.env.operatorMs : run.env.thinkMs)) {
      const isBurst = !tenant.isBulk && random.next() < 0.5;
      if (isBurst) await sleep(periodMs - (run.now() % periodMs));
      for (let left = isBurst ? burstRequests : 1; left > 0 && !run.isStopping; left--) await caller.next();
    }
  }

  private async checkAtRest(): Promise<void> {
    const { run } = this;
    await this.readEverything();
    for (const caller of this.callers) {
      caller.isAlone = true;
      for (let count = 0; count < soloRequests; count++) await caller.next();
    }
    if (run.has("backup")) await this.backups.finish();
    if (run.has("pitr")) await this.pointInTime.check();
    if (run.has("ttl")) await sleep(maxTtlMs + run.env.skewMs);
    await this.readEverything();
    for (const table of run.tables) await checkIndexes(run, table);
    await Promise.all(this.feeds.map((feed) => checkFeed(run, feed)));
    if (run.has("alter")) await this.alterations.check();
    if (run.has("ordered")) await this.ordered.checkAtRest();
    if (run.has("calendar")) await this.calendar.check();
    await Promise.all(run.tenants.filter(({ quotas }) => quotas.length > 0).map((tenant) => checkQuota(run, tenant)));
    await checkQueryStatistics(run);
  }

  private async readEverything(): Promise<void> {
    const { run } = this;
    for (const { name, id } of run.tables) {
      const startMs = run.now();
      const rows = await run.scan(name);
      for (const tenant of run.tenants)
        run.recordEach(tenant, readsOfScan(tenant, id, rows), { label: "final scan", ...run.since(startMs) });
    }
  }

  private guard(task: Promise<void>): Promise<void> {
    return task.catch((error: unknown) =>
      this.run.expect("errors", false, () => (error instanceof Error && error.stack) || String(error)),
    );
  }

  private explain({ operation, state, isProven }: DeadEnd, history: readonly Operation[]): string {
    const ids = [...new Set([...operation.reads, ...operation.steps].map(rowId))].slice(0, 8);
    const recent = history
      .filter((other) => other !== operation && other.startMs <= operation.endMs)
      .map((other) => ({ ...other, reads: [], steps: other.steps.filter((step) => ids.includes(rowId(step))) }))
      .filter(({ steps }) => steps.length > 0);
    const errors = operation.reads.flatMap(({ row }) => (row && this.run.rejected.get(row.doc.stamp)) ?? []);
    return [
      `${isProven ? "no order explains" : "the search reached its limit at"} ${describeOperation(operation)}`,
      ...errors.map((error) => `it shows a write that failed with ${error}`),
      ...ids.map((id) => `model: ${id} ${JSON.stringify(state.get(id) ?? null)}`),
      ...recent.slice(-3).map((other) => `recent: ${describeOperation(other)}`),
    ].join("\n        ");
  }
}
