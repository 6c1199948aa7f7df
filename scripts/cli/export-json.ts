// Formats rows losslessly as NDJSON or as a JSON array.

import type { Row, TableInfo } from "../../cluster/client/index.js";
import { toExactJson } from "../../src/data/query/json.js";
import type { Lines } from "./export-csv.js";
import { escaped } from "./terminal.js";

export function ndjsonLines({ key }: TableInfo): Lines {
  return { next: (row) => `${rowText(row, key)}\n`, end: () => "", leftOut: () => [] };
}

/** One JSON array, with one row per line. */
export function arrayLines({ key }: TableInfo, isContinued = false): Lines {
  let begun = isContinued;
  const before = (): string => {
    const sign = begun ? ",\n" : "[\n";
    begun = true;
    return sign;
  };
  return {
    next: (row) => before() + rowText(row, key),
    end: () => (begun ? "\n]\n" : "[]\n"),
    leftOut: () => [],
  };
}

/** Dates are written as `{"$date": …}`, except in key parts whose declared type is date. */
function rowText({ key, doc, expiresAt }: Row<object>, { partition, sort }: TableInfo["key"]): string {
  const part = (value: unknown, type: string | undefined): unknown =>
    value instanceof Date && type === "date" ? value.toISOString() : value;
  const isPair = Array.isArray(key) && sort !== undefined;
  const parts = isPair ? [part(key[0], partition), part(key[1], sort)] : part(key, partition);
  // An explicit null keeps the default TTL of the importing table from applying.
  return escaped(JSON.stringify({ key: toExactJson(parts), doc: toExactJson(doc), expiresAt: expiresAt ?? null }));
}
