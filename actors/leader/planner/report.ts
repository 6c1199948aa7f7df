// Builds the plan report: policy, expected loads and events, accepted and rejected actions, risks, and advice.
// - Its lists are cut to a size, so that the reports of all control partitions fit into one reply.

import type { Done } from "../../../src/api/protocol/admin.js";
import { linesThatFit } from "../../../src/api/protocol/reply-page.js";
import type { Context } from "../../../src/base/kernel/context.js";
import { moveNumber } from "../../../src/control/ledger/move.js";
import { adviceOf, policyOf } from "../planner.js";
import { choiceReport } from "../policy-trial.js";
import { scalingReport } from "../scaling.js";
import type { LeaderState } from "../state.js";
import { eventsOf, listBytes, loadsOf, overloadsOf } from "./outlook.js";

const actionReports = 200;
const decimals = 1e4;

export function planReport(state: LeaderState, context: Context): NonNullable<Done["plan"]> {
  const { view } = state.tail;
  const { last, silence } = state.planner;
  const since = view.policy === undefined ? {} : { policyBy: view.policy.by, policySinceMs: view.policy.atMs };
  const scaling = scalingReport(state, context.wallMs);
  const events = eventsOf(state, context);
  const plain = {
    partition: state.config.partition,
    policy: policyOf(view),
    ...since,
    choice: choiceReport(state),
    ...(scaling === undefined ? {} : { scaling }),
    ...(state.scaling.sizing && { sizing: state.scaling.sizing }),
    events,
    overloads: overloadsOf(state, events),
    reshapes: view.pastReshapes
      .filter(({ outcome }) => outcome === "done")
      .map(({ kind, fragment, other, endedMs }) => ({ kind, fragment, other, atMs: endedMs })),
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
    loads: loadsOf(state, last),
    actions: linesThatFit(
      plan.actions.slice(0, actionReports),
      (action) => ({ ...action, table: tableOf(action.fragment) }),
      listBytes(state),
    ),
    underWay: [...view.moves.values()]
      .filter(({ cause }) => cause === "plan")
      .map(({ id, fragment, from, to, why }) => ({ move: moveNumber(id, state.config), fragment, from, to, why })),
    rejected: plan.rejected.map((one) => ({ ...one, table: tableOf(one.fragment) })),
    findings: plan.findings,
    risks: linesThatFit(
      plan.risks,
      ({ node, capacity, before, after }) => ({
        node,
        capacity,
        before: before.map(rounded),
        after: after.map(rounded),
      }),
      listBytes(state),
    ),
    advice: adviceOf(state),
  };
}

function rounded(value: number): number {
  return Math.round(value * decimals) / decimals;
}
