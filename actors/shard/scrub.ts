// Reads a primary's log segment to find damaged or missing records before a new replica needs them.
// Scrubbing only reports them: replicas have applied those records, new replicas can copy from them, and a checkpoint
// lets the log be trimmed past the damage.

import { type Bytes, sameBytes } from "../../src/base/kernel/bytes.js";
import type { Effects, LogRecord, ReadOutcome } from "../../src/base/kernel/effect.js";
import { streamSeqOf } from "../../src/base/names/log-segments.js";
import { decodeRecord, lsnBefore } from "../../src/data/fragment/record.js";
import type { ScrubRun } from "./check-runs.js";
import { promote } from "./promote.js";
import type { ShardReport, ShardState, SharedState } from "./state.js";
import { incident } from "./status.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { maxUnanswered, bytesPerSecond, minReadBytes } = shardTuning.scrubbing;

/** Counts a log read toward the node's scrubbing rate. */
export function chargeScrub({ scrubLimiter }: SharedState, outcome: ReadOutcome, nowMs: number): void {
  const bytes = Math.max(minReadBytes, outcome.kind === "record" ? outcome.record.bytes.length : 0);
  scrubLimiter.charge({ name: "scrub", perSecond: bytesPerSecond }, bytes, nowMs);
}

export function scrubPauseMs({ scrubLimiter }: SharedState, nowMs: number): number {
  return scrubLimiter.waitMs({ name: "scrub", perSecond: bytesPerSecond }, 0, nowMs);
}

export function onScrubTimer(state: ShardState): Effects {
  const run = state.checks.scrub;
  return run?.ticket === 0 ? continueScrub(state, run) : [];
}

export function startScrub(state: ShardState): Effects {
  if (state.mode.kind !== "serving") return finished(state);
  const { lsn: untilLsn, seq: untilSeq } = state.replica;
  state.checks.scrub = { ticket: 0, seq: 0, lsn: 0, hash: undefined, untilLsn, untilSeq, unanswered: 0 };
  return readOn(state, state.checks.scrub);
}

function readOn(state: ShardState, run: ScrubRun): Effects {
  const pauseMs = scrubPauseMs(state.wiring.shared, state.stepAtMs);
  run.ticket = 0;
  if (pauseMs > 0) return [wake("scrub", pauseMs)];
  run.ticket = state.tickets.reads.issue("scrub");
  const seq = streamSeqOf(run.seq);
  const place = run.gap === undefined ? ({ at: "next", seq: seq + 1 } as const) : ({ at: "exact", seq } as const);
  return [{ kind: "readLog", log: state.log, ...place, ticket: run.ticket, background: true }];
}

export function onScrubRead(state: ShardState, run: ScrubRun, outcome: ReadOutcome): Effects {
  chargeScrub(state.wiring.shared, outcome, state.stepAtMs);
  if (run.gap !== undefined && (outcome.kind === "record" || outcome.kind === "none")) {
    // If the record before the gap is gone too, trimming has overtaken the scrub.
    if (outcome.kind === "record") report(state, run.gap.next.seq, "logGap", run.gap.description);
    const { next } = run.gap;
    run.gap = undefined;
    run.hash = undefined;
    return onRecord(state, run, next);
  }
  switch (outcome.kind) {
    case "record":
      run.unanswered = 0;
      return onRecord(state, run, outcome.record);
    case "none":
      return [...finished(state), ...lostTail(state, run)];
    case "gone":
      return finished(state);
    case "unknown":
      run.unanswered++;
      return run.unanswered > maxUnanswered ? finished(state) : readOn(state, run);
  }
}

/** If the log ends before the primary's position at the start of the scrub, reopening repairs it. */
function lostTail(state: ShardState, run: ScrubRun): Effects {
  if (run.lsn >= run.untilLsn || state.mode.kind !== "serving" || state.appends.flight !== undefined) return [];
  return promote(state);
}

function onRecord(state: ShardState, run: ScrubRun, log: LogRecord): Effects {
  const decoded = decodeRecord(log.bytes, state.wiring.hash);
  const previousSeq = run.seq;
  run.seq = log.seq;
  if (!decoded.ok) {
    report(
      state,
      log.seq,
      "recordCorrupt",
      `the record at sequence ${streamSeqOf(log.seq)} is damaged (${decoded.fault.message})`,
    );
    // Chain verification restarts after a damaged record.
    run.hash = undefined;
    return continueScrub(state, run);
  }
  const { lsn, previousHash, hash } = decoded.value;
  const before = lsnBefore(decoded.value);
  // A delayed append for an LSN that is already taken, which every replica skips.
  if (run.hash !== undefined && lsn <= run.lsn) return continueScrub(state, run);
  if (run.hash !== undefined && !follows(run.hash, run.lsn, before, previousHash)) {
    const missing = before - run.lsn;
    const what =
      missing > 0 ? `${missing} records after LSN ${run.lsn} are missing` : `the hash chain is broken at LSN ${lsn}`;
    run.gap = { next: log, description: what };
    run.seq = previousSeq;
    return continueScrub(state, run);
  }
  run.lsn = lsn;
  // If the log continues on the shared subject, the node checks those records, for all fragments at once.
  run.hash = decoded.value.continuation === undefined ? hash : undefined;
  const isLastAnchor = run.hash === undefined && log.seq === run.untilSeq;
  return lsn >= run.untilLsn || isLastAnchor ? finished(state) : continueScrub(state, run);
}

function follows(hash: Bytes, lsn: number, before: number, previousHash: Bytes): boolean {
  return lsn === before && sameBytes(previousHash, hash);
}

function continueScrub(state: ShardState, run: ScrubRun): Effects {
  return state.mode.kind === "serving" ? readOn(state, run) : finished(state);
}

function report(state: ShardState, seq: number, what: "recordCorrupt" | "logGap", found: string): void {
  if (state.checks.scrubbed.has(seq)) return;
  state.checks.scrubbed.add(seq);
  state.appends.wantCheckpoint = true;
  const note = `${found} in ${state.log.stream}; no data was lost, because the log is already applied up to LSN ${state.replica.lsn}`;
  incident(state, what, "healed", note);
}

function finished(state: ShardState): Effects {
  state.checks.scrub = undefined;
  const message: ShardReport = { kind: "scrubDone", fragment: state.config.fragment };
  return [{ kind: "tell", to: state.config.parent, message }];
}
