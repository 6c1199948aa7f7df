// A minimal runtime for leader tests: a virtual clock, in-memory streams, and hosts that each run one leader in a real
// kernel. A host can be paused (its messages queue while time passes), killed, or partitioned from the streams.

import { createLeader } from "../../../actors/leader.js";
import type { AdminAnswer } from "../../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../../src/api/protocol/admin-codec.js";
import type { Heartbeat, HeartbeatAnswer, ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { Verified } from "../../../src/api/protocol/fields.js";
import type { Timing } from "../../../src/base/config/limits.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import type {
  AppendOutcome,
  LogRecord,
  ReadOutcome,
  ReplyTo,
  StreamOutcome,
  VersionSurvey,
  WorldMessage,
} from "../../../src/base/kernel/effect.js";
import { Kernel, type Outward, type World } from "../../../src/base/kernel/kernel.js";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent, LedgerRecord } from "../../../src/control/ledger/event.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import { decodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView, FragmentView } from "../../../src/control/ledger/view.js";
import type { NodeCapacity } from "../../../src/prediction/load/capacity.js";
import { testHash } from "../../hash.js";

export const timing: Timing = {
  leaderLeaseMs: 1500,
  leaderRenewMs: 300,
  heartbeatMs: 250,
  nodeLeaseMs: 1500,
  leaseMarginMs: 100,
  rebuildAfterMs: 5000,
  askTimeoutMs: 1000,
  appendTimeoutMs: 2000,
};

const logGroups = 16;

interface Stream {
  records: { readonly seq: number; readonly subject: string; readonly bytes: Uint8Array }[];
  lastSeq: number;
  created: string;
  /** Simulated stream size, for trimming tests. */
  bytes: number;
}

/** Pending worker jobs, which the test completes. */
export interface Job {
  readonly job: string;
  readonly input: unknown;
  readonly done: (outcome: Extract<WorldMessage, { kind: "computed" }>["outcome"]) => void;
}

interface Event {
  readonly atMs: number;
  readonly command: number;
  readonly run: () => void;
}

export class Streams {
  readonly all = new Map<string, Stream>();
  readonly trims: { readonly stream: string; readonly belowSeq: number }[] = [];
  /** Streams that are reported as gone until they are created. */
  readonly absent = new Set<string>();
  readonly creations: string[] = [];
  canCreate = true;
  onAppend: (stream: string) => void = () => undefined;

  create(name: string): void {
    this.creations.push(name);
    if (this.canCreate) this.absent.delete(name);
  }

  at(name: string): Stream {
    const known = this.all.get(name);
    if (known !== undefined) return known;
    const made: Stream = { records: [], lastSeq: 0, created: "first", bytes: 0 };
    this.all.set(name, made);
    return made;
  }

  append(name: string, subject: string, bytes: Uint8Array, expectedSeq: number): AppendOutcome {
    const stream = this.at(name);
    const lastSeq = stream.records.findLast((record) => record.subject === subject)?.seq ?? 0;
    if (lastSeq !== expectedSeq) return { kind: "refused", lastSeq };
    const seq = ++stream.lastSeq;
    stream.records.push({ seq, subject, bytes });
    this.onAppend(name);
    return { kind: "stored", seq };
  }

  read(name: string, subject: string, at: "last" | "exact" | "next", seq: number): ReadOutcome {
    const found = this.at(name).records.filter((record) => record.subject === subject);
    const record =
      at === "last"
        ? found.at(-1)
        : found.find((candidate) => (at === "exact" ? candidate.seq === seq : candidate.seq >= seq));
    return record === undefined ? { kind: "none" } : { kind: "record", record: { ...record, timeMs: 0 } };
  }

  trim(name: string, belowSeq: number): void {
    const stream = this.at(name);
    this.trims.push({ stream: name, belowSeq });
    stream.records = stream.records.filter(({ seq }) => seq >= belowSeq);
    stream.lastSeq = Math.max(stream.lastSeq, belowSeq - 1);
  }

  state(name: string): StreamOutcome {
    if (this.absent.has(name)) return { kind: "gone" };
    const { records, lastSeq, created, bytes } = this.at(name);
    const firstSeq = records[0]?.seq ?? lastSeq + 1;
    return { kind: "state", state: { firstSeq, lastSeq, messages: records.length, bytes, created } };
  }
}

