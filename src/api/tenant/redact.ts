// Removes from an error what could describe a row of another tenant. A unique index can still show that a value is taken.

import { type Fault, fault } from "../../base/kernel/fault.js";
import { decodeKeyValue } from "../../data/table/key.js";
import type { TenantKey } from "../../data/table/table.js";
import { tenantOfKey } from "../../data/table/tenant.js";
import type { TenantCredential } from "./credential.js";

/** The details that are kept when an error names another row. */
const harmless = ["index", "table", "step", "requestId", "retryAfterMs", "deleted", "updated", "cursor", "failedKey"];

/** `tenantKey` is that of the table in which the error occurred, if it is known. */
export function redacted(why: Fault, { tenant }: TenantCredential, tenantKey: TenantKey | undefined): Fault {
  const { code, detail = {} } = why;
  if (code === "INTERNAL") return withoutRow(why, "an internal error occurred; ask the operator to check the log");
  if (detail.key === undefined && detail.rowKey === undefined && detail.keys === undefined) return why;
  const key = decodeKeyValue("any", detail.rowKey, "the key");
  if (key.ok && tenantKey !== undefined && tenantOfKey(tenantKey, key.value) === tenant) return why;
  const message =
    code === "EXISTS" && typeof detail.index === "string"
      ? `index ${detail.index} allows one row with this value, and another row has it already`
      : "the request failed because of a row that this credential cannot read; try again";
  return withoutRow(why, message);
}

function withoutRow({ code, detail = {} }: Fault, message: string): Fault {
  const kept = Object.entries(detail).filter(([name]) => harmless.includes(name));
  return fault(code, message, kept.length === 0 ? undefined : Object.fromEntries(kept));
}
