// Starts all hosts, restarts those that crash, and stops them in order.
// - Every start of a host gets a new incarnation.
// - Observed crashes are announced, so that failover need not wait for a lease to expire.
// - A host that keeps crashing is reported and no longer restarted.
// - No host is left after `stop`.

import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { Log } from "../../platform/log.js";
import { RestartBudget, restartRules } from "../../platform/restart-budget.js";
import type { HostHandle, HostSpecData, HostStats, OpenHost } from "./handle.js";

export type HostRole = "node" | "router" | "control" | "forecaster";

export interface HostPlan {
  readonly id: string;
  readonly role: HostRole;
  /** The host is not needed to serve queries and is started by `startLate`. */
  readonly isLate?: boolean;
  spec(incarnation: string): HostSpecData;
}

export interface SupervisorWiring {
  readonly moduleUrl: string;
  readonly openHost: OpenHost;
  readonly restart: "always" | "never";
  readonly log: Log;
  /** Generates a unique id for one run of a host. */
  drawIncarnation(): string;
  /** Called when a host is started or removed. */
  began(): void;
  /** Called once the host has certainly ended. */
  died(plan: HostPlan, incarnation: string): void;
  /** Called when a host will no longer be restarted. */
  gaveUp(plan: HostPlan, why: string): void;
}

export interface HostStatus {
  readonly id: string;
  readonly role: HostRole;
  /** The process id, or 0 while the process is down. */
  readonly pid: number;
  readonly incarnation: string;
  /** The host has crashed and will not be restarted. */
  readonly isGivenUp?: boolean;
  readonly isStarting?: boolean;
}

const startTimeoutMs = 60_000;
const diskFullRetryMs = 2000;
const leaveTimeoutMs = 30_000;
/**
 * Shutdown order, each step with a timeout. The leader resigns, so that the next start need not wait for its lease. It
 * stops before the nodes, which it would otherwise report as lost while they flush. Nodes do not hand over their
 * primaries, since all of them are stopping.
 */
const shutdownOrder: readonly { readonly role: HostRole; readonly leaving: boolean; readonly limitMs: number }[] = [
  { role: "router", leaving: false, limitMs: 5_000 },
  { role: "forecaster", leaving: false, limitMs: 5_000 },
  { role: "control", leaving: true, limitMs: 5_000 },
  { role: "node", leaving: false, limitMs: 10_000 },
];

export class Supervisor {
  private lives: readonly Life[];
  private isStopping = false;

  constructor(
    plans: readonly HostPlan[],
    private readonly wiring: SupervisorWiring,
  ) {
    this.lives = plans.map((plan) => new Life(plan, wiring));
  }

  /** Starts all hosts in parallel, except those with `isLate`. If one fails, all are stopped. */
  async start(): Promise<Result<void>> {
    const first = this.lives.filter(({ plan }) => plan.isLate !== true);
    const outcomes = await Promise.all(first.map((life) => life.begin()));
    const failed = outcomes.find((outcome) => !outcome.ok);
    if (failed === undefined) return ok(undefined);
    await this.stop();
    return failed;
  }

  /** Starts the hosts that are not needed to serve queries. A failed start is retried like a crash. */
  startLate(): void {
    for (const life of this.lives) if (life.plan.isLate === true && !life.isEnding) void life.beginLate();
  }

  /** Adds and starts a host; removes it again if the start fails. */
  async add(plan: HostPlan): Promise<Result<void>> {
    if (this.isStopping) return fail("UNAVAILABLE", "the cluster is stopping");
    const life = new Life(plan, this.wiring);
    this.lives = [...this.lives, life];
    const started = await life.begin();
    if (!started.ok) this.forget(plan.id);
    return started;
  }

  /** Removes a stopped host from supervision. */
  forget(id: string): void {
    this.lives = this.lives.filter((life) => life.plan.id !== id);
    this.wiring.began();
  }

  async stop(): Promise<void> {
    this.isStopping = true;
    for (const life of this.lives) life.isEnding = true;
    for (const { role, leaving, limitMs } of shutdownOrder) {
      await Promise.all(this.lives.filter(({ plan }) => plan.role === role).map((life) => life.end(leaving, limitMs)));
    }
  }

  hosts(): readonly HostStatus[] {
    return this.lives.map((life) => life.line());
  }

  /** Simulates a crash; the restart policy applies. Returns false if the host is unknown or down. */
  kill(id: string): boolean {
    return this.find(id)?.crash() ?? false;
  }

  /** Stops a host after it has handed over its primaries. It is not restarted. */
  async leave(id: string): Promise<boolean> {
    const life = this.find(id);
    if (life === undefined) return false;
    life.isEnding = true;
    await life.end(true, leaveTimeoutMs);
    return true;
  }

  /** Restarts gracefully. A router's replacement starts first, because there may be no other router. */
  async restart(id: string): Promise<Result<void>> {
    const life = this.find(id);
    if (life === undefined) return ok(undefined);
    if (life.plan.role === "router") return life.replace(leaveTimeoutMs);
    await this.leave(id);
    if (this.isStopping) return fail("UNAVAILABLE", "the cluster is stopping");
    life.isEnding = false;
    return life.begin();
  }

