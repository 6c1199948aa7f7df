// Inlines the references of a schema, and marks each subschema with its cost.
// Invariant: the result is a finite tree without references, so the validator neither fetches nor recurses, and applies
// each subschema at most once to each value.

import { limits } from "../../base/config/limits.js";
import { type Fields, isFields } from "../../base/kernel/fields.js";
import { quoted } from "../../base/kernel/quoted.js";
import { descriptiveFormats, formatNames, uuidFormats } from "./formats.js";
import { isExtendedPattern } from "./pattern.js";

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
/** OpenAPI's hint at the alternative of a `oneOf`, which finds it anyway. */
const hint = "discriminator";
const unsupported = new Set([
  ...["$anchor", "$dynamicAnchor", "$dynamicRef", "$recursiveAnchor", "$recursiveRef", "$async", "$vocabulary"],
  costKeyword,
]);

/** What to write instead of a keyword of another dialect. */
const replacements: Readonly<Record<string, string>> = {
  $jsonSchema: "pass its value as the schema, and write type instead of bsonType",
  bsonType: 'write type, with "integer" or "number" for numbers; for a date or bytes, write storedAs',
};

export interface Expansion {
  readonly schema: Fields;
  /** Each subschema without those inside it, and its place. */
  readonly parts: readonly (readonly [place: string, part: Fields])[];
  /** Release 0.4 cannot compile the schema. */
  readonly isExtended: boolean;
}

/** A subschema's place in the schema, and the enclosing schemas with an `$id`, innermost first. */
interface Site {
  readonly place: string;
  readonly bases: readonly { readonly place: string; readonly schema: Fields }[];
}

export function mistakeAt(place: string, mistake: string): Error {
  return new Error(`at ${place.length > 160 ? `…${place.slice(-160)}` : place}: ${mistake}`);
}

/** Throws an error that explains where and why the schema cannot be used. */
export function expand(root: Fields, isKeyword: (name: string) => boolean = () => true): Expansion {
  const open = new Set<Fields>();
  const parts: [string, Fields][] = [];
  const isDraft7 = String(root.$schema).includes("draft-07");
  let subschemas = 0;
  let bytes = 0;
  let isExtended = false;

  function count(): void {
    if (++subschemas > limits.subschemas)
      throw new Error(`it has more than ${limits.subschemas} subschemas, counting each use of a $ref; simplify it`);
  }

  function inList(given: unknown, site: Site): unknown {
    if (Array.isArray(given)) return given.map((one, at) => inList(one, within(site, at)));
    if (isFields(given)) return expanded(given, site);
    // The validator also generates code for a boolean schema and for a name.
    count();
    return given;
  }

  function keywordValue(keyword: string, value: unknown, site: Site): unknown {
    if (unsupported.has(keyword)) throw mistakeAt(site.place, `${keyword} is not supported; remove it`);
    if (!isKeyword(keyword)) throw mistakeAt(site.place, unknownKeyword(keyword));
    if (applicators.has(keyword)) return inList(value, within(site, keyword));
    if (maps.has(keyword) && isFields(value))
      return mapValues(value, (inner, name) => inList(inner, within(within(site, keyword), name)));
    bytes += JSON.stringify(value).length;
    if (bytes > 4 * limits.schemaBytes) throw new Error("it is too large once each $ref is inlined; simplify it");
    return value;
  }

  function expanded(schema: Fields, outer: Site): Fields {
    const { place } = outer;
    count();
    if (open.has(schema))
      throw mistakeAt(place, "it is recursive; write out as many levels as you need, and {} below them");
    if (open.size >= limits.schemaDepth)
      throw mistakeAt(place, `it nests more than ${limits.schemaDepth} levels deep; simplify it`);
    open.add(schema);
    const site = isDraft7 && schema.$ref !== undefined ? outer : entered(outer, schema);
    const isChecked = isFormatChecked(schema, place);
    const kept = Object.entries(schema).filter(
      ([keyword]) =>
        !omitted.has(keyword) && !keyword.startsWith("x-") && keyword !== hint && (keyword !== "format" || isChecked),
    );
    isExtended ||= needsExtension(schema);
    const result = mapValues(Object.fromEntries(kept), (value, keyword) => keywordValue(keyword, value, site));
    parts.push([place, withoutSubschemas(result)]);
    if (schema.$ref !== undefined) {
      const [target, at] = resolve(site, schema.$ref);
      isExtended ||= site.bases.length > 1;
      result.allOf = [inList(target, at), result.allOf ?? []].flat();
    }
    open.delete(schema);
    return { ...result, [costKeyword]: costOf(result) };
  }

  const schema = expanded(root, { place: "schema", bases: [{ place: "schema", schema: root }] });
  return { schema, parts, isExtended };
}

