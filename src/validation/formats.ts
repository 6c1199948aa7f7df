// The values of a schema's `format` that are checked.

import { standardFormats } from "./libraries.js";

export const formatNames = [
  ...["date-time", "date", "time", "duration", "email", "hostname"],
  ...["ipv4", "ipv6", "uri", "uri-reference", "uuid"],
] as const;

/** ajv-formats defines a format as an expression, a function, or an object that holds one of these. */
export function formatTest(name: string): (text: string) => boolean {
  const format = standardFormats()[name];
  const test: unknown = typeof format === "object" && "validate" in format ? format.validate : format;
  if (test instanceof RegExp) return (text) => test.test(text);
  if (typeof test === "function") return (text) => test(text) === true;
  throw new Error(`the format ${name} has no test`);
}
