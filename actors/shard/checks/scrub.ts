// Reads a primary's log segment to find damaged or missing records before a new replica needs them.
// Scrubbing only reports them: replicas have applied those records, new replicas can copy from them, and a checkpoint
// lets the log be trimmed past the damage.

import { type Bytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import { type Effects, type LogRecord, none, type ReadOutcome, type Ticket } from "../../../src/base/kernel/effect.js";
import { streamSeqOf } from "../../../src/base/names/log-segments.js";
import { decodeRecord, lsnBefore } from "../../../src/data/fragment/record.js";
import { type ShardReport, wake } from "../core/messages.js";
import { incident } from "../core/shard.js";
import { inFlight, requestCheckpoint } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { $checks, type ScrubRun, type WithChecks } from "./state.js";

const { maxUnanswered } = shardTuning.scrubbing;

export function onScrubTimer(state: WithChecks): Effects {
  const run = state[$checks].scrub;
  return run?.ticket === 0 ? continueScrub(state, run) : [];
}

export function startScrub(state: WithChecks): Effects {
  if (state.mode.kind !== "serving") return finished(state);
  const { lsn: untilLsn, seq: untilSeq } = state.replica;
  state[$checks].scrub = { ticket: 0, seq: 0, lsn: 0, hash: undefined, untilLsn, untilSeq, unanswered: 0 };
  return readOn(state, state[$checks].scrub);
}

function readOn(state: WithChecks, run: ScrubRun): Effects {
  const pauseMs = state.wiring.turns.scrubs.pauseMs(state.stepAtMs);
  run.ticket = 0;
  if (pauseMs > 0) return [wake("scrub", pauseMs)];
  run.ticket = state.tickets.reads.issue("scrub");
  const seq = streamSeqOf(run.seq);
  const place = run.gap === undefined ? ({ at: "next", seq: seq + 1 } as const) : ({ at: "exact", seq } as const);
  return [{ kind: "readLog", log: state.log, ...place, ticket: run.ticket, background: true }];
}

/** `reopen` repairs a log that ends before the primary's position at the start of the scrub. */
export function onScrubRead(state: WithChecks, ticket: Ticket, outcome: ReadOutcome, reopen: () => Effects): Effects {
  const run = state[$checks].scrub;
  if (run?.ticket !== ticket) return none;
  state.wiring.turns.scrubs.charge(outcome, state.wiring.load.cpuUse, state.stepAtMs);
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
      return [...finished(state), ...(hasLostTail(state, run) ? reopen() : none)];
    case "gone":
      return finished(state);
    case "unknown":
      run.unanswered++;
      return run.unanswered > maxUnanswered ? finished(state) : readOn(state, run);
  }
}

function hasLostTail(state: WithChecks, run: ScrubRun): boolean {
  return run.lsn < run.untilLsn && state.mode.kind === "serving" && inFlight(state) === undefined;
}

function onRecord(state: WithChecks, run: ScrubRun, log: LogRecord): Effects {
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

function continueScrub(state: WithChecks, run: ScrubRun): Effects {
  return state.mode.kind === "serving" ? readOn(state, run) : finished(state);
}

function report(state: WithChecks, seq: number, what: "recordCorrupt" | "logGap", found: string): void {
  if (state[$checks].scrubbed.has(seq)) return;
  state[$checks].scrubbed.add(seq);
  requestCheckpoint(state);
  const note = `${found} in ${state.log.stream}; no data was lost, because the log is already applied up to LSN ${state.replica.lsn}`;
  incident(state, what, "healed", note);
}

function finished(state: WithChecks): Effects {
  state[$checks].scrub = undefined;
  const message: ShardReport = { kind: "scrubDone", fragment: state.config.fragment };
  return [{ kind: "tell", to: state.config.parent, message }];
}
