// Lists the faults that a chaos run can inject, and resolves the names given to `--faults`.

import type { FaultKind, Prerequisite } from "./fault.js";
import { flipFaults } from "./flips.js";
import { networkFaults } from "./network.js";
import { pressureFaults } from "./pressure.js";
import { processFaults } from "./processes.js";
import { rollbackFaults, streamFaults } from "./rollbacks.js";

export const catalogue: readonly FaultKind[] = [
  ...processFaults,
  ...networkFaults,
  ...rollbackFaults,
  ...flipFaults,
  ...streamFaults,
  ...pressureFaults,
];

/** The default of `--faults`. */
export const defaultFaults = "node,leader,router,nats,pause";

export const faultNames: readonly string[] = [
  "all",
  ...new Set([...catalogue.flatMap(({ groups }) => groups), ...catalogue.map(({ name }) => name)]),
];

/** Resolves a list of fault and group names, or returns the first unknown name. */
export function kindsOf(text: string): readonly FaultKind[] | { readonly unknown: string } {
  const words = text.split(",").map((word) => word.trim());
  const unknown = words.find((word) => !faultNames.includes(word));
  if (unknown !== undefined) return { unknown };
  const isMeant = ({ name, groups }: FaultKind): boolean =>
    words.some((word) => word === "all" || word === name || groups.includes(word));
  return catalogue.filter(isMeant);
}

/** Whether the fault can remove records from JetStream. */
export function damagesLog(kind: FaultKind): boolean {
  return [...rollbackFaults, ...flipFaults, ...streamFaults].includes(kind) || kind.needs.includes("disk");
}

export function needsOf(kinds: readonly FaultKind[]): ReadonlySet<Prerequisite> {
  return new Set(kinds.flatMap(({ needs }) => needs));
}
