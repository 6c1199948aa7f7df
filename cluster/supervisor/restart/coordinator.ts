// Restarts the hosts and managed nats-servers of all machines one at a time, waiting for the cluster to be healthy after
// each. The supervisor that receives the request coordinates; any supervisor can report the progress.
// - Only one rolling restart runs at a time: it begins only if every machine agrees to follow it.
// - Leaders are the last hosts to restart, so that leadership changes only once.
// - If the cluster does not recover after a step, the restart aborts with the reason and leaves the rest untouched.
// - A restart never begins after the caller's deadline. If the cluster is not healthy in time, the request is rejected.
// - Fewer than three nats-servers are not restarted, because requests would fail meanwhile.

import { randomBytes } from "node:crypto";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { RestartState } from "../../client/cluster-types.js";
import { type Inventory, machineText } from "../../monitoring/health/machine-status.js";
import { severalServers } from "../../nats-server/access.js";
import { until } from "../../nats-server/until.js";
import type { Log } from "../../platform/log.js";
import { inventoryQuestion, type Survey, type SurveyPorts, survey } from "../peers/survey.js";
import { supervisorTuning } from "../tuning.js";
import { missingReplicas, missingStreams } from "./health.js";
import {
  Participant,
  type ParticipantPorts,
  type Progress,
  type Reply,
  replySchema,
  restartTopic,
  type Step,
} from "./participant.js";

export interface RollingPorts extends SurveyPorts, ParticipantPorts {
  /** Undefined without `--machine`. */
  readonly machine: string | undefined;
  readonly log: Log;
  notice(text: string): void;
}

interface PlannedStep extends Step {
  readonly machine: Inventory;
}

const underWay = fail("NOT_POSSIBLE", "a rolling restart is in progress; see foreshard restart --watch");

/** The shares of the caller's timeout by which each phase ends. The rest is reserved for the reply. */
const phaseEnds = { survey: 0.4, health: 0.7, agreement: 0.9 } as const;
const requestTimeoutMs = 2_000;
const pollMs = 100;
const roleOrder = ["router", "forecaster", "node", "control"];

export class RollingRestart {
  private readonly participant: Participant;
  private readonly openedAtMs = performance.now();
  /** The latest restart that this supervisor has coordinated. */
  private progress: Progress | undefined;
  private endedAtMs = 0;
  private announcer: NodeJS.Timeout | undefined;

  constructor(private readonly ports: RollingPorts) {
    this.participant = new Participant(ports);
  }

  /** `grantedMs` is the caller's timeout. */
  async begin(grantedMs: number): Promise<Result<object>> {
    if (this.participant.state().running) return underWay;
    const askedMs = performance.now();
    const leftMs = (share: number): number => askedMs + grantedMs * share - performance.now();
    const found = await survey(this.ports, inventoryQuestion, leftMs(phaseEnds.survey));
    const steps = stepsOf(found);
    let missing = "";
    await until(
      async () => {
        missing = (await this.missingFor(steps, found.machines)) || silenceIn(found);
        return missing === "";
      },
      leftMs(phaseEnds.health),
      pollMs,
    );
    if (missing !== "" || leftMs(phaseEnds.agreement) <= 0) return degraded(missing);
    if (this.participant.state().running) return underWay;
    const left = steps.map(({ name }) => name);
    this.open(left);
    const replies = await Promise.all(found.machines.map((machine) => this.ask(machine, leftMs(phaseEnds.agreement))));
    const silent = found.machines.filter((_, at) => replies[at] === undefined).map(({ name }) => name);
    const refusal = replies.find((reply) => reply?.state === "refused")?.why ?? silenceIn({ ...found, silent });
    if (refusal !== "") {
      this.end(`nothing was restarted, because ${refusal}`);
      return silent.length > 0 ? degraded(refusal) : underWay;
    }
    void this.roll(steps).catch((error: unknown) => this.end(error instanceof Error ? error.message : String(error)));
    return ok({ begun: true, steps: left });
  }

  async state(): Promise<RestartState> {
    // A supervisor that has just started learns of a running restart with the next announcement.
    const listenMs = this.ports.machine === undefined ? 0 : 2 * supervisorTuning.restartAnnounceMs;
    await until(() => this.participant.hasHeard, this.openedAtMs + listenMs - performance.now());
    return this.participant.state();
  }

  close(): void {
    this.end(`${machineText(this.ports.machine ?? "")}, which ran the restart, was stopped`);
    clearInterval(this.announcer);
  }

  private async roll(steps: readonly PlannedStep[]): Promise<void> {
    for (const [at, step] of steps.entries()) {
      const { name } = step;
      this.update({ now: name, left: steps.slice(at + 1).map((later) => later.name) });
      const failure = (await this.carryOut(step)) || (await this.recover(step, steps.slice(at + 1, at + 2)));
      if (this.progress?.running !== true) return;
      if (failure !== "") {
        this.ports.log("error", "rollingRestartFailed", { at: name, why: failure });
        this.ports.notice(`the rolling restart was aborted at ${name}: ${failure}`);
        return this.end(`${name}: ${failure}`);
      }
      this.update({ done: [...this.progress.done, name] });
    }
    this.ports.notice(`the rolling restart is done: ${this.progress?.done.join(" ")}`);
    this.end(null);
  }

