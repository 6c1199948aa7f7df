// Applies the safety rule to a cluster whose health assessment shows saturation. It needs no forecast and no history.
// - Nodes are never removed, and are added only if the assessment says that they would help.
// - Saturation proves that capacity is short, whatever the estimate says. But the nodes added last get time to take
//   over load before that justifies another one, and if the demand seems to fit, the saturation must have lasted.

import type { HealthVerdict } from "../../../src/control/health/report.js";
import { safeNodes } from "../../../src/prediction/scaling/safety.js";

export interface SaturationFacts {
  readonly verdict: HealthVerdict;
  /** The target node count, and the number of nodes that have joined. */
  readonly present: number;
  readonly joined: number;
  /** Nodes that the current demand needs according to the capacity estimate. */
  readonly needed: number;
  /** The time since the last scale-out was complete, and how long the samples take to show its effect. */
  readonly sinceGrowthMs: number;
  readonly reportMs: number;
  /** How long the cluster has been saturated without a break. */
  readonly saturatedMs: number;
  /** Whether each node has a machine of its own, so that a new one presumably will too. */
  readonly hasOwnMachines: boolean;
}

/** A shorter saturation may be due to a garbage collection or a handover. One default sample interval. */
const lastingMs = 10_000;
/** The backlog that clients have built up during a scale-out keeps the nodes saturated for some seconds after it. */
const backlogMs = 10_000;

/** Returns the target node count, which may exceed the policy's maximum. */
export function nodesUnderSaturation(facts: SaturationFacts): { readonly nodes: number; readonly why: string } {
  const { verdict, present, joined, needed, sinceGrowthMs, reportMs, saturatedMs, hasOwnMachines } = facts;
  // A full disk is no shortage of capacity.
  const isShort = verdict.bottleneck === "machine" || needed > present;
  const helps = verdict.addNodes === "yes" || (verdict.addNodes === "elsewhere" && isShort && hasOwnMachines);
  if (!helps) return { nodes: present, why: `${verdict.summary}. ${verdict.remedy}` };
  if (sinceGrowthMs <= Math.max(reportMs, backlogMs))
    return { nodes: present, why: `${verdict.summary}; waiting for the new nodes to take over load` };
  if (needed <= present && saturatedMs < lastingMs)
    return { nodes: present, why: `${verdict.summary}; waiting to see whether that lasts` };
  return { nodes: Math.max(present + 1, safeNodes(needed, joined)), why: verdict.summary };
}
