// Applies the rules of a live table to a row before it is sent, so that a bulk writer can refuse its input as a whole.
// `row-check.ts` has the rules that every table has, and `tenants/quota-check.ts` those that depend on the other rows.

import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { maxRowWithClaimsBytes } from "../../src/data/query/claims.js";
import { decodeDocument } from "../../src/data/query/document.js";
import { SchemaCheck } from "../../src/data/validation/table-schema.js";
import type { TableInfo } from "../client/index.js";
import type { CheckedRow } from "./row-check.js";
import { exceedsClaimLimit, type IndexShape, uniqueValuesOf } from "./unique-values.js";

/** Returns the fault with which a node would reject the row. */
export type TableRule = (row: CheckedRow) => Fault | undefined;

export function createTableRule(table: TableInfo, indexes: readonly IndexShape[]): TableRule {
  const unique = indexes.filter((index) => index.unique !== null);
  const rules = [schemaRule(table), ...unique.map((index) => valuesRule(index, table)), sizeRule(unique, table)];
  return (row) => rules.reduce<Fault | undefined>((why, rule) => why ?? rule?.(row), undefined);
}

function schemaRule({ schema }: TableInfo): TableRule | undefined {
  if (schema === undefined) return undefined;
  const validator = new SchemaCheck(schema, JSON.stringify(schema));
  return ({ doc }) => {
    validator.beginRequest();
    return validator.check(decodeDocument(doc));
  };
}

function valuesRule(index: IndexShape, { fragments }: TableInfo): TableRule {
  const valuesOf = uniqueValuesOf(index, fragments);
  return (row) => {
    const values = valuesOf(row);
    return values.ok ? undefined : values.fault;
  };
}

/** A single fragment may enforce its indexes alone, and then has no such limit. */
function sizeRule(unique: readonly IndexShape[], { fragments }: TableInfo): TableRule | undefined {
  if (fragments === 1) return undefined;
  const limit = maxRowWithClaimsBytes();
  const why = `a document and its unique values are limited to ${limit} bytes together; use fewer or shorter unique values`;
  const isTooLarge = exceedsClaimLimit(unique);
  return (row) => (isTooLarge(row) ? fault("TOO_LARGE", why, { limit }) : undefined);
}

/** A bulk writer skips such a row. */
export function hasExpired({ expiresAt }: CheckedRow): boolean {
  return expiresAt != null && expiresAt.getTime() <= Date.now();
}
