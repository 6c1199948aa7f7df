// Finds a row by its value in a unique index across fragments. One read of the index entry replaces a scan of all
// fragments.

import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { claimsOf, isGlobalUnique, ownersIn } from "../../../src/data/query/claims.js";
import { needsRecheck } from "../../../src/data/query/former-spellings.js";
import { pathText } from "../../../src/data/query/path.js";
import type { Document, FieldPath, Filter, Value } from "../../../src/data/query/query.js";
import type { IndexDef, Position } from "../../../src/data/table/table.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { claimPosition } from "../transactions/claims.js";
import { readRow } from "../transactions/read-rows.js";

/** Passes the owners of the value to `then`. Returns undefined if the filter does not fix a unique value. */
export function findByValue(
  services: Services,
  pending: PendingRequest,
  { def }: Located,
  filter: Filter | undefined,
  then: (rows: readonly Position[], context: Context) => Effects,
  context: Context,
): Effects | undefined {
  for (const index of filter === undefined ? [] : (def.indexes ?? [])) {
    const namesOneRow = index.enforced === true && isGlobalUnique(index) && index.unique === "table";
    const key = namesOneRow ? valueIn(index, filter) : undefined;
    const values = index.values === undefined ? undefined : services.locations.table(index.values);
    const place = key === undefined || values === undefined ? undefined : claimPosition(services, values, key);
    if (values === undefined || place === undefined) continue;
    return readRow(
      services,
      pending,
      values,
      place,
      (row, later) => then(ownersIn(row?.document ?? {}), later),
      context,
    );
  }
  return undefined;
}

/** The index key that all matching rows must have, if the filter determines one. */
function valueIn(index: IndexDef, filter: Filter | undefined): Uint8Array | undefined {
  let document: Document = {};
  for (const field of index.fields) {
    const value = fixedTo(index, filter, field);
    // Lists are indexed by their members, not as a whole.
    if (value === undefined || Array.isArray(value)) return undefined;
    document = withValue(document, field, value);
  }
  if (needsRecheck(index, document)) return undefined;
  const claims = claimsOf(index, document);
  const [only, ...others] = claims.ok ? claims.value : [];
  return others.length === 0 ? only : undefined;
}

function fixedTo(index: IndexDef, filter: Filter | undefined, field: FieldPath): Value | undefined {
  if (filter?.op === "and") {
    for (const part of filter.all) {
      const value = fixedTo(index, part, field);
      if (value !== undefined) return value;
    }
    return undefined;
  }
  if (filter?.op !== "eq" && (filter?.op !== "ieq" || index.caseInsensitive !== true)) return undefined;
  return pathText(filter.field) === pathText(field) ? filter.value : undefined;
}

function withValue(document: Document, [name = "", ...rest]: FieldPath, value: Value): Document {
  if (rest.length === 0) return { ...document, [name]: value };
  const inner = document[name];
  const fields = typeof inner === "object" && inner !== null ? (inner as Document) : {};
  return { ...document, [name]: withValue(fields, rest, value) };
}
