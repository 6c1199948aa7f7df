// Validates messages against the files in docs/schemas.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Ajv2020 } from "ajv/dist/2020.js";
import { schemaFolder } from "../../../scripts/schemas/documents.js";
import { isFields } from "../../../src/base/kernel/fields.js";

type File = "data.json" | "cluster.json";

export function published(file: string, reviver?: (name: string, value: unknown) => unknown): object {
  return JSON.parse(readFileSync(new URL(file, schemaFolder), "utf8"), reviver);
}

/** Replies may have unknown fields, but those of this build must not. */
function closed(_name: string, value: unknown): unknown {
  return isFields(value) && value.type === "object" && "properties" in value
    ? { additionalProperties: false, ...value }
    : value;
}

const ajv = new Ajv2020({ strict: true, strictRequired: false, code: { optimize: false } });

/** Returns the first error, or undefined if the message is valid. */
export function schemaError(file: File, definition: string, message: unknown): string | undefined {
  if (ajv.getSchema(file) === undefined)
    ajv.addSchema(published(file, file === "data.json" ? closed : undefined), file);
  const validate = ajv.getSchema(`${file}#/$defs/${definition}`) ?? assert.fail(`${file} has no ${definition}`);
  return validate(message)
    ? undefined
    : `${definition}: ${ajv.errorsText(validate.errors)} in ${JSON.stringify(message)}`;
}
