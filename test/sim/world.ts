// A simulated cluster: hosts with clocks and disks, the network, the log server, a worker pool and a supervisor.
// - One seed decides everything: every part draws from its own fork.
// - A restarted host is a new process on the same disk: new incarnation, boot count + 1.
// - An exception in an actor does not stop the run. It is recorded, and the host restarts as in production.

import type { Message } from "../../src/base/kernel/context.js";
import type { ActorId, Request } from "../../src/base/kernel/effect.js";
import { type Random, seededRandom } from "../../src/base/kernel/random.js";
import { queues, streams, subjects } from "../../src/base/names/subjects.js";
import { snapshotPartsKept } from "../../src/control/ledger/capacity.js";
import type { Store } from "../../src/data/fragment/store.js";
import { type CacheConditions, CacheCounts, SimCache } from "./cache.js";
import type { Cast, Shape } from "./cast.js";
import { Clock, HostClock } from "./clock.js";
import { ComputePool, calmCompute } from "./compute.js";
import { mountDisk } from "./disk.js";
import { SimFiles } from "./files.js";
import { calmHost, Host, type HostConditions } from "./host.js";
import { LogServer } from "./log.js";
import { Network } from "./network.js";
import { DamagedValue, type DiskCopy, SimStore, simCompression } from "./store.js";
import type { Tamper, Taps } from "./tap.js";
import type { Trace } from "./trace.js";

export type HostKind = "node" | "router" | "control";

/** A simulated machine, which outlives restarts of its process. */
export interface Seat {
  readonly name: string;
  readonly kind: HostKind;
  readonly zone: string;
  readonly clock: HostClock;
  readonly store: SimStore | undefined;
  host: Host | undefined;
  starts: number;
  oldDisk: DiskCopy | undefined;
  lastCrashMs: number;
  /** The disk is full until this time. */
  diskFullUntilMs: number;
  /** The host was stopped deliberately and is not restarted. */
  rests: boolean;
}

export interface WorldOptions {
  readonly seed: number;
  readonly shape: Shape;
  readonly cast: Cast;
  readonly trace: Trace;
  /** Without it, all reads are cached. */
  readonly cache?: CacheConditions | undefined;
  readonly tamper?: Tamper | undefined;
}

const startAgainMs = 200;

/** How the supervisor handles crashes; drawn for each run. */
export interface Supervision {
  restartMinMs: number;
  restartMaxMs: number;
  /** Fraction of crashes that are reported to the leaders immediately. */
  tellsDeath: number;
}

export class World {
  readonly clock = new Clock();
  readonly network: Network;
  readonly log: LogServer;
  readonly compute: ComputePool;
  readonly files = new SimFiles();
  readonly seats: Seat[] = [];
  readonly random: Random;
  readonly thrown: string[] = [];
  supervision: Supervision = { restartMinMs: 200, restartMaxMs: 800, tellsDeath: 0.5 };
  /** Called for every message that an actor processes. */
  onMessage: (host: string, actor: ActorId, message: Message) => void = () => {};
  readonly counts = { crashes: 0, starts: 0, stumbles: 0 };
  readonly cacheCounts = new CacheCounts();
  private closing = false;
  private nodesMade = 0;

  constructor(readonly options: WorldOptions) {
    this.random = seededRandom(options.seed).fork("world");
    this.network = new Network(this.clock, this.random.fork("network"));
    this.log = new LogServer(this.clock, this.network, this.random.fork("log"));
    this.compute = new ComputePool(this.clock, this.random.fork("compute"), options.cast.jobs, options.cast.storeJobs);
    const { shape } = options;
    const { initialLogGroups = shape.logGroups } = shape;
    for (let group = 0; group < initialLogGroups; group++) this.log.create(streams.log(group));
    for (let partition = 0; partition < shape.partitions; partition++) {
      this.log.create(streams.ledger(partition));
      this.log.create(streams.snapshot(partition), snapshotPartsKept);
    }
    this.log.create(streams.lease, 1);
    this.seat("control", "c", shape.control);
    this.seat("node", "n", shape.nodes);
    this.seat("router", "r", shape.routers);
  }

  /** Starts every host after a short delay. */
  open(): void {
    const random = this.random.fork("open");
    for (const seat of this.seats) this.clock.after(random.next() * 50, () => this.start(seat));
  }

  close(): void {
    this.closing = true;
  }

  seatsOf(kind: HostKind): Seat[] {
    return this.seats.filter((seat) => seat.kind === kind);
  }

