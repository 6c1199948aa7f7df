// Delays the next attempt of a request, with exponential backoff and one timer for all requests.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { isWorthReporting, type PendingRequest } from "../request-tracker.js";
import { commitTuning } from "./tuning.js";

export const transactionsTimer = "router/transactions";

export type Resume = (context: Context) => Effects;

interface Retried {
  readonly pending: PendingRequest;
  readonly tries: number;
}

export class Pauses {
  private readonly paused = new Map<Retried, { readonly dueMs: number; readonly resume: Resume }>();

  /** `why` explains the timeout if the request reaches its deadline. */
  pause(request: Retried, why: Fault, resume: Resume, context: Context): Effects {
    const { pending, tries } = request;
    pending.waitingFor = why.message;
    pending.obstacle = isWorthReporting(why) ? why : timeoutAtRow(pending, why);
    const backoffMs = Math.min(commitTuning.maxPauseMs, commitTuning.firstPauseMs * 2 ** (tries - 1));
    const retryAfterMs = typeof why.detail?.retryAfterMs === "number" ? why.detail.retryAfterMs : 0;
    const pauseMs = Math.max(backoffMs, retryAfterMs) * (0.5 + context.random.next());
    this.paused.set(request, { dueMs: context.nowMs + pauseMs, resume });
    return this.armTimer(context);
  }

  /** Resumes the requests whose backoff has elapsed. */
  resumeDue(context: Context): Effects {
    const due = [...this.paused].filter(([{ pending }, { dueMs }]) => dueMs <= context.nowMs || pending.finished);
    for (const [request] of due) this.paused.delete(request);
    return [...due.flatMap(([, { resume }]) => resume(context)), ...this.armTimer(context)];
  }

  private armTimer({ nowMs }: Context): Effects {
    if (this.paused.size === 0) return none;
    const firstMs = Math.min(...Array.from(this.paused.values(), ({ dueMs }) => dueMs));
    return [{ kind: "wake", name: transactionsTimer, afterMs: Math.max(1, Math.ceil(firstMs - nowMs)) }];
  }
}

/** The usual timeout has no details, so it would not tell a program which row was contended. */
function timeoutAtRow({ timeoutMs }: PendingRequest, { message, detail }: Fault): Fault | undefined {
  if (detail?.rowKey === undefined) return undefined;
  const note = `not executed within ${timeoutMs} ms (${message}); try again, or increase deadlineMs`;
  return { code: "DEADLINE_EXCEEDED", message: note, detail };
}
