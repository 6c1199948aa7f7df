// The operator's steps in a rolling upgrade of three machines from release 0.4. A step that goes wrong throws.

import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "nats";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { printProgress } from "../live/figures.js";
import type { Machine } from "./machine.js";
import type { OldApplication } from "./old-application.js";
import { currentBuild } from "./release.js";

export interface Deployment {
  readonly previousBuild: string;
  readonly machines: readonly [Machine, Machine, Machine];
  /** A machine that has never been part of the cluster. */
  readonly newcomer: Machine;
  readonly db: Client;
  readonly core: NatsConnection;
  readonly application: OldApplication;
  /** How long the workload runs after each step. */
  readonly dwellMs: number;
}

const raiseEvent: LedgerEvent["kind"] = "clusterVersionRaised";
const timeoutMs = 90_000;

export class Rollout {
  readonly completed: string[] = [];

  constructor(private readonly deployment: Deployment) {}

  async run(): Promise<void> {
    const { machines, previousBuild, newcomer } = this.deployment;
    const [east, west, north] = machines;
    await this.settle("all machines run 0.4");
    await this.replace(east, "SIGKILL", currentBuild);
    await this.replace(west, "SIGTERM", currentBuild);
    await this.replace(north, "SIGTERM", currentBuild);
    await this.expectHeld();
    // Roll back at the last possible moment, so that 0.4 has to read what a fully upgraded cluster has written.
    await this.replace(east, "SIGTERM", previousBuild);
    await this.replace(east, "SIGTERM", currentBuild);
    await this.expectHeld();
    await this.raiseAndKill();
    await west.stop("SIGTERM");
    await this.expectRejected(west, /has format 4/);
    await this.expectRejected(newcomer, /upgrade it to 0\.5/);
    await west.start(currentBuild);
    await this.settle("0.4 is rejected on an upgraded folder and on a new one");
  }

  private async replace(machine: Machine, signal: "SIGTERM" | "SIGKILL", build: string): Promise<void> {
    const isUpgrade = build === currentBuild;
    await waitFor("an open transaction", async () => (await this.deployment.db.cluster.transactions()).rows.length > 0);
    await machine.stop(signal);
    await machine.start(build, ...(isUpgrade ? ["--hold-version"] : []));
    await this.settle(`${machine.name} is ${isUpgrade ? "upgraded" : "rolled back"} after ${signal}`);
  }

  private async expectHeld(): Promise<void> {
    const status = await answerTo("the cluster version", () => this.deployment.db.admin.clusterVersion());
    if (status.version !== protocolVersion - 1 || !status.held)
      throw new Error(`the version is not held: ${JSON.stringify(status)}`);
  }

  /** Kills the leader's machine as soon as it sends the ledger record that raises the version. */
  private async raiseAndKill(): Promise<void> {
    const { db, core, machines } = this.deployment;
    const leader = await answerTo("a leader", async () => (await db.cluster.nodes()).partitions[0]?.leader);
    const machine = machines.find(({ name }) => leader.startsWith(`${name}-`));
    if (machine === undefined) throw new Error(`the leader ${leader} is on no known machine`);
    let killed: Promise<void> | undefined;
    const ledger = core.subscribe(subjects.ledger(0), {
      callback(error, message) {
        if (error === null && message.string().includes(raiseEvent)) killed ??= machine.stop("SIGKILL");
      },
    });
    await core.flush();
    // The kill may prevent the reply.
    db.admin.releaseVersion().catch((error: unknown) => printProgress(`  the release request ended with ${error}`));
    await waitFor("the leader to raise the version", async () => killed !== undefined);
    ledger.unsubscribe();
    await killed;
    await machine.start(currentBuild);
    await waitFor("the new cluster version", async () => (await db.admin.clusterVersion()).version === protocolVersion);
    await this.settle(`the version is raised although the leader on ${machine.name} was killed`);
  }

  private async expectRejected(machine: Machine, message: RegExp): Promise<void> {
    const outcome = await machine.start(this.deployment.previousBuild).then(() => "it started", String);
    await machine.stop("SIGKILL");
    if (!message.test(outcome)) throw new Error(`0.4 was not rejected with ${message} on ${machine.name}: ${outcome}`);
  }

  private async settle(step: string): Promise<void> {
    const { db, application, dwellMs } = this.deployment;
    await waitFor(`all nodes and fragments to serve (${step})`, async () => {
      const up = (await db.cluster.nodes()).nodes.filter(({ state }) => state === "up");
      return up.length === 3 && (await db.cluster.fragments()).every(({ serving }) => serving);
    });
    const before = application.acknowledged.length;
    await sleep(dwellMs);
    const transfers = (): string =>
      `${application.acknowledged.length} transfers, failed: ${JSON.stringify(application.failures)}`;
    await waitFor(`the 0.4 client to commit (${step})`, async () => {
      if (application.acknowledged.length <= before + 5) throw new Error(transfers());
      return true;
    });
    this.completed.push(step);
    printProgress(`  ${process.uptime().toFixed(0)} s: ${step} (${transfers()})`);
  }
}

/** Repeats a query that fails or has no answer, as it may during a change of leader. */
async function answerTo<T>(what: string, query: () => Promise<T | null | undefined>): Promise<T> {
  let answer: T | undefined;
  await waitFor(what, async () => {
    answer = (await query()) ?? undefined;
    return answer !== undefined;
  });
  return answer as T;
}

async function waitFor(what: string, condition: () => Promise<boolean>): Promise<void> {
  let lastError = "";
  const holds = (): Promise<boolean> =>
    condition().catch((error: unknown) => {
      lastError = `; last error: ${error}`;
      return false;
    });
  if (!(await until(holds, timeoutMs, 200))) throw new Error(`timed out waiting for ${what}${lastError}`);
}
