// Converts MongoDB Extended JSON, as mongoexport writes it (canonical, relaxed or legacy), to Foreshard's own JSON.
// Types without a counterpart, such as $minKey or a DBRef, stay objects.

import { limits } from "../../src/base/config/limits.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { fromBase64 } from "../../src/data/query/base64.js";
import { type Conversion, exactNumber, mapFields } from "./json-conversion.js";

export function fromMongoJson(value: unknown, conversion: Conversion, path = "", depth = 0): unknown {
  // Relaxed mode writes a 64-bit integer as a bare number.
  if (typeof value === "bigint") return exactNumber(String(value), path, conversion);
  // A document that is too deep is refused later.
  if (depth > limits.documentDepth) return value;
  if (Array.isArray(value)) return value.map((member) => fromMongoJson(member, conversion, path, depth + 1));
  if (!isFields(value)) return value;
  const [name = "", ...others] = Object.keys(value);
  const read = others.length === 0 ? readers.get(name) : undefined;
  if (read !== undefined) return read(value[name], path, conversion);
  if (others.length === 1 && "$binary" in value && "$type" in value)
    return readBinary({ base64: value.$binary, subType: value.$type }, path, conversion);
  return mapFields(value, path, (inner, innerPath) => fromMongoJson(inner, conversion, innerPath, depth + 1));
}

type Reader = (value: unknown, path: string, conversion: Conversion) => unknown;

const unwrap: Reader = (value) => value;

const readers: ReadonlyMap<string, Reader> = new Map<string, Reader>([
  ["$oid", unwrap],
  ["$uuid", unwrap],
  ["$symbol", unwrap],
  ["$code", unwrap],
  ["$timestamp", unwrap],
  ["$regularExpression", unwrap],
  ["$undefined", () => null],
  ["$numberInt", exactNumber],
  ["$numberLong", exactNumber],
  ["$numberDecimal", exactNumber],
  ["$numberDouble", (value, path, conversion) => exactNumber(value, path, conversion, true)],
  ["$date", readDate],
  ["$binary", readBinary],
]);

function readDate(value: unknown, path: string, conversion: Conversion): unknown {
  if (typeof value === "string") return { $date: value };
  const ms = String(isFields(value) ? value.$numberLong : value);
  if (!/^-?\d+$/.test(ms)) return conversion.refuse(path, "$date must be ISO-8601 or milliseconds since 1970");
  const date = new Date(Number(ms));
  if (!Number.isNaN(date.getTime())) return { $date: date.toISOString() };
  conversion.note(path, "dates out of range are stored as text, in milliseconds since 1970");
  return ms;
}

const uuidSubtype = 4;

function readBinary(value: unknown, path: string, conversion: Conversion): unknown {
  const { base64, subType }: { base64?: unknown; subType?: unknown } = Object(value);
  const bytes = typeof base64 === "string" ? fromBase64(base64) : undefined;
  if (bytes === undefined) return conversion.refuse(path, "$binary must hold base64 with padding");
  const subtype = Number.parseInt(String(subType ?? 0), 16);
  if (subtype === uuidSubtype && bytes.length === 16)
    return Buffer.from(bytes)
      .toString("hex")
      .replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  if (subtype !== 0) conversion.note(path, `binary data of subtype ${subtype} is stored as plain bytes`);
  return { $bytes: base64 };
}
