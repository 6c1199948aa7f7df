// The leader's in-memory state of nodes: lease expiry, replica statuses and known process exits.
// - Lease expiry is never underestimated (I7). A leader counts from its reply, and a new leader assumes that every node
//   was granted a lease just before the election.
// - Safety does not depend on this state surviving a crash; heartbeats rebuild it.

import type { Heartbeat, HostDied, ReplicaStatus } from "../../src/api/protocol/control.js";
import type { Timing } from "../../src/base/config/limits.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";
import { type TrackedSpace, trackSpace } from "../../src/control/storage/space.js";
import type { NodeCapacity } from "../../src/prediction/load/capacity.js";
import type { LeaseLengths } from "./lease-length.js";
import { leaderTuning, leaseTuning } from "./tuning.js";

export interface Session {
  readonly incarnation: string;
  readonly protocolVersion: number | undefined;
  readonly sinceMs: number;
  leaseUntilMs: number;
  readonly statuses: Map<FragmentId, ReplicaStatus>;
  /** Every replica was reported at least once in this term. */
  hasFullReport: boolean;
  /** The first heartbeat of a full report has arrived. */
  hasReportStarted: boolean;
  leaving: boolean;
  isIdle: boolean;
  /** Fragments for which the next heartbeat reply requests a checkpoint. */
  readonly checkpoint: Set<FragmentId>;
  /** Fragments for which the next heartbeat reply requests a replica comparison. */
  readonly verify: Set<FragmentId>;
  /** How far the node has followed the ledger. */
  viewSeq: number;
  freeBytes: number | undefined;
  space?: TrackedSpace | undefined;
  diskFull: boolean;
  /** The disk is stalled, or was recently. */
  isStalled: boolean;
  /** When the heartbeats last began or ceased to report a stall. */
  stallChangedAtMs: number;
  /** The node's last reported load and capacity. */
  power: NodeCapacity | undefined;
  signals?: Heartbeat["signals"];
  /** The fragments of which the node has parked rows. */
  parked?: Heartbeat["parked"];
}

/** A process that is waiting to be recorded as up in the ledger. */
export interface Arrival {
  readonly heartbeat: Heartbeat;
  readonly atMs: number;
}

export interface Sessions {
  /** Forgets all leases and reports; from now on every node may hold a lease granted by the predecessor. */
  begin(nowMs: number): void;
  get(node: NodeId): Session | undefined;
  status(node: NodeId, fragment: FragmentId): ReplicaStatus | undefined;
  entries(): Iterable<readonly [NodeId, Session]>;
  /** Processes a heartbeat from a node that is recorded as up, and extends its lease. */
  renew(heartbeat: Heartbeat, nowMs: number): Session;
  /** Extends the lease of a node whose state has not changed. */
  extend(session: Session, nowMs: number): void;
  /** Gives a process that is recorded as up time to request its first lease of this term. */
  expect(node: NodeId, nowMs: number): void;
  leaseUntilMs(node: NodeId): number;
  /** When the last lease of an earlier term expires. */
  inheritedUntilMs(): number;
  readonly arrivals: Map<NodeId, Arrival>;
  end(node: NodeId): void;
  markDead(died: HostDied): void;
  isDead(node: NodeId, incarnation: string): boolean;
}

