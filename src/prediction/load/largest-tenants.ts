// Selects the tenants of a fragment that get a load series of their own. The load of the others stays in the series of
// their client groups, so the sum is exact whichever are selected.
// - Memory is constant: candidates are counted with the Misra-Gries summary, which never overestimates.
// - A selected tenant stays, also through its quiet hours, until a clearly larger one needs its place.

import type { FragmentId } from "../../base/names/subjects.js";
import type { TenantGroup } from "./tenant-group.js";

export const maxSelectedTenants = 8;
const maxCandidates = 64;
/** To be selected, a tenant needs this share of the fragment's recent work, and this much work. */
const minShare = 1 / 20;
const minWork = 100;
/** The factor by which a tenant must exceed the smallest selected one to replace it. */
const incumbency = 1.5;
/** Recent work decays by this factor with each sample. */
const decay = 0.9;
const idleWork = 0.01;

interface Summary {
  readonly selected: Map<TenantGroup, number>;
  readonly candidates: Map<TenantGroup, number>;
  total: number;
}

export class LargestTenants {
  private readonly fragments = new Map<FragmentId, Summary>();

  /** The number of tenants held in memory. */
  get size(): number {
    let size = 0;
    for (const { selected, candidates } of this.fragments.values()) size += selected.size + candidates.size;
    return size;
  }

  /** Counts a tenant's work, and returns whether the tenant has its own series. */
  note(fragment: FragmentId, tenant: TenantGroup, work: number): boolean {
    let summary = this.fragments.get(fragment);
    if (summary === undefined) {
      summary = { selected: new Map(), candidates: new Map(), total: 0 };
      this.fragments.set(fragment, summary);
    }
    summary.total += work;
    const known = summary.selected.get(tenant);
    if (known === undefined) return select(summary, tenant, count(summary.candidates, tenant, work));
    summary.selected.set(tenant, known + work);
    return true;
  }

  /** Call after each sample. */
  age(): void {
    for (const [fragment, summary] of this.fragments) {
      summary.total *= decay;
      if (summary.total < idleWork) this.fragments.delete(fragment);
      for (const counts of [summary.selected, summary.candidates])
        for (const [tenant, work] of counts) counts.set(tenant, work * decay);
    }
  }
}

/** Returns a lower bound of the tenant's recent work. */
function count(candidates: Map<TenantGroup, number>, tenant: TenantGroup, work: number): number {
  candidates.set(tenant, (candidates.get(tenant) ?? 0) + work);
  if (candidates.size > maxCandidates) {
    // Subtracting the median frees half of the counters, which keeps the amortised cost low (Anderson et al., 2017).
    const median = [...candidates.values()].sort((a, b) => a - b)[maxCandidates / 2] ?? 0;
    for (const [other, counted] of candidates)
      if (counted <= median) candidates.delete(other);
      else candidates.set(other, counted - median);
  }
  return candidates.get(tenant) ?? 0;
}

function select({ selected, candidates, total }: Summary, tenant: TenantGroup, work: number): boolean {
  if (work < minWork || work < total * minShare) return false;
  if (selected.size >= maxSelectedTenants) {
    const [smallest, smallestWork] = [...selected].reduce((a, b) => (b[1] < a[1] ? b : a));
    if (work < smallestWork * incumbency) return false;
    selected.delete(smallest);
  }
  candidates.delete(tenant);
  selected.set(tenant, work);
  return true;
}
