// Enforces tenant credentials: restricts a batch's operations before they are queued, and rejects the forbidden ones.
// Routers send commits and aborts without a credential, so a revocation leaves no row locked.

import { malformedCredential, restrictOp, validityFault } from "../../src/api/tenant/access.js";
import { credentialOf } from "../../src/api/tenant/credential.js";
import type { Context } from "../../src/base/kernel/context.js";
import { type Fault, fault, type Result } from "../../src/base/kernel/fault.js";
import type { FragmentOps, Op, OpResult } from "../../src/data/query/exec.js";
import { tenantAt } from "../../src/data/table/tenant.js";
import { noLease } from "../shard/core/answer.js";
import type { Done } from "../shard/core/messages.js";
import type { Job, NodeState } from "./state.js";

export interface Restricted {
  readonly parts: readonly FragmentOps[];
  /** The operations of `parts` that must not be executed. */
  readonly denied: Map<Op, Fault>;
}

/** Returns undefined if no part of the batch has a credential. */
export function restrictBatch(
  state: NodeState,
  given: readonly FragmentOps[],
  context: Context,
): Restricted | undefined {
  if (given.every(({ credential }) => credential === undefined)) return undefined;
  const denied = new Map<Op, Fault>();
  const parts = given.map((part) => {
    if (part.credential === undefined) return part;
    const restrict = restrictorOf(state, part.fragment, part.credential, context);
    const ops = part.ops.map((op) => {
      const restricted = restrict(op);
      if (!restricted.ok) denied.set(op, restricted.fault);
      return restricted.ok ? restricted.value : op;
    });
    return { ...part, ops };
  });
  return { parts, denied };
}

function restrictorOf(
  state: NodeState,
  fragment: number,
  user: string,
  { nowMs, wallMs }: Context,
): (op: Op) => Result<Op> {
  const denyAll = (why: Fault) => (): Result<Op> => ({ ok: false, fault: why });
  const credential = credentialOf(user);
  if (credential === undefined) return denyAll(malformedCredential);
  const table = state.shards.get(fragment)?.table;
  const view = state.partitions[0]?.tail.view;
  // The replica could arrive while the operation is queued, and would then execute it unchecked.
  if (table === undefined || view === undefined)
    return denyAll(fault("WRONG_FRAGMENT", `fragment ${fragment} is not on ${state.config.id} yet`));
  // A revocation waits only for the nodes that hold a lease.
  if (nowMs >= state.services.leases.untilMs(0)) return denyAll(noLease());
  const invalid = validityFault(credential, view, wallMs);
  return invalid === undefined ? (op) => restrictOp(credential, table, op) : denyAll(invalid);
}

const changedMeanwhile = fault("UNAVAILABLE", "the table's tenant key changed during the request; try again");

/** A read that has waited, as a watch does, may hold rows that were written after its credential lost access. */
export function recheckRead(
  state: NodeState,
  part: FragmentOps | undefined,
  result: OpResult,
  nowMs: number,
): OpResult {
  if (part?.credential === undefined || result.op === "write" || result.op === "fault") return result;
  const credential = credentialOf(part.credential);
  const view = state.partitions[0]?.tail.view;
  const invalid = credential && view && validityFault(credential, view, state.services.clock.wallMs(nowMs));
  if (invalid !== undefined) return { op: "fault", fault: invalid };
  const table = state.shards.get(part.fragment)?.table;
  if (result.op !== "changes" || table === undefined) return result;
  const areOwn = result.changes.every(({ position }) => tenantAt(table, position) === credential?.tenant);
  return areOwn ? result : { op: "fault", fault: changedMeanwhile };
}

export function deniedResults(id: number, { parts }: Job, denied: Restricted["denied"]): readonly Done[] {
  return parts.flatMap(({ ops }, part) =>
    ops.flatMap((op, index) => {
      const why = denied.get(op);
      return why === undefined
        ? []
        : [{ slot: { job: id, part, index }, result: { op: "fault", fault: why } } as const];
    }),
  );
}
