// Schemas of values, keys, filters and field operators, whose decoders are not written with zod.
// The mapped types make an operator that is missing here a compile error.

import { limits } from "../../src/base/config/limits.js";
import type { Filter, Operation } from "../../src/data/query/query.js";
import { forbiddenNames } from "../../src/data/query/value.js";
import { anyOf, closedObject, flag, listOf, number, ref, type Schema, type Schemas, text, yes } from "./schema.js";

const value = ref("Value");
const element = ref("ElementFilter");
const marked = [ref("Date"), ref("Bytes")];
const scalars = [{ type: "null" }, flag, number, text, ...marked];

const comparisons: { readonly [Op in Exclude<Filter["op"], "and" | "or" | "not" | "tenant">]: Schema } = {
  ...{ eq: value, ne: value, lt: value, le: value, gt: value, ge: value, contains: value },
  ...{ in: listOf(value), prefix: text, ieq: text, iprefix: text, icontains: text, exists: flag },
  ...{ some: element, every: element },
};

const operators: { readonly [Op in Operation["op"]]: Schema } = {
  set: closedObject({ set: value }),
  setIfAbsent: closedObject({ setIfAbsent: value }),
  unset: closedObject({ unset: yes }),
  rename: closedObject({ rename: text }),
  add: closedObject({ add: number }, { min: number, max: number }),
  least: closedObject({ least: value }),
  greatest: closedObject({ greatest: value }),
  append: closedObject({ append: value }, { distinct: flag, last: { type: "integer", minimum: 1 } }),
  remove: closedObject({ remove: value }),
  each: closedObject({ each: ref("Changes") }, { where: element }),
  removeWhere: closedObject({ removeWhere: element }),
};

function filterWith(members: Schemas): Schema {
  const filters = listOf(ref("Filter"));
  return {
    type: "object",
    properties: { $and: filters, $or: { ...filters, minItems: 1 }, $not: ref("Filter"), ...members },
    patternProperties: { "^[^$]": ref("Condition") },
    additionalProperties: false,
  };
}

export const valueDefinitions: Schemas = {
  Date: closedObject({ $date: { ...text, description: "ISO 8601 with a time zone" } }),
  Bytes: closedObject({ $bytes: { ...text, contentEncoding: "base64" } }),
  Time: { description: "Replies to application/json have the text form.", ...anyOf(text, ref("Date")) },
  Value: anyOf(...scalars, listOf(value), ref("Document")),
  Document: {
    description: "If the only field is named $date or $bytes, with any number of $, its name gets one more $.",
    type: "object",
    propertyNames: { not: { enum: [...forbiddenNames] } },
    additionalProperties: value,
    not: anyOf(closedObject({ $date: {} }), closedObject({ $bytes: {} })),
  },
  Key: {
    description: "A partition key, [partition key, sort key], or a part of a key. Types depend on the table.",
    ...anyOf(text, number, ...marked, listOf(ref("Key"))),
  },
  Condition: anyOf(...scalars, listOf(value), { ...closedObject({}, comparisons), minProperties: 1 }),
  ElementFilter: anyOf(...scalars, listOf(value), {
    description: "Operators apply to the element itself, and other names to its fields.",
    type: "object",
    properties: { ...comparisons, $and: listOf(element), $or: { ...listOf(element), minItems: 1 }, $not: element },
    additionalProperties: ref("Condition"),
  }),
  Filter: filterWith({}),
  RangeFilter: filterWith({ $tenant: { ...text, minLength: 1 } }),
  Changes: {
    type: "object",
    maxProperties: limits.projectionFields,
    additionalProperties: anyOf(...Object.values(operators)),
  },
};