interface Follow {
  next: number;
}

class Host implements World {
  readonly kernel: Kernel;
  readonly follows = new Map<string, Follow>();
  private readonly timers = new Map<string, number>();
  paused = false;
  dead = false;
  /** The host is partitioned from the streams, so its appends and reads are lost. */
  cut = false;
  crash: unknown;
  private waiting: (() => void)[] = [];

  constructor(
    private readonly sim: Sim,
    readonly member: string,
    readonly incarnation: string,
    seed: number,
  ) {
    this.kernel = new Kernel(this, seededRandom(seed));
  }
  nowMs(): number {
    return this.sim.nowMs;
  }
  wallMs(): number {
    return 1_700_000_000_000 + this.sim.nowMs;
  }
  scheduled(): void {
    this.sim.after(0, () => this.whenAwake(() => this.run()));
  }
  whenAwake(act: () => void): void {
    if (this.dead) return;
    if (this.paused) this.waiting.push(act);
    else act();
  }
  resume(): void {
    this.paused = false;
    const waiting = this.waiting;
    this.waiting = [];
    for (const act of waiting) act();
  }
  private run(): void {
    while (this.kernel.run(1000) > 0);
  }
  deliver(message: WorldMessage | { readonly kind: string }): void {
    this.whenAwake(() => {
      this.kernel.deliver("leader", message);
    });
  }
  reply(to: ReplyTo, body: unknown): void {
    this.sim.replied(Number(to.reply), this.member, body);
  }
  forget(): void {}
  crashed(_actor: string, error: unknown): void {
    this.crash = error;
  }
  perform(_actor: string, effect: Outward): void {
    const { sim } = this;
    const { streams: store } = sim;
    switch (effect.kind) {
      case "append": {
        const { log, bytes, expectedSeq, ticket } = effect;
        if (this.cut)
          return this.later({ kind: "appended", ticket, outcome: { kind: "unknown" } }, timing.appendTimeoutMs);
        sim.appends.push(log.stream);
        sim.after(sim.appendMs + (log.stream === streams.lease ? 0 : sim.ledgerDelayMs), () => {
          const outcome = store.append(log.stream, log.subject, bytes, expectedSeq);
          this.later({ kind: "appended", ticket, outcome });
        });
        return;
      }
      case "readLog": {
        const { log, at, seq, ticket } = effect;
        sim.reads.push(log.stream);
        if (this.cut) return this.later({ kind: "logRead", ticket, outcome: { kind: "unknown" } }, timing.askTimeoutMs);
        return this.later({ kind: "logRead", ticket, outcome: store.read(log.stream, log.subject, at, seq) });
      }
      case "readStream":
        if (effect.create === true) store.create(effect.stream);
        return this.later({ kind: "streamRead", ticket: effect.ticket, outcome: store.state(effect.stream) });
      case "surveyVersions":
        return this.later({ kind: "versionsSurveyed", ticket: effect.ticket, survey: sim.survey });
      case "trimStream":
        return store.trim(effect.stream, effect.belowSeq);
      case "follow":
        this.follows.set(effect.stream, { next: effect.fromSeq });
        return sim.after(1, () => this.pump(effect.stream));
      case "unfollow":
        this.follows.delete(effect.stream);
        return;
      case "wake": {
        const key = effect.name;
        const atMs = sim.nowMs + effect.afterMs;
        this.timers.set(key, atMs);
        return sim.after(effect.afterMs, () => {
          if (this.timers.get(key) !== atMs) return;
          this.timers.delete(key);
          this.deliver({ kind: "woke", name: key });
        });
      }
      case "unwake":
        this.timers.delete(effect.name);
        return;
      case "publish":
        sim.published.push({ subject: effect.subject, body: effect.body });
        return;
      case "log":
        sim.lines.push({ atMs: sim.nowMs, member: this.member, event: effect.event });
        return;
      case "ask": {
        const { subject, body, ticket, timeoutMs } = effect;
        sim.asked.push({ subject, body });
        const outcome =
          sim.answerMs < timeoutMs
            ? ({ kind: "answer", body: sim.answerOf() } as const)
            : ({ kind: "timeout" } as const);
        return this.later({ kind: "answered", ticket, outcome }, Math.min(sim.answerMs, timeoutMs));
      }
      case "compute": {
        const { job, input, ticket } = effect;
        sim.jobs.push({ job, input, done: (outcome) => this.later({ kind: "computed", ticket, outcome }) });
        return;
      }
      default:
        throw new Error(`the tiny world has no ${effect.kind}`);
    }
  }
  private later(message: WorldMessage, afterMs = 1): void {
    this.sim.after(afterMs, () => this.deliver(message));
  }
  /** Delivers pending records to the subscription on `stream`. */
  pump(stream: string): void {
    const follow = this.follows.get(stream);
    if (follow === undefined || this.dead || this.cut) return;
    for (const { seq, subject, bytes } of this.sim.streams.at(stream).records) {
      if (seq < follow.next) continue;
      follow.next = seq + 1;
      const record: LogRecord = { seq, bytes, timeMs: 0 };
      this.deliver({ kind: "followed", stream, subject, record, pending: 0 });
    }
  }
}

