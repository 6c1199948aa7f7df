// Transfers between replicas: full copies, catch-ups of rows that the store already has, and copy-on-write moves.
// `replication` decides when this replica receives one, and continues when it has ended.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { AskOutcome, Effects, ReplyTo, Ticket } from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import { isSparse } from "../../../src/data/fragment/replica.js";
import { afterLoad, forReplication } from "../core/loading.js";
import { applyRules, keep, type Owner, type Rules, untilEmptied } from "../core/owner.js";
import { isDiskFull } from "../core/shard.js";
import { onAttachAnswer, onAttachTimer } from "./attach.js";
import { onCopyAnswer, onCopyDurable, onCopyTimer } from "./destination.js";
import { onPullAnswer, onPullRetry, onPullTimer } from "./pull.js";
import { onPullRequest, onWindowRequest, sourcePlan } from "./pull-source.js";
import { onCopyRequest, onReadAheadTimer } from "./source.js";
import {
  $copies,
  $pulls,
  type Copies,
  type CopyRun,
  createCopies,
  createPulls,
  type Pulls,
  type TransferStep,
  type WithCopies,
} from "./state.js";
import { isDiskSpaceLow } from "./strain.js";

export { shouldAttach, startAttach } from "./attach.js";
export { startCopy } from "./destination.js";
export { knownPart, lacks, schedulePulls, wantRows } from "./pull.js";
export { empty, exceptRows } from "./range.js";
export { offerCheckpoint, onChunksRead } from "./source.js";
export { onOffer, searchSource } from "./source-selection.js";
export type { RowWaiters, TransferStep, WithCopies } from "./state.js";
export { copyFailed, isDiskSpaceLow } from "./strain.js";

export const copiesOwner = {
  create: ({ config }) => ({ [$copies]: createCopies(), [$pulls]: createPulls(config.copyBounds) }),
  transition: (state, event) => [
    ...applyRules(state, event, copiesRules, state[$copies], createCopies()),
    ...applyRules(state, event, pullsRules, state[$pulls], createPulls(state.config.copyBounds)),
  ],
  timers: { pull: onPullTimer, pullRetry: onPullRetry, readAhead: onReadAheadTimer },
  answers: { pull: onPullAnswer },
} satisfies Owner<WithCopies>;

const copiesRules: Rules<WithCopies, Copies> = {
  // A transfer empties the replica itself.
  search: keep,
  copy: keep,
  attach: keep,
  awaitsDiskSpace: keep,
  copiedChunks: untilEmptied,
  copyFailure: { ...keep, opened: "reset" },
  // Each chunk names the source's range, and the destination restarts if that changes. Chunks that were read ahead
  // must not outlive the rows, which may have been wrong.
  copySessions: untilEmptied,
};

/** A partially copied replica fetches its missing rows in any role. */
const pullsRules: Rules<WithCopies, Pulls> = {
  runs: untilEmptied,
  failingSinceMs: untilEmptied,
  rows: untilEmptied,
  bytes: untilEmptied,
  startedAtMs: untilEmptied,
  wanted: keep,
  pace: keep,
  turn: keep,
  why: keep,
  backgroundArmed: keep,
  retryArmed: keep,
};

/** Serves the destination of a transfer. */
export function onTransferRequest(
  state: WithCopies,
  request: Extract<PeerRequest, { kind: "copy" | "history" | "files" | "window" | "pull" }>,
  from: ReplyTo,
  context: Context,
): Effects {
  if (request.kind !== "window" && request.kind !== "pull") return onCopyRequest(state, request, from);
  return afterLoad(state, sourcePlan(state, request), forReplication, context, () =>
    request.kind === "window" ? onWindowRequest(state, request, from) : onPullRequest(state, request, from),
  );
}

// The transfer to this replica.

export function incomingTransfer({ [$copies]: copies }: WithCopies): "search" | "copy" | "attach" | undefined {
  if (copies.copy !== undefined) return "copy";
  if (copies.attach !== undefined) return "attach";
  return copies.search === undefined ? undefined : "search";
}

export function abandonTransfer({ [$copies]: copies }: WithCopies): void {
  copies.search = undefined;
  copies.copy = undefined;
  copies.attach = undefined;
}

/** The local rows may be wrong, so the running copy compares all of them. */
export function distrustLocalRows({ [$copies]: { copy } }: WithCopies): void {
  if (copy !== undefined) copy.isSuspect = true;
}

