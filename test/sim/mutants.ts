// Mutants are injected bugs. Each breaks one guarantee, to show that the checkers detect it.
// - They wrap actors or alter the simulated environment. The product contains no code for them.
// - A mutant that no seed catches reveals a gap in the checkers, and fails the run.

import type { CheckResult } from "../../tools/lab/workload/verdict.js";
import { copying } from "./mutants/copying.js";
import { interactions } from "./mutants/interactions.js";
import { leading } from "./mutants/leading.js";
import { moving } from "./mutants/moving.js";
import { parking } from "./mutants/parking.js";
import { reading } from "./mutants/reading.js";
import { reshaping } from "./mutants/reshaping.js";
import { restoring } from "./mutants/restoring.js";
import { services } from "./mutants/services.js";
import { sharing } from "./mutants/sharing.js";
import { tenants } from "./mutants/tenants.js";
import type { Mutant } from "./mutants/tools.js";
import { transactions } from "./mutants/transactions.js";
import { writing } from "./mutants/writing.js";
import { firstStrikeMs } from "./profile.js";

export type { Mutant } from "./mutants/tools.js";

export const mutants: readonly Mutant[] = [
  ...writing,
  ...sharing,
  ...leading,
  ...reading,
  ...copying,
  ...parking,
  ...moving,
  ...reshaping,
  ...services,
  ...transactions,
  ...interactions,
  ...restoring,
  ...tenants,
];

/** The number of seeds within which each mutant must be caught. */
export const maxMutantSeeds = 500;
const usualSeconds = 15;

/** Virtual duration of the runs for this mutant. */
export function secondsFor({ seconds }: Mutant): number {
  return seconds ?? usualSeconds;
}

/** Puts the mutant's known seed first, and orders the others by how early they inject a fault that it needs. */
export function seedsFor(
  from: number,
  to: number,
  { needs = [], firstSeed }: Pick<Mutant, "needs" | "firstSeed">,
): readonly number[] {
  const seeds = Array.from({ length: Math.max(0, to - from + 1) }, (_, at) => from + at);
  const soonestMs = (seed: number): number =>
    seed === firstSeed ? -1 : Math.min(Number.MAX_SAFE_INTEGER, ...needs.map((kind) => firstStrikeMs(seed, kind)));
  const order = new Map(seeds.map((seed) => [seed, soonestMs(seed)]));
  return seeds.sort((one, other) => (order.get(one) ?? 0) - (order.get(other) ?? 0));
}

/** A run that fails only because a checker had too little data has not caught its mutant. */
export function isCaughtBy({ verdicts }: { readonly verdicts: readonly CheckResult[] }): boolean {
  return verdicts.some(({ violations }) => violations.length > 0);
}
