// Finds the tenant behind a peak: the one whose load rises the most between the quietest moment and the peak, which
// need not be the largest. If the load is level, it is the largest tenant.

import { isTenantGroup, tenantName } from "../load/tenant-group.js";
import { medianIndex, quantileCount } from "./quantiles.js";

/** The load of a series at consecutive moments. */
export interface Course {
  readonly group: string;
  /** Earlier values, the newest last. A negative value or NaN is a gap, and counts as no load. */
  readonly past: ArrayLike<number>;
  /** The moments among which the peak is sought. */
  readonly ahead: ArrayLike<number>;
}

export interface PeakTenant {
  /** The tenant's name, encoded as in its group name. */
  readonly tenant: string;
  /** Its share of the load at the peak. */
  readonly share: number;
}

/** A tenant that explains less of the peak than this is not named. */
const minExplained = 0.25;
/** The load counts as level if it rises by less than this share of the peak. */
const minRise = 0.2;

/** The recent and forecast median load of a series. The newest observation counts as a possible peak. */
export function courseOf(
  { group, recent, steps }: { readonly group: string; readonly recent: Float32Array; readonly steps: Float32Array },
  weight = 1,
): Course {
  const past = Array.from(recent, (value) => value * weight);
  const medians = Array.from(
    { length: steps.length / quantileCount },
    (_, step) => (steps[step * quantileCount + medianIndex] ?? 0) * weight,
  );
  return { group, past, ahead: [past.at(-1) ?? 0, ...medians] };
}

export function peakTenantOf(courses: readonly Course[]): PeakTenant | undefined {
  if (!courses.some(({ group }) => isTenantGroup(group))) return undefined;
  const longest = (part: "past" | "ahead"): number => courses.reduce((n, one) => Math.max(n, one[part].length), 0);
  const pastLength = longest("past");
  const moments = Array.from({ length: pastLength + longest("ahead") }, (_, at) => at - pastLength);
  const totals = moments.map((at) => ({ at, load: courses.reduce((sum, one) => sum + loadAt(one, at), 0) }));
  const peak = totals.slice(pastLength).reduce((a, b) => (b.load > a.load ? b : a), { at: 0, load: 0 });
  // A moment without any load is probably a gap.
  const low = totals.reduce((a, b) => (b.load > 0 && b.load < a.load ? b : a), peak);
  const isLevel = peak.load - low.load < minRise * peak.load;
  const tenants = new Map<string, { load: number; rise: number }>();
  for (const course of courses.filter(({ group }) => isTenantGroup(group))) {
    const sums = tenants.get(course.group) ?? { load: 0, rise: 0 };
    tenants.set(course.group, sums);
    sums.load += loadAt(course, peak.at);
    sums.rise += loadAt(course, peak.at) - (isLevel ? 0 : loadAt(course, low.at));
  }
  const [group, { load, rise }] = [...tenants].reduce((a, b) => (b[1].rise > a[1].rise ? b : a));
  if (rise <= 0 || rise < minExplained * (peak.load - (isLevel ? 0 : low.load))) return undefined;
  return { tenant: tenantName(group), share: load / peak.load };
}

export function peakTenantText({ tenant, share }: PeakTenant): string {
  return `tenant ${tenant} causes ${Math.round(share * 100)} % of the peak`;
}

/** Negative moments lie in the past. */
function loadAt({ past, ahead }: Course, at: number): number {
  const load = (at < 0 ? past[past.length + at] : ahead[at]) ?? 0;
  return load > 0 && Number.isFinite(load) ? load : 0;
}
