// Converts DynamoDB JSON, in which each value is wrapped in its type: {"left": {"N": "17"}}. Sets become lists.

import { limits } from "../../src/base/config/limits.js";
import { type Fields, isFields } from "../../src/base/kernel/fields.js";
import { fromBase64 } from "../../src/data/query/base64.js";
import { type Conversion, exactNumber, mapFields } from "./json-conversion.js";

export const attributeTypes: readonly string[] = ["S", "N", "B", "BOOL", "NULL", "M", "L", "SS", "NS", "BS"];

/** Recognises a line of an export, or an item on its own. The key suffices, because other attributes may be malformed. */
export function isDynamoItem(fields: Fields, key: readonly string[] = []): boolean {
  const item = itemOf(fields);
  const isKey = (name: string): boolean => (item === fields ? isAttribute(item[name]) : Object.hasOwn(item, name));
  return hasOnlyAttributes(item) || key.some(isKey) || (item !== fields && Object.values(item).some(isAttribute));
}

export function isIncrementalExport({ Keys, Metadata }: Fields): boolean {
  return isFields(Metadata) && "WriteTimestampMicros" in Metadata && hasOnlyAttributes(Keys);
}

export function fromDynamoJson(fields: Fields, conversion: Conversion): Fields {
  return mapFields(itemOf(fields), "", (value, path) => readAttribute(value, path, conversion, 0));
}

function itemOf(fields: Fields): Fields {
  return isFields(fields.Item) && Object.keys(fields).length === 1 ? fields.Item : fields;
}

function hasOnlyAttributes(item: unknown): boolean {
  const values = isFields(item) ? Object.values(item) : [];
  return values.length > 0 && values.every(isAttribute);
}

function isAttribute(value: unknown): boolean {
  return attributeTypes.includes(typeAndValue(value)[0]);
}

function typeAndValue(attribute: unknown): readonly [string, unknown] {
  const [only, ...others] = isFields(attribute) ? Object.entries(attribute) : [];
  return only === undefined || others.length > 0 ? ["", undefined] : only;
}

function readAttribute(attribute: unknown, path: string, conversion: Conversion, depth: number): unknown {
  if (depth > limits.documentDepth) return conversion.refuse(path, `it nests more than ${limits.documentDepth} levels`);
  const [type, value] = typeAndValue(attribute);
  const inner = (member: unknown, at: string): unknown => readAttribute(member, at, conversion, depth + 1);
  if (type === "N") return exactNumber(value, path, conversion);
  if (type === "M" && isFields(value)) return mapFields(value, path, inner);
  if (type === "L" && Array.isArray(value)) return value.map((member) => inner(member, path));
  if (/^[SNB]S$/.test(type) && Array.isArray(value))
    return value.map((member) => inner({ [type.charAt(0)]: member }, path));
  const scalar = readScalar(type, value);
  return scalar === undefined ? conversion.refuse(path, 'it is not a DynamoDB value, such as {"S": "text"}') : scalar;
}

function readScalar(type: string, value: unknown): unknown {
  if (type === "NULL") return null;
  if (type === "BOOL") return typeof value === "boolean" ? value : undefined;
  if (typeof value !== "string") return undefined;
  if (type === "B") return fromBase64(value);
  return type === "S" ? value : undefined;
}
