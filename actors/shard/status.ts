// Describes a replica to its node and its peers: its status, its log position, and its locks with their waiters.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { HeldRow, ReplicaPosition } from "../../src/api/protocol/peer.js";
import { byteText } from "../../src/base/kernel/bytes.js";
import { isCompleteReplica, isConsistent, isSparse, type Replica } from "../../src/data/fragment/replica.js";
import { conflictingLocks } from "../../src/data/fragment/row-locks.js";
import type { TransactionId } from "../../src/data/query/phase.js";
import { isDamaged, lastComparison } from "./checks/index.js";
import { copySourceOf, transferStatus } from "./copies/index.js";
import { indexStatus } from "./indexes/index.js";
import { lockEntries } from "./locks/index.js";
import { logProgress } from "./log/index.js";
import { queuedReads } from "./reads/index.js";
import { roleStatus, type WithReplication } from "./replication/index.js";
import { reshapeStatus } from "./reshape/index.js";
import { queuedWrites } from "./writes/index.js";

export function reportStatus(state: WithReplication): void {
  const { replica, config, mode } = state;
  const { reports } = state.wiring;
  const status: ReplicaStatus = {
    fragment: config.fragment,
    ...roleStatus(state),
    lsn: replica.lsn,
    sparse: isSparse(replica),
    durableSeq: isConsistent(replica) ? logProgress(state).durableSeq : (replica.place?.seq ?? 0),
    // A leader rejects the whole status if a count is negative.
    rows: Math.max(0, replica.rows),
    bytes: Math.max(0, replica.bytes),
    ...(mode.kind === "serving" && primaryStatus(state)),
    ...reshapeStatus(state),
    ...(replica.indexes.length > 0 && { indexes: indexStatus(state) }),
    ...transferStatus(state),
  };
  reports.publish(status, isDamaged(state), mode.kind === "behind" ? copySourceOf(state) : undefined);
}

/** The node measures the mix and the demand. */
function primaryStatus(state: WithReplication): Pick<ReplicaStatus, "verified" | "mix" | "demand"> {
  const { reports } = state.wiring;
  const { fragment } = state.config;
  const [verified, mix, demand] = [
    lastComparison(state),
    reports.mixOf(fragment),
    reports.statuses.get(fragment)?.demand,
  ];
  return { ...(verified && { verified }), ...(mix && { mix }), ...(demand && { demand }) };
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
    sparse: isSparse(replica) || (replica.isLoading && isConsistent(replica)),
  };
  return busy > 0 ? { ...position, busy } : position;
}

/** Maximum waiters reported per row. */
const maxReportedWaiters = 16;

interface Waiter {
  /** Undefined for a request outside a transaction. */
  readonly id: TransactionId | undefined;
  readonly writes: boolean;
}

export function lockedRows(state: WithReplication, nowMs: number): readonly HeldRow[] {
  const { mode, config } = state;
  if (mode.kind !== "serving" || lockEntries(state).size === 0) return [];
  const waiters = waitersOf(state);
  return [...lockEntries(state).values()].flatMap(({ row, id, isHeld, writes, sinceMs }) => {
    if (!isHeld) return [];
    const behind = (waiters.get(byteText(row)) ?? []).filter(
      (waiter) => conflictingLocks([{ id, writes }], waiter.writes, waiter.id).length > 0,
    );
    const waiting = behind.flatMap((waiter) => waiter.id ?? []);
    return {
      ...{ fragment: config.fragment, position: row, id, writes, heldMs: Math.max(0, nowMs - sinceMs) },
      ...{ waiting: [...new Set(waiting)].slice(0, maxReportedWaiters), requests: behind.length - waiting.length },
    };
  });
}

/** Waiters by row position. */
function waitersOf(state: WithReplication): ReadonlyMap<string, readonly Waiter[]> {
  const waiters = new Map<string, Waiter[]>();
  const add = (position: Uint8Array, waiter: Waiter): void => {
    const row = byteText(position);
    const known = waiters.get(row);
    if (known === undefined) waiters.set(row, [waiter]);
    else known.push(waiter);
  };
  for (const { op } of queuedWrites(state)) {
    // Only the prepare phase waits for locks.
    if (op.phase !== undefined && op.phase.kind !== "prepare") continue;
    for (const { position, act } of op.steps) add(position, { id: op.phase?.id, writes: act !== "check" });
  }
  for (const { op } of queuedReads(state)) if (op.op === "get") add(op.position, { id: undefined, writes: false });
  return waiters;
}
