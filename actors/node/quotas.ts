// Enforces the rate quotas of client groups and tenants on a node, and reports their demand and storage use to the leader.

import { resolvesTransaction } from "../../src/fragment/participant.js";
import type { Effects } from "../../src/kernel/effect.js";
import { none } from "../../src/kernel/effect.js";
import type { Fault } from "../../src/kernel/fault.js";
import { layoutOf } from "../../src/ledger/layout.js";
import { quotasFingerprint } from "../../src/ledger/settings.js";
import type { ClusterView } from "../../src/ledger/view.js";
import { noTenant } from "../../src/load/tenant-group.js";
import type { QuotaReport } from "../../src/protocol/quota-shares.js";
import type { Op } from "../../src/query/exec.js";
import type { Marks } from "../../src/quota/meter.js";
import { usageOf } from "../../src/quota/reservations.js";
import type { Done } from "../shard/jobs.js";
import { onDone } from "./jobs.js";
import type { Job, NodeState } from "./state.js";

/** Quotas are stored in the first partition's ledger. A change makes each shard recheck row ownership. */
export function applyQuotas(state: NodeState, view: ClusterView): Effects {
  if (view.partition !== 0) return none;
  const text = quotasFingerprint(view);
  if (text === state.quotasFingerprint) return none;
  state.quotasFingerprint = text;
  state.shared.quotas.declare([...view.quotas.values()]);
  return [...state.shards.values()].map(({ actor }) => ({ kind: "tell", to: actor, message: { kind: "pump" } }));
}

/** Rejects operations beyond the rate of their tenant or group. `groups`: the client group of each part. */
export function refuseBeyondQuota(
  state: NodeState,
  id: number,
  job: Job,
  groups: readonly string[],
  nowMs: number,
): Effects {
  const refused: Done[] = [];
  job.parts.forEach(({ fragment, ops }, part) => {
    const isIndex = state.shards.get(fragment)?.table.valuesOf !== undefined;
    const counts = { operation: 0, part: 0, free: 0 };
    // An operation that a credential was denied must not use up the rate of the tenant whose key it named.
    for (const [index, op] of ops.entries())
      if (job.results[part]?.[index] === undefined) counts[chargeOf(op, isIndex)]++;
    const tenant = job.divided?.tenants[part] ?? noTenant;
    for (const charge of ["operation", "part"] as const) {
      const count = counts[charge];
      if (count === 0) continue;
      // The tenant is charged first, so that its rejected operations do not use up the rate of its group.
      const ofTenant = tenant === noTenant ? undefined : chargeTenant(state, tenant, charge, count, nowMs);
      const why = ofTenant ?? chargeGroup(state, groups[part] ?? "", charge, count, nowMs);
      if (why === undefined) continue;
      if (ofTenant === undefined && tenant !== noTenant && charge === "operation")
        state.shared.quotas.refund(tenant, count);
      const result = { op: "fault", fault: why } as const;
      for (const [index, op] of ops.entries())
        if (chargeOf(op, isIndex) === charge) refused.push({ slot: { job: id, part, index }, result });
    }
  });
  if (refused.length === 0) return none;
  state.sampling?.refused(refused.length);
  return onDone(state, refused);
}

type Charge = "operation" | "part";

function chargeGroup(
  { shared: { quotas } }: NodeState,
  group: string,
  charge: Charge,
  count: number,
  nowMs: number,
): Fault | undefined {
  const waitMs = charge === "operation" ? quotas.take(group, count, nowMs) : quotas.takeParts(group, count, nowMs);
  return waitMs === 0 ? undefined : quotas.rateFault(group, waitMs);
}

function chargeTenant(
  state: NodeState,
  tenant: string,
  charge: Charge,
  count: number,
  nowMs: number,
): Fault | undefined {
  return (
    chargeGroup(state, tenant, charge, count, nowMs) ??
    (charge === "operation" ? state.shared.quotas.tenantRate.take(tenant, count, nowMs) : undefined)
  );
}

/**
 * Decides how an operation counts against the rate quota. A transaction counts once, at its primary lock: if every
 * participant needed a token at the same moment, a large one would never pass. `isIndex`: the table stores a unique
 * index.
 */
function chargeOf(op: Op, isIndex: boolean): Charge | "free" {
  if (resolvesTransaction(op)) return "free";
  const isAwayFromHome = op.op === "write" && op.phase?.kind === "prepare" && op.phase.others === undefined;
  return isIndex || isAwayFromHome ? "part" : "operation";
}

/** Returns undefined if there are no quotas. `all` requests a full report for a new leader. */
export function reportQuotas(
  state: NodeState,
  all: boolean,
): { readonly report: QuotaReport; readonly marks: Marks } | undefined {
  const { quotas, owned } = state.shared;
  quotas.isUrgent = false;
  if (!quotas.isActive) return undefined;
  const { stored, freeing } = usageOf(owned);
  const { groups, marks } = quotas.report(stored, all, freeing);
  const layout = layoutOf(state.partitions.map(({ tail }) => tail.view));
  return { report: { isCounted: layout !== undefined && isCounted(state), layout, groups }, marks };
}

function isCounted({ shards, shared, config }: NodeState): boolean {
  for (const { fragment, assignment, table } of shards.values()) {
    const ownership = shared.quotas.ownershipOf(table);
    if (assignment.primary !== config.id || ownership === undefined) continue;
    const rows = shared.owned.get(fragment);
    if (rows?.ownership !== ownership || rows.cursor !== undefined) return false;
  }
  return true;
}
