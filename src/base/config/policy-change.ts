// Policy overrides that the cluster chooses from its own history. The configured policy is stored separately.

import * as z from "zod";
import type { Policy } from "./policy.js";

/** An absent field keeps its configured value. */
const change = z.object({
  mode: z.enum(["reactive", "predictive"]).optional(),
  risk: z.number().min(0.001).max(0.5).optional(),
});
export type PolicyChange = Readonly<z.output<typeof change>>;

export const chosenSchema = z.object({ change, why: z.string().max(4096), atMs: z.number() });
export type ChosenChange = Readonly<z.output<typeof chosenSchema>>;

/** The mode setting that lets the cluster choose its policy automatically. */
export const freeMode = "auto";
/** Fields that the cluster may tune, unless an operator sets one. */
const chosenFields = ["mode", "risk"] as const;

export function changedPolicy(policy: Policy, { mode, risk }: PolicyChange): Policy {
  return { ...policy, ...(mode === undefined ? {} : { mode }), ...(risk === undefined ? {} : { risk }) };
}

export function isSameChange(one: PolicyChange, other: PolicyChange): boolean {
  return one.mode === other.mode && one.risk === other.risk;
}

/** Who tunes the policy after an operator's update: the cluster (`free`), the operator (`kept`), or unchanged. */
export function choiceIn(given: unknown): "free" | "kept" | "as before" {
  if (typeof given !== "object" || given === null) return "as before";
  if ("mode" in given && given.mode === freeMode) return "free";
  return chosenFields.some((field) => field in given) ? "kept" : "as before";
}
