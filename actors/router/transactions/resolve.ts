// The second phase of a transaction. The outcome is recorded at the primary lock (`home`) and then sent to the other
// rows, after which the record may be deleted.
// - A transaction is committed if all of its rows are prepared, and aborted if one never will be. One with range
//   conditions also needs its coordinator's proposal (`range-checks.ts`).
// - Competing proposals are decided at the primary lock; only that decision is passed on.
// - A table is drained before it is dropped (`drain.ts`), so a transaction that is undecided afterwards was not
//   prepared there. An index is dropped without that, but then its vote no longer matters.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import type { Phase, RowRef } from "../../../src/data/query/phase.js";
import type { Services } from "../services.js";
import type { Participants } from "./parts.js";
import { type Answer, sendPhase, sendPhaseToFragment, type Unlocked } from "./send-phase.js";

/** The outcome recorded at the transaction's primary lock, or the reason why it is unknown. */
export type Verdict = "committed" | "aborted" | "unreachable" | "dropped";

/** Callbacks for the progress of the second phase. */
export interface Release {
  readonly decided?: (verdict: Verdict, context: Context) => Effects;
  readonly unlocked?: Unlocked;
  /** All rows are unlocked, or left to recovery. */
  readonly finished?: (context: Context) => Effects;
}

/** Proposes an outcome at the primary lock, and delivers the decision to the other participants. */
export function finish(
  services: Services,
  participants: Participants,
  commit: boolean,
  release: Release,
  context: Context,
): Effects {
  const { id, home, others, needsDecision = false } = participants;
  const phase: Phase = { kind: "end", id, committed: commit, ...(commit && needsDecision && { isProposal: true }) };
  const { decided = () => none, unlocked = () => none, finished = () => none } = release;
  const propose = (near: ReadonlySet<RowRef>, now: Context): Effects => {
    const rows = [home, ...near];
    return sendPhaseToFragment(services, rows, phase, now, (answer, later) => {
      if (answer === "divide" && near.size > 0) return propose(new Set(), later);
      const verdict = verdictOf(answer);
      if (verdict === "unreachable") return [...decided(verdict, later), ...finished(later)];
      const committed = verdict === "dropped" ? commit && !needsDecision : verdict === "committed";
      const rest = { id, home, others: others.filter((place) => !near.has(place)) };
      return [
        ...unlocked(rows, later),
        ...decided(verdict, later),
        ...broadcastOutcome(services, rest, committed, release, later),
      ];
    });
  };
  // Rows in the same fragment as the primary lock are committed in the same record.
  return propose(new Set(commit ? neighboursOf(services, participants) : []), context);
}

/** Unlocks all rows at once. Only for a transaction that can never commit. */
export function abortAll(services: Services, participants: Participants, release: Release, context: Context): Effects {
  return broadcastOutcome(
    services,
    { ...participants, others: [participants.home, ...participants.others] },
    false,
    release,
    context,
  );
}

export function verdictOf(answer: Answer): Verdict {
  if (typeof answer === "string") return answer === "dropped" ? answer : "unreachable";
  return answer.state === "committed" ? "committed" : "aborted";
}

function neighboursOf({ locations }: Services, { home, others }: Participants): readonly RowRef[] {
  const table = locations.table(home.table);
  const fragment = table?.def.id === home.tableId ? locations.fragmentAt(table, home.position) : undefined;
  if (table === undefined || fragment === undefined) return [];
  return others.filter(
    ({ tableId, table: name, position }) =>
      tableId === home.tableId && name === home.table && locations.fragmentAt(table, position)?.id === fragment.id,
  );
}

/** Delivers a decided outcome to the rows other than the primary lock. */
export function broadcastOutcome(
  services: Services,
  { id, home, others }: Participants,
  committed: boolean,
  release: Release,
  context: Context,
): Effects {
  const forget = (last: Context): Effects => sendPhase(services, [home], { kind: "forget", id }, last, () => none);
  return sendPhase(
    services,
    others,
    { kind: "end", id, committed },
    context,
    ({ isComplete }, later) => {
      const next = release.finished?.(later) ?? none;
      return isComplete && committed ? [...services.telling.defer(forget, later), ...next] : next;
    },
    release.unlocked,
  );
}
