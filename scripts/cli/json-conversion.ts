// Exact number conversion and per-field reporting, shared by the MongoDB and DynamoDB JSON readers.

import { roundsDigits } from "../../src/base/text/number.js";

export interface Conversion {
  /** Whether `--types` names the field. Its numbers are then passed on as text, to be read as that type. */
  isTyped(path: string): boolean;
  /** Reports a value that does not keep its type. */
  note(path: string, what: string): void;
  refuse(path: string, why: string): never;
}

const decimal = /^[-+]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[-+]?\d+)?$/i;
const notFinite = /^-?(?:NaN|Inf(?:inity)?)$/;

/**
 * Returns a number if the conversion is lossless, otherwise the text. `isDouble` means it was printed from a double.
 */
export function exactNumber(text: unknown, path: string, conversion: Conversion, isDouble = false): number | string {
  if (typeof text !== "string" || !(decimal.test(text) || notFinite.test(text)))
    return conversion.refuse(path, 'a number must be given as text, such as "17"');
  if (conversion.isTyped(path) && decimal.test(text)) return text;
  const value = Number(text);
  const isExact = /^[-+]?\d+$/.test(text) ? Number.isSafeInteger(value) : !roundsDigits(text);
  if (Number.isFinite(value) && (isDouble || isExact)) return value;
  const what = notFinite.test(text) ? "NaN and infinities" : "numbers that a double cannot hold exactly";
  conversion.note(path, `${what} are stored as text`);
  return text;
}

export function mapFields(
  fields: object,
  path: string,
  convert: (value: unknown, path: string) => unknown,
): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, value]) => [name, convert(value, path === "" ? name : `${path}.${name}`)]),
  );
}
