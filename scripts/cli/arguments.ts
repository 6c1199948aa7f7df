// Parses command-line arguments into keys, documents, conditions and aggregates.

import type { AggregateSpec, Filter, Key } from "../../cluster/client/index.js";
import type { GroupSpec, OrderBy } from "../../cluster/client/table-types.js";
import { readBoolean } from "../../src/base/text/boolean.js";
import { readJsonWithBigInts } from "../../src/base/text/json.js";
import { fromJson } from "../../src/data/query/json.js";
import { readInstant } from "../../src/data/table/instant.js";
import { UsageError } from "./failure.js";

/** Parses a JSON array, number, object or quoted string. Anything else is taken as a literal string. */
export function keyArgument(text: string): Key {
  const read = readJsonWithBigInts(text);
  const value = read.ok ? read.value : undefined;
  const structured =
    ["number", "bigint", "string"].includes(typeof value) || (typeof value === "object" && value !== null);
  if (!structured) return text;
  // The key is validated against the table's schema when the request is decoded.
  return valueOfJson(value, `the key ${text}`) as Key;
}

/** A JSON object. */
export function documentArgument(text: string, what: string): Record<string, unknown> {
  const read = readJsonWithBigInts(text);
  const needed = `${what} must be a JSON object such as '{"name": "Ada"}'`;
  if (!read.ok) throw new UsageError(`${needed}; ${read.why}`);
  if (typeof read.value !== "object" || read.value === null || Array.isArray(read.value)) throw new UsageError(needed);
  return valueOfJson(read.value, what) as Record<string, unknown>;
}

// The longer operators first: `=>` must not read as `=` and a value that begins with `>`.
const condition = /^\s*([^\s<>=!~^]+)\s*(<=|>=|=<|=>|<>|!=|==|\^=|~=|=|<|>)\s*(.*?)\s*$/s;
const operators: Readonly<Record<string, string>> = {
  "=": "eq",
  "==": "eq",
  "!=": "ne",
  "<>": "ne",
  "<": "lt",
  "<=": "le",
  "=<": "le",
  ">": "gt",
  ">=": "ge",
  "=>": "ge",
  "^=": "prefix",
  "~=": "contains",
};

/** `age >= 18`, `city = Oslo`, `born < 2000-01-01`, `name ^= A` (prefix), `tags ~= new` (contains). */
export function conditionArgument(text: string): Filter {
  const parts = condition.exec(text);
  const operator = operators[parts?.[2] ?? ""];
  const field = parts?.[1];
  if (field === undefined || operator === undefined)
    throw new UsageError(
      `${JSON.stringify(text)} is not a condition; use the form "age >= 18" with =, !=, <, <=, >, >=, ^= (prefix) or ~= (contains)`,
    );
  const word = parts?.[3] ?? "";
  if (word === "" && operator !== "eq" && operator !== "ne")
    throw new UsageError(`${JSON.stringify(text)} has no value; is a shell variable not set? Empty text is written ""`);
  const [first, ...more] = operandsOf(word, text);
  if (operator === "prefix") return { [field]: { prefix: typeof first === "string" ? first : word } };
  if (more.length === 0) return { [field]: { [operator]: first } };
  const either = [first, ...more].map((operand) => ({ [field]: { [operator]: operand } }));
  return operator === "ne" ? { $and: either } : { $or: either };
}

/** Returns every possible interpretation of the operand, because the field's type (date or string, say) is unknown. */
function operandsOf(word: string, text: string): readonly unknown[] {
  const read = readJsonWithBigInts(word);
  if (read.ok) return [valueOfJson(read.value, text)];
  const quoted = /^'(.*)'$/s.exec(word)?.[1];
  if (quoted !== undefined) return [quoted];
  if (/\s(?:and|or|&&|\|\|)\s+[^\s<>=!~^]+\s*(?:[<>=]|!=|~=|\^=)/i.test(word))
    throw new UsageError(
      `${JSON.stringify(text)} has several conditions: repeat --where to combine them with "and"; for "or": --filter '{"$or": [{"age": 18}, {"age": 19}]}'`,
    );
  if (/^-?\d+,\d+$/.test(word))
    throw new UsageError(
      `${word} is not a number: use ${word.replace(",", ".")}, or "${word}" in double quotes for a string`,
    );
  const truth = /^(?:true|false)$/i.test(word) ? readBoolean(word) : undefined;
  const instant = readInstant(word)?.instant;
  return [word, truth, instant].filter((one) => one !== undefined);
}

