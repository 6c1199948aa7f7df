// Decides how long the nodes' leases are. Control hosts may be configured differently, and the leader's setting applies.
// Invariant (I7): no valid lease is longer than the ledger says, so every successor knows how long to wait.
// - A longer length is stored before it is granted.
// - A shorter one is granted at once, and stored when the leases of earlier leaders have expired.

import type { LedgerEvent } from "../../src/control/ledger/event.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { LeaderConfig } from "./config.js";

export interface LeaseLengths {
  /** The length of the leases that this leader grants now. */
  readonly grantedMs: number;
  /** The longest lease that a node may have held when this term began. */
  readonly inheritedMs: number;
}

export function leaseLengths({ timing, leaseMs = timing.nodeLeaseMs }: LeaderConfig, view: ClusterView): LeaseLengths {
  const storedMs = view.leaseMs ?? timing.nodeLeaseMs;
  // The setting counts too, in case the ledger has lost the record that stored it.
  return { grantedMs: Math.min(leaseMs, storedMs), inheritedMs: Math.max(leaseMs, storedMs) };
}

/** The event that stores this leader's setting, if that is due. */
export function leaseChange(
  { timing, leaseMs = timing.nodeLeaseMs }: LeaderConfig,
  view: ClusterView,
  haveInheritedExpired: boolean,
): LedgerEvent | undefined {
  const storedMs = view.leaseMs ?? timing.nodeLeaseMs;
  const isDue = leaseMs > storedMs || (leaseMs < storedMs && haveInheritedExpired);
  return isDue ? { kind: "leaseChanged", leaseMs } : undefined;
}
