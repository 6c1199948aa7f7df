// Delays a request until the router's view contains all ledger records that were stored before the wait began.
// Routers and nodes can both lag, so a permanent error that depends on the latest metadata must pass this barrier.
// A router of the cluster reads the end of the ledger from its stream; a client asks such a router to do so.
// A NATS server can lag too, so only the leader can confirm that the ledger ends before a record that someone has seen.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Effect, type Effects, none, type Ticket, type WorldMessage } from "../../src/base/kernel/effect.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import type { RouterConfig } from "./config.js";
import { faultIn } from "./faults.js";
import { pointIn, type ViewSource } from "./locations.js";
import type { PendingRequest } from "./request-tracker.js";

type Resume = (context: Context) => Effects;

interface Waiter {
  readonly pending: PendingRequest;
  readonly partition: number;
  readonly seenSeq: number;
  readonly resume: Resume;
  /** Set while the end of the ledger is being read. */
  ticket?: Ticket | undefined;
  lastSeq?: number | undefined;
}

export const barrierTimer = "router/barrier";
const pollIntervalMs = 50;
/** Further waiters share a read at the next poll, so that a flood of invalid requests does not reach JetStream. */
const maxOwnReads = 32;

export class ViewBarrier {
  private readonly waiters = new Set<Waiter>();

  constructor(
    private readonly config: RouterConfig,
    private readonly source: ViewSource,
    private readonly tickets: Tickets,
  ) {}

  /**
   * Calls `resume` once the view is current, unless the request reaches its deadline first. `seenSeq` is a record that
   * the request claims to have seen.
   */
  wait(pending: PendingRequest, partition: number, resume: Resume, seenSeq = 0): Effects {
    const waiter: Waiter = { pending, partition, seenSeq, resume };
    pending.waitingFor = "the latest cluster metadata could not be read yet";
    this.waiters.add(waiter);
    if (this.waiters.size > maxOwnReads) return none;
    return [this.readEnd([waiter]), ...(this.waiters.size === 1 ? this.arm() : none)];
  }

  /** Like `wait`, for each of the partitions. */
  waitForAll(pending: PendingRequest, partitions: readonly number[], context: Context, resume: Resume): Effects {
    const [first, ...rest] = new Set(partitions);
    if (first === undefined) return resume(context);
    return this.wait(pending, first, (later) => this.waitForAll(pending, rest, later, resume));
  }

  /** Returns undefined for replies that belong to another component. */
  answered(reply: Reply, context: Context): Effects | undefined {
    if (this.waiters.size === 0) return undefined;
    const readers = [...this.waiters].filter(({ ticket }) => ticket === reply.ticket);
    return readers.length === 0 ? undefined : readers.flatMap((waiter) => this.accept(waiter, reply, context));
  }

  poll(context: Context): Effects {
    const effects = [...this.waiters].flatMap((waiter) => this.advance(waiter, context));
    const unread = [...this.waiters].filter(({ ticket, lastSeq }) => ticket === undefined && lastSeq === undefined);
    const groups = Map.groupBy(unread, ({ partition, seenSeq }) => `${partition} ${seenSeq}`);
    return [...effects, ...groups.values().map((group) => this.readEnd(group)), ...this.arm()];
  }

  private accept(waiter: Waiter, reply: Reply, context: Context): Effects {
    const { outcome } = reply;
    waiter.ticket = undefined;
    if (outcome.kind === "state" && outcome.state.lastSeq < waiter.seenSeq) return [this.askLeader(waiter)];
    // The client's view is from another history, or has a partition that the cluster lacks. The next poll asks again.
    if (outcome.kind === "answer" && (fieldsOf(outcome.body).replaces === true || faultIn(outcome.body) !== undefined))
      return this.source.hint(waiter.partition, 0);
    waiter.lastSeq = lastSeqIn(reply);
    return this.advance(waiter, context);
  }

  private advance(waiter: Waiter, context: Context): Effects {
    const { pending, partition, lastSeq } = waiter;
    if (pending.finished) {
      this.waiters.delete(waiter);
      return none;
    }
    if (lastSeq === undefined) return none;
    if ((this.source.view(partition)?.seq ?? 0) < lastSeq) return this.source.hint(partition, lastSeq);
    this.waiters.delete(waiter);
    pending.waitingFor = undefined;
    return waiter.resume(context);
  }

  /** The waiters have the same partition and `seenSeq`. */
  private readEnd(waiters: readonly Waiter[]): Effect {
    const { partition = 0, seenSeq = 0 } = waiters[0] ?? {};
    const ticket = this.tickets.next();
    for (const waiter of waiters) waiter.ticket = ticket;
    if (this.config.reach === "core") return { kind: "readStream", stream: streams.ledger(partition), ticket };
    const timeoutMs = this.config.timing.askTimeoutMs;
    // No view is newer than this `seq`, so the reply holds only a sequence.
    const body = { partition, seq: Number.MAX_SAFE_INTEGER, skip: 0, latest: true, deadlineMs: timeoutMs };
    const held = pointIn(this.source.view(partition));
    return {
      kind: "ask",
      subject: subjects.cluster("view"),
      body: { ...body, ...(held && { held }), ...(seenSeq > 0 && { seenSeq }) },
      timeoutMs,
      ticket,
    };
  }

  /** Any question would do, because every answer names the leader's sequence. */
  private askLeader(waiter: Waiter): Effect {
    waiter.ticket = this.tickets.next();
    const body: AdminRequest = { kind: "listBackups" };
    const timeoutMs = this.config.timing.askTimeoutMs;
    return { kind: "ask", subject: subjects.admin(waiter.partition), body, timeoutMs, ticket: waiter.ticket };
  }

  private arm(): Effects {
    return this.waiters.size === 0 ? none : [{ kind: "wake", name: barrierTimer, afterMs: pollIntervalMs }];
  }
}

type Reply = Extract<WorldMessage, { kind: "answered" | "streamRead" }>;

function lastSeqIn({ outcome }: Reply): number | undefined {
  if (outcome.kind === "state") return outcome.state.lastSeq;
  if (outcome.kind !== "answer") return undefined;
  const { viewSeq, seq = viewSeq } = fieldsOf(outcome.body);
  return typeof seq === "number" ? seq : undefined;
}