  /** Returns "", or why the step failed. */
  private async carryOut({ machine, ...step }: PlannedStep): Promise<string> {
    let failure = "";
    await this.waitUntil(async () => {
      const reply = await this.ask(machine, requestTimeoutMs, step);
      if (reply === undefined) failure = silenceOf([machine.name]);
      else failure = reply.state === "accepted" ? "it is still restarting" : reply.why;
      return reply === undefined || reply.state === "accepted" ? failure : "";
    });
    return failure;
  }

  /** Waits for the cluster to recover from `step`. Returns "", or what is still missing. */
  private recover(step: PlannedStep, next: readonly Step[]): Promise<string> {
    const { id, name } = step.machine;
    return this.waitUntil(async () => {
      const reply = await this.ports.peers.ask(id, inventoryQuestion.topic, {}, requestTimeoutMs);
      const machine = inventoryQuestion.reply.safeParse(reply).data;
      return machine === undefined ? silenceOf([name]) : this.missingFor([step, ...next], [machine]);
    });
  }

  private async missingFor(steps: readonly Step[], machines: readonly Inventory[]): Promise<string> {
    const missing = await missingReplicas(this.ports.inbox, machines);
    return missing === "" && steps.some(({ kind }) => kind === "server") ? missingStreams(this.ports.inbox) : missing;
  }

  /** Polls until nothing is missing, the time is up or the restart has ended, and returns the last result. */
  private async waitUntil(findMissing: () => Promise<string>): Promise<string> {
    let missing = "";
    await until(
      async () => {
        if (this.progress?.running !== true) return true;
        missing = await findMissing();
        const waitsFor = missing === "" ? null : missing;
        if (waitsFor !== this.progress.waitsFor) this.update({ waitsFor });
        return missing === "";
      },
      supervisorTuning.restartRecoveryMs,
      pollMs,
    );
    return missing;
  }

  private async ask({ id }: Inventory, timeoutMs: number, step?: Step): Promise<Reply | undefined> {
    const reply = await this.ports.peers.ask(id, restartTopic, { progress: this.progress, step }, timeoutMs);
    return replySchema.safeParse(reply).data;
  }

  private open(left: string[]): void {
    const identity = { id: randomBytes(8).toString("hex"), coordinator: this.ports.machine ?? "" };
    this.progress = { ...identity, running: true, done: [], left, now: null, failed: null, waitsFor: null };
    this.participant.receive(this.progress);
    clearInterval(this.announcer);
    this.announcer = setInterval(() => this.announce(), supervisorTuning.restartAnnounceMs).unref();
  }

  private end(failed: string | null): void {
    if (this.progress?.running !== true) return;
    this.endedAtMs = performance.now();
    this.update({ running: false, now: null, waitsFor: null, failed });
  }

  private update(change: Partial<Progress>): void {
    if (this.progress?.running !== true) return;
    this.progress = { ...this.progress, ...change };
    this.announce();
  }

  /** The end is repeated too, for supervisors that were disconnected when it came. */
  private announce(): void {
    const { progress } = this;
    if (progress === undefined) return;
    this.participant.receive(progress);
    this.ports.peers.tell(restartTopic, { progress });
    if (!progress.running && performance.now() - this.endedAtMs > supervisorTuning.restartSilenceMs)
      clearInterval(this.announcer);
  }
}

function stepsOf({ machines, members }: Survey<Inventory>): PlannedStep[] {
  const leaders = new Set(members?.partitions.map(({ leader }) => leader));
  const hosts = machines
    .flatMap((machine) =>
      machine.hosts.map(({ id, role }) => ({
        machine,
        id,
        rank: roleOrder.indexOf(role) * 2 + Number(leaders.has(id)),
      })),
    )
    .sort((a, b) => a.rank - b.rank)
    .map(({ machine, id }): PlannedStep => ({ machine, kind: "host", name: id }));
  const servers = machines.flatMap((machine) =>
    machine.servers.map((name): PlannedStep => ({ machine, kind: "server", name })),
  );
  return servers.length < severalServers ? hosts : [...hosts, ...servers];
}

function silenceIn({ members, silent }: Survey<Inventory>): string {
  if (members === undefined) return "no router answers";
  return silent.length === 0 ? "" : silenceOf(silent);
}

function silenceOf(machines: readonly string[]): string {
  return `the supervisor of ${machines.map(machineText).join(", ")} does not answer, or runs a release before 0.4`;
}

function degraded(missing: string): Result<never> {
  return fail(
    "NOT_POSSIBLE",
    `the cluster is degraded (${missing || "the health check timed out"}): a restart now could stop the last replica of a fragment. Nothing was restarted; see foreshard doctor`,
    { missing },
  );
}
