// Reads the log record by record from the replica's position to a target LSN.
// If the hash chain does not continue after the replica's sequence (the log lost its tail and reused sequences), a
// second attempt searches the whole subject. If that fails too, there is a gap, which requires a copy.
// - Reading starts at the replica's own sequence. If the log has reused it, the record after it may be a delayed append
//   that fits the chain but was superseded (`isAbandoned`).
// - An old record with rows outside the current range is also a gap: the fragment that was split off may have newer
//   versions of them in the same store.
// - A replica marked for copying applies no records, including those that it has already requested.

import type { Effects, LogRecord, ReadOutcome } from "../../../src/base/kernel/effect.js";
import type { FragmentRecord } from "../../../src/data/fragment/record.js";
import { classify } from "../../../src/data/fragment/replica.js";
import { SequenceSearch } from "../../../src/replication/log/sequence-search.js";
import { isReplayable, readRecord } from "../log/index.js";
import { isReady } from "../reshape/index.js";
import { apply } from "./apply.js";
import type { CatchUp, WithReplication } from "./state.js";

export type CatchUpStep =
  | { readonly kind: "more"; readonly effects: Effects }
  | { readonly kind: "reached"; readonly effects: Effects }
  | { readonly kind: "gap"; readonly effects: Effects }
  /** The read timed out and must be retried later. */
  | { readonly kind: "later"; readonly effects: Effects };

export interface StartedCatchUp {
  readonly catchUp: CatchUp;
  readonly effects: Effects;
}

/** `endSeq` is the sequence of the log's last record, if known. */
export function startCatchUp(
  state: WithReplication,
  targetLsn: number,
  endSeq = Number.POSITIVE_INFINITY,
): StartedCatchUp {
  const catchUp: CatchUp = { ticket: 0, search: undefined, targetLsn, endSeq };
  return { catchUp, effects: readNext(state, catchUp, beforeOwnRecord(state)) };
}

/** Applies whatever continues the replica anywhere in the log, and then reports a gap. */
export function startSearch(state: WithReplication, endSeq: number): StartedCatchUp {
  const catchUp: CatchUp = { ticket: 0, search: new SequenceSearch(0), targetLsn: Number.POSITIVE_INFINITY, endSeq };
  return { catchUp, effects: readNext(state, catchUp, 0) };
}

/**
 * Like `startSearch`, for a log that ends with the replica's own last record. That may be a delayed duplicate, stored
 * after a truncation and later records. It is not if the record at `previousSeq` has a lower LSN.
 */
export function startProbe(state: WithReplication, previousSeq: number, endSeq: number): StartedCatchUp {
  const catchUp: CatchUp = { ticket: 0, search: undefined, targetLsn: Number.POSITIVE_INFINITY, endSeq, isProbe: true };
  return { catchUp, effects: readNext(state, catchUp, previousSeq - 1) };
}

function beforeOwnRecord({ replica }: WithReplication): number {
  return Math.max(0, replica.seq - 1);
}

function readNext(state: WithReplication, catchUp: CatchUp, afterSeq: number): Effects {
  catchUp.ticket = state.tickets.reads.issue("catchUp");
  return state.logReader.next(catchUp.ticket, afterSeq, state.replica.lsn);
}

export function onCatchUpRead(state: WithReplication, catchUp: CatchUp, outcome: ReadOutcome): CatchUpStep {
  if (state.replica.copying) return { kind: "gap", effects: [] };
  switch (outcome.kind) {
    case "record":
      return onNext(state, catchUp, outcome.record);
    case "none":
      return state.replica.lsn >= catchUp.targetLsn ? { kind: "reached", effects: [] } : searchOrGap(state, catchUp);
    case "gone":
    case "unknown":
      return { kind: "later", effects: [] };
  }
}

function onNext(state: WithReplication, catchUp: CatchUp, log: LogRecord): CatchUpStep {
  const record = readRecord(state, log);
  if (record === undefined) return searchOrGap(state, catchUp);
  const { search } = catchUp;
  if (catchUp.isProbe && search === undefined)
    return record.lsn < state.replica.lsn ? { kind: "gap", effects: [] } : searchOrGap(state, catchUp);
  switch (classify(state.replica, record)) {
    case "apply":
      if (search?.isAdjacent === false) return searchOrGap(state, catchUp);
      search?.continueAfter(log.seq);
      return applyAndContinue(state, catchUp, record, log);
    case "old":
    case "staleEpoch":
      // The subscription has already delivered the requested record.
      if (state.replica.lsn >= catchUp.targetLsn) return { kind: "reached", effects: [] };
      // A delayed append at the end says nothing about the records before it.
      if (search !== undefined && log.seq >= catchUp.endSeq && !search.isAdjacent) return searchOrGap(state, catchUp);
      search?.tooEarly(log.seq);
      return {
        kind: "more",
        effects: readNext(state, catchUp, search?.afterSeq ?? Math.max(log.seq, beforeOwnRecord(state))),
      };
    case "gap":
    case "diverged":
      return searchOrGap(state, catchUp);
  }
}

function applyAndContinue(
  state: WithReplication,
  catchUp: CatchUp,
  record: FragmentRecord,
  log: LogRecord,
): CatchUpStep {
  if (!isReplayable(state.replica, record)) return { kind: "gap", effects: [] };
  const ready = isReady(state, record);
  if (ready !== "yes") return { kind: ready === "wait" ? "later" : "gap", effects: [] };
  const effects = apply(state, record, log.seq);
  if (state.replica.lsn >= catchUp.targetLsn) return { kind: "reached", effects };
  return { kind: "more", effects: [...effects, ...readNext(state, catchUp, log.seq)] };
}

function searchOrGap(state: WithReplication, catchUp: CatchUp): CatchUpStep {
  if (catchUp.search?.tooLate() === false) return { kind: "gap", effects: [] };
  catchUp.search ??= new SequenceSearch(0);
  return { kind: "more", effects: readNext(state, catchUp, catchUp.search.afterSeq) };
}