  async stats(limitMs: number): Promise<ReadonlyMap<string, Result<HostStats>>> {
    const found = await Promise.all(this.lives.map(async (life) => [life.plan.id, await life.stats(limitMs)] as const));
    return new Map(found.flatMap(([id, stats]) => (stats === undefined ? [] : [[id, stats] as const])));
  }

  private find(id: string): Life | undefined {
    return this.lives.find(({ plan }) => plan.id === id);
  }
}

/** One host across its restarts. */
class Life {
  isEnding = false;
  private isGivenUp = false;
  private isStarting = true;
  /** Only a host that has been up is restarted; a failed first start is returned to the caller. */
  private wasUp = false;
  /** The last start failed on a full disk. Such starts are repeated without limit. */
  private isDiskFull = false;
  private handle: HostHandle | undefined;
  private incarnation = "";
  private timer: NodeJS.Timeout | undefined;
  private readonly budget = new RestartBudget(restartRules, Math.random);
  /** Replaced hosts; their exit is not a crash. */
  private readonly dismissed = new Set<HostHandle>();

  constructor(
    readonly plan: HostPlan,
    private readonly wiring: SupervisorWiring,
  ) {}

  async begin(): Promise<Result<void>> {
    const incarnation = this.wiring.drawIncarnation();
    this.isGivenUp = false;
    this.isStarting = true;
    const handle = this.wiring.openHost(this.plan.id, this.wiring.moduleUrl);
    this.handle = handle;
    this.incarnation = incarnation;
    this.wiring.began();
    void handle.ended.then((why) => this.onEnded(handle, incarnation, why));
    const started = await handle.start(this.plan.spec(incarnation), startTimeoutMs);
    this.isStarting = false;
    if (started.ok) this.wasUp = true;
    this.isDiskFull = !started.ok && started.fault.detail?.diskFull === true;
    if (!started.ok && this.handle === handle) {
      this.handle = undefined;
      await handle.stop(false, 1_000);
    }
    return started;
  }

  async beginLate(): Promise<void> {
    // From now on an exit counts as a crash and triggers a restart.
    this.wasUp = true;
    const started = await this.begin();
    if (!started.ok) this.logFailedStart(started.fault.message);
  }

  /** Starts a replacement, then stops the old host gracefully. If the replacement fails, the old host stays. */
  async replace(limitMs: number): Promise<Result<void>> {
    const { handle, incarnation } = this;
    if (handle === undefined) return this.begin();
    this.dismissed.add(handle);
    const started = await this.begin();
    if (started.ok) await handle.stop(true, limitMs);
    else {
      this.dismissed.delete(handle);
      this.handle = handle;
      this.incarnation = incarnation;
    }
    return started;
  }

  line(): HostStatus {
    const { id, role } = this.plan;
    const { incarnation, isGivenUp, isStarting } = this;
    return { id, role, pid: this.handle?.pid ?? 0, incarnation, isGivenUp, isStarting };
  }

  crash(): boolean {
    this.handle?.kill();
    return this.handle !== undefined;
  }

  async end(leaving: boolean, limitMs: number): Promise<void> {
    clearTimeout(this.timer);
    const handle = this.handle;
    this.handle = undefined;
    await handle?.stop(leaving, limitMs);
  }

  async stats(limitMs: number): Promise<Result<HostStats> | undefined> {
    return this.handle?.stats(limitMs);
  }

  private onEnded(handle: HostHandle, incarnation: string, why: string): void {
    if (this.handle === handle) this.handle = undefined;
    if (this.dismissed.delete(handle) || this.isEnding || !this.wasUp) return;
    this.wiring.log("error", "hostDied", { host: this.plan.id, incarnation, why });
    this.wiring.died(this.plan, incarnation);
    if (this.wiring.restart === "always") this.beginLater(why);
    else
      this.giveUp(`${this.plan.id} died (${why}) and will not be restarted, because automatic restarts are disabled`);
  }

  private giveUp(why: string): void {
    this.isGivenUp = true;
    this.wiring.gaveUp(this.plan, why);
  }

  private beginLater(why: string): void {
    const pauseMs = this.isDiskFull ? diskFullRetryMs : this.budget.nextMs(performance.now());
    if (pauseMs === undefined) {
      const { deaths, windowMs } = restartRules;
      this.giveUp(
        `${this.plan.id} died more than ${deaths} times within ${windowMs / 1000} s and will not be restarted; check its host.log. Last failure: ${why}`,
      );
      return;
    }
    this.timer = setTimeout(() => void this.beginAgain(), pauseMs);
  }

  private async beginAgain(): Promise<void> {
    if (this.isEnding) return;
    const started = await this.begin();
    if (started.ok) this.wiring.log("info", "hostRestarted", { host: this.plan.id, incarnation: this.incarnation });
    else this.logFailedStart(started.fault.message);
  }

  /** A failed start ends its handle, which counts as a crash, unless a stop interrupted it. */
  private logFailedStart(why: string): void {
    if (!this.isEnding) this.wiring.log("error", "hostRestartFailed", { host: this.plan.id, why });
  }
}
