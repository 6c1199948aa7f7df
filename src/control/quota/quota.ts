// Defines and validates the quotas of client groups.
// Operations are charged to the caller. Storage is charged by key, regardless of the writer, which also accounts
// correctly for imports, restores, expiry and multi-tenant services.

import { limits } from "../../base/config/limits.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { quoted } from "../../base/kernel/quoted.js";
import { isName } from "../../base/names/subjects.js";
import { isGroup } from "../../prediction/load/group.js";
import { correctedTenantGroup, everyTenant } from "../../prediction/load/tenant-group.js";

export interface Quota {
  readonly group: string;
  /** Cluster-wide operations per second. */
  readonly perSecond?: number | undefined;
  readonly rows?: number | undefined;
  /** Total size of keys and documents. */
  readonly bytes?: number | undefined;
  /** `table`, `table:key` or `table:prefix*`. */
  readonly keys: readonly string[];
}

/** An unvalidated update. Absent fields are unchanged, and null removes a field. */
export type QuotaUpdate = { readonly group: unknown } & { readonly [F in Exclude<keyof Quota, "group">]?: unknown };

/** A parsed entry of `keys`. */
export interface OwnedKeys {
  readonly table: string;
  /** The partition key or prefix; undefined for the whole table. */
  readonly key: string | undefined;
  /** Whether `key` is a prefix rather than an exact key. */
  readonly isBeginning: boolean;
}

export const amounts = ["perSecond", "rows", "bytes"] as const;
const maxima = { perSecond: 1e9, rows: 1e15, bytes: Number.MAX_SAFE_INTEGER } as const;

export function ownedKeys(text: string): OwnedKeys {
  const colon = text.indexOf(":");
  if (colon < 0) return { table: text, key: undefined, isBeginning: false };
  const isBeginning = text.endsWith("*");
  return { table: text.slice(0, colon), key: text.slice(colon + 1, isBeginning ? -1 : undefined), isBeginning };
}

/** Validates an update and applies it to the group's current quota, `known`. */
export function quotaAfter(known: Quota | undefined, update: QuotaUpdate): Result<Quota> {
  const { group } = update;
  const corrected = known === undefined && typeof group === "string" ? correctedTenantGroup(group) : undefined;
  if (corrected !== undefined)
    return fail("BAD_REQUEST", `this tenant's name is long or has special characters; write it as ${corrected}`);
  if (!isGroup(group))
    return fail("BAD_REQUEST", `group must be the name of a client group, at most ${limits.nameLength}`);
  const quota: { -readonly [F in keyof Quota]: Quota[F] } = { keys: [], ...known, group };
  for (const field of amounts) {
    const given = update[field];
    if (given === undefined) continue;
    if (given !== null && !(Number.isInteger(given) && Number(given) >= 1 && Number(given) <= maxima[field]))
      return fail(
        "BAD_REQUEST",
        `${field} must be a whole number from 1 to ${maxima[field]}, or null for no limit; to block all access, remove the user`,
      );
    quota[field] = given === null ? undefined : Number(given);
  }
  if (update.keys !== undefined) {
    const keys = keysFrom(update.keys);
    if (!keys.ok) return keys;
    quota.keys = keys.value;
  }
  if (group === everyTenant && (quota.keys.length > 0 || (quota.rows ?? quota.bytes) !== undefined))
    return fail("BAD_REQUEST", `${everyTenant} takes only a rate; set storage limits for individual tenants`);
  if (quota.keys.length === 0 && (quota.rows ?? quota.bytes) !== undefined)
    return fail(
      "BAD_REQUEST",
      `a storage quota needs the tables or keys that are charged to ${quoted(group)}: ["notes"], ["notes:acme"] for one partition key, ["notes:acme/*"] for a prefix`,
    );
  return ok(quota);
}

function keysFrom(given: unknown): Result<readonly string[]> {
  if (given === null) return ok([]);
  const keys: readonly unknown[] = Array.isArray(given) ? given : [given];
  if (keys.length > limits.quotaKeys)
    return fail("BAD_REQUEST", `a quota names at most ${limits.quotaKeys} tables or keys`);
  const texts: string[] = [];
  for (const key of keys) {
    if (typeof key !== "string" || key.length > limits.quotaKeyLength || !isName(ownedKeys(key).table))
      return fail(
        "BAD_REQUEST",
        `${quoted(String(key))} is not a valid key pattern: use table, table:key or table:prefix*, at most ${limits.quotaKeyLength} characters`,
      );
    texts.push(key);
  }
  return ok([...new Set(texts)]);
}

/** Finds another group that is charged for the same keys. */
export function claimedBy(
  quotas: readonly Quota[],
  { group, keys }: Quota,
): { group: string; key: string } | undefined {
  for (const other of quotas) {
    const key = other.group === group ? undefined : other.keys.find((one) => keys.includes(one));
    if (key !== undefined) return { group: other.group, key };
  }
  return undefined;
}
