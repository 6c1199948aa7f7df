// Reads the autoscaling settings of `foreshard backtest` from its `--set` arguments.

import { FaultError } from "../../cluster/client/index.js";
import { decodePolicy } from "../../src/config/policy.js";
import { policyChange } from "./policy-fields.js";

export interface ScalingSettings {
  readonly targetShare: number | undefined;
  /** One for each field that a backtest does not use. */
  readonly notes: readonly string[];
}

const targetField = "scaling.targetShare";

export function scalingSettingsOf(changes: readonly string[]): ScalingSettings {
  // A policy keeps its scaling fields only while autoscaling is enabled.
  const enabled = [...changes.filter((change) => fieldOf(change) === targetField), "scaling.maxNodes=1"];
  const policy = decodePolicy(policyChange(enabled));
  if (!policy.ok) throw new FaultError(policy.fault);
  const notes = changes
    .map(fieldOf)
    .filter((field) => field.startsWith("scaling.") && field !== targetField)
    .map((field) => `${field} has no effect on a backtest, which scales between --replicas and twice --nodes`);
  return { targetShare: policy.value.scaling?.targetShare, notes };
}

function fieldOf(change: string): string {
  return change.split("=")[0] ?? "";
}
