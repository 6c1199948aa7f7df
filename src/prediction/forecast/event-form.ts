// Validates the announcement of an event, and turns it into a profile with one window.
// - A decoded event has not begun more than a minute ago, and names existing tables.
// - Its default name depends only on its content, so repeating an announcement changes nothing.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import type { Hash } from "../../base/kernel/hash.js";
import { quoted } from "../../base/kernel/quoted.js";
import { isName } from "../../base/names/subjects.js";
import { readDuration } from "../../base/text/duration.js";
import { dayMs, timeZoneNamed } from "../../base/text/time-zone.js";
import { readInstant } from "../../data/table/instant.js";
import type { TableDef } from "../../data/table/table.js";
import { correctedTenantGroup, everyTenant, tenantGroup, tenantOfGroup } from "../load/tenant-group.js";
import { everyGroup, type Profile } from "./profile.js";

const rules = {
  at: 'must be a time such as "2027-03-01 09:00" or "2027-03-01T08:00Z", a delay such as "+5m", or "now"',
  for: 'must be a duration from 1s to 7d, such as "30m" or "2h"',
  rate: "must be the additional requests per second, above 0",
  factor: "must be a number above 0 and at most 1000, such as 35 for 35 times the usual load",
  writes: "must be the share of writes, from 0 to 1",
  name: `must be a letter, then letters, digits, _ and -, at most ${limits.nameLength}`,
};
/** Allows for clocks that differ, and for a time that was typed without seconds. */
const lateMs = 60_000;
const maxDurationMs = 7 * dayMs;
const maxNoticeMs = 2 * 366 * dayMs;

const numberAbove0 = (most: number, error: string) => z.number({ error }).gt(0, { error }).max(most, { error });

export const eventShape = z.strictObject({
  tenant: z
    .string()
    .min(1)
    .max(2 * limits.keyBytes)
    .optional(),
  group: z.string().min(1).max(limits.nameLength).optional(),
  table: z.union([z.string(), z.array(z.string()).min(1).max(limits.profileTables)]).optional(),
  at: z.union([z.string(), z.date()], { error: rules.at }),
  timeZone: z.string().optional(),
  for: z.string({ error: rules.for }),
  rate: numberAbove0(1e9, rules.rate).optional(),
  factor: numberAbove0(1000, rules.factor).optional(),
  writes: z.number({ error: rules.writes }).min(0, { error: rules.writes }).max(1, { error: rules.writes }).optional(),
  name: z.string().refine(isName, { error: rules.name }).optional(),
  dryRun: z.boolean().optional(),
});
export type EventForm = z.output<typeof eventShape>;

/** `tables` are all that clients can see. If the form names none, the event applies to all that could be meant. */
export function decodeEvent(form: EventForm, tables: readonly TableDef[], hash: Hash, nowMs: number): Result<Profile> {
  const whose = ownerOf(form);
  if (!whose.ok) return whose;
  const demand = demandOf(form);
  if (!demand.ok) return demand;
  const atMs = startOf(form, nowMs);
  if (!atMs.ok) return atMs;
  const durationMs = readDuration(form.for);
  if (!(durationMs >= 1000 && durationMs <= maxDurationMs))
    return fail("BAD_PROFILE", `"for" ${rules.for}, not ${quoted(form.for)}`);
  const { group, tenant } = whose.value;
  const names = tablesOf(form, tables, tenant);
  if (!names.ok) return names;
  const event = {
    group,
    ...(tenant !== tenantOfGroup(group) && { tenant }),
    targets: names.value.map((table) => ({ table, positions: [] })),
    schedule: "",
    atMs: atMs.value,
    timeZone: form.timeZone ?? "UTC",
    durationMs,
    ...demand.value,
    expiresMs: atMs.value + durationMs,
  };
  return ok({ name: form.name ?? defaultName(event, hash), ...event });
}

function ownerOf({ tenant, group, factor }: EventForm): Result<{ group: string; tenant: string | undefined }> {
  if (tenant !== undefined)
    return group === undefined
      ? ok({ group: tenantGroup(tenant), tenant })
      : fail("BAD_PROFILE", 'give either a "tenant" or a client "group", not both');
  if (group === undefined || group === everyGroup)
    return factor === undefined
      ? fail("BAD_PROFILE", 'say whose load it is: give a "tenant" or a client "group", or a "factor" for all of them')
      : ok({ group: everyGroup, tenant });
  if (group === everyTenant || correctedTenantGroup(group) !== undefined)
    return fail("BAD_PROFILE", `${quoted(group)} is not the group of one tenant; give the name as "tenant"`);
  return ok({ group, tenant: tenantOfGroup(group) });
}

