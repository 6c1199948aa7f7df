// Defines load profiles (demand declared in advance) and expands their schedules into time windows.
// A profile either adds rates to the usual load of its group, or multiplies that load. An event has a single window.
// Schedules are evaluated by croner, which handles time zones and their transitions. Nothing here reads a clock.

import { Cron } from "croner";
import type { Bytes } from "../../base/kernel/bytes.js";
import { tenantOfGroup } from "../load/tenant-group.js";

export const everyGroup = "*";

export interface ProfileTarget {
  readonly table: string;
  /** Positions of the requested keys. If empty, demand is spread over the table by range width. */
  readonly positions: readonly Bytes[];
}

export interface Profile {
  readonly name: string;
  readonly group: string;
  /** The tenant that `group` names, if the group name is abbreviated. Read it with `tenantOfProfile`. */
  readonly tenant?: string | undefined;
  readonly targets: readonly ProfileTarget[];
  /** When a window begins, in cron's five fields (six with seconds). Empty for an event. */
  readonly schedule: string;
  /** The start of an event's only window, in Unix milliseconds. */
  readonly atMs?: number | undefined;
  readonly timeZone: string;
  readonly durationMs: number;
  /** Queries per second by operation, summed over all of the profile's tables. */
  readonly rates: Readonly<Record<string, number>>;
  /** Multiplies the group's usual load if there are no rates (see `isMultiplier`); otherwise 0. */
  readonly factor: number;
  /** Expiry time in Unix milliseconds. No occurrence starts at or after it. */
  readonly expiresMs: number;
}

export interface ProfileWindow {
  readonly fromMs: number;
  readonly toMs: number;
}

/** Maximum windows per call: enough for an hour of a schedule that fires every second. */
const maxWindows = 4000;

/** Returns an error message if the schedule or time zone is invalid. */
export function scheduleError(schedule: string, timeZone: string): string | undefined {
  try {
    new Intl.DateTimeFormat("en", { timeZone });
  } catch {
    return `timeZone must be the name of a time zone such as Europe/Oslo or UTC, not ${JSON.stringify(timeZone)}`;
  }
  try {
    new Cron(schedule, { timezone: timeZone, mode: "5-or-6-parts", paused: true });
    return undefined;
  } catch (error) {
    const why = error instanceof Error ? error.message.replace(/^\w+: /, "") : "it cannot be read";
    return `schedule must be five cron fields (minute, hour, day, month, weekday), or six with seconds first: ${why}`;
  }
}

/** Windows that overlap [fromMs, toMs), in order. */
export function windowsOf(
  profile: Profile,
  fromMs: number,
  toMs: number,
  limit = maxWindows,
): readonly ProfileWindow[] {
  const { schedule, atMs, timeZone, durationMs, expiresMs } = profile;
  if (atMs !== undefined)
    return atMs < toMs && atMs + durationMs > fromMs && limit > 0 ? [{ fromMs: atMs, toMs: atMs + durationMs }] : [];
  const cron = new Cron(schedule, { timezone: timeZone, mode: "5-or-6-parts", paused: true });
  const windows: ProfileWindow[] = [];
  let next = cron.nextRun(new Date(fromMs - durationMs));
  while (next !== null && windows.length < limit) {
    const beginMs = next.getTime();
    if (beginMs >= toMs || beginMs >= expiresMs) break;
    windows.push({ fromMs: beginMs, toMs: beginMs + durationMs });
    next = cron.nextRun(next);
  }
  return windows;
}

/** The current or next window, if there is one. A schedule is searched for a year. */
export function nextWindow(profile: Profile, wallMs: number): ProfileWindow | undefined {
  const untilMs = Math.max(wallMs, profile.atMs ?? 0) + 366 * 86_400_000;
  return windowsOf(profile, wallMs, untilMs, 1)[0];
}

/** Share of [fromMs, toMs) that lies within the windows, 0 to 1. */
export function coveredShare(windows: readonly ProfileWindow[], fromMs: number, toMs: number): number {
  let ms = 0;
  for (const window of windows) ms += Math.max(0, Math.min(window.toMs, toMs) - Math.max(window.fromMs, fromMs));
  return Math.min(1, ms / (toMs - fromMs));
}

export function rateOf({ rates }: Profile): number {
  return Object.values(rates).reduce((sum, rate) => sum + rate, 0);
}

/** Whether the profile multiplies the usual load by `factor`, instead of adding rates. */
export function isMultiplier(profile: Profile): boolean {
  return rateOf(profile) === 0;
}

/** Queries per second that the profile adds to a `usual` load. Negative for a factor below 1. */
export function addedRate(profile: Profile, usual: number): number {
  return isMultiplier(profile) ? usual * (profile.factor - 1) : rateOf(profile);
}

export function tenantOfProfile({ tenant, group }: Profile): string | undefined {
  return tenant ?? tenantOfGroup(group);
}

/** Whether releases before 0.5 would misread the profile. */
export function needsExpectedEvents(profile: Profile): boolean {
  const isGroupFactor = profile.group !== everyGroup && isMultiplier(profile);
  return isGroupFactor || profile.atMs !== undefined || profile.tenant !== undefined;
}

/** Limits of the search for overlaps, in time and in windows. */
const overlapReachMs = 60 * 86_400_000;
const overlapWindows = 500;

/** The first moment at which two windows of the profile itself overlap; undefined: none do. */
export function selfOverlap(profile: Profile, nowMs: number): number | undefined {
  const windows = windowsOf(profile, nowMs, nowMs + overlapReachMs, overlapWindows);
  for (const [index, window] of windows.entries()) {
    const before = windows[index - 1];
    if (before !== undefined && window.fromMs < before.toMs) return window.fromMs;
  }
  return undefined;
}

/** The first time at which both profiles declare load for the same group and table, or undefined if they never do. */
export function overlapOf(one: Profile, other: Profile, nowMs: number): number | undefined {
  const tables = new Set(one.targets.map(({ table }) => table));
  if (one.group !== other.group || !other.targets.some(({ table }) => tables.has(table))) return undefined;
  // An event is compared at its own time, however far ahead that is.
  const event = [one, other].find(({ atMs }) => atMs !== undefined);
  const fromMs = Math.max(nowMs, event?.atMs ?? nowMs);
  const [mine, theirs] = [one, other].map((profile) =>
    windowsOf(profile, fromMs, fromMs + overlapReachMs, overlapWindows),
  );
  let at = 0;
  for (const window of mine ?? []) {
    while (at < (theirs?.length ?? 0) && (theirs?.[at]?.toMs ?? 0) <= window.fromMs) at++;
    const candidate = theirs?.[at];
    if (candidate !== undefined && candidate.fromMs < window.toMs) return Math.max(candidate.fromMs, window.fromMs);
  }
  return undefined;
}