/** Combines all conditions with AND. Returns undefined if there are none. */
export function filterOf(where: readonly string[] | undefined, filter: string | undefined): Filter | undefined {
  const parts = [
    ...(where ?? []).map(conditionArgument),
    ...(filter === undefined ? [] : [documentArgument(filter, "--filter")]),
  ];
  if (parts.length === 0) return undefined;
  return parts.length === 1 ? parts[0] : { $and: parts };
}

const functions: readonly AggregateSpec["fn"][] = ["count", "sum", "min", "max", "avg"];

/** `count`, `sum:amount`, `avg:amount:mean`; as in SQL: `sum(amount)`, `COUNT(*)`. */
export function aggregateArgument(text: string): AggregateSpec {
  const [, called, inner = ""] = /^\s*(\w+)\s*\(\s*(.*?)\s*\)\s*$/.exec(text) ?? [];
  const [name, field, as, ...more] = called === undefined ? text.split(":") : [called, inner === "*" ? "" : inner];
  const fn = functions.find((known) => known === name?.toLowerCase());
  if (fn === undefined || more.length > 0)
    throw new UsageError(
      `${JSON.stringify(text)} is not an aggregate; use count, or sum, min, max, avg with a field such as sum:amount or sum:amount:total`,
    );
  if (fn !== "count" && (field === undefined || field === ""))
    throw new UsageError(`${fn} needs a field, such as ${fn}:amount`);
  return {
    fn,
    ...(field === undefined || field === "" ? {} : { field }),
    ...(as === undefined || as === "" ? {} : { as }),
  };
}

/** `amount`, `rating:desc,price`, or as in SQL, `rating DESC, price`. */
export function orderArguments(text: string): OrderBy[] {
  return text.split(",").map((word) => {
    const [, field, direction] = /^(.+?)(?::|\s+)(asc|desc)$/i.exec(word.trim()) ?? [];
    if (field !== undefined) return { field, direction: direction?.toLowerCase() === "desc" ? "desc" : "asc" };
    if (word.trim() !== "" && !word.includes(":")) return { field: word.trim() };
    throw new UsageError(`--order-by takes fields such as amount or rating:desc,price, not ${JSON.stringify(text)}`);
  });
}

const keyParts = ["tenant", "partition", "sort"] as const;
const buckets = ["minute", "hour", "day", "week", "month", "year"] as const;

/** `status`, `@tenant`, `created:day`, `@sort:hour`, `tags:each`, `visits:each:day`. Other words with `@` or `:` are field names. */
export function groupArguments(text: string, timeZone: string | undefined): (string | (GroupSpec & { as: string }))[] {
  const terms = listArgument(text).map((word) => {
    const bucket = buckets.find((unit) => word.endsWith(`:${unit}`));
    const name = bucket === undefined ? word : word.slice(0, -bucket.length - 1);
    const key = keyParts.find((part) => name === `@${part}`);
    const source = name.endsWith(":each") ? { field: name.slice(0, -":each".length), each: true } : { field: name };
    if (key === undefined && bucket === undefined && source.field === name) return word;
    const rounding = bucket && { bucket, ...(timeZone !== undefined && { timeZone }) };
    return { ...(key === undefined ? source : { key }), ...rounding, as: word };
  });
  if (timeZone !== undefined && !terms.some((term) => typeof term !== "string" && "bucket" in term))
    throw new UsageError("--time-zone needs a time bucket, such as --by created:day");
  return terms;
}

export function listArgument(text: string): string[] {
  return text
    .split(",")
    .map((part) => part.trim())
    .filter((part) => part !== "");
}

/** Commander callback that collects the values of a repeatable option. */
export function gather(text: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), text];
}

/** Decodes the JSON representation of dates and bytes. */
export function valueOfJson(value: unknown, what: string): unknown {
  const read = fromJson(value);
  if (!read.ok) throw new UsageError(`${what}: ${read.fault.message}`);
  return read.value;
}
