// Appends records without rows, and timestamps a primary's records.

import { supports } from "../../src/base/config/versions.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { recordsSince } from "../../src/base/kernel/lost-versions.js";
import { encodeRecord, type FragmentRecord, noChanges, type RecordKind } from "../../src/data/fragment/record.js";
import { checkOutgoing } from "./invariants.js";
import type { ShardState } from "./state.js";
import { recordTimeMs } from "./time.js";

/**
 * The next record's timestamp: the previous one plus elapsed monotonic time. Request ids expire by this time, so it
 * must not jump with the wall clock, which only a fragment's first record uses.
 */
export function nextStampMs({ replica, replication, appends }: ShardState, { nowMs, wallMs }: Context): number {
  // If this primary built the previous record, the time that its append took counts too.
  const sinceMs = appends.builtStampMs === replica.stampMs ? appends.builtAtMs : replication.stampedAtMs;
  appends.builtStampMs = replica.lsn === 0 ? wallMs : replica.stampMs + Math.max(0, nowMs - sinceMs);
  appends.builtAtMs = nowMs;
  return appends.builtStampMs;
}

/** The next record's time for point-in-time restore, once the cluster version allows it. */
export function nextTimeMs(state: ShardState, { nowMs, wallMs }: Context): number | undefined {
  return supports(state.assignment, "backupReports") ? recordTimeMs(state, nowMs, wallMs) : undefined;
}

/** The LSN that follows `lsn` unless some are skipped. */
export function lsnAfter({ config }: ShardState, lsn: number): number {
  return lsn === 0 ? (config.table.firstLsn ?? 1) : lsn + 1;
}

/** Appends an epoch's first record after a loss, beyond every LSN that the lost records can have had. */
export function submitSkip(state: ShardState, epoch: number, expectedSeq: number, context: Context): Effects {
  const { replica } = state;
  const lsn = lsnAfter(state, replica.lsn) + recordsSince(replica.stampMs, context.wallMs);
  return replica.lsn === 0
    ? submitMark(state, "epoch", epoch, expectedSeq, context, { lsn })
    : submitMark(state, "rebase", epoch, expectedSeq, context, { lsn, skipsFrom: replica.lsn });
}

/** Appends a record without rows, which starts an epoch, continues a truncated log, or serves as a checkpoint. */
export function submitMark(
  state: ShardState,
  kind: Exclude<RecordKind, "data">,
  epoch: number,
  expectedSeq: number,
  context: Context,
  overrides: Partial<FragmentRecord> = {},
): Effects {
  const body = {
    kind,
    fragment: state.config.fragment,
    epoch,
    lsn: lsnAfter(state, state.replica.lsn),
    stampMs: nextStampMs(state, context),
    timeMs: state.replica.lsn === 0 ? nextTimeMs(state, context) : undefined,
    writer: state.config.writer,
    previousHash: state.replica.hash,
    ...noChanges,
    ...overrides,
  };
  checkOutgoing(state, body);
  const encoded = encodeRecord(body, state.wiring.hash);
  const record: FragmentRecord = { ...body, hash: encoded.hash };
  state.appends.flight = { record, bytes: encoded.bytes, answers: [], jobs: [] };
  state.appends.anchor = undefined;
  return state.appender.submit(encoded.bytes, expectedSeq);
}