export function createSessions(
  { nodeLeaseMs, leaseMarginMs }: Timing,
  lengths = (): LeaseLengths => ({ grantedMs: nodeLeaseMs, inheritedMs: nodeLeaseMs }),
): Sessions {
  const sessions = new Map<NodeId, Session>();
  const arrivals = new Map<NodeId, Arrival>();
  const dead = new Set<string>();
  const expectedUntilMs = new Map<NodeId, number>();
  let begunMs = Number.NEGATIVE_INFINITY;
  const endOf = (sinceMs: number, leaseMs: number): number =>
    sinceMs + leaseMs + (leaseMs / nodeLeaseMs) * leaseMarginMs;
  // A term begins before the ledger has been read to its end, so the length is looked up when it is needed.
  const inheritedUntilMs = (): number => endOf(begunMs, lengths().inheritedMs);
  function extend(session: Session, nowMs: number): void {
    session.leaseUntilMs = Math.max(session.leaseUntilMs, endOf(nowMs, lengths().grantedMs));
  }
  return {
    arrivals,
    begin(nowMs) {
      sessions.clear();
      arrivals.clear();
      expectedUntilMs.clear();
      begunMs = nowMs;
    },
    get: (node) => sessions.get(node),
    status: (node, fragment) => sessions.get(node)?.statuses.get(fragment),
    entries: () => sessions,
    renew(heartbeat, nowMs) {
      const known = sessions.get(heartbeat.node);
      const session = known?.incarnation === heartbeat.incarnation ? known : newSession(heartbeat, nowMs);
      sessions.set(heartbeat.node, session);
      extend(session, nowMs);
      session.leaving = heartbeat.leaving;
      session.isIdle = heartbeat.isIdle === true;
      session.viewSeq = heartbeat.viewSeq;
      session.freeBytes = heartbeat.freeBytes;
      session.space = heartbeat.disk?.space && trackSpace(session.space, heartbeat.disk.space, nowMs);
      session.diskFull = heartbeat.diskFull === true;
      session.power = heartbeat.power;
      noteStall(session, heartbeat, nowMs);
      session.signals = heartbeat.signals;
      session.parked = heartbeat.parked;
      if (heartbeat.all) {
        session.statuses.clear();
        session.hasReportStarted = true;
      }
      session.hasFullReport = session.hasReportStarted && heartbeat.more !== true;
      for (const status of heartbeat.statuses) session.statuses.set(status.fragment, status);
      return session;
    },
    extend,
    inheritedUntilMs,
    expect(node, nowMs) {
      expectedUntilMs.set(node, Math.max(expectedUntilMs.get(node) ?? 0, endOf(nowMs, lengths().grantedMs)));
    },
    leaseUntilMs: (node) =>
      Math.max(inheritedUntilMs(), expectedUntilMs.get(node) ?? 0, sessions.get(node)?.leaseUntilMs ?? 0),
    end: (node) => void sessions.delete(node),
    markDead({ node, incarnation }) {
      dead.add(nameOf(node, incarnation));
      for (const oldest of dead) {
        if (dead.size <= leaseTuning.maxDeadProcesses) break;
        dead.delete(oldest);
      }
    },
    isDead: (node, incarnation) => dead.has(nameOf(node, incarnation)),
  };
}

/** Whether the node may be given replicas or load. */
export function takesWork(session: Session | undefined): boolean {
  return session?.leaving !== true && session?.isStalled !== true;
}

/** Whether the replica is complete and at the log's tail, as its node last reported. */
export function isCurrent(sessions: Sessions, node: NodeId, fragment: FragmentId): boolean {
  const status = sessions.status(node, fragment);
  return status !== undefined && !status.sparse && (status.state === "following" || status.state === "serving");
}

function noteStall(session: Session, { signals }: Heartbeat, nowMs: number): void {
  const isReported = signals?.diskStalledMs !== undefined;
  if (isReported !== (session.signals?.diskStalledMs !== undefined)) session.stallChangedAtMs = nowMs;
  const waitMs = isReported ? leaderTuning.confirmStallMs : leaderTuning.stallRecoveryMs;
  if (nowMs - session.stallChangedAtMs >= waitMs) session.isStalled = isReported;
}

function newSession({ incarnation, protocolVersion }: Heartbeat, nowMs: number): Session {
  return {
    incarnation,
    protocolVersion,
    sinceMs: nowMs,
    leaseUntilMs: 0,
    statuses: new Map(),
    hasFullReport: false,
    hasReportStarted: false,
    leaving: false,
    isIdle: false,
    checkpoint: new Set(),
    verify: new Set(),
    viewSeq: 0,
    freeBytes: undefined,
    diskFull: false,
    isStalled: false,
    stallChangedAtMs: nowMs,
    power: undefined,
  };
}

function nameOf(node: NodeId, incarnation: string): string {
  return `${node} ${incarnation}`;
}
