// Builds the plan report: policy, accepted and rejected actions, risks before and after, and advice.

import { moveNumber } from "../../../src/ledger/move.js";
import type { Done } from "../../../src/protocol/admin.js";
import { adviceOf, policyOf } from "../planner.js";
import { choiceReport } from "../policy-trial.js";
import { scalingReport } from "../scaling.js";
import type { LeaderState } from "../state.js";

const actionReports = 200;
const decimals = 1e4;

export function planReport(state: LeaderState, wallMs: number): NonNullable<Done["plan"]> {
  const { view } = state.tail;
  const { last, silence } = state.planner;
  const since = view.policy === undefined ? {} : { policyBy: view.policy.by, policySinceMs: view.policy.atMs };
  const scaling = scalingReport(state, wallMs);
  const plain = {
    partition: state.config.partition,
    policy: policyOf(view),
    ...since,
    choice: choiceReport(state),
    ...(scaling === undefined ? {} : { scaling }),
    ...(state.scaling.sizing && { sizing: state.scaling.sizing }),
  };
  if (last === undefined) return { ...plain, silence };
  const { plan, loadForecast, input } = last;
  const tableOf = (id: number): string => view.tables.get(view.fragments.get(id)?.table ?? 0)?.name ?? "";
  return {
    ...plain,
    atMs: plan.atMs,
    mode: plan.mode,
    stepEndsMs: plan.stepEndsMs,
    nodes: input.nodes.map(({ id, capacity, isOpen }) => ({ id, capacity, isOpen })),
    series: loadForecast.series,
    doubted: loadForecast.doubted,
    actions: plan.actions.slice(0, actionReports).map((action) => ({ ...action, table: tableOf(action.fragment) })),
    underWay: [...view.moves.values()]
      .filter(({ cause }) => cause === "plan")
      .map(({ id, fragment, from, to, why }) => ({ move: moveNumber(id, state.config), fragment, from, to, why })),
    rejected: plan.rejected.map((one) => ({ ...one, table: tableOf(one.fragment) })),
    findings: plan.findings,
    risks: plan.risks.map(({ node, capacity, before, after }) => ({
      node,
      capacity,
      before: before.map(rounded),
      after: after.map(rounded),
    })),
    advice: adviceOf(state),
  };
}

function rounded(value: number): number {
  return Math.round(value * decimals) / decimals;
}