export type TransferEvent =
  | { readonly kind: "copyAnswer" | "attachAnswer"; readonly ticket: Ticket; readonly outcome: AskOutcome }
  | { readonly kind: "copyDurable"; readonly ticket: Ticket }
  | { readonly kind: "copyTimer" | "attachTimer" };

/** Returns undefined if the event belongs to an earlier transfer. */
export function advanceTransfer(state: WithCopies, event: TransferEvent, context: Context): TransferStep | undefined {
  const step = stepOf(state, event, context);
  if (step !== undefined && step.kind !== "more") abandonTransfer(state);
  return step;
}

function stepOf(state: WithCopies, event: TransferEvent, context: Context): TransferStep | undefined {
  const { copy, attach } = state[$copies];
  switch (event.kind) {
    case "copyAnswer":
      return copy && onCopyAnswer(state, copy, event.ticket, event.outcome, context);
    case "copyDurable":
      return copy?.durable.ticket === event.ticket ? onCopyDurable(state, copy) : undefined;
    case "copyTimer":
      return copy && onCopyTimer(state, copy);
    case "attachAnswer":
      return attach?.ticket === event.ticket ? onAttachAnswer(state, attach, event.outcome) : undefined;
    case "attachTimer":
      return attach && onAttachTimer(state, attach);
  }
}

/** Whether a copy may start. One that fails for lack of space would discard rows that can still be read. */
export function hasSpaceForCopy(state: WithCopies): boolean {
  const { [$copies]: copies, replica } = state;
  const keepsRows = isDiskFull(state) && !replica.copying && replica.lsn > 0;
  if (keepsRows || (copies.awaitsDiskSpace && isDiskSpaceLow(state))) return false;
  copies.awaitsDiskSpace = false;
  return true;
}

export function awaitsDiskSpace({ [$copies]: copies, replica }: WithCopies): boolean {
  return copies.awaitsDiskSpace && replica.copying;
}

/** The replica no longer needs a copy. */
export function forgetCopyFailure(state: WithCopies): void {
  state[$copies].copyFailure = undefined;
}

export function copySourceOf(state: WithCopies): NodeId | undefined {
  return state[$copies].copy?.source;
}

export function transferStatus(state: WithCopies): Pick<ReplicaStatus, "progress" | "transfer"> {
  const { mode, replica } = state;
  const { copy, copiedChunks: chunks, copyFailure } = state[$copies];
  const isCopying =
    (mode.kind === "behind" || mode.kind === "opening") &&
    (replica.copying || copy !== undefined || copyFailure !== undefined);
  if (!isCopying && !isSparse(replica)) return { progress: undefined };
  const progress =
    copy === undefined ? (isSparse(replica) ? pullProgress(state) : undefined) : copyProgress(state, copy);
  return { progress, transfer: { chunks, ...(copyFailure && { problem: copyFailure.why }) } };
}

function copyProgress({ replica, stepAtMs }: WithCopies, copy: CopyRun): ReplicaStatus["progress"] {
  const spentMs = stepAtMs - copy.startedAtMs;
  const { lagLsn } = copy;
  // The totals of a catch-up are estimates, and a resumed copy may count some rows twice.
  const [totalRows, totalBytes] = [Math.max(copy.totalRows, replica.rows), Math.max(copy.totalBytes, replica.bytes)];
  return {
    ...{ rows: Math.max(0, replica.rows), bytes: Math.max(0, replica.bytes), totalRows, totalBytes, lagLsn },
    bytesPerSecond: spentMs <= 0 ? 0 : Math.round((Math.max(0, replica.bytes - copy.bytesBefore) / spentMs) * 1000),
  };
}

function pullProgress({ replica, [$pulls]: pulls, stepAtMs }: WithCopies): ReplicaStatus["progress"] {
  const spentMs = pulls.startedAtMs === 0 ? 0 : stepAtMs - pulls.startedAtMs;
  return {
    rows: pulls.rows,
    bytes: pulls.bytes,
    totalRows: Math.max(0, replica.rows),
    totalBytes: Math.max(0, replica.bytes),
    lagLsn: 0,
    bytesPerSecond: spentMs <= 0 ? 0 : Math.round((pulls.bytes / spentMs) * 1000),
  };
}
