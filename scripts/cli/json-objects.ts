// Parses the objects of a JSON file, and converts the typed values of Foreshard, MongoDB and DynamoDB in them.

import { type Fields, isFields } from "../../src/base/kernel/fields.js";
import { firstRoundedNumber, readJsonWithBigInts } from "../../src/base/text/json.js";
import { fromJson } from "../../src/data/query/json.js";
import type { Conversion } from "./json-conversion.js";
import { fromDynamoJson, isDynamoItem, isIncrementalExport } from "./json-dynamodb.js";
import { fromMongoJson } from "./json-mongodb.js";
import { badRow, type SourceShape } from "./source-rows.js";

/** `where` names the row in errors. */
export type ObjectReader = (text: string, where: string) => Fields;

export function createObjectReader({ key, types }: SourceShape, note: (text: string) => void): ObjectReader {
  /** The first object determines the format, so that a malformed DynamoDB item later on is reported as an error. */
  let isDynamo: boolean | undefined;
  let hasRounded = false;
  return (text, where) => {
    const fields = parseObject(text, where);
    const rounded = hasRounded ? undefined : firstRoundedNumber(text);
    if (rounded !== undefined) {
      hasRounded = true;
      const remedy = "put such numbers between double quotes to keep every digit";
      note(`${where}: ${rounded} was rounded to ${Number(rounded)}, and later numbers may be rounded too; ${remedy}`);
    }
    const conversion: Conversion = {
      isTyped: (path) => (types.get(path) ?? "auto") !== "auto" && !path.includes("."),
      note: (path, what) => note(`field ${path}: ${what}`),
      refuse(path, why) {
        throw badRow(`${where}, field ${path}: ${why}`);
      },
    };
    isDynamo ??= isDynamoItem(fields, key);
    if (isDynamo && key === undefined) throw badRow(`${where} is DynamoDB JSON: name its key attributes with --key`);
    if (isDynamo) return fromDynamoJson(fields, conversion);
    // The documents of Foreshard's own export are never converted, whatever their fields are called.
    const isMongo = "_id" in fields || (key !== undefined && text.includes('"$'));
    const read = fromJson(isMongo ? fromMongoJson(fields, conversion) : fields);
    if (!read.ok) throw badRow(`${where}: ${read.fault.message}`);
    if (!isFields(read.value)) throw badRow(`${where} is not a JSON object`);
    return read.value;
  };
}

function parseObject(text: string, where: string): Fields {
  if (text.startsWith("$ion_1_0")) throw badRow(`${where} is Amazon Ion: export the table as DynamoDB JSON instead`);
  const json = readJsonWithBigInts(text);
  if (!json.ok) throw badRow(`${where} is not valid JSON: ${json.why}`);
  if (!isFields(json.value)) throw badRow(`${where} is not a JSON object`);
  if (isIncrementalExport(json.value))
    throw badRow(`${where} is from an incremental DynamoDB export, which holds changes: import a full export instead`);
  return json.value;
}