function within({ place, bases }: Site, name: string | number): Site {
  return { place: `${place}/${name}`, bases };
}

/** An `$id` begins a schema of its own, in which `#` means that schema. One that is only a fragment does not. */
function entered(site: Site, schema: unknown): Site {
  const isBase = isFields(schema) && typeof schema.$id === "string" && /^[^#]/.test(schema.$id);
  if (!isBase || site.bases[0]?.schema === schema) return site;
  return { place: site.place, bases: [{ place: site.place, schema }, ...site.bases] };
}

function mapValues(fields: Fields, map: (value: unknown, name: string) => unknown): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, map(value, name)]));
}

function withoutSubschemas(schema: Fields): Fields {
  const emptied = (given: unknown): unknown =>
    Array.isArray(given) ? given.map(emptied) : isFields(given) ? { [costKeyword]: 1 } : given;
  return mapValues(schema, (value, keyword) => {
    if (applicators.has(keyword)) return emptied(value);
    return maps.has(keyword) && isFields(value) ? mapValues(value, emptied) : value;
  });
}

function unknownKeyword(keyword: string): string {
  const remedy = Object.hasOwn(replacements, keyword) ? replacements[keyword] : undefined;
  return `unknown keyword: ${quoted(keyword)}; ${remedy ?? `correct it, remove it, or write ${quoted(`x-${keyword}`)} to keep it as a note`}`;
}

/** Zod names each of its checks in `format`, and writes the check itself as a pattern. */
function isFormatChecked({ format, pattern, allOf }: Fields, place: string): boolean {
  if (typeof format !== "string") return false;
  const hasPattern = [pattern, ...(Array.isArray(allOf) ? allOf.map((one) => one?.pattern) : [])].some(Boolean);
  if ([...formatNames, ...uuidFormats].some((name) => name === format)) return true;
  if (hasPattern || descriptiveFormats.includes(format)) return false;
  throw mistakeAt(
    place,
    `unknown format ${quoted(format)}; remove it, add a pattern, or use one of ${formatNames.join(", ")}`,
  );
}

function needsExtension({ format, pattern, patternProperties, [hint]: discriminator }: Fields): boolean {
  const patterns = [pattern, ...Object.keys(patternProperties ?? {})];
  return (
    discriminator !== undefined ||
    (format !== undefined && !formatNames.some((name) => name === format)) ||
    patterns.some((one) => typeof one === "string" && isExtendedPattern(one))
  );
}

/** The number of tests that the subschema makes itself. An `enum` is a single lookup. */
function costOf(schema: Fields): number {
  const isList = (keyword: string): boolean => applicators.has(keyword) || maps.has(keyword) || keyword === "required";
  const members = (value: unknown): number => (typeof value === "object" ? Object.keys(value ?? {}).length : 0);
  return Object.entries(schema).reduce((sum, [keyword, value]) => sum + 1 + (isList(keyword) ? members(value) : 0), 1);
}

/** Follows a JSON pointer (RFC 6901) in a URI fragment. What the innermost base lacks is sought further out. */
function resolve({ place, bases }: Site, reference: unknown): readonly [unknown, Site] {
  const text = String(reference);
  if (text !== "#" && !text.startsWith("#/"))
    throw mistakeAt(
      place,
      `$ref ${quoted(text)} leaves the schema, and nothing is fetched; use one such as "#/$defs/name"`,
    );
  for (const [at, base] of bases.entries()) {
    let found: unknown = base.schema;
    let site: Site = { place: base.place, bases: bases.slice(at) };
    for (const part of decodeURIComponent(text).split("/").slice(1)) {
      const name = part.replaceAll("~1", "/").replaceAll("~0", "~");
      const isMember = typeof found === "object" && found !== null && Object.hasOwn(found, name);
      site = within(entered(site, found), name);
      found = isMember ? Reflect.get(Object(found), name) : undefined;
    }
    if (isFields(found) || typeof found === "boolean") return [found, site];
  }
  throw mistakeAt(place, `$ref ${quoted(text)} does not point to a schema; check the path`);
}
