// In a client, forwards the steps of range deletes, range updates and schema checks to a router of the cluster, which
// keeps the audit log and knows the schemas.

import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effects, Ticket } from "../../../src/base/kernel/effect.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import type { Tickets } from "../../../src/base/kernel/tickets.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { PendingRequest, RequestTracker } from "../request-tracker.js";
import { deleteTuning } from "./tuning.js";

type ForwardedOp = keyof typeof unanswered;

export class ForwardedSteps {
  private readonly waiting = new Map<Ticket, { readonly pending: PendingRequest; readonly op: ForwardedOp }>();

  constructor(
    private readonly tracker: RequestTracker,
    private readonly tickets: Tickets,
  ) {}

  forward(
    pending: PendingRequest,
    table: string,
    op: ForwardedOp,
    body: unknown,
    deadlineMs: number,
    context: Context,
  ): Effects {
    const ticket = this.tickets.next();
    const timeoutMs = deadlineMs + deleteTuning.replyMarginMs;
    this.waiting.set(ticket, { pending, op });
    this.tracker.setDeadline(pending, timeoutMs, context);
    if (op !== "checkSchema") pending.adminChanges = 1;
    const ask = { kind: "ask", subject: subjects.query(table, op), body, timeoutMs, ticket } as const;
    return [pending.trace === undefined ? ask : { ...ask, behalf: [{ trace: pending.trace }] }];
  }

  answered(ticket: Ticket, outcome: AskOutcome): Effects | undefined {
    const step = this.waiting.get(ticket);
    if (step === undefined) return undefined;
    const { pending, op } = step;
    this.waiting.delete(ticket);
    if (outcome.kind === "answer" && isFields(outcome.body)) return this.tracker.reply(pending, outcome.body);
    return this.tracker.reject(pending, outcome.kind === "nobody" ? noRouter : unanswered[op]);
  }
}

const noRouter = fault("UNAVAILABLE", "no router of the cluster answers; check that one is running");
export const unansweredDelete = fault(
  "UNKNOWN_OUTCOME",
  "the router did not reply, so some rows may have been deleted; it is safe to repeat the request",
);
const unanswered = {
  deleteRange: unansweredDelete,
  updateRange: fault("UNKNOWN_OUTCOME", "the router did not reply, so further rows may have been updated"),
  checkSchema: fault("DEADLINE_EXCEEDED", "the router did not reply in time; try again"),
} as const;
