// Observes the NATS servers periodically, and carries out the balancer's steps with JetStream's account-level API.
// - Every supervisor observes, so that each can report the load. Only the one whose machine runs the leader of the first
//   control partition acts.

import { setTimeout as sleep } from "node:timers/promises";
import { machineOf } from "../../src/base/names/machines.js";
import { AbsenceWatch } from "../../src/control/nats/absence.js";
import type { KnownServer } from "../../src/control/nats/balancer.js";
import {
  Balancer,
  type BalancingMode,
  type Decision,
  type NatsLoad,
  type Step,
} from "../../src/control/nats/balancer.js";
import type { Homes } from "../../src/control/nats/plan.js";
import type { Log } from "../platform/log.js";
import { askCluster, nodesAnswer } from "../runtime/ask-cluster.js";
import type { Connection } from "../runtime/connection.js";
import { type Inbox, openInbox } from "../runtime/inbox.js";
import { reportOnce } from "../runtime/incident-reporter.js";
import { callApiLater } from "../runtime/jetstream.js";
import { findServers } from "./census.js";
import { movesStreamsSafely } from "./server-version.js";
import { listStreams, type StreamList } from "./stream-list.js";

export interface BalancingPorts {
  readonly connection: Connection;
  /** The configured addresses of external servers. Undefined for managed servers, which all hold every stream. */
  readonly addresses: readonly string[] | undefined;
  readonly mode: BalancingMode;
  /** All periods are multiples of the interval between load samples. */
  readonly sampleIntervalMs: number;
  readonly log: Log;
  /** Whether a host runs on this machine. */
  isLocal(host: string): boolean;
  notice(text: string): void;
  /** Undefined without access to the system account. */
  readonly transferMetadataLeader?: (() => Promise<void>) | undefined;
}

const minPollMs = 500;
const absencePollMs = 2500;
const minSettleMs = 5000;
const callTimeoutMs = 5000;
const maxUnreported = 16;

export class NatsBalancing {
  /** The result of the latest observation. */
  load: NatsLoad | undefined;
  private readonly inbox: Inbox;
  private readonly balancer: Balancer;
  private readonly known: KnownServers | undefined;
  private readonly closing = new AbortController();
  /** Incidents that no leader has recorded yet. */
  private unreported: readonly string[] = [];
  private homes: Homes | undefined;

  constructor(private readonly ports: BalancingPorts) {
    const { connection, addresses, mode, sampleIntervalMs: intervalMs } = ports;
    this.inbox = openInbox(connection);
    this.known = addresses && new KnownServers(connection, addresses);
    const settleMs = Math.max(minSettleMs, 3 * intervalMs);
    this.balancer = new Balancer(mode, {
      settleMs,
      stepMs: settleMs / 6,
      rateWindowMs: 2 * settleMs,
      cooldownMs: 20 * settleMs,
    });
  }

  /** The version of each external server that has been found, and of the connected one. */
  versions(): Record<string, string> {
    const { info } = this.ports.connection.nats;
    const servers = [
      ...(this.known?.servers ?? []),
      ...(info ? [{ name: info.server_name, version: info.version }] : []),
    ];
    return Object.fromEntries(servers.map(({ name, version }) => [name, version]));
  }

  start(): void {
    const { addresses, mode, sampleIntervalMs } = this.ports;
    void this.repeat(
      () => this.round(),
      () => (this.balancer.isMoving ? 0 : sampleIntervalMs / 2),
    );
    // The servers of one machine cannot be cut off from each other.
    if (addresses === undefined || mode === "off") return;
    // This cannot be part of a round, which spends many seconds probing an absent server.
    const absence = new AbsenceWatch();
    void this.repeat(
      () => this.keepTermsAhead(absence),
      () => (absence.isActive ? 0 : absencePollMs),
    );
  }

  close(): void {
    this.closing.abort();
    this.inbox.close();
  }

  private async repeat(work: () => Promise<void>, pauseMs: () => number): Promise<void> {
    const { signal } = this.closing;
    while (!signal.aborted) {
      await work().catch((error: unknown) => this.ports.log("warn", "natsBalancingFailed", { why: String(error) }));
      await sleep(Math.max(minPollMs, pauseMs()), undefined, { signal, ref: false }).catch(() => undefined);
    }
  }

  private async round(): Promise<void> {
    let decision = await this.observe();
    if (decision?.step === undefined && this.unreported.length === 0) return;
    const isActing = await this.isActing();
    if (isActing === false) this.unreported = [];
    if (isActing !== true) return;
    await this.report();
    if (decision?.step?.kind === "move") {
      // A server may have been lost or downgraded since the last search.
      this.known?.forget();
      decision = await this.observe();
    }
    if (decision?.step !== undefined && !this.closing.signal.aborted) await this.carryOut(decision.step);
  }