function demandOf({ rate, factor, writes }: EventForm): Result<Pick<Profile, "rates" | "factor">> {
  if (rate !== undefined && factor === undefined) {
    const put = rate * (writes ?? 0);
    return ok({ rates: { ...(put < rate && { get: rate - put }), ...(put > 0 && { put }) }, factor: 0 });
  }
  if (factor === undefined || rate !== undefined)
    return fail("BAD_PROFILE", 'give either a "rate" in requests per second, or a "factor" for the usual load');
  return writes === undefined
    ? ok({ rates: {}, factor })
    : fail("BAD_PROFILE", 'a "factor" keeps the usual share of writes; give "writes" only with a "rate"');
}

function startOf({ at, timeZone = "UTC" }: EventForm, nowMs: number): Result<number> {
  const read = instantOf(at instanceof Date ? at.toISOString() : at.trim(), timeZone, nowMs);
  if (!read.ok) return read;
  if (!(read.value <= nowMs + maxNoticeMs))
    return fail("BAD_PROFILE", "the event is more than two years ahead; check the date, or announce it later");
  if (read.value >= nowMs - lateMs) return read;
  const [start, now] = [read.value, nowMs].map((ms) => new Date(ms).toISOString());
  const remedy = 'check the date and the time zone, or give "now" if it has begun';
  return fail("BAD_PROFILE", `the event starts at ${start}, which is in the past (it is ${now}); ${remedy}`);
}

function instantOf(text: string, timeZone: string, nowMs: number): Result<number> {
  const zone = timeZoneNamed(timeZone);
  if (zone === undefined)
    return fail("BAD_PROFILE", `the time zone must be a name such as Europe/Oslo or UTC, not ${quoted(timeZone)}`);
  const delayMs = text === "now" ? 0 : text.startsWith("+") ? readDuration(text.slice(1)) : Number.NaN;
  if (delayMs >= 0) return ok(Math.round(nowMs + delayMs));
  const reading = readInstant(/^[\d-]+$/.test(text) ? `${text} 00:00` : text);
  if (reading === undefined) return fail("BAD_PROFILE", `"at" ${rules.at}, not ${quoted(text)}`);
  const givenMs = reading.instant.getTime();
  if (reading.zoned) return ok(givenMs);
  const atMs = zone.instantOf(givenMs);
  return atMs + zone.offsetAt(atMs) === givenMs
    ? ok(atMs)
    : fail("BAD_PROFILE", `the clocks of ${zone.name} skip ${text}; give another time, or an offset such as +01:00`);
}

function tablesOf(form: EventForm, all: readonly TableDef[], tenant: string | undefined): Result<readonly string[]> {
  const fitting = all.filter(({ tenantKey }) => tenant === undefined || tenantKey !== undefined);
  const names = fitting.map(({ name }) => name).sort();
  const setTenantKey = "set one with: foreshard table alter TABLE --tenant-key KEY";
  if (form.table !== undefined) {
    const given = [...new Set([form.table].flat())];
    const stray = given.find((name) => !names.includes(name));
    if (stray === undefined) return ok(given);
    return all.some(({ name }) => name === stray)
      ? fail("BAD_PROFILE", `table ${stray} has no tenant key, so no row belongs to a tenant; ${setTenantKey}`)
      : fail("UNKNOWN_TABLE", `the event names ${quoted(stray)}, and there is no such table`);
  }
  if (all.length === 0) return fail("BAD_PROFILE", "there is no table yet; create the table first");
  if (names.length === 0) return fail("BAD_PROFILE", `no table has a tenant key; ${setTenantKey}`);
  // Nothing says how a client group's rate would be divided.
  const most = tenant === undefined && form.rate !== undefined ? 1 : limits.profileTables;
  return names.length <= most
    ? ok(names)
    : fail(
        "BAD_PROFILE",
        `say which "table" gets the load; there are ${names.length}: ${names.slice(0, 20).join(", ")}`,
      );
}

/** For example `acme-20270301-0900-k3x9`, with the time in UTC. */
function defaultName(event: Omit<Profile, "name"> & { readonly atMs: number }, hash: Hash): string {
  const whose = (event.tenant ?? tenantOfGroup(event.group) ?? event.group).replace(/[^A-Za-z0-9_-]/g, "").slice(0, 32);
  const when = new Date(event.atMs).toISOString().slice(0, 16).replace(/[-:]/g, "").replace("T", "-");
  const digest = hash.h64(new TextEncoder().encode(JSON.stringify(event))).toString(36);
  return `${isName(whose) ? whose : `event${whose}`}-${when}-${digest.slice(-4)}`;
}
