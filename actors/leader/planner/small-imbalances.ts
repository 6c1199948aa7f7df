// Holds back transfers that would correct a small imbalance of measured load, until it has lasted for a minute. A pause
// of one node distorts the measurement by that much, and a handover can slow a CPU-limited node for many seconds.

import type { Policy } from "../../../src/config/policy.js";
import type { NodeId } from "../../../src/names/subjects.js";
import type { Action, Rejected } from "../../../src/plan/action.js";
import { smallCapacity } from "../../../src/plan/balance.js";
import { capacityOf } from "../../../src/plan/load-model.js";
import { loadModelOf, type Plan, type PlanInput } from "../../../src/plan/plan.js";
import { meanUtilization } from "../../../src/plan/reactive.js";
import { utilization } from "../../../src/plan/transfer-order.js";

/** A node whose utilization exceeds the mean by this factor is relieved at once, as is a small node. */
const largeRatio = 1.3;
/** Twice the period over which demand is averaged. */
const confirmMs = 60_000;

type Transfer = Extract<Action, { kind: "handOver" | "moveReplica" }>;

export class SmallImbalances {
  /** Since when every round has proposed to relieve the node. */
  private sinceMs = new Map<NodeId, number>();

  /** Call once per round. Returns the plan with the transfers that must wait among the rejected ones. */
  holdBack(plan: Plan, input: PlanInput, policy: Policy, nowMs: number): Plan {
    const transfers = input.isMeasured === true ? plan.actions.filter(relievesCurrentLoad) : [];
    this.sinceMs = new Map(transfers.map(({ from }) => [from, this.sinceMs.get(from) ?? nowMs]));
    if (transfers.length === 0) return plan;
    const model = loadModelOf(input, policy);
    const maxUtilization = largeRatio * meanUtilization(model);
    const minCapacity = smallCapacity(model);
    const held = transfers.filter(({ from }) => {
      const node = model.nodeAt.get(from);
      if (node === undefined || nowMs - (this.sinceMs.get(from) ?? nowMs) >= confirmMs) return false;
      return utilization(model, node) < maxUtilization && capacityOf(model, node) >= minCapacity;
    });
    const actions = plan.actions.filter((action) => !held.some((transfer) => transfer === action));
    return { ...plan, actions, rejected: [...held.map(rejectionOf), ...plan.rejected] };
  }
}

function relievesCurrentLoad(action: Action): action is Transfer {
  return action.cause === "present" && (action.kind === "handOver" || action.kind === "moveReplica");
}

function rejectionOf({ fragment, from, to, kind }: Transfer): Rejected {
  const why = `${from} is only slightly busier than the mean, and has been for less than a minute`;
  return { fragment, from, to, what: kind, why };
}
