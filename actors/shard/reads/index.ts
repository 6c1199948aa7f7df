// A replica's gets, scans and aggregates.

import { type Effects, none } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { lacks, type RowWaiters } from "../copies/index.js";
import { redirection, refuse, refuseAll, wrongFragment } from "../core/answer.js";
import type { ReadJob } from "../core/messages.js";
import { applyRules, keep, type Owner, type Rules, untilEmptied, whileServing } from "../core/owner.js";
import { onFreshAnswer, resumeReads } from "./permission.js";
import { isReverse } from "./range-read.js";
import { expireScans, onResume, onSlice, reportWaitingScans, resumeScans, wakeScans } from "./read.js";
import {
  $freshness,
  $reads,
  createFreshness,
  createReads,
  type Freshness,
  type Reads,
  takeReads,
  type WithReads,
} from "./state.js";

export { noteIndexedWrites } from "./ordered-read.js";
export { awaitedLsn, confirmReads, expireFreshness, onFreshRequest, proveFreshness } from "./permission.js";
export { expireReads, readAtOnce, takeRead } from "./read.js";
export type { WithReads } from "./state.js";

export const readsOwner = {
  create: () => ({ [$reads]: createReads(), [$freshness]: createFreshness() }),
  transition: (state, event) => [
    ...applyRules(state, event, readsRules, state[$reads], createReads()),
    ...applyRules(state, event, freshnessRules, state[$freshness], createFreshness()),
  ],
  messages: {
    slice: (state, { id }, context) => onSlice(state, id, context),
    resume: (state, _message, context) => onResume(state, context),
  },
  timers: { pausedScans: resumeScans },
  answers: { freshness: (state, _ticket, outcome) => onFreshAnswer(state, outcome) },
} satisfies Owner<WithReads>;

/** The range and role are checked again when a read resumes, and before each batch of a scan. */
const readsRules: Rules<WithReads, Reads> = {
  queue: { ...keep, opened: resumeReads, sealed: rejectReads, demoted: rejectReads },
  scans: { ...keep, sealed: rejectScans },
  blocked: keep,
  confirmedLsn: whileServing,
  isConfirmationAwaited: keep,
};

/** The source of a new copy may be behind the rows that were proved fresh. */
const freshnessRules: Rules<WithReads, Freshness> = {
  atMs: untilEmptied,
  request: keep,
  target: keep,
  rejectsUntilMs: keep,
};

function rejectReads(state: WithReads): Effects {
  return refuseAll(state, state[$reads].queue.splice(0), redirection(state));
}

/** Scans that accept any staleness may finish. */
function rejectScans(state: WithReads): Effects {
  const { scans } = state[$reads];
  return [...scans].flatMap(([id, { slot, op }]) => {
    if (op.read.level === "any") return none;
    scans.delete(id);
    return refuse(state, slot, wrongFragment(state));
  });
}

export function queuedReads(state: WithReads): readonly ReadJob[] {
  return state[$reads].queue;
}

/** Whether any read has a deadline to check. */
export function hasOpenReads({ [$reads]: reads, [$freshness]: freshness }: WithReads): boolean {
  return reads.queue.length > 0 || reads.scans.size > 0 || freshness.target !== undefined;
}

/** Retries the reads that wait for a lock or for missing rows. */
export function wakeReads(state: WithReads): Effects {
  return [...resumeReads(state), ...wakeScans(state)];
}

/** The periodic check of the running scans. */
export function checkScans(state: WithReads, nowMs: number): Effects {
  return [
    ...wakeScans(state),
    ...reportWaitingScans(state, nowMs),
    ...expireScans(state, nowMs),
    ...state.wiring.turns.scans.grant(),
  ];
}

export function* blockedScans({ [$reads]: reads }: WithReads): ReturnType<RowWaiters["scans"]> {
  for (const id of reads.blocked) {
    const job = reads.scans.get(id);
    if (job !== undefined) yield { id, range: { from: job.from, to: job.to }, reverse: isReverse(job) };
  }
}

/** Removes and returns the gets whose row is missing. */
export function takeLackingReads(state: WithReads): readonly ReadJob[] {
  return takeReads(state[$reads], ({ op }) => op.op === "get" && lacks(state, op.position));
}

export function refuseBlockedScans(state: WithReads, why: Fault): Effects {
  const { scans, blocked } = state[$reads];
  const jobs = [...blocked].flatMap((id) => scans.get(id) ?? []);
  for (const id of blocked) scans.delete(id);
  blocked.clear();
  return refuseAll(state, jobs, why);
}
