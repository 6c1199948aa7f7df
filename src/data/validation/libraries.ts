// Loads the validator and its regular expression engine on first use, so that processes without a schema start no slower.

import { createRequire } from "node:module";
import type { Ajv, Format, Options } from "ajv";
import type { RE2JS } from "re2js";

/** The supported values of `$schema`, without the scheme and fragment. The first is the default. */
const dialects: ReadonlyMap<string, string> = new Map([
  ["json-schema.org/draft/2020-12/schema", "ajv/dist/2020.js"],
  ["json-schema.org/draft/2019-09/schema", "ajv/dist/2019.js"],
  ["json-schema.org/draft-07/schema", "ajv"],
]);

function load<Module>(name: string): Module {
  return createRequire(import.meta.url)(name);
}

/** Returns undefined if the dialect is not supported. */
export function createAjv(dialect: unknown, options: Options): Ajv | undefined {
  const [usual] = dialects.values();
  const name = dialect === undefined ? usual : dialects.get(String(dialect).replace(/^https?:\/\/|#$/g, ""));
  return name === undefined ? undefined : new (load<{ default: typeof Ajv }>(name).default)(options);
}

export function standardFormats(): Readonly<Record<string, Format>> {
  return load<{ fullFormats: Record<string, Format> }>("ajv-formats/dist/formats.js").fullFormats;
}

export function regExpEngine(): typeof RE2JS {
  return load<{ RE2JS: typeof RE2JS }>("re2js").RE2JS;
}
