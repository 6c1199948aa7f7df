// Combines the leaders' previews of an announced load into one answer for the client.

import type { QuotaLine } from "../../src/api/protocol/admin.js";
import type { PreviewReply } from "../../src/api/protocol/preview.js";
import { isMultiplier, type Profile, type ProfileWindow, rateOf } from "../../src/prediction/forecast/profile.js";
import { type QuotaConflict, quotaConflicts } from "./quota-conflicts.js";

/** A step that the planner expects to take before an announced load. */
export interface PreparationStep {
  /** `split`, `handOver`, `moveReplica`, `addReplica`, `removeReplica` or `merge`. */
  readonly kind: string;
  readonly table: string;
  readonly fragment: number;
  /** Which piece of the fragment, from 1, if the step follows its split. */
  readonly piece?: number | undefined;
  /** The number of pieces that a split makes. */
  readonly pieces?: number | undefined;
  readonly from: string;
  readonly to?: string | undefined;
  /** Bytes to copy. */
  readonly bytes: number;
  readonly startMs: number;
  /** The step will finish after the load has arrived. */
  readonly isLate: boolean;
}

/** Whether an announced load fits, and what the cluster expects to do before it. The plan is revised until then. */
export interface ExpectedLoad {
  /** The name under which the event or profile is listed and cancelled. */
  readonly name: string;
  /** False for a dry run. */
  readonly isStored: boolean;
  readonly group: string;
  readonly tables: readonly string[];
  /** The event, or the profile's next occurrence, in milliseconds since 1970. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Requests per second beyond the usual load. For a factor, this is an estimate. */
  readonly rate: number;
  /** Whether the nodes can serve the load after the steps, regardless of quotas. Null if that is not known yet. */
  readonly fits: boolean | null;
  /** The verdict and its reason, in a sentence. */
  readonly summary: string;
  readonly nodes: number;
  /** Null if `fits` is. */
  readonly nodesNeeded: number | null;
  /** The node count that the autoscaler will ask for, when it will, and when the nodes should have their data. */
  readonly scaling: { readonly nodes: number; readonly atMs: number; readonly readyMs: number } | null;
  readonly steps: readonly PreparationStep[];
  readonly quotas: readonly QuotaConflict[];
  readonly warnings: readonly string[];
}

export interface Previews {
  readonly profile: Profile;
  readonly window: ProfileWindow;
  /** One for each control partition that has a table of the profile. */
  readonly previews: readonly PreviewReply[];
  readonly quotas: readonly QuotaLine[];
  readonly nodes: number;
  readonly warnings: readonly string[];
}

export function expectedLoad(given: Previews, isStored: boolean): ExpectedLoad {
  const { profile, window, previews, nodes } = given;
  const sum = (field: "rate" | "usualRate"): number => previews.reduce((all, one) => all + one[field], 0);
  const usualRate = sum("usualRate");
  const rate = isMultiplier(profile) ? sum("rate") || usualRate * (profile.factor - 1) : rateOf(profile);
  const unknown = previews.length === 0 ? "none of its tables exists" : previews.find((one) => one.unknown)?.unknown;
  const nodesNeeded = Math.max(0, ...previews.map((one) => one.nodesNeeded));
  const scaling = previews[0]?.growth ?? null;
  const isIdleFactor = isMultiplier(profile) && rate === 0 && profile.factor !== 1;
  return {
    ...{ name: profile.name, isStored, group: profile.group, tables: profile.targets.map(({ table }) => table) },
    ...{ ...window, rate, nodes, scaling },
    ...(unknown === undefined
      ? { ...verdictOf(given, nodesNeeded, scaling), nodesNeeded }
      : { fits: null, summary: `Whether the load fits is not known yet: ${unknown}.`, nodesNeeded: null }),
    steps: previews.flatMap(({ steps }) => steps).sort((a, b) => a.startMs - b.startMs),
    quotas: quotaConflicts(given.quotas, { profile, toMs: window.toMs, usualRate, rate }),
    warnings: [
      ...given.warnings,
      ...(isIdleFactor ? ["no usual load is known yet, so the factor adds nothing so far; a rate needs none"] : []),
      ...(scaling === null ? new Set(previews.flatMap(({ findings }) => findings)) : []),
    ],
  };
}

function verdictOf(
  { previews, nodes, window }: Previews,
  needed: number,
  scaling: ExpectedLoad["scaling"],
): Pick<ExpectedLoad, "fits" | "summary"> {
  const busiest = (field: "busiestBefore" | "busiestAfter"): string =>
    `${Math.round(100 * Math.max(...previews.map((one) => one[field])))} %`;
  const fitting = (text: string) => ({ fits: true, summary: `The load fits: ${text}.` });
  const exceeding = (text: string) => ({ fits: false, summary: `The load does not fit: ${text}.` });
  const short = `it needs ${needed} nodes, and the cluster has ${nodes}`;
  if (previews.every(({ fits }) => fits)) {
    const hasSteps = previews.some(({ steps }) => steps.length > 0);
    const without = hasSteps ? `, instead of ${busiest("busiestBefore")} without the planned steps` : "";
    return fitting(`the busiest of ${nodes} nodes will be at ${busiest("busiestAfter")} of its capacity${without}`);
  }
  if (scaling !== null && scaling.nodes < needed)
    return exceeding(`${short}; autoscaling stops at ${scaling.nodes}, so raise scaling.maxNodes`);
  if (scaling !== null)
    return scaling.readyMs <= window.fromMs
      ? fitting(`it needs ${needed} nodes, and autoscaling will add ${needed - nodes} in time`)
      : exceeding(`${short}; autoscaling adds them at once, but they may be ready too late`);
  return needed > nodes
    ? exceeding(`${short}; add ${needed - nodes} before it begins`)
    : exceeding(`there are enough nodes, but the busiest would be at ${busiest("busiestAfter")} of its capacity`);
}
