// Finds the tenant of a key. The tenant is derived from the partition key alone, so no client can misstate it.
// - A composite key is represented by its first element, for tenants as for the key patterns of quotas.
// - A key without a tenant part is valid, and belongs to no tenant.

import * as z from "zod";
import { type Bytes, joinBytes, toHex } from "../../base/kernel/bytes.js";
import type { KeySchema, KeyValue, Position, TableDef, TenantKey } from "./table.js";
import { readKeyValue } from "./tuple.js";

export type TenantTable = Pick<TableDef, "partitioning" | "tenantKey">;

export const tenantKeyRule = "must be partition, or prefix: and a separator of 1 to 8 ASCII characters, as in prefix:/";
const prefixTag = "prefix:";
export const hashBytes = 4;
export const tupleCode = 0x05;
const terminator = Uint8Array.of(0);

export function isTenantKey(given: unknown): given is TenantKey {
  return typeof given === "string" && /^(partition|prefix:[ -~]{1,8})$/.test(given);
}

export const tenantKeySchema = z.custom<TenantKey>(isTenantKey, { error: tenantKeyRule });

/** Why no key of this schema could name a tenant, if that is so. */
export function tenantKeyProblem(tenantKey: TenantKey, { partition }: KeySchema): string | undefined {
  if (tenantKey === "partition" || partition === "string" || partition === "tuple" || partition === "any") return;
  return `a ${partition} partition key has no prefix; use the tenant key partition, or a string key`;
}

/** The text of a partition key's first element; undefined for bytes. */
export function leadingText(partition: KeyValue | undefined): string | undefined {
  const value = firstElement(partition);
  if (typeof value === "string") return value;
  if (typeof value === "number") return String(value);
  return value instanceof Date ? value.toISOString() : undefined;
}

/** Undefined if the whole partition key is the tenant. */
export function separatorOf(tenantKey: TenantKey): string | undefined {
  return tenantKey === "partition" ? undefined : tenantKey.slice(prefixTag.length);
}

export function tenantOfKey(tenantKey: TenantKey, partition: KeyValue | undefined): string | undefined {
  const value = firstElement(partition);
  const separator = separatorOf(tenantKey);
  if (separator === undefined)
    return value instanceof Uint8Array && value.length > 0 ? `0x${toHex(value)}` : leadingText(value) || undefined;
  if (typeof value !== "string") return undefined;
  const end = value.indexOf(separator);
  return end > 0 ? value.slice(0, end) : undefined;
}

export function tenantAt(table: TenantTable, position: Position): string | undefined {
  return table.tenantKey === undefined ? undefined : tenantOfKey(table.tenantKey, leadingValue(table, position));
}

/** The tenant that all keys in [`from`, `to`) belong to, judged by the bytes that the bounds have in common. */
export function tenantOfRange(table: TenantTable, from: Position, to: Position | undefined): string | undefined {
  if (to === undefined) return undefined;
  let length = 0;
  while (length < from.length && from[length] === to[length]) length++;
  const tenant = tenantAt(table, from.subarray(0, length));
  if (tenant !== undefined || table.tenantKey === "partition") return tenant;
  // The common bytes may end within the string, even within a character.
  while ((from[length - 1] ?? 0) >= 0x80) length--;
  return tenantAt(table, joinBytes(from.subarray(0, length), terminator));
}

function leadingValue({ partitioning }: TenantTable, bytes: Bytes): KeyValue | undefined {
  let at = partitioning === "hash" ? hashBytes : 0;
  while (bytes[at] === tupleCode) at++;
  return at < bytes.length ? readKeyValue({ bytes, at }) : undefined;
}

function firstElement(value: KeyValue | undefined): KeyValue | undefined {
  return Array.isArray(value) ? firstElement((value as readonly KeyValue[])[0]) : value;
}
