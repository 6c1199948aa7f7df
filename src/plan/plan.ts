// Decides which actions to take now, and why, as a pure function of the load model and the policy.
// - A round starts no more than `budget` allows.
// - A steady load that fits causes no moves.
// - Overload that no move can relieve is reported instead.
//
// Usage (leader, backtest, replay and benchmark), once per `policy.roundMs`; each call has one round's budget:
//
//   const loads = createPathLoads(grid.endsMs.length, samples); // src/plan/loads.ts
//   // Paths are a Float32Array [step × samples], or undefined without a trusted forecast.
//   fragments.forEach((f, at) => loads.set(at, recentRate(f), pathsOrUndefined(f)));
//   const result = planRound({ nowMs, grid, nodes, fragments, moves, loads }, policy);
//   for (const action of result.actions) if (action.startMs <= nowMs) begin(action); // the rest are replanned
//
// The caller passes the moves in progress, and sets a fragment's `movedMs` when a move starts or ends (cool-down).
// Loads and capacities must use the same unit. With many fragments, reuse the load model: call `createPlanner`, wrap
// each load update in `changing(at, …)`, then call `plan(nowMs)`.
//
// Modes: `static` plans nothing; `reactive` uses only `loads.now`; `shadow` plans like `predictive`, but the caller
// does not execute the plan. An oracle is `predictive` with the true load in every sample.

import type { Policy } from "../config/policy.js";
import type { NodeId } from "../names/subjects.js";
import type { Action, Finding, Rejected } from "./action.js";
import { arrangeForDay } from "./arrange.js";
import { balanceByCapacity } from "./balance.js";
import { createPlanBuilder, type PlanBuilder } from "./builder.js";
import { consolidate } from "./consolidate.js";
import { mergeCold, splitLarge } from "./cut.js";
import {
  capacityOf,
  createLoadModel,
  type LoadModel,
  type LoadModelInput,
  limitOf,
  setFullShare,
  tailOf,
} from "./load-model.js";
import { reload, replacePlacement } from "./node-load.js";
import { predict } from "./predict.js";
import { react } from "./reactive.js";
import { largest, reportedRisk } from "./risk.js";
import { removeSpareReplicas } from "./spare-replicas.js";

export type PlanInput = Omit<LoadModelInput, "applyShare" | "fullShare" | "tail">;

export interface NodeRisk {
  readonly node: NodeId;
  /** Usable capacity: the node's capacity times `fullShare`. */
  readonly capacity: number;
  /** Overload probability per forecast step, before and after the planned actions. */
  readonly before: readonly number[];
  readonly after: readonly number[];
}

export interface Plan {
  readonly atMs: number;
  readonly mode: Policy["mode"];
  readonly actions: readonly Action[];
  readonly rejected: readonly Rejected[];
  readonly findings: readonly Finding[];
  /** Nodes that were at risk or take part in an action, highest risk first. */
  readonly risks: readonly NodeRisk[];
  readonly stepEndsMs: readonly number[];
}

const maxReportedRisks = 64;

export function planRound(input: PlanInput, policy: Policy): Plan {
  return toPlan(planOn(loadModelOf(input, policy), policy));
}

/** A round that only distributes load in proportion to capacity. */
export function planBalance(input: PlanInput, policy: Policy): Plan {
  const builder = createPlanBuilder(loadModelOf(input, policy), policy);
  balanceByCapacity(builder);
  return toPlan(builder);
}

export function loadModelOf(input: PlanInput, policy: Policy): LoadModel {
  const tail = tailOf(policy.risk * policy.calmShare, input.loads.samples);
  return createLoadModel({ ...input, applyShare: policy.applyShare, fullShare: policy.fullShare, tail });
}

/** Plans on the load model, leaving it with the planned placement. */
function planOn(model: LoadModel, policy: Policy): PlanBuilder {
  setFullShare(model);
  const builder = createPlanBuilder(model, policy);
  reportUnknownCapacity(builder);
  balanceByCapacity(builder);
  if (policy.mode === "reactive") {
    splitLarge(builder, { usesForecast: false });
    react(builder, { usesForecast: false });
    mergeCold(builder, { usesForecast: false });
  }
  if (policy.mode === "predictive" || policy.mode === "shadow") {
    react(builder, { usesForecast: true, isUrgent: true });
    splitLarge(builder, { usesForecast: true, isAhead: true });
    predict(builder);
    react(builder, { usesForecast: true });
    if (!policy.consolidation.act) react(builder, { usesForecast: true, insures: true });
    splitLarge(builder, { usesForecast: true });
    arrangeForDay(builder);
    consolidate(builder);
    removeSpareReplicas(builder);
    mergeCold(builder, { usesForecast: true });
  }
  return builder;
}

function toPlan(builder: PlanBuilder): Plan {
  const { model, policy, actions, rejected, findings } = builder;
  const { endsMs } = model.input.grid;
  const risks = risksOf(builder);
  return { atMs: model.nowMs, mode: policy.mode, actions, rejected, findings, risks, stepEndsMs: endsMs };
}

function reportUnknownCapacity(builder: PlanBuilder): void {
  const { model, policy } = builder;
  if (policy.mode === "static") return;
  model.nodes.forEach(({ id }, node) => {
    if (capacityOf(model, node) > 0 || (model.held[node]?.length ?? 0) === 0) return;
    const text = `the capacity of ${id} is unknown, so no load is moved to or from it; check that the node is up`;
    builder.addFinding({ kind: "noCapacity", node: id, fragment: -1, text });
  });
}

function risksOf({ model, before }: PlanBuilder): NodeRisk[] {
  return [...before]
    .sort(([a, x], [b, y]) => largest(y) - largest(x) || a - b)
    .slice(0, maxReportedRisks)
    .map(([node, risks]) => ({
      node: model.nodes[node]?.id ?? "",
      capacity: limitOf(model, node),
      before: [...risks],
      after: [...reportedRisk(model, node)],
    }));
}

/** Plans repeatedly on one load model that changes little between rounds. */
export interface Planner {
  readonly model: LoadModel;
  /** Runs `change`, which updates the load of fragment `at`, and refreshes the model. */
  changing(at: number, change: () => void): void;
  /** Plans for `nowMs`, then reverts the model. The caller reports the moves it starts through `moved`. */
  plan(nowMs: number): Plan;
  /** Records the fragment's new placement, primary first. */
  moved(at: number, places: readonly NodeId[]): void;
}

export function createPlanner(input: PlanInput, policy: Policy): Planner {
  const model = loadModelOf(input, policy);
  return {
    model,
    changing(at, change) {
      change();
      reload(model, at);
    },
    moved(at, places) {
      replacePlacement(
        model,
        at,
        places.flatMap((id) => model.nodeAt.get(id) ?? []),
      );
    },
    plan(nowMs) {
      model.nowMs = nowMs;
      const builder = planOn(model, policy);
      const plan = toPlan(builder);
      builder.revert();
      return plan;
    },
  };
}