export interface SimOptions {
  readonly seed?: number;
  readonly partition?: number;
  readonly partitions?: number;
  readonly logRetainBytes?: number;
  readonly snapshotEvery?: number;
  readonly holdVersion?: boolean;
  readonly initialLogGroups?: number;
}

export class Sim {
  private replayed: { readonly records: object; readonly count: number; readonly view: ClusterView } | undefined;
  nowMs = 0;
  survey: VersionSurvey = { readers: [], requiredVersion: protocolVersion };
  /** Network delay of an append. */
  appendMs = 1;
  /** Added to the appends that do not renew the leader's lease. */
  ledgerDelayMs = 0;
  /** Streams of all appends sent so far. */
  readonly appends: string[] = [];
  readonly reads: string[] = [];
  readonly streams = new Streams();
  /** Messages that leaders have published. */
  readonly published: { readonly subject: string; readonly body: unknown }[] = [];
  /** Requests that leaders have sent to nodes, which reply after `answerMs`. */
  readonly asked: { readonly subject: string; readonly body: unknown }[] = [];
  answerMs = 1;
  answerOf = (): object => ({});
  readonly jobs: Job[] = [];
  readonly hosts = new Map<string, Host>();
  readonly nodes = new Map<string, ScriptedNode>();
  readonly lines: { readonly atMs: number; readonly member: string; readonly event: string }[] = [];
  private events: Event[] = [];
  private command = 0;
  private nextReply = 1;
  private readonly replies = new Map<number, (body: unknown, member: string) => void>();
  private starts = 0;

  constructor(readonly options: SimOptions = {}) {
    for (let group = options.initialLogGroups ?? logGroups; group < logGroups; group++)
      this.streams.absent.add(streams.log(group));
    this.streams.onAppend = (stream) => {
      for (const host of this.hosts.values()) this.after(1, () => host.pump(stream));
    };
  }

  after(afterMs: number, run: () => void): void {
    this.events.push({ atMs: this.nowMs + afterMs, command: this.command++, run });
  }