  start(seat: Seat): void {
    if (seat.host !== undefined || this.closing || seat.rests) return;
    // A node must write its boot count first, so it cannot start on a full disk.
    if (seat.diskFullUntilMs > this.clock.nowMs) {
      this.clock.after(startAgainMs, () => this.start(seat));
      return;
    }
    seat.starts++;
    this.counts.starts++;
    const life = this.random.fork(`life ${seat.name} ${seat.starts}`).hex(4);
    const incarnation = `${seat.name}-${seat.starts}-${life}`;
    const host = this.hostFor(seat, incarnation);
    seat.host = host;
    this.options.trace.note(this.clock.nowMs, seat.name, "starts", () => incarnation);
    const { cast, shape } = this.options;
    switch (seat.kind) {
      case "node":
        return this.startNode(seat, host, incarnation);
      case "router":
        host.start("router", cast.router(seat.name, shape));
        this.network.subscribe("foreshard.query.*.*", seat.name, host.listen("router"), queues.routers);
        return;
      case "control":
        for (let partition = 0; partition < shape.partitions; partition++) {
          const id = `leader/${partition}`;
          host.start(id, cast.leader({ member: seat.name, partition, incarnation }, shape));
          const heartbeats = [subjects.heartbeat(partition), subjects.heartbeatTo(partition, seat.name)];
          for (const subject of [...heartbeats, subjects.admin(partition), subjects.hostDied, subjects.forecasts])
            this.network.subscribe(subject, seat.name, host.listen(id));
        }
    }
  }

  /** Crashes the host's process. The supervisor restarts it later. */
  crash(seat: Seat, why: string, beforeRestart: () => void = () => {}): void {
    const { host } = seat;
    if (host === undefined) return;
    this.counts.crashes++;
    this.options.trace.note(this.clock.nowMs, seat.name, "dies", () => why);
    seat.host = undefined;
    seat.lastCrashMs = this.clock.nowMs;
    host.crash();
    const { restartMinMs, restartMaxMs, tellsDeath } = this.supervision;
    const random = this.random.fork(`death ${seat.name} ${seat.starts}`);
    if (seat.kind !== "router" && random.next() < tellsDeath) this.tellDeath(seat, host.incarnation, random);
    const afterMs = restartMinMs + random.next() * (restartMaxMs - restartMinMs);
    this.clock.after(afterMs, () => {
      beforeRestart();
      this.start(seat);
    });
  }

  /** One more node, with an empty disk; numbers are not used twice. */
  addNode(): void {
    this.seat("node", "n", 1, this.nodesMade);
    const seat = this.seats.at(-1);
    if (seat !== undefined) this.start(seat);
  }

  restSeat(seat: Seat, why: string): void {
    seat.rests = true;
    this.crash(seat, why);
  }

  wakeSeat(seat: Seat): void {
    seat.rests = false;
    this.start(seat);
  }

  removeSeat(seat: Seat): void {
    this.seats.splice(this.seats.indexOf(seat), 1);
  }

  /** The host's current processing speed. */
  pace(seat: Seat, conditions: HostConditions = calmHost): void {
    if (seat.host !== undefined) seat.host.conditions = conditions;
  }

  /** Clears all network, clock, disk and log faults, and resumes paused hosts. */
  heal(): void {
    this.network.heal();
    this.log.heal();
    this.compute.conditions = calmCompute;
    for (const seat of this.seats) {
      this.pace(seat);
      seat.host?.resume();
    }
  }

  private startNode(seat: Seat, host: Host, incarnation: string): void {
    const { store } = seat;
    if (store === undefined) throw new Error(`${seat.name} has no disk`);
    const disk = this.options.shape.diskOf?.(seat.name);
    if (disk !== undefined && seat.starts === 1) mountDisk(store, disk, () => this.clock.nowMs);
    store.bootCount++;
    // A node that reads a corrupt value exits, and the operator then removes its folder.
    store.onDamage = () =>
      this.clock.after(0, () => {
        if (seat.host !== host) return;
        this.counts.stumbles++;
        this.crash(seat, "a damaged value", () =>
          store.wipe(`disk-${seat.name}-${this.random.fork(`wiped ${seat.starts}`).hex(4)}`),
        );
      });
    const { storeId, bootCount } = store;
    const role = {
      id: seat.name,
      zone: seat.zone,
      incarnation,
      storeId,
      bootCount,
      store: this.behindCache(store, host),
    };
    host.start("node", this.options.cast.node(role, this.options.shape));
    this.network.subscribe(subjects.exec(seat.name), seat.name, host.listen("node"));
    for (const access of ["read", "write", "check"] as const)
      this.network.subscribe(subjects.directs(access, seat.name), seat.name, host.listen("node"));
    this.network.subscribe(subjects.peer(seat.name), seat.name, host.listen("node"));
  }

