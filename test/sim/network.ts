// Simulates the network between hosts, with delays, losses, duplicates and partitions.
// - Messages are serialized, so hosts share no objects. One that exceeds the size limit of NATS yields TOO_LARGE.
// - The outcome `nobody` means that there is no subscriber. A paused or partitioned one causes a timeout.
// - A request reaches all subscribers (one per queue group), and the first reply wins.

import { limits } from "../../src/base/config/limits.js";
import type { AskOutcome, ReplyTo, Request } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import type { Random } from "../../src/base/kernel/random.js";
import type { Alarm, Clock } from "./clock.js";

/** Delays and failure rates of all links, drawn for each run. */
export interface LinkConditions {
  baseMs: number;
  jitterMs: number;
  /** Share of messages that take up to `straggleMs` instead. */
  straggle: number;
  straggleMs: number;
  loss: number;
  duplicate: number;
}

export const calm: LinkConditions = { baseMs: 0.2, jitterMs: 0.5, straggle: 0, straggleMs: 0, loss: 0, duplicate: 0 };

const tooLarge = { fault: fault("TOO_LARGE", "the body does not fit into one message") };

type Listener = (request: Request) => void;

interface Subscription {
  readonly host: string;
  readonly queue: string | undefined;
  readonly listen: Listener;
}

interface PendingAsk {
  readonly from: string;
  readonly settle: (outcome: AskOutcome) => void;
  readonly alarm: Alarm;
}

