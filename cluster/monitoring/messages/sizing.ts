// Describes the planned resizes as steps of the planner.

import type { PlanInfo } from "../../client/index.js";
import type { Step } from "./plan.js";

export function resizeSteps({ sizing }: PlanInfo): Step[] {
  const prefix = sizing?.isActive === true ? "" : "advice: ";
  return (sizing?.schedule ?? []).map(({ atMs, nodes, why }) => ({
    atMs,
    what: `${prefix}resize to ${nodes} ${nodes === 1 ? "node" : "nodes"}`,
    why,
    verdict: "",
    fragment: -1,
  }));
}
