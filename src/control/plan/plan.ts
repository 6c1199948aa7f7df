// Decides which actions to take, when and why, as a pure function of the input and the policy.
// - A round starts no more than `budget` allows.
// - A steady load that fits causes no moves.
// - Overload that no action can relieve is reported instead.
//
// The leader and the backtest call `planRound` at least once per `policy.roundMs`, and begin the actions whose
// `startMs` has come. The others are planned again. Loads and capacities must use the same unit.
//
// Modes: `static` plans nothing; `reactive` uses only `loads.now`; `shadow` plans like `predictive`, but the caller
// does not execute the plan. An oracle is `predictive` with the true load in every sample.

import type { Policy } from "../../base/config/policy.js";
import type { NodeId } from "../../base/names/subjects.js";
import type { Action, Finding, Rejected } from "./action.js";
import { arrangeForDay } from "./arrange.js";
import { findingsOf, rejectedOf } from "./explain.js";
import type { PlanInput } from "./input.js";
import { LoadModel } from "./load-model.js";
import { Objective } from "./objective.js";
import { present, usesForecasts } from "./periods.js";
import { findLayout } from "./pieces.js";
import { schedule } from "./schedule.js";
import { Search } from "./search.js";
import { consolidate, mergesOf, removeSpareReplicas } from "./tidy.js";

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

/** A plan, with the cluster before and after it. */
export interface Planned {
  readonly plan: Plan;
  readonly before: LoadModel;
  readonly after: LoadModel;
}

const maxReportedRisks = 64;

export function planRound(input: PlanInput, policy: Policy): Plan {
  return planOn(new LoadModel(input, policy)).plan;
}

export function planOn(before: LoadModel): Planned {
  const { input, policy } = before;
  const plain = { atMs: input.nowMs, mode: policy.mode, stepEndsMs: input.grid.endsMs };
  if (policy.mode === "static")
    return { plan: { ...plain, actions: [], rejected: [], findings: [], risks: [] }, before, after: before };
  const layout = findLayout(before);
  const { search } = layout;
  if (usesForecasts(policy)) {
    arrangeForDay(search);
    consolidate(search);
    removeSpareReplicas(search);
  }
  const after = search.objective.model;
  const planned = schedule(before, layout);
  const actions = [...stopgapsFor(before, planned), ...planned, ...mergesOf(search)];
  const reports = { rejected: rejectedOf(search), findings: findingsOf(before, search) };
  return { plan: { ...plain, actions, ...reports, risks: risksOf(before, after, actions) }, before, after };
}

/** Handovers that lower the shed load while urgent copies wait for the budget. */
function stopgapsFor({ input, policy, outlook }: LoadModel, actions: readonly Action[]): Action[] {
  const isDue = ({ startMs }: Action): boolean => startMs <= input.nowMs;
  const waits = (action: Action): boolean => action.isUrgent === true && action.cause === "present" && !isDue(action);
  if (!actions.some(waits) || actions.some(({ kind }) => kind === "split")) return [];
  const begun = actions
    .filter(isDue)
    .flatMap((one) => ("to" in one ? { role: false, ...one, copies: one.kind !== "handOver" } : []));
  const model = (): LoadModel => new LoadModel({ ...input, moves: [...input.moves, ...begun] }, policy, outlook);
  return schedule(model(), { search: new Search(new Objective(model()), true).run(), reasons: new Map() });
}

function risksOf(before: LoadModel, after: LoadModel, actions: readonly Action[]): NodeRisk[] {
  const { nodes, policy, input } = before;
  const involved = new Set(actions.flatMap((action) => ("to" in action ? [action.from, action.to] : action.from)));
  const bySteps = (model: LoadModel, node: number): number[] =>
    input.grid.endsMs.map((_, step) => model.risk(node, usesForecasts(policy) ? 1 + step : present, policy.fullShare));
  return nodes
    .map(({ id }, node) => ({ id, node, risks: bySteps(before, node) }))
    .filter(({ id, risks }) => involved.has(id) || Math.max(...risks) > policy.risk)
    .sort((a, b) => Math.max(...b.risks) - Math.max(...a.risks))
    .slice(0, maxReportedRisks)
    .map(({ id, node, risks }) => ({
      node: id,
      capacity: before.capacityOf(node) * policy.fullShare,
      before: risks,
      after: bySteps(after, node),
    }));
}
