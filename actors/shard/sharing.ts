// Sends a primary's data record to the fragment's subject or to the node's shared subject.
// - Shared records follow an anchor, the last record on the fragment's subject. A successor finds the anchor and ends
//   it before appending (I3).
// - Any other record on the fragment's subject ends the anchor.
// - A primary shares only while it may serve strong reads, so that it does not race with a successor's barrier.

import { encodeRecord, type RecordBody, recordSize, withHash } from "../../src/fragment/record.js";
import { emptyBytes } from "../../src/kernel/bytes.js";
import { type Effects, none } from "../../src/kernel/effect.js";
import { released } from "../../src/log/shared-message.js";
import { largestSharedRecordBytes, type SharedWriter } from "../../src/log/shared-writer.js";
import { checkOutgoing } from "./invariants.js";
import type { Flight } from "./jobs.js";
import { mayRead } from "./read.js";
import type { ShardReport, ShardState } from "./state.js";

const strong = { level: "strong" } as const;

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
  const writer = mayShare(state, plain) ? wiring.sharedWriter : undefined;
  const isShared = anchor !== undefined && writer?.accepts(anchor.grant) === true;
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
    confirmTicket: 0,
  };
  if (!isShared) return [...submitAlone(state, state.appends.flight, state.replica.seq), ...flushSoon(state, writer)];
  const { fragment, self: from } = config;
  writer.offer({ fragment, anchorSeq: anchor.seq, lsn: body.lsn, bytes, from, grant: anchor.grant }, stepAtMs);
  return flushSoon(state, writer);
}

export function submitAlone(state: ShardState, { bytes }: Flight, expectedSeq: number): Effects {
  state.appends.anchor = undefined;
  return state.appender.submit(bytes, expectedSeq);
}

/** Adopts a stored record as the anchor if it carries a grant. */
export function takeAnchor(state: ShardState, { grant, record }: Flight, seq: number): Effects {
  if (grant === undefined) return none;
  state.appends.anchor = { grant, seq, lsn: record.lsn };
  return state.mode.kind === "serving" ? none : releaseAnchor(state);
}

/** Ends the anchor, so that the successor needs no barrier, which would end all other fragments' anchors too. */
export function releaseAnchor(state: ShardState): Effects {
  const { anchor } = state.appends;
  const { config, wiring } = state;
  if (anchor === undefined) return none;
  state.appends.anchor = undefined;
  const entry = { fragment: config.fragment, anchorSeq: anchor.seq, lsn: released, bytes: emptyBytes };
  wiring.sharedWriter?.offer({ ...entry, from: config.self, grant: anchor.grant }, state.stepAtMs);
  return flushSoon(state, wiring.sharedWriter);
}

/** An older node that cannot decode anchors has joined, so the log must end with a plain record. */
export function mustEndAnchor({ appends, assignment }: ShardState): boolean {
  return appends.anchor !== undefined && assignment.mayShare !== true;
}

function mayShare(state: ShardState, body: RecordBody): boolean {
  return state.assignment.mayShare === true && hasNoSuccessor(state) && recordSize(body) <= largestSharedRecordBytes;
}

function flushSoon({ config }: ShardState, writer: SharedWriter | undefined): Effects {
  if (writer?.claimFlush() !== true) return none;
  const message: ShardReport = { kind: "flushShared", group: config.group };
  return [{ kind: "tell", to: config.parent, message }];
}
