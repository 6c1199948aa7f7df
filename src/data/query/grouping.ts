// Decodes and evaluates the terms of `groupBy`: a field or a part of the key, optionally rounded to a time bucket.
// With `each`, a row counts once for each element of the lists along the field's path.
// The router puts the table's tenant key into a term, so that all fragments use the same one while it is being altered.

import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { quoted } from "../../base/kernel/quoted.js";
import { type TimeZone, timeZoneNamed } from "../../base/text/time-zone.js";
import type { RowKey, TableDef } from "../table/table.js";
import { isTenantKey, tenantOfKey } from "../table/tenant.js";
import { pathIn } from "./decode-parts.js";
import { pathText, valueAt } from "./path.js";
import type { Document, FieldPath, GroupSource, GroupTerm, Value } from "./query.js";
import { type Fields, groupShape, readFields } from "./request.js";
import { bucketOf } from "./time-bucket.js";
import { fieldNameError, isFields } from "./value.js";

type GroupedTable = Pick<TableDef, "tenantKey"> & { readonly hasSortKey: boolean };

export function isFieldPath(term: GroupTerm): term is FieldPath {
  return Array.isArray(term);
}

/** The name of the term in a result's `group`. */
export function termName(term: GroupTerm): string {
  return isFieldPath(term) ? pathText(term) : term.as;
}

export function termFields(term: GroupTerm): readonly FieldPath[] {
  if (isFieldPath(term)) return [term];
  return "field" in term.source ? [term.source.field] : [];
}

export function usesKey(term: GroupTerm): boolean {
  return termFields(term).length === 0;
}

/** The field of the term with `each`. There is at most one. */
export function eachPath(terms: readonly GroupTerm[]): FieldPath | undefined {
  for (const term of terms) if (!isFieldPath(term) && "each" in term.source) return term.source.field;
  return undefined;
}

export type FieldReader = (path: FieldPath) => Value | undefined;

/** The row once for each element along `path`, with the element in place of its list. An empty list counts as absent. */
export function unwind(document: Document, path: FieldPath): Iterable<FieldReader> {
  /** The value at each beginning of the path, by its length. */
  const chosen: (Value | undefined)[] = [document];
  const read: FieldReader = (other) => {
    let shared = 0;
    while (shared < path.length && path[shared] === other[shared]) shared++;
    return valueAt(chosen[shared], other.slice(shared));
  };
  function* from(length: number): Generator<FieldReader> {
    if (length === path.length) return yield read;
    const value = valueAt(chosen[length], path.slice(length, length + 1));
    const elements = Array.isArray(value) ? value : [value];
    for (const element of elements.length === 0 ? [undefined] : elements) {
      chosen[length + 1] = element;
      yield* from(length + 1);
    }
  }
  return from(0);
}

/** `key` is required if the term `usesKey`. Rows for which this is undefined form a group of their own. */
export function termValue(term: GroupTerm, read: FieldReader, key: RowKey | undefined): Value | undefined {
  if (isFieldPath(term)) return read(term);
  const value = sourceValue(term.source, read, key);
  return term.bucket === undefined ? value : bucketOf(value, term.bucket.unit, term.bucket.zone);
}

/** The work of `termValue`. Looking up the offset of a time zone takes microseconds. */
export function termSteps(term: GroupTerm): number {
  if (isFieldPath(term) || term.bucket === undefined) return 1;
  return term.bucket.zone === utc ? 8 : 100;
}

function sourceValue(source: GroupSource, read: FieldReader, key: RowKey | undefined): Value | undefined {
  if ("field" in source) return read(source.field);
  return source.key === "tenant" ? tenantOfKey(source.tenantKey, key?.[0]) : key?.[source.key === "sort" ? 1 : 0];
}

export function decodeGroupTerm(given: unknown, table: GroupedTable): Result<GroupTerm> {
  if (typeof given === "string") return pathIn(given);
  const asked = readFields(groupShape, given, "a group");
  if (!asked.ok) return asked;
  const { field, key, bucket, timeZone, as = field ?? key ?? "" } = asked.value;
  const source = decodeSource(asked.value, table);
  if (!source.ok) return source;
  const problem = as === "" ? "is empty" : as === field ? undefined : fieldNameError(as);
  if (problem !== undefined) return fail("BAD_REQUEST", `"as" ${quoted(as)} ${problem}`);
  if (bucket === undefined)
    return timeZone === undefined ? ok({ source: source.value, as }) : fail("BAD_REQUEST", "timeZone needs a bucket");
  const zone = zoneNamed(timeZone ?? "UTC");
  if (zone !== undefined) return ok({ source: source.value, as, bucket: { unit: bucket, zone } });
  return fail("BAD_REQUEST", `there is no time zone ${quoted(timeZone ?? "")}; use a name such as Europe/Oslo`);
}

function decodeSource({ field, each, key }: Fields<typeof groupShape>, table: GroupedTable): Result<GroupSource> {
  if (field !== undefined && key === undefined) {
    const path = pathIn(field);
    return path.ok ? ok({ field: path.value, ...(each && { each }) }) : path;
  }
  if (field !== undefined || key === undefined) return fail("BAD_REQUEST", "a group needs either field or key");
  if (each) return fail("BAD_REQUEST", "each needs a field that holds a list, not a key");
  if (key === "sort" && !table.hasSortKey)
    return fail("BAD_REQUEST", 'this table has no sort key; group by {"key": "partition"}');
  if (key !== "tenant") return ok({ key });
  if (table.tenantKey !== undefined) return ok({ key, tenantKey: table.tenantKey });
  return fail(
    "BAD_REQUEST",
    'this table has no tenant key; set one with alterTable, or group by {"key": "partition"}',
    { needs: "tenantKey" },
  );
}

/** The form in requests to nodes. */
export function encodeGroupTerm(term: GroupTerm): unknown {
  if (isFieldPath(term)) return pathText(term);
  const { source, bucket, as } = term;
  return {
    ...("field" in source ? { ...source, field: pathText(source.field) } : source),
    ...(bucket && { bucket: bucket.unit, timeZone: bucket.zone.name }),
    as,
  };
}

/** The inverse of `encodeGroupTerm`. Returns undefined for malformed input. */
export function readGroupTerm(given: unknown): GroupTerm | undefined {
  const { tenantKey, ...rest } = isFields(given) ? given : {};
  const table = { tenantKey: isTenantKey(tenantKey) ? tenantKey : undefined, hasSortKey: true };
  const term = decodeGroupTerm(isFields(given) ? rest : given, table);
  return term.ok ? term.value : undefined;
}

const utc: TimeZone = { name: "UTC", offsetAt: () => 0, instantOf: (localMs) => localMs };

function zoneNamed(name: string): TimeZone | undefined {
  return name === utc.name ? utc : timeZoneNamed(name);
}
