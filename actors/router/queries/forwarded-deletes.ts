// In a client, forwards the steps of range deletes to a router of the cluster, which records them in the audit log.

import type { Context } from "../../../src/kernel/context.js";
import type { AskOutcome, Effects, Ticket } from "../../../src/kernel/effect.js";
import { fault } from "../../../src/kernel/fault.js";
import { isFields } from "../../../src/kernel/fields.js";
import type { Tickets } from "../../../src/kernel/tickets.js";
import { subjects } from "../../../src/names/subjects.js";
import type { PendingRequest, RequestTracker } from "../request-tracker.js";
import { deleteTuning } from "./tuning.js";

export class ForwardedDeletes {
  private readonly waiting = new Map<Ticket, PendingRequest>();

  constructor(
    private readonly tracker: RequestTracker,
    private readonly tickets: Tickets,
  ) {}

  forward(pending: PendingRequest, table: string, body: unknown, deadlineMs: number, context: Context): Effects {
    const ticket = this.tickets.next();
    const timeoutMs = deadlineMs + deleteTuning.replyMarginMs;
    this.waiting.set(ticket, pending);
    this.tracker.setDeadline(pending, timeoutMs, context);
    pending.adminChanges = 1;
    const ask = { kind: "ask", subject: subjects.query(table, "deleteRange"), body, timeoutMs, ticket } as const;
    return [pending.trace === undefined ? ask : { ...ask, behalf: [{ trace: pending.trace }] }];
  }

  answered(ticket: Ticket, outcome: AskOutcome): Effects | undefined {
    const pending = this.waiting.get(ticket);
    if (pending === undefined) return undefined;
    this.waiting.delete(ticket);
    if (outcome.kind === "answer" && isFields(outcome.body)) return this.tracker.reply(pending, outcome.body);
    return this.tracker.reject(pending, outcome.kind === "nobody" ? noRouter : unansweredDelete);
  }
}

const noRouter = fault("UNAVAILABLE", "no router of the cluster answers; check that one is running");
export const unansweredDelete = fault(
  "UNKNOWN_OUTCOME",
  "the router did not reply, so some rows may have been deleted; it is safe to repeat the request",
);
