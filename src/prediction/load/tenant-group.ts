// Names tenants as client groups, so that samples, forecasts, profiles and rate quotas need no second kind of name.
// - A tenant's name is user data. Its group name is bounded and has no markup, white space or control characters.
// - Long names are abbreviated with a hash that is not cryptographic, so a group name must never decide access.

import { limits } from "../../base/config/limits.js";
import type { Op } from "../../data/query/exec.js";
import { tenantOfFilter } from "../../data/query/tenant-filter.js";
import { type TenantTable, tenantAt, tenantOfRange } from "../../data/table/tenant.js";

/** The group name of a tenant, or `noTenant`. */
export type TenantGroup = string;
export const noTenant = "";

const tag = "tenant:";
/** The quota that applies to each tenant without a rate of its own. */
export const everyTenant = `${tag}*`;

const unsafe = /[^\p{L}\p{N}_.@/+=-]/gu;
const wellFormed = /^tenant:([\p{L}\p{N}_.@/+=-]|%[0-9A-F]{2})+(~[0-9a-f]{16})?$/u;
const utf8 = new TextEncoder();
const abbreviatedLength = limits.nameLength - "~".length - 16;

export function tenantGroup(tenant: string | undefined): TenantGroup {
  if (tenant === undefined) return noTenant;
  const group = tag + tenant.replace(unsafe, percentEncoded);
  if (group.length <= limits.nameLength) return group;
  const start = group.slice(0, abbreviatedLength).replace(/%.?$|\p{Cs}$/u, "");
  return `${start}~${digest(tenant, 0x01000193)}${digest(tenant, 0x5bd1e995)}`;
}

/** The inverse of `tenantGroup`. Undefined if the group is no tenant's, or if its name is abbreviated. */
export function tenantOfGroup(group: string): string | undefined {
  if (!isTenantGroup(group) || group.includes("~")) return undefined;
  const tenant = tenantName(group).replace(/(%[0-9A-F]{2})+/g, percentDecoded);
  return tenantGroup(tenant) === group ? tenant : undefined;
}

export function isTenantGroup(group: string): boolean {
  return group.startsWith(tag) && group.length <= limits.nameLength && wellFormed.test(group);
}

/** The group name that was probably meant, if `group` names a tenant without the required encoding. */
export function correctedTenantGroup(group: string): TenantGroup | undefined {
  if (!group.startsWith(tag) || group === tag || group === everyTenant || isTenantGroup(group)) return undefined;
  return tenantGroup(group.slice(tag.length));
}

/** The tenant's name for display. It stays encoded. */
export function tenantName(group: TenantGroup): string {
  return group.slice(tag.length);
}

/** A write is attributed to the tenant of its first row, and a scan to a tenant only if it reads no other. */
export function tenantOfOp(table: TenantTable, op: Op): TenantGroup {
  switch (op.op) {
    case "get":
      return tenantGroup(tenantAt(table, op.position));
    case "write":
      return op.steps[0] === undefined ? noTenant : tenantGroup(tenantAt(table, op.steps[0].position));
    case "scan":
    case "aggregate":
      return tenantGroup(tenantOfFilter(op.filter) ?? tenantOfRange(table, op.from, op.to));
    case "changes":
      return noTenant;
  }
}

function percentEncoded(character: string): string {
  return Array.from(utf8.encode(character), (byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join("");
}

function percentDecoded(escapes: string): string {
  const bytes = Uint8Array.from(escapes.slice(1).split("%"), (pair) => Number.parseInt(pair, 16));
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

function digest(text: string, multiplier: number): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) {
    hash = Math.imul(hash ^ text.charCodeAt(at), multiplier);
    hash ^= hash >>> 15;
  }
  return (hash >>> 0).toString(16).padStart(8, "0");
}