  /** Lets `ms` of virtual time pass. */
  pass(ms: number): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      let next: Event | undefined;
      for (const event of this.events)
        if (next === undefined || event.atMs < next.atMs || (event.atMs === next.atMs && event.command < next.command))
          next = event;
      if (next === undefined || next.atMs > endMs) break;
      this.events.splice(this.events.indexOf(next), 1);
      this.nowMs = next.atMs;
      next.run();
    }
    this.nowMs = endMs;
    for (const host of this.hosts.values()) if (host.crash !== undefined) throw host.crash;
  }

  /** Passes time until `wanted` holds; throws when it does not within `limitMs`. Returns how long it took. */
  until(what: string, wanted: () => boolean, limitMs = 20_000): number {
    const begunMs = this.nowMs;
    while (!wanted()) {
      if (this.nowMs - begunMs > limitMs) throw new Error(`not within ${limitMs} ms: ${what}`);
      this.pass(5);
    }
    return this.nowMs - begunMs;
  }

  startMember(member: string, holdVersion = this.options.holdVersion === true, leaseMs = timing.nodeLeaseMs): Host {
    const incarnation = `${member}-${++this.starts}`;
    const host = new Host(this, member, incarnation, (this.options.seed ?? 1) * 1000 + this.starts);
    const { partition = 0, partitions = 1, snapshotEvery = 1000, logRetainBytes = 1e9 } = this.options;
    const config = {
      member,
      incarnation,
      partition,
      partitions,
      logGroups,
      initialLogGroups: this.options.initialLogGroups,
      timing,
      snapshotEvery,
      logRetainBytes,
      holdVersion,
      leaseMs,
    };
    host.kernel.spawn("leader", createLeader(config, { hash: testHash }));
    this.hosts.set(member, host);
    host.deliver({ kind: "start" });
    return host;
  }

  kill(member: string): void {
    const host = this.host(member);
    host.dead = true;
  }

  host(member: string): Host {
    const host = this.hosts.get(member);
    if (host === undefined) throw new Error(`no member ${member}`);
    return host;
  }

  /** Sends a request to every member; the first answer counts. Undefined answers never come. */
  request(subject: string, body: unknown, answered: (body: unknown, member: string) => void): void {
    const travelled = unpack(pack(body));
    if (!travelled.ok) throw new Error(travelled.fault.message);
    for (const host of this.hosts.values()) {
      if (host.cut) continue;
      const reply = this.nextReply++;
      this.replies.set(reply, answered);
      this.after(1, () =>
        host.whenAwake(() =>
          host.kernel.request("leader", { kind: "request", subject, body: travelled.value, from: { reply }, user: "" }),
        ),
      );
    }
  }

  replied(reply: number, member: string, body: unknown): void {
    const answered = this.replies.get(reply);
    this.replies.delete(reply);
    this.after(1, () => answered?.(body, member));
  }

  /** Asks the leader and waits for its answer. */
  admin(request: AdminRequest, partition = this.options.partition ?? 0): AdminAnswer {
    let answer: AdminAnswer | undefined;
    this.request(subjects.admin(partition), request, (body) => {
      answer ??= body as AdminAnswer;
    });
    this.until("an answer of the leader", () => answer !== undefined);
    if (answer === undefined) throw new Error("no answer");
    return answer;
  }

  hostDied(node: string, incarnation: string): void {
    this.request(subjects.hostDied, { kind: "hostDied", node, incarnation }, () => undefined);
  }

  ledger(): { readonly seq: number; readonly record: LedgerRecord }[] {
    return this.streams.at(streams.ledger(this.options.partition ?? 0)).records.map(({ seq, bytes }) => {
      const record = decodeLedgerRecord(bytes);
      if (!record.ok) throw new Error(record.fault.message);
      return { seq, record: record.value };
    });
  }

  ledgerEvents(): LedgerEvent[] {
    return this.ledger().flatMap(({ record }) => record.events);
  }

  /** The view that results from replaying the ledger. */
  view(): ClusterView {
    const view = emptyView(this.options.partition ?? 0);
    for (const { seq, record } of this.ledger()) fold(view, seq, record);
    return view;
  }

  /** Like `view`, but replayed only when the ledger has changed, so callers must not modify it. */
  sharedView(): ClusterView {
    const { records } = this.streams.at(streams.ledger(this.options.partition ?? 0));
    if (this.replayed?.records !== records || this.replayed.count !== records.length)
      this.replayed = { records, count: records.length, view: this.view() };
    return this.replayed.view;
  }

  elected(): string[] {
    return this.ledgerEvents().flatMap((event) => (event.kind === "leaderElected" ? [event.member] : []));
  }

  startNode(id: string, what: Partial<NodeShape> = {}): ScriptedNode {
    const node = new ScriptedNode(
      this,
      id,
      { storeId: `disk-${id}`, bootCount: 1, zone: "", weight: 1, ...what },
      ++this.starts,
    );
    this.nodes.set(id, node);
    node.beat();
    return node;
  }
}

export interface NodeShape {
  storeId: string;
  bootCount: number;
  zone: string;
  weight: number;
  /** The protocol version of a node of an earlier release. */
  oldVersion?: 2 | 3 | 4;
}

/**
 * A fake node that sends heartbeats and follows the ledger. It immediately reports its primaries as serving and its
 * followers as caught up.
 */
