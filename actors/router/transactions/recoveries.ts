// Recovers transactions for primaries whose locks are overdue: finds the outcome, and delivers it (`resolve.ts`).
// - A primary repeats its request until its rows are unlocked. The request is ignored while this router is finding the
//   outcome or delivering it to those rows. Otherwise each repetition would add load to a participant that is slow.
// - A delivery in progress does not delay the recovery of other rows or other transactions.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { isFields } from "../../../src/base/kernel/fields.js";
import { rejected } from "../../../src/base/kernel/rejected.js";
import {
  decodeRowRef,
  decodeRowRefs,
  isTransactionId,
  mayBeIndex,
  type RowRef,
  type TransactionId,
} from "../../../src/data/query/phase.js";
import type { Services } from "../services.js";
import { type Participants, rowName } from "./parts.js";
import { broadcastOutcome, finish, type Release, verdictOf } from "./resolve.js";
import { sendPhase, sendPhaseToFragment } from "./send-phase.js";
import { commitTuning } from "./tuning.js";

/** The request of a primary whose locks have waited too long for an outcome. */
interface Overdue {
  readonly id: TransactionId;
  readonly home: RowRef;
  /** The rows locked on that primary. The transaction's primary lock may not list them. */
  readonly rows: readonly RowRef[];
}

export class Recoveries {
  private readonly undecided = new Set<TransactionId>();
  /** The row names of each delivery in progress. */
  private readonly deliveries = new Map<TransactionId, Set<ReadonlySet<string>>>();

  constructor(private readonly services: Services) {}

  request(body: unknown, context: Context): Effects {
    const overdue = decodeOverdue(body);
    if (overdue === undefined) return [rejected("settle request", "the transaction id or the rows are missing")];
    if (
      this.undecided.has(overdue.id) ||
      this.undecided.size >= commitTuning.maxRecoveries ||
      this.isDelivering(overdue)
    )
      return none;
    return this.recover(overdue, context);
  }

  private recover({ id, home, rows }: Overdue, context: Context): Effects {
    const { services, undecided } = this;
    undecided.add(id);
    const endSearch = (): Effects => {
      undecided.delete(id);
      return none;
    };
    const ask = { kind: "ask", id } as const;
    return sendPhaseToFragment(services, [home], ask, context, (answer, later) => {
      if (answer === "unreachable" || answer === "divide") return endSearch();
      const others = answer !== "dropped" && "others" in answer ? (answer.others ?? []) : [];
      const known = new Set([home, ...others].map(rowName));
      const participants = { id, home, others: [...others, ...rows.filter((row) => !known.has(rowName(row)))] };
      if (answer === "dropped" || answer.state !== "held") {
        endSearch();
        const isCommitted = verdictOf(answer) === "committed";
        return broadcastOutcome(services, participants, isCommitted, this.trackDelivery(participants), later);
      }
      const propose = (commit: boolean, now: Context): Effects =>
        finish(services, participants, commit, { ...this.trackDelivery(participants), decided: endSearch }, now);
      if (answer.needsDecision) return propose(false, later);
      return sendPhase(services, others, ask, later, ({ told, dropped, isComplete }, last) => {
        const mayCommit = told.every(({ state }) => state !== "refused") && dropped.every(mayBeIndex);
        return mayCommit && !isComplete ? endSearch() : propose(mayCommit, last);
      });
    });
  }

  private isDelivering({ id, rows }: Overdue): boolean {
    return [...(this.deliveries.get(id) ?? [])].some((names) => rows.every((row) => names.has(rowName(row))));
  }

  private trackDelivery({ id, home, others }: Participants): Release {
    const names = new Set([home, ...others].map(rowName));
    const open = this.deliveries.get(id) ?? new Set();
    this.deliveries.set(id, open.add(names));
    return {
      finished: () => {
        open.delete(names);
        if (open.size === 0) this.deliveries.delete(id);
        return none;
      },
    };
  }
}

function decodeOverdue(body: unknown): Overdue | undefined {
  if (!isFields(body) || !isTransactionId(body.id)) return undefined;
  const home = decodeRowRef(body.home);
  const rows = decodeRowRefs(body.rows);
  return home === undefined || rows === undefined ? undefined : { id: body.id, home, rows };
}
