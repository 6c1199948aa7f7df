// The tails of a host, one for each actor and stream, and the watchdog that finds stalled ones.

import type { ActorId } from "../../src/base/kernel/effect.js";
import { expeditedForMs } from "../../src/replication/log/pull-pace.js";
import { BacklogTurns } from "./backlog-turns.js";
import { pullPrefix } from "./pull-loop.js";
import { Tail, type TailGroup, type TailPorts } from "./tail.js";

const reviewEveryMs = 400;

export class Tails implements TailGroup {
  readonly turns = new BacklogTurns<Tail>((tail) => tail.make());
  mayPull = true;
  private readonly tails = new Map<string, Tail>();
  private readonly watchdog = setInterval(() => this.review(), reviewEveryMs).unref();
  private readonly unsubscribers: readonly (() => void)[];
  private expeditedUntilMs = 0;
  private consumers = 0;

  constructor(private readonly ports: TailPorts) {
    this.unsubscribers = [
      ports.connection.onChange((up) => {
        if (up) for (const tail of this.tails.values()) tail.restart(true);
      }),
      ports.connection.onError((_what, denied) => {
        if (denied?.subject.startsWith(pullPrefix) === true) this.stopPulling();
      }),
    ];
  }

  follow(actor: ActorId, stream: string, fromSeq: number, subjects?: readonly string[], isRelaxed = false): void {
    this.unfollow(actor, stream);
    const tail = new Tail({ actor, stream, fromSeq, subjects, isRelaxed }, this.ports, this);
    this.tails.set(keyOf(actor, stream), tail);
    tail.make();
  }

  refilter(actor: ActorId, stream: string, subjects: readonly string[] | undefined): void {
    this.tails.get(keyOf(actor, stream))?.refilter(subjects);
  }

  unfollow(actor: ActorId, stream: string): void {
    this.end(keyOf(actor, stream));
  }

  forget(actor: ActorId): void {
    for (const [key, tail] of this.tails) if (tail.actor === actor) this.end(key);
  }

  /** Delivers log records without batching for a while. */
  expedite(): void {
    this.expeditedUntilMs = performance.now() + expeditedForMs;
    for (const tail of this.tails.values()) tail.expedite();
  }

  isExpedited(): boolean {
    return performance.now() < this.expeditedUntilMs;
  }

  stopPulling(): void {
    this.mayPull = false;
    for (const tail of this.tails.values()) if (tail.isPulled) tail.restart(true);
  }

  countConsumer(): void {
    this.consumers++;
  }

  count(): number {
    return this.tails.size;
  }

  /** Total number of consumers created, including the initial ones. */
  made(): number {
    return this.consumers;
  }

  close(): void {
    clearInterval(this.watchdog);
    for (const unsubscribe of this.unsubscribers) unsubscribe();
    for (const key of this.tails.keys()) this.end(key);
  }

  private end(key: string): void {
    this.tails.get(key)?.end();
    this.tails.delete(key);
  }

  private review(): void {
    if (this.ports.connection.isUp()) for (const tail of this.tails.values()) tail.review(performance.now());
  }
}

function keyOf(actor: ActorId, stream: string): string {
  return `${actor} ${stream}`;
}
