// Asks primaries where the load and the rows of their fragments lie (`node/surveyor.ts`).
// Invariant: every survey ends, with an answer or without one, so nothing waits for it indefinitely.

import { decodeSurvey, maxSurveyRanges, type Survey, type SurveyRequest } from "../../../src/api/protocol/survey.js";
import { supports, type Versioned } from "../../../src/base/config/versions.js";
import type { AskOutcome, Effect, Effects, Ticket } from "../../../src/base/kernel/effect.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Tickets } from "../../../src/base/kernel/tickets.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { within } from "../../../src/data/fragment/range.js";
import type { PositionRange, TableDef } from "../../../src/data/table/table.js";
import { tenantRanges } from "../../../src/data/table/tenant-range.js";
import { tenantOfGroup } from "../../../src/prediction/load/tenant-group.js";
import type { Sessions } from "../sessions.js";

export interface PendingSurvey {
  /** Undefined while the primary works on it, and "failed" if it gave no answer. */
  result: Survey | "failed" | undefined;
  readonly untilMs: number;
}

/** A survey may take this long, plus the time for reading its fragment at `minBytesPerMs`. */
const minTimeoutMs = 3000;
const minBytesPerMs = 2000;

export class Surveys {
  private readonly asked = new Map<Ticket, PendingSurvey>();
  private readonly requests: Effect[] = [];

  constructor(
    private readonly tickets: Tickets,
    private readonly sessions: Pick<Sessions, "status">,
    private readonly tail: { readonly view: Versioned },
  ) {}

  /** The requests to send. */
  take(): Effects {
    return this.requests.splice(0);
  }

  start(
    fragment: FragmentView,
    options: Pick<SurveyRequest, "isPresent" | "readsRows" | "minKeys"> & {
      readonly ranges: readonly PositionRange[] | undefined;
    },
    nowMs: number,
  ): PendingSurvey {
    const { id, primary, from, to } = fragment;
    if (!supports(this.tail.view, "keySurveys")) return { result: "failed", untilMs: nowMs };
    const withinMs = minTimeoutMs + (this.sessions.status(primary, id)?.bytes ?? 0) / minBytesPerMs;
    const ranges = within(options.ranges ?? [{ from, to }], { from, to })
      .slice(0, maxSurveyRanges)
      .map((range) => ({ from: range.from, ...(range.to && { to: range.to }) }));
    const body: SurveyRequest = { kind: "survey", fragment: id, ...options, ranges, withinMs };
    const [ticket, pending] = [this.tickets.next(), { result: undefined, untilMs: nowMs + withinMs }];
    this.asked.set(ticket, pending);
    this.requests.push({ kind: "ask", subject: subjects.peer(primary), body, timeoutMs: withinMs, ticket });
    return pending;
  }

  /** Ignores the answers to other requests. */
  onAnswered(ticket: Ticket, outcome: AskOutcome): void {
    const pending = this.asked.get(ticket);
    if (pending === undefined) return;
    const survey = outcome.kind === "answer" ? decodeSurvey(outcome.body) : undefined;
    pending.result = survey?.ok === true ? survey.value : "failed";
    this.asked.delete(ticket);
  }

  /** A reply that arrives during an election is dropped. */
  expire(nowMs: number): void {
    for (const [ticket, { untilMs }] of this.asked) if (nowMs > untilMs) this.onAnswered(ticket, { kind: "timeout" });
  }
}

/** The ranges that hold a group's rows. Undefined unless it is a tenant whose rows lie together. */
export function rangesOfGroup(
  table: TableDef | undefined,
  group: string,
  hash: Hash,
  tenant: string | undefined = tenantOfGroup(group),
): readonly PositionRange[] | undefined {
  return table?.tenantKey === undefined || tenant === undefined ? undefined : tenantRanges(table, tenant, hash);
}
