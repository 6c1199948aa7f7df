// Decides which requests are audited, and which parts of them. Bodies are not validated yet, so values are shortened.

import { faultIn } from "../../../actors/router/faults.js";
import { clusterTable } from "../../../actors/router/query-subject.js";
import { isOperation, operationOf } from "../../../src/api/protocol/operations.js";
import { type Fields, fieldsOf, isFields } from "../../../src/base/kernel/fields.js";
import { toExactJson } from "../../../src/data/query/json.js";

export interface AuditRule {
  ofRequest(body: Fields): Fields;
  ofReply?(reply: Fields): Fields;
}

const maxTextLength = 128;
const maxElements = 16;
const maxElementLength = 64;

/** Returns undefined for an operation that is not audited. */
export function ruleOf(table: string, op: string): AuditRule | undefined {
  if (table !== clusterTable) return op === "deleteRange" || op === "updateRange" ? rangeRule(table) : undefined;
  const names = isOperation(op) ? operationOf(op).audited : undefined;
  return names && { ofRequest: (body) => picked(body, names, shortOf) };
}

/** The values of a filter or change are contents of documents, so only their fields are recorded. */
function rangeRule(table: string): AuditRule {
  return {
    ofRequest(body) {
      const { $tenant: tenant, ...conditions } = fieldsOf(body.filter);
      const fields = Object.keys(conditions);
      const changed = Object.keys(fieldsOf(body.change ?? body.patch));
      return {
        table: shortOf(table),
        ...picked({ ...body, tenant }, ["tenant", "partition", "from", "to", "prefix", "all", "dryRun"], shortKeyOf),
        ...(fields.length > 0 ? { filter: shortOf(fields) } : {}),
        ...(changed.length > 0 ? { change: shortOf(changed) } : {}),
        ...(typeof body.cursor === "string" ? { continued: true } : {}),
      };
    },
    ofReply(reply) {
      const counts = picked({ ...faultIn(reply)?.detail, ...reply }, ["deleted", "updated"], shortOf);
      return { ...counts, ...(typeof reply.cursor === "string" ? { more: true } : {}) };
    },
  };
}

function picked(body: Fields, names: readonly string[], shorten: (value: unknown) => unknown): Fields {
  const entries = names.map((name) => [name, Object.hasOwn(body, name) ? shorten(body[name]) : undefined] as const);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

function shortOf(value: unknown): unknown {
  if (typeof value === "string") return value.slice(0, maxTextLength);
  if (typeof value === "number" || typeof value === "boolean" || value === null) return value;
  if (!Array.isArray(value)) return isFields(value) ? "…" : undefined;
  return value.slice(0, maxElements).map((one) => (typeof one === "string" ? one.slice(0, maxElementLength) : "…"));
}

function shortKeyOf(value: unknown, depth = 0): unknown {
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? "…" : toExactJson(value);
  if (value instanceof Uint8Array) return toExactJson(value.subarray(0, maxElementLength));
  if (!Array.isArray(value)) return isFields(value) ? "…" : shortOf(value);
  return depth < 2 ? value.slice(0, maxElements).map((part) => shortKeyOf(part, depth + 1)) : "…";
}
