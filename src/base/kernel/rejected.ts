// Logging of internal messages that an actor rejects. The kernel limits the rate of these lines.

import type { Effect } from "./effect.js";

type LogLine = Extract<Effect, { kind: "log" }>;

export const rejectedEvent = "messageRejected";
const intervalMs = 10_000;
const maxReasonLength = 300;

/** `what` names the type of message and must be a constant, because the rate is limited per type. */
export function rejected(what: string, why: string): LogLine {
  return { kind: "log", level: "warn", event: rejectedEvent, fields: { what, why: why.slice(0, maxReasonLength) } };
}

/** Passes one line per type of message and interval. That line says how many were suppressed before it. */
export class RejectionLimiter {
  private readonly types = new Map<unknown, { readonly loggedAtMs: number; suppressed: number }>();

  admit(line: LogLine, nowMs: number): LogLine | undefined {
    const last = this.types.get(line.fields?.what);
    if (last !== undefined && nowMs - last.loggedAtMs < intervalMs) {
      last.suppressed++;
      return undefined;
    }
    this.types.set(line.fields?.what, { loggedAtMs: nowMs, suppressed: 0 });
    return { ...line, fields: { ...line.fields, suppressed: last?.suppressed ?? 0 } };
  }
}
