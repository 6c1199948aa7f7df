// One simulated process: runs a real kernel on the virtual clock and executes its effects in the simulation.
// - Messages for a crashed process are never delivered to its successor.
// - A paused process queues its messages, and handles them and its overdue timers when it resumes.
// - Commits are visible to the next step at once.

import { protocolVersion } from "../../src/base/config/versions.js";
import type { Actor, ActorId, Prefetched, ReplyTo, Request, WorldMessage } from "../../src/base/kernel/effect.js";
import { Kernel, type Outward, type World } from "../../src/base/kernel/kernel.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { SimCache } from "./cache.js";
import type { Alarm, Clock, HostClock } from "./clock.js";
import type { Computed, ComputePool } from "./compute.js";
import type { SimFiles } from "./files.js";
import type { LogServer } from "./log.js";
import type { Network } from "./network.js";
import { DamagedValue, type SimStore } from "./store.js";
import { type Taps, tapped } from "./tap.js";

export interface HostParts {
  readonly clock: Clock;
  readonly network: Network;
  readonly log: LogServer;
  readonly compute: ComputePool;
  readonly files: SimFiles;
  readonly appendTimeoutMs: number;
  readonly readTimeoutMs: number;
  /** True if a flush failed on a full disk, which terminates the process. */
  diskFull(): boolean;
  /** Trace output; it does not affect the simulation. */
  say(line: string): void;
  /** An actor logged something that only a bug can cause. */
  violated(line: string): void;
  /** A top-level actor threw, which terminates the process. */
  crashed(host: Host, actor: ActorId, error: unknown): void;
}

/** How fast a host works; a slow one takes longer between steps and for each flush. */
export interface HostConditions {
  stepMs: number;
  flushMs: number;
}

export const calmHost: HostConditions = { stepMs: 0.05, flushMs: 4 };
const stepBudget = 32;
const maxSliceMs = 300;
/** Production contains or repairs these; a simulation stops at them. */
const bugEvents = ["shardFailed", "countsWrong", "recordOutOfRange", "messageRejected"];

export class Host implements World {
  readonly kernel: Kernel;
  conditions: HostConditions = calmHost;
  /** Absent if the whole store is cached. */
  cache: SimCache | undefined;
  private prefetches = 0;
  private diskActiveAtMs = 0;
  alive = true;
  private pausedUntilMs = 0;
  private readonly waiting: (() => void)[] = [];
  private readonly timers = new Map<string, Alarm>();
  private stepping = false;
  private flushing = false;

  constructor(
    readonly name: string,
    readonly incarnation: string,
    private readonly parts: HostParts,
    private readonly hostClock: HostClock,
    readonly store: SimStore | undefined,
    private readonly random: Random,
    private readonly taps: Taps,
  ) {
    this.kernel = new Kernel(this, random.fork("kernel"));
  }

  get paused(): boolean {
    return this.pausedUntilMs > this.parts.clock.nowMs;
  }

  start(id: ActorId, actor: Actor): void {
    this.kernel.spawn(id, tapped(this.name, id, actor, this.taps));
    this.kernel.deliver(id, { kind: "start" });
  }

  /** Delivers a network request to one of this host's actors. */
  listen(id: ActorId): (request: Request) => void {
    return (request) => this.come(() => this.kernel.request(id, request));
  }

  /** Crashes the process. Its store loses unflushed commits. */
  crash(): void {
    this.alive = false;
    this.waiting.length = 0;
    for (const alarm of this.timers.values()) alarm.cancelled = true;
    this.timers.clear();
    this.parts.log.forget(this.name, undefined);
    this.parts.network.unsubscribe(this.name);
    this.store?.crash();
  }

  pause(forMs: number): void {
    this.pausedUntilMs = Math.max(this.pausedUntilMs, this.parts.clock.nowMs + forMs);
    this.cache?.noteDelay(forMs);
    this.parts.clock.at(this.pausedUntilMs, () => this.wakeUp());
  }

  resume(): void {
    this.pausedUntilMs = 0;
    this.wakeUp();
  }

