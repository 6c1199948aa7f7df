// Reports a replica's state, progress and incidents to its node.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { CopyProgress } from "../../src/api/protocol/fields.js";
import type { ReplicaPosition } from "../../src/api/protocol/peer.js";
import { limits } from "../../src/base/config/limits.js";
import { type NodeId, partitionOfFragment } from "../../src/base/names/subjects.js";
import { type Incident, type IncidentKind, maxNoteLength } from "../../src/control/ledger/incidents.js";
import { tablePrefix } from "../../src/data/fragment/layout.js";
import { isCompleteReplica, isConsistent, isSparse, type Replica } from "../../src/data/fragment/replica.js";
import type { CopyRun } from "./copy-runs.js";
import { indexStatus } from "./index-status.js";
import { redirectStatus } from "./log-move.js";
import type { ShardState, SharedState } from "./state.js";

/** `node`: the affected node, by default this one. */
export function incident(
  state: ShardState,
  what: IncidentKind,
  outcome: Incident["outcome"],
  note: string,
  node: NodeId = state.config.node,
): void {
  reportIncident(state.wiring.shared, { node, what, outcome, fragments: [state.config.fragment], note });
}

export function reportIncident({ incidents }: SharedState, report: Omit<Incident, "atMs">): void {
  if (incidents.length < limits.tables) incidents.push({ ...report, note: report.note.slice(0, maxNoteLength) });
}

/** Whether an undecodable record keeps the replica from catching up. */
export function isBlocked({ replication, replica, mode }: ShardState): boolean {
  return replication.blockedAtLsn === replica.lsn && mode.kind !== "serving" && !replica.copying;
}

/** `busy`: the share of a core that the node uses; 0 if unknown. */
export function positionOf(replica: Replica, busy: number): ReplicaPosition {
  const { fragment, lsn, epoch, hash } = replica;
  const position = {
    fragment,
    known: true,
    lsn,
    epoch,
    hash,
    partial: !isCompleteReplica(replica),
    sparse: isSparse(replica),
  };
  return busy > 0 ? { ...position, busy } : position;
}

/** Updates the status that the next heartbeat reports. */
export function publishStatus(state: ShardState): void {
  const { shared } = state.wiring;
  const { replica, config } = state;
  const demand = state.mode.kind === "serving" ? shared.statuses.get(config.fragment)?.demand : undefined;
  const status: ReplicaStatus = {
    fragment: config.fragment,
    state: statusName(state),
    epoch: Math.max(state.assignment.epoch, replica.epoch, state.seenEpoch),
    lsn: replica.lsn,
    markerLsn: state.mode.kind === "serving" ? state.mode.markerLsn : 0,
    sparse: isSparse(replica),
    durableSeq: isConsistent(replica) ? state.replication.durableSeq : (replica.place?.seq ?? 0),
    // A leader of version 0.2 rejects the whole heartbeat if a count is negative.
    rows: Math.max(0, replica.rows),
    bytes: Math.max(0, replica.bytes),
    ...(state.mode.kind === "serving" && state.checks.verified !== undefined
      ? { verified: state.checks.verified }
      : {}),
    ...(state.mode.kind === "serving" && shared.mixes.has(config.fragment)
      ? { mix: shared.mixes.get(config.fragment) }
      : {}),
    ...(demand === undefined ? {} : { demand }),
    ...boundsOf(state),
    ...redirectStatus(state),
    ...(replica.indexes.length === 0 ? {} : { indexes: indexStatus(state) }),
    progress: progressOf(state),
    ...transferStatus(state),
  };
  if (isUrgent(shared.statuses.get(config.fragment), status)) shared.urgent = true;
  if (state.checks.damage === undefined) shared.outvoted.delete(config.fragment);
  else shared.outvoted.add(config.fragment);
  const source = state.mode.kind === "behind" ? state.mode.copy?.source : undefined;
  if (source === undefined) shared.copySources.delete(config.fragment);
  else shared.copySources.set(config.fragment, source);
  shared.statuses.set(config.fragment, status);
  shared.changed.add(config.fragment);
}

