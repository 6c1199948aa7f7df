// Enforces the rates of users, tenants and client groups on a node.
// - Operations beyond a rate are pushed back at once and wait at their sender. Here they would delay the reply to the
//   other tenants and groups of their message.
// - Operations use all their rates or none, so that a refusal by one does not use up another.

import type { Rate } from "../../src/base/flow/rate-limiter.js";
import { type Effects, none } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { resolvesTransaction } from "../../src/data/fragment/participant.js";
import type { Op } from "../../src/data/query/exec.js";
import { everyTenant, noTenant } from "../../src/prediction/load/tenant-group.js";
import type { Done } from "../shard/core/messages.js";
import { onDone } from "./jobs.js";
import type { Job, NodeState } from "./state.js";

/** A `part` belongs to an operation that is charged elsewhere. Its rate only stops abusive clients. */
type Charge = "operation" | "part";
const partsPerOperation = 256;

interface Limit extends Rate {
  /** The configured rate, of which `perSecond` is this node's share. */
  readonly limit: number;
  /** The group or tenant; undefined for a user's rate. */
  readonly group?: string;
  describe(): string;
}

export function refuseBeyondRates(state: NodeState, id: number, job: Job, nowMs: number): Effects {
  if (!state.services.quotas.isActive && state.config.userPerSecond === undefined) return none;
  const refused: Done[] = [];
  job.parts.forEach(({ fragment, ops }, part) => {
    const limits = limitsOf(state, job, part);
    const isIndex = state.shards.get(fragment)?.table.valuesOf !== undefined;
    const places: Record<Charge, number[]> = { operation: [], part: [] };
    // An operation that a credential was denied must not use up the rate of the tenant whose key it named.
    for (const [index, op] of ops.entries())
      if (job.results[part]?.[index] === undefined && !resolvesTransaction(op))
        places[chargeOf(op, isIndex)].push(index);
    // A batch beyond one second's rate passes only in part. Its debt would otherwise block the caller for long.
    const burst = Math.max(1, Math.floor(Math.min(ops.length, ...limits.map(({ perSecond }) => perSecond))));
    for (const kind of ["operation", "part"] as const) {
      let why: Fault | undefined;
      for (const [at, index] of places[kind].entries()) {
        if (at % burst === 0) why ??= charge(state, limits, kind, Math.min(burst, places[kind].length - at), nowMs);
        if (why !== undefined) refused.push({ slot: { job: id, part, index }, result: { op: "fault", fault: why } });
      }
    }
  });
  state.sampling?.refused(refused.length);
  return onDone(state, refused);
}

/**
 * A transaction counts once, at its primary lock: if every participant needed a token at the same moment, a large one
 * would never pass. Nor would one whose range checks were throttled beyond its reservation, so these count only once.
 * `isIndex`: the table stores a unique index.
 */
function chargeOf(op: Op, isIndex: boolean): Charge {
  const isAwayFromHome = op.op === "write" && op.phase?.kind === "prepare" && op.phase.others === undefined;
  return isIndex || isAwayFromHome || (op.op === "scan" && op.isPart) ? "part" : "operation";
}

function charge(
  state: NodeState,
  limits: readonly Limit[],
  kind: Charge,
  count: number,
  nowMs: number,
): Fault | undefined {
  const { rates } = state.admission;
  const limited = limits.filter(({ limit }) => limit < Number.POSITIVE_INFINITY);
  const rateOf = (one: Limit): Rate =>
    kind === "operation" ? one : { name: `parts ${one.name}`, perSecond: one.limit * partsPerOperation };
  for (const one of limits) {
    const { group, limit } = one;
    if (group !== undefined && kind === "operation") state.services.quotas.noteDemand(group, count);
    const retryAfterMs = limited.includes(one) ? rates.waitMs(rateOf(one), count, nowMs) : 0;
    if (retryAfterMs > 0) return fault("OVERLOADED", one.describe(), { retryAfterMs, ...(group && { group }), limit });
  }
  for (const one of limited) rates.charge(rateOf(one), count, nowMs);
  return undefined;
}

/** The narrowest limit comes first, so that what it refuses is not demand for the group's quota. */
function limitsOf(state: NodeState, { user, flows, divided }: Job, part: number): Limit[] {
  const { id, userPerSecond: limit } = state.config;
  const tenant = divided?.tenants[part] ?? noTenant;
  const limits = tenant === noTenant ? [] : [tenantLimit(state, tenant)];
  if (user !== undefined && limit !== undefined) {
    const describe = (): string => `this user exceeds the limit of ${limit} operations per second on node ${id}`;
    limits.push({ name: `user ${user}`, perSecond: limit, limit, describe });
  }
  return [...limits, groupLimit(state, flows[part]?.group ?? "")];
}

function groupLimit({ services: { quotas } }: NodeState, group: string): Limit {
  const { limit, perSecond } = quotas.rateOf(group);
  const describe = (): string =>
    `group ${group} exceeds its quota of ${limit} operations per second; reduce the rate, or raise the quota: foreshard quota set ${group} --rate N`;
  return { name: `group ${group}`, perSecond, limit, group, describe };
}

/** The default applies on each node separately, because the leader cannot divide it for any number of tenants. */
function tenantLimit(state: NodeState, tenant: string): Limit {
  const own = groupLimit(state, tenant);
  if (own.limit < Number.POSITIVE_INFINITY) return own;
  const { limit } = state.services.quotas.rateOf(everyTenant);
  const describe = (): string =>
    `${tenant} exceeds the default of ${limit} operations per second on one node; reduce the rate, or give the tenant a quota: foreshard quota set ${tenant} --rate N`;
  return { ...own, perSecond: limit, limit, describe };
}