  // The runtime interface that the kernel calls.

  nowMs(): number {
    return this.hostClock.nowMs();
  }

  wallMs(): number {
    return this.hostClock.wallMs();
  }

  scheduled(): void {
    if (this.stepping) return;
    this.stepping = true;
    this.parts.clock.after(this.random.next() * this.conditions.stepMs, () => this.come(() => this.step()));
  }

  reply(to: ReplyTo, body: unknown): void {
    if (this.alive) this.parts.network.reply(this.name, to, body);
  }

  forget(actor: ActorId): void {
    for (const [key, alarm] of this.timers) {
      if (!key.startsWith(`${actor}\n`)) continue;
      alarm.cancelled = true;
      this.timers.delete(key);
    }
    this.parts.log.forget(this.name, actor);
  }

  crashed(actor: ActorId, error: unknown): void {
    this.parts.crashed(this, actor, error);
  }

  perform(actor: ActorId, effect: Outward): void {
    const { log, network, appendTimeoutMs, readTimeoutMs } = this.parts;
    const answer = (message: WorldMessage): void => this.come(() => this.kernel.deliver(actor, message));
    switch (effect.kind) {
      case "append": {
        const { ticket, bytes, expectedSeq } = effect;
        return log.append(this.name, effect.log, bytes, expectedSeq, appendTimeoutMs, (outcome) =>
          answer({ kind: "appended", ticket, outcome }),
        );
      }
      case "readLog": {
        const { ticket, at, seq } = effect;
        return log.read(this.name, effect.log, at, seq, readTimeoutMs, (outcome) =>
          answer({ kind: "logRead", ticket, outcome }),
        );
      }
      case "readStream":
        if (effect.create === true) log.add(this.name, effect.stream);
        return log.readStream(this.name, effect.stream, readTimeoutMs, (outcome) =>
          answer({ kind: "streamRead", ticket: effect.ticket, outcome }),
        );
      case "surveyVersions":
        // All simulated processes run this build, so the survey can only succeed or time out.
        return log.readStream(this.name, effect.stream, readTimeoutMs, ({ kind }) => {
          const survey = { readers: kind === "state" ? [] : undefined, requiredVersion: protocolVersion };
          answer({ kind: "versionsSurveyed", ticket: effect.ticket, survey });
        });
      case "trimStream":
        return log.trim(this.name, effect.stream, effect.belowSeq);
      case "follow":
        return log.follow(this.name, actor, effect.stream, effect.fromSeq, answer, effect.subjects);
      case "refilter":
        return log.refilter(this.name, actor, effect.stream, effect.subjects);
      case "unfollow":
        return log.unfollow(this.name, actor, effect.stream);
      case "expedite":
        return log.expedite(this.name);
      case "publish":
        return network.publish(this.name, effect.subject, effect.body);
      case "ask":
        return network.ask(this.name, effect.subject, effect.body, effect.timeoutMs, (outcome) =>
          answer({ kind: "answered", ticket: effect.ticket, outcome }),
        );
      case "commit":
        return this.commit(actor, effect);
      case "offerFiles":
        return this.parts.files.offer(this, effect);
      case "fetchFiles":
        return void this.parts.clock.after(this.random.next() * maxSliceMs, () => {
          const body = this.parts.files.fetch(effect, this.random);
          answer({ kind: "answered", ticket: effect.ticket, outcome: { kind: "answer", body } });
        });
      case "acceptUpload":
        return this.parts.files.accept(this, effect.name);
      case "findUpload":
        return void this.parts.clock.after(this.random.next() * maxSliceMs, () => {
          const body = this.parts.files.isReceived(this, effect.name);
          answer({ kind: "answered", ticket: effect.ticket, outcome: { kind: "answer", body } });
        });
      case "prefetch":
        return this.prefetch(actor, effect);
      case "compute":
        return this.compute(effect, (outcome) => answer({ kind: "computed", ticket: effect.ticket, outcome }));
      case "wake":
        return this.arm(actor, effect.name, effect.afterMs);
      case "unwake":
        return this.disarm(actor, effect.name);
      case "log": {
        const line = `${this.name} ${actor} ${effect.level}: ${effect.event} ${JSON.stringify(effect.fields ?? {})}`;
        if (bugEvents.includes(effect.event) && !line.includes(DamagedValue.name)) this.parts.violated(line);
        if (effect.event === "digestsWrong" && this.store?.flips.length === 0) this.parts.violated(line);
        return this.parts.say(line);
      }
    }
  }