export class ScriptedNode {
  readonly incarnation: string;
  leaseUntilMs = 0;
  answer: HeartbeatAnswer | undefined;
  alive = true;
  /** Still running, but nothing it sends arrives. */
  mute = false;
  leaving = false;
  /** Overrides the reported state of individual replicas. */
  readonly odd = new Map<number, Partial<ReplicaStatus>>();
  /** The result of a replica comparison on this primary; undefined if it never completes. */
  compare: (fragment: FragmentView, lsn: number) => Verified | undefined = ({ replicas }, lsn) => ({
    lsn,
    agree: replicas.filter(({ state }) => state === "ready").map(({ node }) => node),
    differ: [],
  });
  private readonly verified = new Map<number, Verified>();
  private readonly appended = new Map<number, number>();
  freeBytes: number | undefined;
  parked: number[] | undefined;
  /** The load and capacity that the node reports. */
  power: NodeCapacity | undefined;
  signals: Heartbeat["signals"];
  /** Longest lease granted to this process so far, by the node's own count. */
  grants = 0;

  constructor(
    private readonly sim: Sim,
    readonly id: string,
    readonly shape: NodeShape,
    start: number,
  ) {
    // Release 0.2 reports no version, and is recognised by this suffix.
    this.incarnation = `${id}-${start}${shape.oldVersion === 2 ? "sv" : ""}`;
  }

  holdsLease(): boolean {
    return this.alive && this.sim.nowMs < this.leaseUntilMs;
  }

  beat(): void {
    if (!this.alive) return;
    const askedMs = this.sim.nowMs;
    const body = this.heartbeat();
    if (!this.mute)
      this.sim.request(subjects.heartbeat(this.sim.options.partition ?? 0), body, (got) => {
        if (!this.alive || this.mute) return;
        if ("fault" in (got as object)) return;
        const answer = got as HeartbeatAnswer;
        this.answer = answer;
        for (const id of answer.verify) this.verify(id);
        if (answer.leaseMs === 0) return;
        this.grants++;
        this.leaseUntilMs = Math.max(this.leaseUntilMs, askedMs + answer.leaseMs);
      });
    this.sim.after(timing.heartbeatMs, () => this.beat());
  }

  /** Simulates a `verify` record and the comparison of all replicas at its LSN. */
  private verify(id: number): void {
    const fragment = this.sim.sharedView().fragments.get(id);
    if (fragment?.primary !== this.id) return;
    const lsn = fragment.epoch * 100 + (this.appended.get(id) ?? 0) + 1;
    this.appended.set(id, lsn - fragment.epoch * 100);
    const found = this.compare(fragment, lsn);
    if (found !== undefined) this.verified.set(id, found);
  }

  /** The node reports that it has read the ledger only this far. */
  stalledAtSeq: number | undefined;

  private heartbeat(): Heartbeat {
    const view = this.sim.sharedView();
    const { storeId, bootCount, zone, weight } = this.shape;
    return {
      kind: "heartbeat",
      node: this.id,
      incarnation: this.incarnation,
      ...(this.shape.oldVersion !== 2 && { protocolVersion: this.shape.oldVersion ?? protocolVersion }),
      zone,
      weight,
      storeId,
      bootCount,
      viewSeq: this.stalledAtSeq ?? view.seq,
      statuses: [...view.fragments.values()]
        .filter(({ replicas }) => replicas.some(({ node }) => node === this.id))
        .map(({ id, epoch, primary }) => ({
          fragment: id,
          state: primary === this.id ? ("serving" as const) : ("following" as const),
          epoch,
          lsn: epoch * 100 + (this.appended.get(id) ?? 0),
          markerLsn: epoch * 100,
          durableSeq: 100 + epoch,
          sparse: false,
          rows: 0,
          bytes: 0,
          verified: primary === this.id ? this.verified.get(id) : undefined,
          ...this.odd.get(id),
        })),
      all: true,
      incidents: [],
      leaving: this.leaving,
      freeBytes: this.freeBytes,
      parked: this.parked,
      power: this.power,
      signals: this.signals,
    };
  }
}

export function createTable(name = "users", fragments = 8, replicas = 0): AdminRequest {
  return {
    kind: "createTable",
    name,
    partitioning: "hash",
    key: { partition: "string" },
    fragments,
    splitAt: [],
    replicas,
  };
}
