// Translates field names to those that are stored and sent, and lists the stored names of planner settings.

import { isFields } from "../kernel/fields.js";

/** Maps each field's current name to its old name. */
export type FieldNames = Readonly<Record<string, string>>;

const policyNames: FieldNames = {
  minNodes: "leastNodes",
  maxNodes: "mostNodes",
  maxReplicas: "mostReplicas",
  minCoverage95: "leastCoverage95",
  maxPinballRatio: "mostPinballRatio",
  minEvaluated: "leastMatured",
  leadFactor: "haste",
};

/** Translates the fields of a request. If both names of a field are given, the current one takes precedence. */
export function withOldNames(fields: object, names: FieldNames): Record<string, unknown> {
  const renamed: Record<string, unknown> = { ...fields };
  for (const [current, old] of Object.entries(names)) {
    if (renamed[current] !== undefined) renamed[old] = renamed[current];
    delete renamed[current];
  }
  return renamed;
}

/** Translates the settings of a policy, including those in its groups. */
export function withStoredPolicyNames(policy: object): Record<string, unknown> {
  const entries = Object.entries(withOldNames(policy, policyNames));
  return Object.fromEntries(
    entries.map(([name, value]) => [name, isFields(value) ? withOldNames(value, policyNames) : value]),
  );
}

export function currentPolicyName(stored: string): string {
  return Object.keys(policyNames).find((current) => policyNames[current] === stored) ?? stored;
}
