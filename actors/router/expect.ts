// The operations `expect` and `outlook`: look for the tenant's rows, ask the leaders what they would do, and store the event.
// - An event that the first leader would reject is rejected in a dry run too.
// - An event that does not fit is stored nonetheless, because the planner can still reduce the overload.

import type { Done } from "../../src/api/protocol/admin.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import { decodeEvent } from "../../src/prediction/forecast/event-form.js";
import { everyGroup, nextWindow, type Profile, tenantOfProfile } from "../../src/prediction/forecast/profile.js";
import { isTenantGroup, tenantGroup } from "../../src/prediction/load/tenant-group.js";
import { expectedLoad, type Previews } from "./expected-load.js";
import type { Leaders } from "./leaders.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";
import type { StartSubrequest } from "./subrequests.js";
import { type Callback, mapConcurrently } from "./transactions/read-rows.js";
import { keysOnly, scanPage } from "./transactions/scan-page.js";

interface Ports extends Services {
  readonly leaders: Leaders;
  readonly startSubrequest: StartSubrequest;
}

/** A search for a tenant's rows that takes longer is inconclusive, and gives no warning. */
const searchMs = 1000;

export function announceEvent(ports: Ports, pending: PendingRequest, form: BodyOf<"expect">, at: Context): Effects {
  const { tracker, locations, leaders, barrier, hash } = ports;
  const all = locations.views().flatMap(({ tables }) => [...tables.values()]);
  const visible = all.filter(({ valuesOf }) => valuesOf === undefined);
  const decoded = decodeEvent(form, visible, hash, at.wallMs);
  if (!decoded.ok) return tracker.reject(pending, decoded.fault);
  const store: Callback<Previews> = (previews, context) => {
    if (form.dryRun === true) return tracker.reply(pending, expectedLoad(previews, false));
    const request = { kind: "putProfile", profile: previews.profile } as const;
    const done = (): Effects => barrier.wait(pending, 0, () => tracker.reply(pending, expectedLoad(previews, true)));
    return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
  };
  return findEmptyTables(ports, pending, decoded.value, at, (empty, context) => {
    // Unless tables are named, the load goes to those in which the tenant has rows.
    const used = decoded.value.targets.filter(({ table }) => !empty.includes(table));
    const isNarrowed = form.table === undefined && used.length > 0;
    const event = isNarrowed ? { ...decoded.value, targets: used } : decoded.value;
    return preview(ports, pending, event, isNarrowed ? [] : empty, context, store);
  });
}

export function showOutlook(ports: Ports, pending: PendingRequest, { name }: BodyOf<"outlook">): Effects {
  const { tracker, locations, barrier } = ports;
  return barrier.wait(pending, 0, (at) => {
    const profile = locations.views()[0]?.profiles.get(name);
    if (profile === undefined)
      return tracker.reject(pending, fault("UNKNOWN_PROFILE", `there is no event or profile ${quoted(name)}`));
    return findEmptyTables(ports, pending, profile, at, (empty, context) =>
      preview(ports, pending, profile, empty, context, (all) => tracker.reply(pending, expectedLoad(all, true))),
    );
  });
}

/** Passes on the profile's tables in which its tenant certainly has no rows. */
function findEmptyTables(
  ports: Ports,
  pending: PendingRequest,
  profile: Profile,
  context: Context,
  then: Callback<readonly string[]>,
): Effects {
  const tenant = tenantOfProfile(profile);
  if (tenant === undefined) return then([], context);
  const scanner = { services: ports, startSubrequest: ports.startSubrequest };
  const body = { filter: { $tenant: tenant }, limit: 1, fields: keysOnly };
  const timeoutMs = Math.min(searchMs, pending.timeoutMs / 4);
  const search = ({ table: name }: Profile["targets"][number], done: Callback<string[]>, now: Context): Effects => {
    const table = ports.locations.table(name);
    if (table?.def.tenantKey === undefined) return done([name], now);
    return scanPage(scanner, { pending, table, body, isOnly: false, timeoutMs }, now, (page, later) =>
      done(page.ok && page.value.rows.length === 0 && page.value.cursor === null ? [name] : [], later),
    );
  };
  return mapConcurrently(profile.targets, search, (found, later) => then(found.flat(), later), context);
}

function preview(
  ports: Ports,
  pending: PendingRequest,
  profile: Profile,
  emptyTables: readonly string[],
  context: Context,
  then: Callback<Previews>,
): Effects {
  const { tracker, locations, leaders } = ports;
  const [view] = locations.views();
  const unsupported = view && unsupportedByCluster(view, "expectedEvents", "announcing an event");
  if (unsupported !== undefined) return tracker.reject(pending, unsupported.fault);
  const window = nextWindow(profile, context.wallMs);
  if (window === undefined)
    return tracker.reject(pending, fault("NOT_POSSIBLE", `${profile.name} has ended, so no load is expected`));
  const involved = new Set(profile.targets.flatMap(({ table }) => locations.table(table)?.partition ?? []));
  const partitions = [...new Set([0, ...involved])];
  const request = { kind: "previewProfile", profile } as const;
  const ask = (partition: number, done: Callback<Done>, now: Context): Effects =>
    leaders.submit({ pending, partition, request, changes: false, done }, now);
  const combine: Callback<readonly Done[]> = (answers, later) => {
    const previews = answers.flatMap((answer, at) => (involved.has(partitions[at] ?? 0) && answer.preview) || []);
    const nodes = [...(view?.nodes.values() ?? [])].filter(({ state, draining }) => state === "up" && !draining).length;
    const isActive = previews.some(({ usualRate }) => usualRate > 0);
    const warnings = [...rowWarnings(profile, emptyTables), ...(isActive ? [] : groupWarnings(ports, profile))];
    const { length } = locations.views();
    if (length > 1 && previews.some(({ fits, unknown }) => !fits && unknown === undefined))
      warnings.push(`each of the ${length} control partitions plans with an equal share of every node`);
    return then({ profile, window, previews, quotas: answers[0]?.quotas ?? [], nodes, warnings }, later);
  };
  return mapConcurrently(partitions, ask, combine, context);
}

function rowWarnings(profile: Profile, emptyTables: readonly string[]): string[] {
  if (emptyTables.length === 0) return [];
  const cause = `tenant ${quoted(tenantOfProfile(profile) ?? "")} has no rows in ${emptyTables.join(", ")}`;
  return [`${cause}; check its name, or load its rows before the event, because its keys show where to split`];
}

/** For a group without known requests. */
function groupWarnings({ config, locations }: Ports, { group, targets }: Profile): string[] {
  if (group === everyGroup || isTenantGroup(group) || Object.values(config.clientGroups ?? {}).includes(group))
    return [];
  const hasTenants = targets.some(({ table }) => locations.table(table)?.def.tenantKey !== undefined);
  const remedy = hasTenants ? `if it is a tenant, its group is ${quoted(tenantGroup(group))}` : "check its name";
  return [`no recent requests of a user or client group ${quoted(group)} are known on these tables; ${remedy}`];
}
