// Computes, without a cluster, which values a row occupies in a unique index. The rules are those of the engine.

import { createHash } from "node:crypto";
import { limits } from "../../src/base/config/limits.js";
import { type Bytes, joinBytes } from "../../src/base/kernel/bytes.js";
import { ok, type Result } from "../../src/base/kernel/fault.js";
import { claimBytesOf, claimsOf, maxRowWithClaimsBytes } from "../../src/data/query/claims.js";
import { decodeDocument } from "../../src/data/query/document.js";
import { comparedAs } from "../../src/data/query/fold-case.js";
import { parsePath } from "../../src/data/query/path.js";
import type { Document, Value } from "../../src/data/query/query.js";
import { isFields } from "../../src/data/query/value.js";
import type { IndexDef } from "../../src/data/table/table.js";
import { readKeyValue } from "../../src/data/table/tuple.js";
import type { IndexInfo } from "../client/index.js";
import type { CheckedRow } from "./row-check.js";

export type IndexShape = Pick<IndexInfo, "name" | "fields" | "unique" | "caseInsensitive">;
/** Two rows clash if they have a value in common. Fails with `TOO_LARGE` if the index cannot hold the row. */
export type UniqueValues = (row: CheckedRow) => Result<readonly Bytes[]>;

const hashBytes = 4;

function definitionOf({ name, fields, caseInsensitive }: IndexShape): IndexDef {
  const paths = fields.map(parsePath).flatMap((parsed) => ("path" in parsed ? [parsed.path] : []));
  return { id: 0, name, fields: paths, unicode: true, caseInsensitive };
}

/** Tests whether a row may have too many unique values to be inserted. Its indexes can still be built afterwards. */
export function exceedsClaimLimit(shapes: readonly IndexShape[]): (row: Pick<CheckedRow, "doc">) => boolean {
  const values = "v".repeat(limits.nameLength);
  const defs = shapes.filter(({ unique }) => unique === "table").map((shape) => ({ ...definitionOf(shape), values }));
  return ({ doc }) => defs.length > 0 && doc.length + claimBytesOf(defs, decodeDocument(doc)) > maxRowWithClaimsBytes();
}

export function uniqueValuesOf(shape: IndexShape, fragments: number): UniqueValues {
  const { unique } = shape;
  const index = definitionOf(shape);
  // An index that one fragment enforces alone has no limit on the length of values.
  const isLocal = unique === "partition" || fragments === 1;
  return ({ doc, position }) => {
    const document = decodeDocument(doc);
    const values = claimsOf(index, isLocal ? withShortValues(shape, document) : document);
    if (!values.ok || unique !== "partition") return values;
    const reader = { bytes: position, at: hashBytes };
    readKeyValue(reader);
    return ok(values.value.map((value) => joinBytes(position.subarray(0, reader.at), value)));
  };
}

function withShortValues(index: IndexShape, document: Document): Document {
  return Object.fromEntries(
    Object.entries(document).map(([name, value]) => [name, shortened(index, comparedAs(index, value))]),
  );
}

function shortened(index: IndexShape, value: Value): Value {
  if (Array.isArray(value)) return value.map((member) => shortened(index, member));
  if (isFields(value)) return withShortValues(index, value);
  if (typeof value !== "string" && !(value instanceof Uint8Array)) return value;
  // Keep a value only if it is certain to fit into an index key, where a character takes up to three bytes.
  if (value.length * 4 * limits.indexFields <= limits.keyBytes) return value;
  return `${typeof value} ${createHash("sha256").update(value).digest("hex")}`;
}
