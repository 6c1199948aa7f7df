// The result of a checker, in the simulator and on real clusters.

/** Passing also requires enough evidence: `judged` must reach `needed`. */
export interface CheckResult {
  readonly checker: string;
  /** The unit of the counts, e.g. `reads`. */
  readonly unit: string;
  readonly judged: number;
  readonly needed: number;
  readonly violations: readonly string[];
}

export function passed(verdict: CheckResult): boolean {
  return verdict.violations.length === 0 && verdict.judged >= verdict.needed;
}

export function describe(verdict: CheckResult): string {
  const { checker, judged, needed, unit, violations } = verdict;
  if (violations.length > 0) return `${checker}: ${violations.length} violation(s) over ${judged} ${unit}`;
  if (judged < needed) return `${checker}: only ${judged} ${unit}, but the check needs at least ${needed}`;
  return `${checker}: ok, ${judged} ${unit}`;
}
