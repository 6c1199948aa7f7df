// Inlines the references of a schema, and marks each subschema with its cost.
// Invariant: the result is a finite tree without references, so the validator neither fetches nor recurses, and applies
// each subschema at most once to each value.

import { limits } from "../config/limits.js";
import { type Fields, isFields } from "../kernel/fields.js";
import { quoted } from "../kernel/quoted.js";

/** The keyword that holds a subschema's cost. */
export const costKeyword = "foreshardCost";

/** Keywords whose value is a schema or a list of schemas. */
const applicators = new Set([
  ...["allOf", "anyOf", "oneOf", "not", "if", "then", "else", "propertyNames", "contains"],
  ...["items", "prefixItems", "additionalItems", "unevaluatedItems", "additionalProperties", "unevaluatedProperties"],
]);
/** Keywords whose value has a schema or a list of names for each name. */
const maps = new Set(["properties", "patternProperties", "dependentSchemas", "dependencies", "dependentRequired"]);
/** Keywords without an effect once references are inlined. */
const omitted = new Set(["$ref", "$defs", "definitions", "$id", "$schema", "$comment", "contentSchema"]);
const unsupported = new Set([
  ...["$anchor", "$dynamicAnchor", "$dynamicRef", "$recursiveAnchor", "$recursiveRef", "$async", "$vocabulary"],
  costKeyword,
]);

/** Throws an error that explains why the schema cannot be used. */
export function expand(root: Fields): Fields {
  const open = new Set<Fields>();
  let subschemas = 0;
  let bytes = 0;

  function count(): void {
    if (++subschemas > limits.subschemas)
      throw new Error(`it has more than ${limits.subschemas} subschemas, counting each use of a $ref; simplify it`);
  }

  function inList(given: unknown): unknown {
    return Array.isArray(given) ? given.map(inList) : isFields(given) ? expanded(given) : plain(given);
  }

  /** A boolean schema, or a name. The validator generates code for each. */
  function plain(given: unknown): unknown {
    count();
    return given;
  }

  function keywordValue(keyword: string, value: unknown): unknown {
    if (unsupported.has(keyword)) throw new Error(`${keyword} is not supported; remove it`);
    if (applicators.has(keyword)) return inList(value);
    if (maps.has(keyword) && isFields(value))
      return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, inList(inner)]));
    bytes += JSON.stringify(value).length;
    if (bytes > 4 * limits.schemaBytes) throw new Error("it is too large once each $ref is inlined; simplify it");
    return value;
  }

  function expanded(schema: Fields): Fields {
    count();
    if (open.has(schema)) throw new Error("it is recursive; write out as many levels as you need");
    if (open.size >= limits.schemaDepth) throw new Error(`it nests more than ${limits.schemaDepth} levels deep`);
    open.add(schema);
    const kept = Object.entries(schema).filter(([keyword]) => !omitted.has(keyword) && !keyword.startsWith("x-"));
    const result = Object.fromEntries(kept.map(([keyword, value]) => [keyword, keywordValue(keyword, value)]));
    if (schema.$ref !== undefined) result.allOf = [inList(resolve(root, schema.$ref)), result.allOf ?? []].flat();
    open.delete(schema);
    return { ...result, [costKeyword]: costOf(result) };
  }

  return expanded(root);
}

/** The number of tests that the subschema makes itself. An `enum` is a single lookup. */
function costOf(schema: Fields): number {
  const isList = (keyword: string): boolean => applicators.has(keyword) || maps.has(keyword) || keyword === "required";
  const members = (value: unknown): number => (typeof value === "object" ? Object.keys(value ?? {}).length : 0);
  return Object.entries(schema).reduce((sum, [keyword, value]) => sum + 1 + (isList(keyword) ? members(value) : 0), 1);
}

/** Follows a JSON pointer (RFC 6901) in a URI fragment. */
function resolve(root: Fields, reference: unknown): unknown {
  const text = String(reference);
  if (text !== "#" && !text.startsWith("#/"))
    throw new Error(`$ref ${quoted(text)} leaves the schema, and nothing is fetched; use one such as "#/$defs/name"`);
  let found: unknown = root;
  for (const part of decodeURIComponent(text).split("/").slice(1)) {
    const name = part.replaceAll("~1", "/").replaceAll("~0", "~");
    const isMember = typeof found === "object" && found !== null && Object.hasOwn(found, name);
    found = isMember ? Reflect.get(Object(found), name) : undefined;
  }
  if (isFields(found) || typeof found === "boolean") return found;
  throw new Error(`$ref ${quoted(text)} does not point to a schema; check the path`);
}
