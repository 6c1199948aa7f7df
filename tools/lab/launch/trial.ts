// Sends the load of a launch through the client library, at fixed rates, and records what happens.

import type { ExpectedLoad } from "../../../cluster/client/index.js";
import type { Cleanup } from "../live/cleanup.js";
import { observing } from "../live/loops.js";
import type { Doc } from "../load/dataset.js";
import { Generator } from "../load/generator.js";
import type { Caller } from "../load/peers/peer.js";
import { Recorder, type SecondStats } from "../load/statistics.js";
import type { Workload } from "../load/workloads.js";
import { type LaunchCluster, tableKey } from "./cluster.js";
import { type Burst, type Conditions, rowBytes, rowsOf, tableName, tenants } from "./conditions.js";
import { hotFragments, hotNodes, Placement, type Transfer } from "./placement.js";

/** Seconds are counted from the beginning of the usual load. */
export interface Observed {
  /** The requests of the tenants that have bursts, and of the others. */
  readonly hot: readonly SecondStats[];
  readonly others: readonly SecondStats[];
  readonly transfers: readonly (Transfer & { readonly atS: number })[];
  readonly fragments: number;
  readonly hotFragments: number;
  readonly hotNodes: number;
  /** The output of `foreshard plan` shortly before the first burst. */
  readonly plan: string;
}

const gets: Workload = { name: "gets", mix: { get: 1 }, distribution: "uniform" };
const planLeadS = 20;
const pollMs = 1000;

export class LaunchTrial {
  readonly placement: Placement;
  /** The reply to the announcement, once it has arrived. */
  answer: ExpectedLoad | undefined;
  private readonly generators: Generator[] = [];
  private recorders = { hot: new Recorder(0), others: new Recorder(0) };
  private beganAtMs = 0;
  private plan: Promise<string> | undefined;

  constructor(
    cleanup: Cleanup,
    private readonly running: LaunchCluster,
    readonly conditions: Conditions,
  ) {
    this.placement = new Placement(running.client);
    cleanup.later(() => this.stop());
  }

  /** Begins the usual load and announces the bursts, if the conditions say so. Ends when the load does. */
  async run(): Promise<Observed> {
    const { isAnnounced, bursts } = this.conditions;
    await this.placement.poll();
    this.beganAtMs = Date.now();
    this.recorders = { hot: new Recorder(performance.now()), others: new Recorder(performance.now()) };
    const loads = tenants.map((tenant, at) => this.drive(tenant, at / tenants.length));
    const announced = isAnnounced ? bursts.map((burst) => this.announce(burst)) : [];
    await observing(Promise.all([...loads, ...announced]), (elapsedS) => this.observe(elapsedS), pollMs);
    await this.placement.poll();
    return { ...this.observed(), plan: (await this.plan) ?? "" };
  }

  stop(): void {
    for (const generator of this.generators) generator.stop();
  }

  /** What has happened so far. The last seconds lack the requests that are still waiting. */
  observed(): Omit<Observed, "plan"> {
    const { hot, others } = this.recorders;
    const { fragments, transfers } = this.placement;
    const elapsedMs = Math.min(1000 * this.conditions.seconds, performance.now() - others.startMs);
    return {
      hot: hot.until(hot.startMs + elapsedMs),
      others: others.until(others.startMs + elapsedMs),
      transfers: transfers.map((one) => ({ ...one, atS: (one.atMs - this.beganAtMs) / 1000 })),
      fragments: fragments.length,
      hotFragments: hotFragments(fragments),
      hotNodes: hotNodes(fragments),
    };
  }

  private async observe(elapsedS: number): Promise<void> {
    const { cluster } = this.running;
    if (elapsedS >= (this.conditions.bursts[0]?.atS ?? 0) - planLeadS)
      this.plan ??= cluster.command("plan").catch((error: unknown) => `plan failed: ${error}`);
    // The next poll sees the same moves.
    await this.placement.poll().catch(() => undefined);
  }

  private async announce({ tenant, atS, seconds, rate }: Burst): Promise<void> {
    const at = new Date(this.beganAtMs + 1000 * atS);
    this.answer = await this.running.client.admin.expect({ tenant, at, for: `${seconds}s`, rate });
  }

  /** `phase` shifts the tenant's usual requests by a share of their interval, so that tenants do not send together. */
  private drive(tenant: string, phase: number): Promise<unknown> {
    const { conditions } = this;
    const { baseRate, seconds, deadlineMs } = conditions;
    const own = conditions.bursts.filter((burst) => burst.tenant === tenant);
    const recorder = this.recorders[own.length > 0 ? "hot" : "others"];
    const table = this.running.client.table<Doc>(tableName);
    const caller: Caller = {
      get: (key) => table.get(tableKey(conditions, key), { deadlineMs }).then((row) => row?.doc),
      put: (key, doc) => table.put(tableKey(conditions, key), doc, { deadlineMs }),
      close: async () => undefined,
    };
    const rows = { rows: rowsOf(conditions, tenant), documents: rowBytes, keyPrefix: `${tenant}/` };
    const generator = new Generator([caller], rows, (answer) => recorder.record(answer));
    this.generators.push(generator);
    const usual = { tenant, atS: 0, seconds, rate: baseRate / tenants.length };
    const arrivals = [usual, ...own].flatMap((burst) => arrivalsOf(burst, phase)).sort((a, b) => a - b);
    // Preparing the other tenants takes a moment, which must not shift this one's schedule.
    const lateMs = performance.now() - recorder.startMs;
    return generator.run(gets, { arrivals: arrivals.map((ms) => ms - lateMs).filter((ms) => ms >= 0), seconds });
  }
}

function arrivalsOf({ atS, seconds, rate }: Burst, phase: number): number[] {
  return Array.from({ length: Math.round(seconds * rate) }, (_, count) => 1000 * (atS + (count + phase) / rate));
}
