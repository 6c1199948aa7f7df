// Adds the tenant behind a peak to the reasons of a plan's actions. A move keeps its reason for `foreshard explain`.

import type { FragmentId } from "../../../src/base/names/subjects.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { type Action, shorten } from "../../../src/control/plan/action.js";
import type { Plan } from "../../../src/control/plan/plan.js";
import { horizonSteps } from "../../../src/prediction/forecast/horizons.js";
import { type Course, courseOf, peakTenantOf, peakTenantText } from "../../../src/prediction/forecast/peak-tenant.js";
import type { LeaderState } from "../state.js";

export function withPeakTenants(state: LeaderState, view: ClusterView, plan: Plan): Plan {
  if (plan.actions.length === 0 || [...view.tables.values()].every(({ tenantKey }) => tenantKey === undefined))
    return plan;
  const actions = plan.actions.map((action): Action => {
    if (action.cause === "calm") return action;
    const fragments = fragmentsBehind(view, action);
    // Heartbeats show a sudden peak before any forecast does.
    const measured = action.cause === "present" ? measuredCourses(state, view, fragments) : [];
    const found = peakTenantOf(
      measured.length > 0 ? measured : forecastCourses(state, fragments, action.deadlineMs - plan.atMs),
    );
    return found === undefined ? action : { ...action, why: shorten(action.why, `; ${peakTenantText(found)}`) };
  });
  return { ...plan, actions };
}

/** A move relieves its node of a peak that any of the node's fragments may have caused. */
function fragmentsBehind({ fragments }: ClusterView, { kind, fragment, from }: Action): FragmentId[] {
  if (kind !== "handOver" && kind !== "moveReplica") return [fragment];
  return [...fragments.values()].filter(({ id, primary }) => primary === from || id === fragment).map(({ id }) => id);
}

function measuredCourses({ sessions }: LeaderState, view: ClusterView, fragments: readonly FragmentId[]): Course[] {
  return fragments
    .flatMap((id) => sessions.status(view.fragments.get(id)?.primary ?? "", id)?.demand?.groups ?? [])
    .map(([group, , work]) => ({ group, past: [], ahead: [work] }));
}

/** Uses the shortest horizon that reaches `aheadMs`. */
function forecastCourses({ planner }: LeaderState, fragments: readonly FragmentId[], aheadMs: number): Course[] {
  const reaching = planner.slotMs.findIndex((slotMs) => aheadMs < slotMs * (horizonSteps - 1));
  return planner.forecastCache
    .of(fragments, reaching < 0 ? planner.slotMs.length - 1 : reaching)
    .map(({ news }) => courseOf(news, planner.demands.get(news.fragment)?.groups.get(news.group)?.price.workPerQuery));
}
