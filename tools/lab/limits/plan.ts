// Decides the rounds of a run from its seed. Every workload and fault occurs once before any is repeated.

import { seededRandom } from "../../../src/base/kernel/random.js";
import { folderFaults } from "./folders.js";
import type { Fault } from "./observers.js";
import { outages } from "./outages.js";
import { shuffled } from "./sequences.js";
import { exclusiveWorkloads, workloads } from "./workloads.js";

export const faults: Readonly<Record<string, Fault>> = { ...outages, ...folderFaults };
export const partNames: readonly string[] = Object.keys({ ...workloads, ...exclusiveWorkloads, ...faults });

export interface Round {
  /** These run concurrently. */
  readonly workloads: readonly string[];
  /** Injected while the workloads' tables exist. */
  readonly fault?: string | undefined;
}

const workloadsPerRound = 4;
const faultsPerExclusiveWorkload = 2;

/** One pass through `parts`. Three consecutive seeds start at different thirds of the faults and exclusive workloads. */
export function planRounds(seed: number, parts: readonly string[]): readonly Round[] {
  const chosen = (table: object): string[] => Object.keys(table).filter((name) => parts.includes(name));
  const rotated = (table: object): string[] => {
    const names = shuffled(seededRandom(Math.ceil(seed / 3)), chosen(table));
    const start = Math.round((((seed + 2) % 3) * names.length) / 3);
    return [...names.slice(start), ...names.slice(0, start)];
  };
  const [shared, exclusive, pending] = [
    shuffled(seededRandom(seed), chosen(workloads)),
    rotated(exclusiveWorkloads),
    rotated(faults),
  ];
  const rounds: Round[] = [];
  for (let count = 1; shared.length + pending.length > 0; count++) {
    rounds.push({ workloads: shared.splice(0, workloadsPerRound), fault: pending.shift() });
    if (count % faultsPerExclusiveWorkload === 0 && exclusive.length > 0)
      rounds.push({ workloads: exclusive.splice(0, 1) });
  }
  return [...rounds, ...exclusive.map((name) => ({ workloads: [name] }))];
}
