// Decodes error replies: `{fault: {code, message, detail}}`.

import { type Detail, type Fault, fault, isFaultCode } from "../../src/base/kernel/fault.js";

/** Returns the fault in a reply body, if any. An unknown code becomes INTERNAL. */
export function faultIn(body: unknown): Fault | undefined {
  if (typeof body !== "object" || body === null || !("fault" in body)) return undefined;
  const carried = body.fault;
  if (typeof carried !== "object" || carried === null) return fault("INTERNAL", "the reply contains a malformed error");
  const code = "code" in carried && isFaultCode(carried.code) ? carried.code : "INTERNAL";
  const message = "message" in carried && typeof carried.message === "string" ? carried.message : "no message";
  const detail = "detail" in carried ? detailOf(carried.detail) : undefined;
  return fault(code, message, detail);
}

function detailOf(value: unknown): Record<string, Detail> | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const detail: Record<string, Detail> = {};
  for (const [name, part] of Object.entries(value)) if (isDetail(part)) detail[name] = part;
  return detail;
}

function isDetail(value: unknown): value is Detail {
  if (value === null || typeof value === "string" || typeof value === "number" || typeof value === "boolean")
    return true;
  if (value instanceof Date || value instanceof Uint8Array) return true;
  return Array.isArray(value) && value.every(isDetail);
}
