// Sends a primary's data record to the fragment's own NATS subject, or to the node's shared subject, on which one
// message carries records of several fragments.
// - The shared subject is used only after an anchor: a last record on the fragment's subject that says where the log
//   continues. A new primary finds the anchor and closes that continuation before appending (I3), if necessary with a
//   barrier, an empty message that fences the shared subject.
// - Any other record on the fragment's subject also closes the continuation.
// - A primary uses the shared subject only while it may serve strong reads, so that it does not race with a successor's
//   barrier.

import { emptyBytes } from "../../src/base/kernel/bytes.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { encodeRecord, type RecordBody, recordSize, withHash } from "../../src/data/fragment/record.js";
import { allSets } from "../../src/replication/log/replica-set.js";
import { released } from "../../src/replication/log/shared-message.js";
import { largestSharedRecordBytes, type SharedWriter } from "../../src/replication/log/shared-writer.js";
import { checkOutgoing } from "./invariants.js";
import type { Flight } from "./jobs.js";
import { mayRead } from "./read.js";
import type { ShardReport, ShardState } from "./state.js";
import { shardTuning } from "./tuning.js";

const strong = { level: "strong" } as const;
const { anchorTtlMs } = shardTuning.writes;

/** Whether it is certain that no newer primary is serving (I7). */
export function hasNoSuccessor(state: ShardState): boolean {
  return mayRead(state, strong, state.stepAtMs) === "now";
}

/** Starts appending the record to the log. */
export function submitWrites(
  state: ShardState,
  plain: RecordBody,
  { answers, jobs, growth }: Pick<Flight, "answers" | "jobs" | "growth">,
): Effects {
  checkOutgoing(state, plain);
  const { anchor } = state.appends;
  const { config, wiring, stepAtMs } = state;
  const writer = mayShare(state, plain) ? writerOf(state) : undefined;
  const isShared = anchor !== undefined && stepAtMs < anchor.expiresAtMs && writer?.accepts(anchor.grant) === true;
  const grant = isShared ? undefined : writer?.grant(stepAtMs);
  const body = grant === undefined ? plain : Object.assign(plain, { continuation: grant });
  const { bytes, hash } = encodeRecord(body, wiring.hash);
  state.appends.throttle.charge(body.lsn, bytes.length, stepAtMs);
  const behind = isShared ? anchor : undefined;
  state.appends.flight = {
    record: withHash(body, hash),
    bytes,
    answers,
    jobs,
    growth,
    grant,
    behind,
    expectedSeq: 0,
    confirmTicket: 0,
  };
  if (!isShared) return [...submitAlone(state, state.appends.flight, state.replica.seq), ...flushSoon(state, writer)];
  const { fragment, self: from } = config;
  writer.offer({ fragment, anchorSeq: anchor.seq, lsn: body.lsn, bytes, from, grant: anchor.grant }, stepAtMs);
  return flushSoon(state, writer);
}

export function submitAlone(state: ShardState, flight: Flight, expectedSeq: number): Effects {
  flight.expectedSeq = expectedSeq;
  state.appends.anchor = undefined;
  return state.appender.submit(flight.bytes, expectedSeq);
}

/** Switches to the shared subject if the stored record announces that the log continues there. */
export function takeAnchor(state: ShardState, { grant, record }: Flight, seq: number): Effects {
  if (grant === undefined) return none;
  state.appends.anchor = { grant, seq, lsn: record.lsn, expiresAtMs: state.stepAtMs + anchorTtlMs };
  return state.mode.kind === "serving" ? none : releaseAnchor(state);
}

/**
 * Logs the end of this fragment's records on the shared subject. Otherwise the next primary would have to fence that
 * subject, which interrupts its use by all other fragments too.
 */
export function releaseAnchor(state: ShardState): Effects {
  const { anchor } = state.appends;
  const { config } = state;
  if (anchor === undefined) return none;
  state.appends.anchor = undefined;
  const entry = { fragment: config.fragment, anchorSeq: anchor.seq, lsn: released, bytes: emptyBytes };
  const writer = state.wiring.sharedWriter?.(anchor.grant.replicaSet ?? allSets);
  writer?.offer({ ...entry, from: config.self, grant: anchor.grant }, state.stepAtMs);
  return flushSoon(state, writer);
}

/**
 * Whether the log must end with an ordinary record: a node has joined that cannot read shared subjects, or the replicas
 * have changed and may have stopped receiving this one. That record reveals to them what they have missed.
 */
export function mustEndAnchor({ appends: { anchor }, assignment }: ShardState): boolean {
  return anchor !== undefined && (assignment.mayShare !== true || anchor.grant.replicaSet !== assignment.replicaSet);
}

function writerOf({ wiring, assignment }: ShardState): SharedWriter | undefined {
  return wiring.sharedWriter?.(assignment.replicaSet ?? allSets);
}

function mayShare(state: ShardState, body: RecordBody): boolean {
  return state.assignment.mayShare === true && hasNoSuccessor(state) && recordSize(body) <= largestSharedRecordBytes;
}

function flushSoon({ config }: ShardState, writer: SharedWriter | undefined): Effects {
  if (writer?.claimFlush() !== true) return none;
  const message: ShardReport = { kind: "flushShared", subject: writer.log.subject };
  return [{ kind: "tell", to: config.parent, message }];
}
