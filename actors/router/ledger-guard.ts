// Keeps a router from answering on the basis of a lost or rolled-back ledger, which lacks tables that exist.
// - While any control partition awaits recovery, requests fail. Transactions and credentials span partitions.
// - They also fail until the cluster version allows serving, except those with which an operator lets it be raised.
// - After its start, a router holds requests until each leader has compared its ledger with the nodes' disks.

import { decodeAdminAnswer } from "../../src/api/protocol/admin-codec.js";
import { isAt, operationNames } from "../../src/api/protocol/operations.js";
import { awaitsRaise } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import {
  type AskOutcome,
  type Effect,
  type Effects,
  none,
  type Request,
  type Ticket,
} from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { subjects } from "../../src/base/names/subjects.js";
import { notRaised } from "../../src/control/ledger/node-versions.js";
import { lossOf } from "../../src/control/ledger/standing.js";
import type { RouterConfig } from "./config.js";
import type { ViewSource } from "./locations.js";
import { timeoutOf } from "./query-subject.js";

export const ledgerGuardTimer = "router/ledgerGuard";
const pollIntervalMs = 50;
/** A router does not wait longer for a leader or its nodes, because writes do not need a leader. */
const maxWaitMs = 8000;
const maxHeld = 1024;
const maxHeldMs = 4000;

const diagnostics = ["ping", "nodes", "incidents", "health", "clusterVersion", "recovery", "recover"];
const exempt: ReadonlySet<string> = new Set(
  [...diagnostics, ...operationNames.filter((op) => isAt("supervisor", op))].map(subjects.cluster),
);
const neededForRaise: ReadonlySet<string> = new Set(
  ["holdVersion", "releaseVersion", "removeNode"].map(subjects.cluster),
);
const lost = fault(
  "UNAVAILABLE",
  "the cluster's metadata in NATS was lost or rolled back, and is not recovered yet; run: foreshard recover",
  { ledgerLost: true },
);
const starting = fault("UNAVAILABLE", "the cluster is starting; try again");

export class LedgerGuard {
  /** For each unconfirmed partition, the sequence that its view must reach; infinite until the leader has answered. */
  private readonly awaited = new Map<number, number>();
  private readonly asked = new Map<Ticket, number>();
  private held: { readonly request: Request; readonly untilMs: number }[] = [];
  private waitUntilMs = 0;
  private isLost = false;
  private notRaised: Fault | undefined;

  constructor(
    private readonly config: RouterConfig,
    private readonly source: ViewSource,
    private readonly tickets: Tickets,
    private readonly pass: (request: Request, context: Context) => Effects,
  ) {}

  start(context: Context): Effects {
    if (this.config.confirmsLedger !== true) return none;
    for (let partition = 0; partition < this.config.partitions; partition++) this.awaited.set(partition, Infinity);
    this.waitUntilMs = context.nowMs + maxWaitMs;
    return this.poll(context);
  }

  accept(request: Request, context: Context): Effects {
    const isConfirmed = !this.isLost && this.awaited.size === 0;
    if (isConfirmed && this.notRaised !== undefined && !isExemptBeforeRaise(request))
      return [refuse(request, this.notRaised)];
    if (isConfirmed || exempt.has(request.subject)) return this.pass(request, context);
    if (this.isLost || this.held.length >= maxHeld) return [refuse(request, this.isLost ? lost : starting)];
    this.held.push({ request, untilMs: context.nowMs + Math.min(maxHeldMs, timeoutOf(request.body) ?? maxHeldMs) });
    return none;
  }

  viewChanged(context: Context): Effects {
    const views = Array.from({ length: this.source.partitions() }, (_, partition) => this.source.view(partition));
    this.isLost = views.some((view) => view !== undefined && lossOf(view) !== undefined);
    const old = views.find((view) => view !== undefined && view.seq > 0 && awaitsRaise(view));
    this.notRaised = old && notRaised(old);
    return this.release(context);
  }

  poll(context: Context): Effects {
    if (context.nowMs >= this.waitUntilMs) this.awaited.clear();
    const expired = this.held.filter(({ untilMs }) => untilMs <= context.nowMs);
    this.held = this.held.filter(({ untilMs }) => untilMs > context.nowMs);
    const effects = [...expired.map(({ request }) => refuse(request, starting)), ...this.release(context)];
    for (const [partition, seq] of this.awaited)
      if (seq === Infinity && this.source.view(partition) !== undefined) effects.push(this.ask(partition));
    return this.awaited.size === 0
      ? effects
      : [...effects, { kind: "wake", name: ledgerGuardTimer, afterMs: pollIntervalMs }];
  }

  /** Returns undefined for replies that belong to another component. */
  answered(ticket: Ticket, outcome: AskOutcome, context: Context): Effects | undefined {
    const partition = this.asked.get(ticket);
    if (partition === undefined) return undefined;
    this.asked.delete(ticket);
    const answer = outcome.kind === "answer" ? decodeAdminAnswer(outcome.body) : undefined;
    if (answer?.ok !== true || this.awaited.get(partition) !== Infinity) return none;
    if ("done" in answer.value && answer.value.recovery?.state !== "checking")
      this.awaited.set(partition, answer.value.viewSeq);
    return this.release(context);
  }

  rejectAll(why: Fault): Effects {
    return this.held.splice(0).map(({ request }) => refuse(request, why));
  }

  private ask(partition: number): Effect {
    const ticket = this.tickets.next();
    this.asked.set(ticket, partition);
    const timeoutMs = this.config.timing.askTimeoutMs;
    return { kind: "ask", subject: subjects.admin(partition), body: { kind: "recovery" }, timeoutMs, ticket };
  }

  private release(context: Context): Effects {
    for (const [partition, seq] of this.awaited) {
      const view = this.source.view(partition);
      if (view !== undefined && view.seq >= seq) this.awaited.delete(partition);
    }
    if (this.awaited.size > 0 && !this.isLost) return none;
    return this.held.splice(0).flatMap(({ request }) => this.accept(request, context));
  }
}

function isExemptBeforeRaise({ subject }: Request): boolean {
  return exempt.has(subject) || neededForRaise.has(subject);
}

function refuse({ from }: Request, why: Fault): Effect {
  return { kind: "reply", to: from, body: { fault: why } };
}
