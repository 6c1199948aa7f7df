// Decides whether, when and from which replica a follower is copied.

import type { AskOutcome, Effects, ReadOutcome, Ticket } from "../../src/base/kernel/effect.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { lsnBefore } from "../../src/data/fragment/record.js";
import { baselinesOf } from "../../src/data/fragment/replica.js";
import { readRecord } from "./apply.js";
import { startAttach } from "./attach.js";
import { isDiskSpaceLow, startCopy } from "./copy.js";
import { copyFailed } from "./copy-failure.js";
import type { SourceSearch } from "./copy-runs.js";
import { isDiskFull } from "./disk-space.js";
import { onOffer, sourceAmong, startSearch } from "./source-selection.js";
import type { Behind, ShardState } from "./state.js";
import { publishStatus } from "./status.js";
import { wake } from "./timers.js";
import { shardTuning } from "./tuning.js";

const { copyTriesBeforeLog } = shardTuning.copies;
export const { retryMs } = shardTuning.copies;

export function withTimeout(read: Effects): Effects {
  return [...read, wake("follow", retryMs * 10)];
}

export function isCopying({ copy, attach, search }: Behind): boolean {
  return copy !== undefined || attach !== undefined || search !== undefined;
}

/**
 * A full copy uses the least busy peer. A copy-on-write move prefers the primary, to minimize catch-up before the
 * handover. So does a repair, because the primary is in the majority.
 */
export function copyFromPeer(state: ShardState, mode: Behind): Effects {
  // A copy that fails for lack of space would discard rows that can still be read.
  const keepsRows = isDiskFull(state) && !state.replica.copying && state.replica.lsn > 0;
  if (keepsRows || (state.replication.awaitsDiskSpace && isDiskSpaceLow(state)))
    return [...copyFailed(state, "the disk is nearly full"), wake("follow", retryMs * 10)];
  state.replication.awaitsDiskSpace = false;
  if (mode.copyTries >= copyTriesBeforeLog && mayReadAll(state)) return readFirst(state, mode);
  return isInterrupted(state) ? readPlace(state, mode) : chooseSource(state, mode);
}

/** True for a partial copy whose subsequent log records are not buffered. */
function isInterrupted({ replica: { place }, replication, assignment }: ShardState): boolean {
  return (
    place !== undefined &&
    assignment.sparse === undefined &&
    !replication.buffer.items.some(({ before }) => before === place.lsn)
  );
}

/** Checks whether the log still has the records that follow the partial copy. */
function readPlace(state: ShardState, mode: Behind): Effects {
  mode.placeTicket = state.tickets.reads.issue("copyResume");
  const { seq = 0, lsn = 0 } = state.replica.place ?? {};
  return withTimeout(state.logReader.next(mode.placeTicket, seq, lsn));
}

export function onFollowPlace(state: ShardState, mode: Behind, outcome: ReadOutcome): Effects {
  mode.placeTicket = 0;
  if (isCopying(mode)) return [];
  const { replica } = state;
  const next = outcome.kind === "record" ? readRecord(state, outcome.record) : undefined;
  if (replica.place !== undefined && next !== undefined && lsnBefore(next) > replica.place.lsn) {
    replica.baselines = baselinesOf(replica);
    replica.place = undefined;
  }
  return chooseSource(state, mode);
}

function chooseSource(state: ShardState, mode: Behind): Effects {
  if (isOrdinary(state) && state.assignment.livePeers.length > 1) {
    const { search, effects } = startSearch(state);
    mode.search = search;
    publishStatus(state);
    return effects;
  }
  return copyFrom(state, mode, sourceFor(state, mode.copyTries));
}

/** Handles a peer's CPU report or timeout, and starts the copy after the last one. */
export function onFollowOffer(
  state: ShardState,
  mode: Behind,
  search: SourceSearch,
  ticket: Ticket,
  outcome: AskOutcome,
): Effects {
  if (!onOffer(state, search, ticket, outcome)) return [];
  mode.search = undefined;
  return copyFrom(state, mode, sourceAmong(state, search, mode.copyTries));
}

export function copyFrom(state: ShardState, mode: Behind, source: NodeId | undefined): Effects {
  mode.copyTries++;
  if (source === undefined) return [...copyFailed(state, "no other replica is up"), wake("follow", retryMs)];
  if (state.assignment.sparse !== undefined) {
    const { attach, effects } = startAttach(state, source);
    mode.attach = attach;
    publishStatus(state);
    return effects;
  }
  const { copy, effects } = startCopy(state, source);
  mode.copy = copy;
  publishStatus(state);
  return effects;
}

function isOrdinary({ assignment, checks }: ShardState): boolean {
  return assignment.sparse === undefined && checks.damage === undefined;
}

/**
 * Whether the log may be replayed from its start. After a split or merge it may not, because early records may contain
 * rows that another local fragment now owns.
 */
function mayReadAll(state: ShardState): boolean {
  return isOrdinary(state) && state.assignment.reshaped !== true;
}

/** Checks whether the log still has its first record. */
function readFirst(state: ShardState, mode: Behind): Effects {
  mode.copyTries = 0;
  mode.firstTicket = state.tickets.reads.issue("logStart");
  return withTimeout(state.logReader.next(mode.firstTicket, 0, 0));
}

function sourceFor(state: ShardState, tries: number): NodeId | undefined {
  const { primary, livePeers } = state.assignment;
  const followers = livePeers.filter((node) => node !== primary);
  const primaries = livePeers.filter((node) => node === primary);
  const sources = [...primaries, ...followers];
  return sources[tries % Math.max(1, sources.length)];
}
