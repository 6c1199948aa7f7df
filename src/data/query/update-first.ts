// Decodes an `updateFirst` request.
// A retry may find another first row, in another fragment, so the request id cannot be remembered with the row. It is
// remembered at the anchor: a key that depends only on the request. The anchor is locked for reading and never written.

import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { type Fields, fieldsOf } from "../../base/kernel/fields.js";
import { pack } from "../../base/kernel/msgpack.js";
import type { KeyType, TableDef } from "../table/table.js";
import { separatorOf } from "../table/tenant.js";
import type { Target } from "./decode-parts.js";
import { decodeTransactionStep } from "./decode-write.js";
import { decodeFilter, encodeFilter } from "./filter.js";
import { pathText, valueAt } from "./path.js";
import type { Document, FieldPath, WriteStep } from "./query.js";
import { decodeScanBody, orderedRangeShape } from "./range-check.js";
import { readFields, shapes } from "./request.js";

const utf8 = new TextEncoder();
const maxOrderValueBytes = 1024;

export const updateFirstShape = orderedRangeShape.extend({
  ...shapes.update.pick({ patch: true, ttlMs: true, expiresAt: true, requestId: true, deadlineMs: true }).shape,
  change: shapes.change.shape.change,
});

export interface UpdateFirst {
  /** The body of the scan for candidates, without a limit. */
  readonly scan: Fields;
  readonly orderFields: readonly FieldPath[];
  /** The write, at the position of the anchor. Its condition is the filter. */
  readonly write: WriteStep;
  readonly anchor: WriteStep;
  readonly requestId: string;
  /** The caller chose the request id, so the request may be a retry. */
  readonly mayBeRetry: boolean;
  readonly deadlineMs: number;
}

export interface UpdateFirstDefaults {
  readonly requestId: string;
  /** The only tenant whose rows the caller may access. */
  readonly tenant?: string | undefined;
}

export function decodeUpdateFirst(body: unknown, target: Target, defaults: UpdateFirstDefaults): Result<UpdateFirst> {
  const asked = readFields(updateFirstShape, body, "an updateFirst request");
  if (!asked.ok) return asked;
  const { patch, change, ttlMs, expiresAt, requestId: givenId, deadlineMs, ...scan } = asked.value;
  if ((patch === undefined) === (change === undefined))
    return fail("BAD_REQUEST", 'updateFirst needs either patch or change, such as "patch": {"state": "running"}');
  const query = decodeScanBody(scan, target);
  if (!query.ok) return query;
  const requestId = givenId ?? defaults.requestId;
  const { $tenant: tenant = defaults.tenant, ...condition } = fieldsOf(scan.filter);
  const anchor = anchorOf(target, scan, tenant, target.hash.h32(utf8.encode(requestId)));
  if (!anchor.ok) return anchor;
  const action = patch === undefined ? { op: "change", change } : { op: "update", patch };
  const write = decodeTransactionStep({ ...action, key: anchor.value.key, if: condition, ttlMs, expiresAt }, target);
  if (!write.ok) return write;
  const mayBeRetry = givenId !== undefined;
  const orderFields = query.value.order?.fields.map(({ path }) => path) ?? [];
  return ok({ scan, orderFields, write: write.value, anchor: anchor.value.step, requestId, mayBeRetry, deadlineMs });
}

/**
 * The conditions under which a scanned row still matches and has the same place in the order. Its version serves only
 * if the values do not fit into a filter, because a row with frequent unrelated writes would never be chosen.
 */
export function candidateConditions(
  { write: { condition }, orderFields }: UpdateFirst,
  { version, doc }: { readonly version: number; readonly doc: Document },
): Pick<WriteStep, "condition" | "ifVersion"> {
  const matching = condition === undefined ? {} : { condition };
  if (orderFields.length === 0) return matching;
  const values = orderFields.map((path) => [pathText(path), valueAt(doc, path)] as const);
  const inPlace = values.map(([name, value]) => ({ [name]: value === undefined ? { exists: false } : { eq: value } }));
  const both = decodeFilter({ $and: [...inPlace, condition === undefined ? {} : encodeFilter(condition)] });
  const fits = both.ok && values.every(([, value]) => pack(value ?? null).length <= maxOrderValueBytes);
  return fits ? { condition: both.value } : { ...matching, ifVersion: version };
}

/** The anchor is near the range, so that it belongs to the same tenant and usually to the same fragment. */
function anchorOf(
  target: Target,
  { partition, prefix, from }: Fields,
  tenant: unknown,
  salt: number,
): Result<{ readonly key: readonly unknown[]; readonly step: WriteStep }> {
  const { partition: type, sort } = target.table.key;
  const near = tenantStart(target.table, tenant) ?? prefix ?? (Array.isArray(from) ? from[0] : from);
  // Without a sort key, the start of the range may be a real row, which the anchor's lock would delay.
  const isExtensible = typeof near === "string" && type === "string" && target.table.tenantKey !== "partition";
  const first = partition ?? (isExtensible ? `${near}\u0001${salt}` : near) ?? unlikelyValue(type, salt);
  const anchorAt = (key: readonly unknown[]) => {
    const step = decodeTransactionStep({ op: "check", key, if: {} }, target);
    return step.ok ? ok({ key, step: step.value }) : step;
  };
  const usual = anchorAt(sort === undefined ? [first] : [first, unlikelyValue(sort, salt)]);
  // The partition key leaves no room for more.
  return usual.ok ? usual : anchorAt([partition ?? near, ...(sort === undefined ? [] : [shortestValues[sort]])]);
}

/** A partition key of the tenant. */
function tenantStart({ tenantKey, key }: TableDef, tenant: unknown): unknown {
  if (tenantKey === undefined || typeof tenant !== "string") return undefined;
  const text = tenant + (separatorOf(tenantKey) ?? "");
  if (key.partition === "tuple") return [text];
  if (key.partition === "number") return Number.isFinite(Number(text)) ? Number(text) : undefined;
  if (key.partition === "date") return Number.isNaN(Date.parse(text)) ? undefined : new Date(text);
  if (key.partition !== "bytes") return text;
  return Uint8Array.from(text.slice("0x".length).match(/../g) ?? [], (byte) => Number.parseInt(byte, 16));
}

function unlikelyValue(type: KeyType, salt: number): unknown {
  if (type === "number") return -(2 ** 52) - salt;
  if (type === "date") return new Date(-(2 ** 45) - salt);
  if (type === "bytes") return Uint8Array.of(1, salt >>> 24, salt >>> 16, salt >>> 8, salt);
  return type === "tuple" ? [`\u0001${salt}`] : `\u0001${salt}`;
}

const shortestValues: Readonly<Record<KeyType, unknown>> = {
  ...{ string: "", any: "", number: 0, date: new Date(0) },
  ...{ bytes: new Uint8Array(0), tuple: [] },
};
