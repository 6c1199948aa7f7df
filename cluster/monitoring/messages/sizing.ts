// Describes the planned resizes as steps of the planner.

import type { PlanInfo } from "../../client/index.js";
import type { Step } from "./plan.js";

export function resizeSteps({ sizing }: PlanInfo): Step[] {
  const verdict = sizing?.isActive === true ? "" : "advice only";
  return (sizing?.schedule ?? []).map(({ atMs, nodes, why }) => ({
    atMs,
    what: `resize to ${nodes} ${nodes === 1 ? "node" : "nodes"}`,
    why,
    verdict,
    fragment: -1,
  }));
}
