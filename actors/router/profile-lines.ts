// Describes load profiles for clients, including their next occurrence.

import type { ClusterView } from "../../src/control/ledger/view.js";
import { nextWindow, type Profile } from "../../src/prediction/forecast/profile.js";

/** A declared load profile. */
export interface ProfileLine {
  readonly name: string;
  readonly group: string;
  readonly tables: readonly { readonly table: string; readonly keys: number }[];
  /** Cron fields; for an event, its start as an ISO 8601 time. */
  readonly schedule: string;
  /** The start of an event, which occurs once. Absent for a recurring profile. */
  readonly atMs?: number;
  readonly timeZone: string;
  readonly durationMs: number;
  readonly rates: Readonly<Record<string, number>>;
  /** The load multiplier; null if the profile declares rates. */
  readonly factor: number | null;
  readonly expiresMs: number;
  /** Start of the current or next occurrence; null if there is none. */
  readonly nextMs: number | null;
}

export function profileLines(views: readonly ClusterView[], wallMs: number): ProfileLine[] {
  return views
    .flatMap(({ profiles }) => [...profiles.values()])
    .sort((a, b) => (a.name < b.name ? -1 : 1))
    .map((profile) => lineOf(profile, wallMs));
}

function lineOf(profile: Profile, wallMs: number): ProfileLine {
  const { name, group, targets, schedule, atMs, timeZone, durationMs, rates, factor, expiresMs } = profile;
  return {
    name,
    group,
    tables: targets.map(({ table, positions }) => ({ table, keys: positions.length })),
    ...(atMs === undefined ? { schedule } : { schedule: new Date(atMs).toISOString(), atMs }),
    timeZone,
    durationMs,
    rates,
    factor: factor === 0 && Object.keys(rates).length > 0 ? null : factor,
    expiresMs,
    nextMs: nextWindow(profile, wallMs)?.fromMs ?? null,
  };
}
