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
import { pointIn, type ViewSource } from "./locations.js";
import type { PendingRequest } from "./request-tracker.js";

interface Waiter {
  readonly pending: PendingRequest;
  readonly partition: number;
  readonly seenSeq: number;
  readonly resume: (context: Context) => Effects;
  /** Set while the end of the ledger is being read. */
  ticket?: Ticket | undefined;
  lastSeq?: number | undefined;
}

export const barrierTimer = "router/barrier";
const pollIntervalMs = 50;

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
  wait(pending: PendingRequest, partition: number, resume: Waiter["resume"], seenSeq = 0): Effects {
    const waiter: Waiter = { pending, partition, seenSeq, resume };
    pending.waitingFor = "the latest cluster metadata could not be read yet";
    this.waiters.add(waiter);
    return [this.readEnd(waiter), ...(this.waiters.size === 1 ? this.arm() : none)];
  }

  /** Returns undefined for replies that belong to another component. */
  answered(reply: Reply, context: Context): Effects | undefined {
    for (const waiter of this.waiters) {
      if (waiter.ticket !== reply.ticket) continue;
      waiter.ticket = undefined;
      // The client's view is from another history, so its sequence means nothing. The next poll asks again.
      if (reply.outcome.kind === "answer" && fieldsOf(reply.outcome.body).replaces === true)
        return this.source.hint(waiter.partition, 0);
      if (reply.outcome.kind === "state" && reply.outcome.state.lastSeq < waiter.seenSeq)
        return [this.askLeader(waiter)];
      waiter.lastSeq = lastSeqIn(reply);
      return waiter.lastSeq === undefined ? none : this.advance(waiter, context);
    }
    return undefined;
  }

  poll(context: Context): Effects {
    return [...[...this.waiters].flatMap((waiter) => this.advance(waiter, context)), ...this.arm()];
  }

  private advance(waiter: Waiter, context: Context): Effects {
    const { pending, partition, ticket, lastSeq } = waiter;
    if (pending.finished) {
      this.waiters.delete(waiter);
      return none;
    }
    if (lastSeq === undefined) return ticket === undefined ? [this.readEnd(waiter)] : none;
    if ((this.source.view(partition)?.seq ?? 0) < lastSeq) return this.source.hint(partition, lastSeq);
    this.waiters.delete(waiter);
    pending.waitingFor = undefined;
    return waiter.resume(context);
  }

  private readEnd(waiter: Waiter): Effect {
    const { partition, seenSeq } = waiter;
    const ticket = this.tickets.next();
    waiter.ticket = ticket;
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