export class Network {
  conditions: LinkConditions = calm;
  private readonly subscriptions = new Map<string, Subscription[]>();
  private readonly blocked = new Set<string>();
  private readonly slow = new Map<string, number>();
  private readonly asks = new Map<number, PendingAsk>();
  /** The subscribed patterns that match each subject. */
  private readonly patterns = new Map<string, readonly string[]>();
  /** The NATS user of each client host, which the server attaches to its requests. */
  readonly users = new Map<string, string>();
  /** The member of a queue group that gets a host's messages, as one on the same NATS server does. */
  readonly nearest = new Map<string, string>();
  private nextAsk = 1;
  readonly counts = { sent: 0, lost: 0, duplicated: 0, blocked: 0 };

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
  ) {}

  /** `subject` may contain the wildcards of NATS. */
  subscribe(subject: string, host: string, listen: Listener, queue?: string): void {
    const there = this.subscriptions.get(subject);
    const entry: Subscription = { host, queue, listen };
    this.patterns.clear();
    if (there === undefined) this.subscriptions.set(subject, [entry]);
    else there.push(entry);
  }

  unsubscribe(host: string): void {
    for (const [subject, list] of this.subscriptions) {
      this.subscriptions.set(
        subject,
        list.filter((entry) => entry.host !== host),
      );
    }
  }

  ask(from: string, subject: string, body: unknown, timeoutMs: number, settle: (outcome: AskOutcome) => void): void {
    const id = this.nextAsk++;
    const finish = (outcome: AskOutcome): void => {
      const waiting = this.asks.get(id);
      if (waiting === undefined) return;
      this.asks.delete(id);
      waiting.alarm.cancelled = true;
      settle(outcome);
    };
    const alarm = this.clock.after(timeoutMs, () => finish({ kind: "timeout" }));
    this.asks.set(id, { from, settle: finish, alarm });
    const targets = this.route(from, subject);
    if (targets.length === 0) {
      this.clock.after(this.transitMs(), () => finish({ kind: "nobody" }));
      return;
    }
    this.send(from, subject, body, targets, { reply: id });
  }

  publish(from: string, subject: string, body: unknown): void {
    this.send(from, subject, body, this.route(from, subject), { reply: 0 });
  }

  reply(from: string, to: ReplyTo, body: unknown): void {
    const waiting = this.asks.get(Number(to.reply));
    if (waiting === undefined) return;
    const packed = pack(body);
    const bytes = packed.length > limits.messageBytes ? pack(tooLarge) : packed;
    for (const delayMs of this.transits(from, waiting.from)) {
      this.clock.after(delayMs, () => waiting.settle({ kind: "answer", body: opened(bytes) }));
    }
  }

  /** Blocks a link in one direction. */
  block(from: string, to: string): void {
    this.blocked.add(link(from, to));
  }

  unblock(from: string, to: string): void {
    this.blocked.delete(link(from, to));
  }

  /** Adds `extraMs` to everything a host sends and receives. */
  slowDown(host: string, extraMs: number): void {
    if (extraMs === 0) this.slow.delete(host);
    else this.slow.set(host, extraMs);
  }

  heal(): void {
    this.blocked.clear();
    this.slow.clear();
    this.conditions = calm;
  }

  isBlocked(from: string, to: string): boolean {
    return this.blocked.has(link(from, to));
  }

  /** Transit time of a message that is not lost. */
  transitMs(from?: string, to?: string): number {
    const { baseMs, jitterMs, straggle, straggleMs } = this.conditions;
    const extraMs = (this.slow.get(from ?? "") ?? 0) + (this.slow.get(to ?? "") ?? 0);
    const straggles = straggle > 0 && this.random.next() < straggle;
    return baseMs + extraMs + this.random.next() * (straggles ? straggleMs : jitterMs);
  }

  private send(from: string, subject: string, body: unknown, targets: readonly Subscription[], replyTo: ReplyTo): void {
    const bytes = pack(body);
    if (bytes.length > limits.messageBytes) return this.reply(from, replyTo, tooLarge);
    for (const target of targets) {
      for (const delayMs of this.transits(from, target.host)) {
        this.clock.after(delayMs, () =>
          target.listen({
            kind: "request",
            subject,
            body: opened(bytes),
            from: replyTo,
            user: this.users.get(from) ?? "",
          }),
        );
      }
    }
  }

  /** Delays of the copies that arrive: none when lost, two when duplicated. */
  private transits(from: string, to: string): number[] {
    this.counts.sent++;
    if (this.isBlocked(from, to)) {
      this.counts.blocked++;
      return [];
    }
    const { loss, duplicate } = this.conditions;
    if (loss > 0 && this.random.next() < loss) {
      this.counts.lost++;
      return [];
    }
    const first = this.transitMs(from, to);
    if (duplicate > 0 && this.random.next() < duplicate) {
      this.counts.duplicated++;
      return [first, this.transitMs(from, to) * 3];
    }
    return [first];
  }

  private route(from: string, subject: string): Subscription[] {
    const found: Subscription[] = [];
    const queues = new Map<string, Subscription[]>();
    const patterns =
      this.patterns.get(subject) ?? [...this.subscriptions.keys()].filter((one) => matches(one, subject));
    this.patterns.set(subject, patterns);
    for (const pattern of patterns) {
      for (const entry of this.subscriptions.get(pattern) ?? []) {
        if (entry.queue === undefined) found.push(entry);
        else {
          const members = queues.get(entry.queue);
          if (members === undefined) queues.set(entry.queue, [entry]);
          else members.push(entry);
        }
      }
    }
    const nearest = this.nearest.get(from);
    for (const members of queues.values()) {
      const chosen = members.find(({ host }) => host === nearest) ?? members[this.random.below(members.length)];
      if (chosen !== undefined) found.push(chosen);
    }
    return found;
  }
}

function link(from: string, to: string): string {
  return `${from}>${to}`;
}

export function matches(pattern: string, subject: string): boolean {
  const [wanted, tokens] = [pattern.split("."), subject.split(".")];
  const fits = wanted.at(-1) === ">" ? tokens.length >= wanted.length : tokens.length === wanted.length;
  return fits && wanted.every((token, at) => token === "*" || token === ">" || token === tokens[at]);
}

function opened(bytes: Uint8Array): unknown {
  const result = unpack(bytes);
  return result.ok ? result.value : undefined;
}