  private async observe(): Promise<Decision | undefined> {
    const list = await listStreams(this.inbox, this.ports.connection.nats.info?.server_name ?? "");
    const known = list && list.cluster !== "" ? await this.known?.find(list.cluster, holdersOf(list)) : undefined;
    if (known !== undefined && this.ports.mode !== "off") await this.findHomes();
    const seen = { streams: [], isComplete: false, ...list, known, homes: this.homes };
    const decision = this.balancer.observe(seen, performance.now());
    const { load, incidents } = decision;
    if (load.isBlocked && load.balancing !== this.load?.balancing) this.ports.notice(`NATS: ${load.balancing}`);
    this.load = list === undefined ? { servers: [], balancing: "JetStream does not answer", isBlocked: true } : load;
    for (const note of incidents) this.ports.log("warn", "streamMoveInterrupted", { note });
    this.unreported = [...this.unreported, ...incidents].slice(-maxUnreported);
    return decision;
  }

  /** A server is on the machine of the same name. Without a reply, the former homes remain. */
  private async findHomes(): Promise<void> {
    const writers = nodesAnswer.safeParse(await askCluster(this.inbox, "nodes")).data?.logWriters;
    if (writers !== undefined) this.homes = new Map(writers.map(({ stream, node }) => [stream, machineOf(node)]));
  }

  /** A transfer that fails stays due. The metadata group goes last, because the other transfers need its leader. */
  private async keepTermsAhead(absence: AbsenceWatch): Promise<void> {
    const list = await listStreams(this.inbox, "");
    const due = absence.observe(list?.streams ?? [], performance.now());
    if (due.length === 0 || (await this.isActing()) !== true) return;
    await Promise.all(due.map((step) => this.request(step)));
    await this.ports.transferMetadataLeader?.();
  }

  private request(step: Step): ReturnType<typeof callApiLater> {
    const [call, body] = requestFor(step);
    this.ports.log("info", "natsBalancing", { ...step });
    return callApiLater(this.inbox, `${call}.${step.stream}`, body, callTimeoutMs);
  }

  /** Undefined if the leader is not known. */
  private async isActing(): Promise<boolean | undefined> {
    const answer = nodesAnswer.safeParse(await askCluster(this.inbox, "nodes"));
    const leader = answer.data?.partitions.find(({ partition }) => partition === 0)?.leader ?? "";
    return leader === "" ? undefined : this.ports.isLocal(leader);
  }

  private async carryOut(step: Step): Promise<void> {
    const { log } = this.ports;
    const [call] = requestFor(step);
    this.balancer.started(step, performance.now());
    const answer = await this.request(step);
    if (answer.kind === "ok") return;
    const why =
      answer.kind === "error"
        ? `JetStream refused ${call} for ${step.stream}: ${answer.error.words}`
        : `JetStream did not answer ${call}; check that the supervisor's NATS user may publish to $JS.API.${call}.*`;
    log("warn", "natsBalancingFailed", { why });
    this.balancer.refused(step, why, performance.now());
  }

  private async report(): Promise<void> {
    const [note, ...rest] = this.unreported;
    if (note === undefined) return;
    if (await reportOnce(this.inbox, { kind: "streamMoveInterrupted", note })) this.unreported = rest;
  }
}

function holdersOf({ streams }: StreamList): string[] {
  return [
    ...new Set(streams.flatMap(({ copies }) => copies.flatMap(({ server, isUp }) => (isUp ? [server] : [])))),
  ].sort();
}

function requestFor(step: Step): readonly [call: string, body: object | undefined] {
  switch (step.kind) {
    case "transfer":
      return ["STREAM.LEADER.STEPDOWN", { placement: { preferred: step.to } }];
    case "move":
    case "return":
      return ["STREAM.PEER.EVACUATE", { peer: step.from }];
    case "cancel":
      return ["STREAM.CANCEL_MOVE", undefined];
  }
}

// Finds the JetStream servers of an external NATS cluster and their versions, including servers that hold no stream.

/** Servers log each probe if they require TLS, so probes are rare unless the advertised addresses change. */
const refreshMs = 300_000;

class KnownServers {
  /** The result of the latest search. */
  servers: readonly KnownServer[] = [];
  private key = "";
  private foundAtMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly connection: Connection,
    private readonly addresses: readonly string[],
  ) {}

  /** `holders` describes the servers that hold streams; any change of it causes a new search. */
  async find(cluster: string, holders: readonly string[]): Promise<readonly KnownServer[]> {
    const key = [cluster, ...holders, ...[...(this.connection.nats.info?.connect_urls ?? [])].sort()].join(" ");
    if (key === this.key && performance.now() - this.foundAtMs < refreshMs) return this.servers;
    // Expecting one more server repeats the probes, which finds servers behind a load balancer.
    const found = await findServers(this.addresses, holders.length + 1);
    this.servers = found
      .filter((server) => server.jetstream === true && server.cluster === cluster)
      .map(({ server_name: name = "", version = "" }) => ({ name, version, movesSafely: movesStreamsSafely(version) }));
    this.key = key;
    this.foundAtMs = performance.now();
    return this.servers;
  }

  /** Makes the next `find` search again. */
  forget(): void {
    this.key = "";
  }
}
