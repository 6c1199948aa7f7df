// The values of a schema's `format`.

import { standardFormats } from "./libraries.js";

/** The formats that are checked. */
export const formatNames = [
  ...["date-time", "date", "time", "duration", "email", "hostname"],
  ...["ipv4", "ipv6", "uri", "uri-reference", "uuid"],
] as const;

/** Pydantic's names for a UUID of one version. */
export const uuidFormats = ["uuid1", "uuid3", "uuid4", "uuid5", "uuid6", "uuid7", "uuid8"] as const;

/** Formats that Pydantic, Zod and OpenAPI write without a pattern. They only describe a value. */
export const descriptiveFormats: readonly string[] = [
  ...["binary", "byte", "base64", "base64url", "password", "regex", "jwt", "json-string", "fraction", "color", "phone"],
  ...["path", "file-path", "directory-path", "name-email", "multi-host-uri", "int32", "int64", "float", "double"],
  ...[
    "ipvanyaddress",
    "ipvanyinterface",
    "ipvanynetwork",
    "ipv4interface",
    "ipv4network",
    "ipv6interface",
    "ipv6network",
  ],
];

/** What is easily missed in a format. */
export const formatHints: Readonly<Record<string, string>> = {
  "date-time": "with seconds and a time zone, such as 2026-01-31T09:30:00Z",
  time: "with seconds and a time zone, such as 09:30:00Z",
  duration: "in whole, positive units, such as P1DT30M",
  uri: "with a scheme, and percent-encoded",
};

/** ajv-formats defines a format as an expression, a function, or an object that holds one of these. */
export function formatTest(name: string): (text: string) => boolean {
  if (/^uuid\d$/.test(name)) {
    const isUuid = formatTest("uuid");
    return (text) => isUuid(text) && text.at(-22) === name.at(-1);
  }
  const format = standardFormats()[name];
  const test: unknown = typeof format === "object" && "validate" in format ? format.validate : format;
  if (test instanceof RegExp) return (text) => test.test(text);
  if (typeof test === "function") return (text) => test(text) === true;
  throw new Error(`the format ${name} has no test`);
}