  private behindCache(store: SimStore, host: Host): Store {
    const { cache } = this.options;
    if (cache === undefined) return store;
    const random = this.random.fork(`cache ${host.incarnation}`);
    host.cache = new SimCache(store, cache, () => this.clock.nowMs, random, this.cacheCounts, store.bare);
    const { diskSpace, hasFiles }: Store = store;
    const unmeasured = { cachedReads: 0, diskReads: 0, readWaitMs: 0, readBusyMs: 0, backgroundReads: 0 };
    return {
      ...host.cache.reads,
      compression: simCompression,
      digests: store.digests,
      ...(diskSpace && { diskSpace }),
      ...(hasFiles && { hasFiles, takesFiles: () => true }),
      declareIndex: (prefix, index, fieldCount) => store.declareIndex(prefix, index, fieldCount),
      freeBytes: () => store.freeBytes(),
      space: () => store.space(),
      takeIncidents: () => store.takeIncidents(),
      io: () => ({ ...unmeasured, stalledMs: host.stalledMs }),
    };
  }

  private tellDeath(seat: Seat, incarnation: string, random: Random): void {
    this.clock.after(1 + random.next() * 20, () =>
      this.network.publish("supervisor", subjects.hostDied, { kind: "hostDied", node: seat.name, incarnation }),
    );
  }

  private seat(kind: HostKind, letter: string, count: number, from = 0): void {
    if (kind === "node") this.nodesMade = from + count;
    for (let index = from; index < from + count; index++) {
      const name = `${letter}${index + 1}`;
      const random = this.random.fork(`seat ${name}`);
      const rate = 1 + (random.next() - 0.5) * 0.01;
      this.seats.push({
        name,
        kind,
        zone: `z${(index % 3) + 1}`,
        clock: new HostClock(this.clock, random.next() * 1e6, rate),
        store: kind === "node" ? this.storeFor(`disk-${name}-${random.hex(4)}`) : undefined,
        host: undefined,
        starts: 0,
        oldDisk: undefined,
        lastCrashMs: 0,
        diskFullUntilMs: 0,
        rests: false,
      });
    }
  }

  private hostFor(seat: Seat, incarnation: string): Host {
    const { trace, shape } = this.options;
    const parts = {
      clock: this.clock,
      network: this.network,
      log: this.log,
      compute: this.compute,
      files: this.files,
      appendTimeoutMs: shape.timing.appendTimeoutMs,
      readTimeoutMs: shape.timing.askTimeoutMs,
      diskFull: () => {
        if (seat.diskFullUntilMs <= this.clock.nowMs) return false;
        const host = seat.host;
        this.clock.after(0, () => {
          if (seat.host === host) this.crash(seat, "no room on its disk");
        });
        return true;
      },
      say: (line: string) => trace.say(this.clock.nowMs, line),
      violated: (line: string) => void this.thrown.push(`at ${(this.clock.nowMs / 1000).toFixed(3)} s ${line}`),
      crashed: (host: Host, actor: ActorId, error: unknown) => {
        this.options.trace.say(this.clock.nowMs, `${host.name} ${actor} failed: ${String(error)}`);
        // The kernel is in the middle of a step: the process ends right after it.
        this.clock.after(0, () => {
          if (seat.host === host) this.crash(seat, `${actor} failed`);
        });
      },
    };
    return new Host(
      seat.name,
      incarnation,
      parts,
      seat.clock,
      seat.store,
      this.random.fork(incarnation),
      this.tapsOf(seat.name),
    );
  }

  private storeFor(id: string): SimStore {
    const store = new SimStore(id);
    if (this.options.shape.movesFiles === true) store.hasFiles = () => true;
    return store;
  }

  tapsOf(host: string): Taps {
    const { trace, tamper } = this.options;
    return {
      onMessage: (actor: ActorId, message: Message) => {
        trace.note(this.clock.nowMs, `${host} ${actor}`, message.kind, () => storyOf(message));
        this.onMessage(host, actor, message);
      },
      onThrow: (actor: ActorId, message: Message, error: unknown) => {
        // The process ends because of what it read, as in production.
        if (error instanceof DamagedValue) return;
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        this.thrown.push(`at ${(this.clock.nowMs / 1000).toFixed(3)} s ${host} ${actor} on ${message.kind}: ${text}`);
      },
      tamper,
    };
  }
}

const storyLength = 300;

/** A one-line summary of a message. */
function storyOf(message: Message): string {
  if (message.kind === "request") return `${(message as Request).subject} ${plain((message as Request).body)}`;
  return plain(message);
}

function plain(value: unknown): string {
  const text = JSON.stringify(value, (_key, part: unknown) => {
    if (part instanceof Uint8Array) return `<${part.length} bytes>`;
    return typeof part === "bigint" ? String(part) : part;
  });
  return text === undefined ? "" : text.length > storyLength ? `${text.slice(0, storyLength)}…` : text;
}
