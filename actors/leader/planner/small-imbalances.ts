// Holds back transfers that would correct a small imbalance of measured load, until it has lasted for a minute. A pause
// of one node distorts the measurement by that much, and a handover can slow a CPU-limited node for many seconds.
// During a join or drain, which evens out the load itself, any imbalance waits unless the node is full.

import type { Policy } from "../../../src/config/policy.js";
import type { NodeId } from "../../../src/names/subjects.js";
import type { Action, Rejected } from "../../../src/plan/action.js";
import { smallCapacity } from "../../../src/plan/balance.js";
import { capacityOf, type LoadModel } from "../../../src/plan/load-model.js";
import { loadModelOf, type Plan, type PlanInput, type planRound } from "../../../src/plan/plan.js";
import { meanUtilization } from "../../../src/plan/reactive.js";
import { utilization } from "../../../src/plan/transfer-order.js";

/** A node whose utilization exceeds the mean by this factor is relieved at once, as is a small node. */
const largeRatio = 1.3;
/** Twice the period over which demand is averaged. */
const confirmMs = 60_000;
/** A round may wait a few seconds for load samples. A longer delay means that rounds were skipped. */
const maxRoundDelayMs = 10_000;

type Transfer = Extract<Action, { kind: "handOver" | "moveReplica" }>;

interface Round {
  readonly nowMs: number;
  readonly isResizing: boolean;
}

export class SmallImbalances {
  /** Since when every round has proposed to relieve the node. */
  private sinceMs = new Map<NodeId, number>();
  private lastRoundMs = Number.NEGATIVE_INFINITY;

  /** Call once per round. Returns a plan without the transfers that must wait, which it lists as rejected. */
  plan(planner: typeof planRound, input: PlanInput, policy: Policy, round: Round): Plan {
    const { nowMs, isResizing } = round;
    // The imbalance may have ended while nothing was planned, or may end with the resize.
    if (isResizing || nowMs - this.lastRoundMs > policy.roundMs + maxRoundDelayMs) this.sinceMs.clear();
    this.lastRoundMs = nowMs;
    const proposed = planner(input, policy);
    const transfers = input.isMeasured === true ? proposed.actions.filter(relievesCurrentLoad) : [];
    this.sinceMs = new Map(transfers.map(({ from }) => [from, this.sinceMs.get(from) ?? nowMs]));
    if (transfers.length === 0) return proposed;
    const waiting = this.waitingNodes(loadModelOf(input, policy), round);
    const held = transfers.filter(({ from }) => waiting.has(from));
    if (held.length === 0) return proposed;
    // Plan again, because the other actions and the risks assume that the held transfers take place.
    const nodes = input.nodes.map((node) => ({ ...node, defersRelief: waiting.has(node.id) }));
    const plan = planner({ ...input, nodes }, policy);
    return { ...plan, rejected: [...held.map((transfer) => rejectionOf(transfer, round)), ...plan.rejected] };
  }

  private waitingNodes(model: LoadModel, { nowMs, isResizing }: Round): ReadonlySet<NodeId> {
    const maxUtilization = Math.max(largeRatio * meanUtilization(model), isResizing ? model.fullShare : 0);
    const minCapacity = smallCapacity(model);
    const waiting = model.nodes.filter(
      ({ id }, node) =>
        nowMs - (this.sinceMs.get(id) ?? nowMs) < confirmMs &&
        utilization(model, node) < maxUtilization &&
        capacityOf(model, node) >= minCapacity,
    );
    return new Set(waiting.map(({ id }) => id));
  }
}

function relievesCurrentLoad(action: Action): action is Transfer {
  return action.cause === "present" && (action.kind === "handOver" || action.kind === "moveReplica");
}

function rejectionOf({ fragment, from, to, kind }: Transfer, { isResizing }: Round): Rejected {
  const why = isResizing
    ? "the load is being redistributed for a join or drain"
    : `${from} is only slightly busier than the mean, and has been for less than a minute`;
  return { fragment, from, to, what: kind, why };
}
