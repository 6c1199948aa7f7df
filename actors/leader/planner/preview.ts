// Plans for a profile's next window, which may be weeks ahead, without acting on the plan.
// Invariant: the same planner and inputs are used as in a round, so a window within its reach gets the same plan.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Action } from "../../../src/control/plan/action.js";
import { LoadModel } from "../../../src/control/plan/load-model.js";
import { planOn } from "../../../src/control/plan/plan.js";
import type { Preview } from "../../../src/control/plan/preview.js";
import { isMultiplier, type Profile, windowsOf } from "../../../src/prediction/forecast/profile.js";
import { capacityReports } from "../capacity.js";
import { notReady, roundPolicy } from "../planner.js";
import { declaredProfiles } from "../profiles.js";
import type { LeaderState } from "../state.js";
import { isDuring } from "./declarations.js";
import { inputOf } from "./input.js";
import { workloadOf } from "./workload.js";

const reachMs = 5 * 366 * 86_400_000;

export function previewProfile(state: LeaderState, profile: Profile, context: Context): Preview {
  const { planner, tail } = state;
  const { view } = tail;
  const [window] = windowsOf(profile, context.wallMs, context.wallMs + reachMs, 1);
  if (window === undefined) return unknown("it has no further window");
  const why = notReady(state, view, context);
  if (why !== undefined) return { ...unknown(why), ...window };
  const workload = planner.last?.workload ?? workloadOf(view, planner.demands, capacityReports(state, view));
  const round = { state, view, workload, context };
  const own = planner.declarations.assumed(round, profile, window);
  const rate = [...own.parts.values()].reduce((sum, { qps }) => sum + qps, 0);
  if (rate === 0 && isMultiplier(profile) && profile.factor > 1 && hasTarget(state, profile))
    return { ...unknown("the load that the factor multiplies has not been measured yet"), ...window };
  const beginMs = Math.max(window.fromMs, context.wallMs);
  const others = declaredProfiles(state).flatMap((other) => {
    const [during] = other.name === profile.name ? [] : windowsOf(other, beginMs, window.toMs, 1);
    return during === undefined ? [] : planner.declarations.assumed(round, other, during);
  });
  // Their load is part of the current one, and must not be mistaken for the usual load.
  const running = (planner.last?.declarations ?? []).filter(
    (one) => one.profile.name !== profile.name && isDuring(one, context.wallMs, context.wallMs + 1),
  );
  const ending = running.filter((one) => !isDuring(one, beginMs, window.toMs));
  const policy = { ...roundPolicy(state, view), mode: "predictive" } as const;
  const { input } = inputOf({ ...round, policy, declarations: [own, ...others, ...ending] });
  const scenarios = (input.scenarios ?? []).filter((one) => context.wallMs + one.endMs > beginMs);
  const nodes = input.nodes.map((node) => ({ ...node, defersRelief: false }));
  // Moves and splits that are running now will have ended by then.
  const fragments = input.fragments.map((fragment) => ({ ...fragment, isBusy: false }));
  const { plan, before, after } = planOn(new LoadModel({ ...input, nodes, fragments, scenarios }, policy));
  const periods = before.periods.flatMap(({ kind }, period) => (kind === "declared" ? period : []));
  const highest = (amount: (period: number) => number): number => Math.max(0, ...periods.map(amount));
  const busiest = (model: LoadModel): number =>
    highest((period) => Math.max(...nodes.map((_, node) => model.utilization(node, period))));
  const capacity = before.open.reduce((sum, node) => sum + before.capacityOf(node), 0) * policy.fullShare;
  if (capacity === 0) return { ...unknown("no node has reported its capacity yet"), ...window };
  const load = highest((period) => nodes.reduce((sum, _, node) => sum + before.loadOn(node, period), 0));
  const fits = busiest(after) <= 1;
  // The steps against a present overload also prepare the window, unless that fits as the data is placed.
  const isNeeded = ({ cause }: Action): boolean =>
    cause === "forecast" || beginMs === context.wallMs || (cause === "present" && busiest(before) > policy.fullShare);
  return {
    ...{
      ...window,
      rate,
      load,
      capacity,
      nodes: before.open.length,
      nodesNeeded: (load * before.open.length) / capacity,
    },
    ...{ busiestBefore: busiest(before), busiestAfter: busiest(after), fits },
    isCostAssumed: workload.isMeasured && [...own.parts.keys()].every((id) => (workload.load(id) ?? 0) === 0),
    actions: plan.actions.filter(isNeeded),
    findings: plan.findings,
  };
}

function hasTarget({ tail }: LeaderState, { targets }: Profile): boolean {
  return targets.some(({ table }) => tail.view.tableIds.has(table));
}

function unknown(why: string): Preview {
  const amounts = { rate: 0, load: 0, capacity: 0, nodes: 0, nodesNeeded: 0, busiestBefore: 0, busiestAfter: 0 };
  return { unknown: why, fromMs: 0, toMs: 0, ...amounts, fits: false, actions: [], findings: [] };
}