/** Whether a move, promotion or repair may be waiting for this change. */
function isUrgent(before: ReplicaStatus | undefined, now: ReplicaStatus): boolean {
  if (before?.cut?.child !== now.cut?.child || before?.joined?.lsn !== now.joined?.lsn) return true;
  if (before?.refused?.child !== now.refused?.child || before?.redirect?.lsn !== now.redirect?.lsn) return true;
  return (
    before?.state !== now.state ||
    before.sparse !== now.sparse ||
    before.epoch !== now.epoch ||
    before.verified?.lsn !== now.verified?.lsn
  );
}

function transferStatus({ mode, replica, replication }: ShardState): Pick<ReplicaStatus, "transfer"> | undefined {
  const { copiedChunks: chunks, copyFailure } = replication;
  const isCopying =
    (mode.kind === "behind" || mode.kind === "opening") &&
    (replica.copying || mode.copy !== undefined || copyFailure !== undefined);
  if (!isCopying && !isSparse(replica)) return undefined;
  return { transfer: { chunks, ...(copyFailure && { problem: copyFailure.why }) } };
}

function progressOf(state: ShardState): CopyProgress | undefined {
  const { mode } = state;
  const copy = mode.kind === "behind" || mode.kind === "opening" ? mode.copy : undefined;
  if (copy !== undefined) return copyProgress(state, copy);
  return isSparse(state.replica) ? pullProgress(state) : undefined;
}

function copyProgress({ replica, stepAtMs }: ShardState, copy: CopyRun): CopyProgress {
  const spentMs = stepAtMs - copy.startedAtMs;
  const { lagLsn } = copy;
  // The totals of a catch-up are estimates, and a resumed copy may count some rows twice.
  const [totalRows, totalBytes] = [Math.max(copy.totalRows, replica.rows), Math.max(copy.totalBytes, replica.bytes)];
  return {
    ...{ rows: Math.max(0, replica.rows), bytes: Math.max(0, replica.bytes), totalRows, totalBytes, lagLsn },
    bytesPerSecond: spentMs <= 0 ? 0 : Math.round((Math.max(0, replica.bytes - copy.bytesBefore) / spentMs) * 1000),
  };
}

function pullProgress({ replica, pulls, stepAtMs }: ShardState): CopyProgress {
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

/** Progress of a running split or merge, for the leader. */
function boundsOf({
  assignment,
  replica,
  reshaping: { refusal, upperLoad },
  config,
}: ShardState): Pick<ReplicaStatus, "cut" | "upperLoad" | "joined" | "refused" | "apart"> {
  const { split, absorb } = assignment;
  return {
    ...(split !== undefined && replica.cut?.child === split.child ? { cut: replica.cut } : {}),
    ...(split !== undefined && upperLoad?.child === split.child ? { upperLoad: upperLoad.share } : {}),
    ...(split !== undefined && refusal?.child === split.child ? { refused: refusal } : {}),
    ...(absorb !== undefined && replica.joined?.right === absorb ? { joined: replica.joined } : {}),
    ...(replica.prefix === tablePrefix(partitionOfFragment(config.fragment), config.table.id) ? {} : { apart: true }),
  };
}

function statusName(state: ShardState): ReplicaStatus["state"] {
  const { mode } = state;
  const idle = isBlocked(state) ? "faulted" : "behind";
  switch (mode.kind) {
    case "serving":
      return "serving";
    case "opening":
      return mode.stuck ? "faulted" : "opening";
    case "behind":
      if (state.replication.awaitsDiskSpace && state.replica.copying) return "faulted";
      return mode.copy === undefined && mode.attach === undefined && mode.search === undefined ? idle : "copying";
    case "following":
      return isSparse(state.replica) ? "attached" : "following";
  }
}