  /** For how long prefetches have been outstanding without any completing. */
  get stalledMs(): number {
    return this.prefetches === 0 ? 0 : this.parts.clock.nowMs - this.diskActiveAtMs;
  }

  private prefetch(actor: ActorId, { reads, ticket }: Extract<Outward, { kind: "prefetch" }>): void {
    const { clock } = this.parts;
    const done: Prefetched = { kind: "prefetched", ticket };
    if (this.prefetches++ === 0) this.diskActiveAtMs = clock.nowMs;
    clock.after(this.cache?.startPrefetch() ?? 0, () =>
      this.come(() => {
        this.prefetches--;
        this.diskActiveAtMs = clock.nowMs;
        for (const read of reads) this.cache?.load(read);
        this.kernel.deliver(actor, done);
      }),
    );
  }

  private compute(
    { job, input, onStore }: Extract<Outward, { kind: "compute" }>,
    answer: (outcome: Computed) => void,
  ): void {
    const { compute } = this.parts;
    if (onStore !== true) return compute.run(job, copied(input), answer);
    if (this.store === undefined) throw new Error(`${this.name} has no store to compute on`);
    compute.runOn(job, copied(input), this.store.bare, (outcome) =>
      answer(outcome.ok ? { ok: true, output: copied(outcome.output) } : outcome),
    );
  }

  private step(): void {
    this.stepping = false;
    if (this.kernel.run(stepBudget) > 0) this.scheduled();
  }

  /** Delivers an event immediately, after a pause ends, or never if the process has exited. */
  private come(act: () => void): void {
    if (!this.alive) return;
    if (this.paused) this.waiting.push(act);
    else act();
  }

  private wakeUp(): void {
    if (this.paused || !this.alive) return;
    for (const act of this.waiting.splice(0)) this.come(act);
  }

  private commit(actor: ActorId, effect: Extract<Outward, { kind: "commit" }>): void {
    if (this.store === undefined) throw new Error(`${this.name} has no store and ${actor} committed to it`);
    const { ticket, files } = effect;
    const durable =
      ticket === undefined
        ? undefined
        : () => this.come(() => this.kernel.deliver(actor, { kind: "committed", ticket }));
    const attached =
      files === undefined ? [] : this.store.attachmentWrites(files.rows, this.parts.files.take(this, files.name));
    const writes = [...attached, ...effect.writes];
    this.store.commit(writes, effect.clears ?? [], durable);
    this.cache?.noteWrites(writes);
    if (this.flushing) return;
    this.flushing = true;
    this.parts.clock.after(this.random.next() * this.conditions.flushMs, () =>
      this.come(() => {
        if (this.parts.diskFull()) return;
        this.flushing = false;
        this.store?.flush();
      }),
    );
  }

  private arm(actor: ActorId, name: string, afterMs: number): void {
    this.disarm(actor, name);
    const key = `${actor}\n${name}`;
    const alarm = this.parts.clock.after(this.hostClock.trueMs(afterMs), () =>
      this.come(() => {
        if (this.timers.get(key) !== alarm) return;
        this.timers.delete(key);
        this.kernel.deliver(actor, { kind: "woke", name });
      }),
    );
    this.timers.set(key, alarm);
  }

  private disarm(actor: ActorId, name: string): void {
    const key = `${actor}\n${name}`;
    const alarm = this.timers.get(key);
    if (alarm === undefined) return;
    alarm.cancelled = true;
    this.timers.delete(key);
  }
}

/** Data sent to a worker is copied. */
function copied(input: unknown): unknown {
  const result = unpack(pack(input));
  return result.ok ? result.value : undefined;
}
