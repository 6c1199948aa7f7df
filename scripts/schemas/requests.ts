// Converts the zod schemas that routers use to decode requests. Those leave some fields to other decoders, such as keys
// and filters; they get their schemas here, by name.

import * as z from "zod";
import { requestShapes } from "../../cluster/host/api/operations.js";
import type { DataOperationName } from "../../src/api/protocol/data-operations.js";
import { limits } from "../../src/base/config/limits.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { checkRangeOp, checkRangeShape } from "../../src/data/query/range-check.js";
import { aggregateShape, orderFieldShape, stepShapes } from "../../src/data/query/request.js";
import { anyOf, listOf, orNull, ref, type Schema, type Schemas, text } from "./schema.js";

const key = ref("Key");
const fieldSchemas: Schemas = {
  ...{ key, partition: key, from: key, to: key, prefix: key, keys: listOf(key) },
  ...{ doc: ref("Document"), patch: ref("Document"), change: ref("Changes") },
  ...{ filter: ref("RangeFilter"), if: ref("Filter"), expiresAt: orNull(ref("Time")) },
  ...{ aggregates: listOf(ref("Aggregate")), ops: listOf(ref("BatchStep")), scan: ref("scanRequest") },
  orderBy: anyOf(ref("OrderBy"), { ...listOf(ref("OrderBy")), maxItems: limits.orderByFields }),
};

/** Required fields that zod treats as optional, by operation or step. */
const requiredFields: Readonly<Record<string, readonly string[]>> = {
  ...{ get: ["key"], delete: ["key"], change: ["key"], check: ["key"] },
  ...{ put: ["key", "doc"], insert: ["key", "doc"], update: ["key", "patch"], transact: ["ops"] },
};

/** Fields of which a request needs exactly one. */
const alternativeFields: { readonly [O in DataOperationName]?: readonly string[] } = {
  updateFirst: ["patch", "change"],
  preview: ["key", "scan"],
};

/** What zod can express of a schema's input. Custom checks are used only for names, so they become strings. */
export function converted(shape: z.ZodType): Schema {
  const { $schema: _, ...schema } = z.toJSONSchema(shape, {
    io: "input",
    unrepresentable: "any",
    override({ zodSchema, jsonSchema }) {
      if (zodSchema instanceof z.ZodCustom) jsonSchema.type = "string";
    },
  });
  return schema;
}

function completed(name: string, shape: z.ZodType, overrides: Schemas = {}): Schema {
  const schema = withFieldSchemas(converted(shape), name);
  const required = new Set([schema.required ?? [], requiredFields[name] ?? []].flat());
  return { ...schema, properties: { ...fieldsOf(schema.properties), ...overrides }, required: [...required] };
}

function withFieldSchemas(schema: Fields, place: string): Schema {
  if (schema.items !== undefined) return { ...schema, items: withFieldSchemas(fieldsOf(schema.items), place) };
  if (schema.properties === undefined) return schema;
  const properties = Object.entries(fieldsOf(schema.properties)).map(([name, given]) => {
    const field = fieldsOf(given);
    if (Object.keys(fieldsOf(field.items ?? field)).length > 0) return [name, withFieldSchemas(field, place)];
    if (fieldSchemas[name] === undefined) throw new Error(`add a schema for ${name} of ${place} to fieldSchemas`);
    return [name, { ...field, ...fieldSchemas[name] }];
  });
  return { ...schema, properties: Object.fromEntries(properties) };
}

function stepOf(op: string, shape: z.ZodObject, isInTransaction: boolean): Schema {
  return completed(op, isInTransaction ? shape.extend({ table: z.string() }) : shape, { op: { ...text, const: op } });
}

export function requestDefinitions(): Schemas {
  const { check: _, ...writes } = stepShapes;
  const all = { ...stepShapes, [checkRangeOp]: checkRangeShape };
  return {
    Aggregate: converted(aggregateShape),
    OrderBy: converted(orderFieldShape),
    BatchStep: anyOf(...Object.entries(writes).map(([op, shape]) => stepOf(op, shape, false))),
    TransactionStep: anyOf(...Object.entries(all).map(([op, shape]) => stepOf(op, shape, true))),
  };
}

export function requestSchema(op: DataOperationName): Schema {
  const steps = { ...listOf(ref("TransactionStep")), minItems: 1, maxItems: limits.batchOps };
  const schema = completed(op, requestShapes[op], op === "transact" ? { ops: steps } : {});
  const choices = alternativeFields[op]?.map((name) => ({ required: [name] }));
  return choices === undefined ? schema : { ...schema, oneOf: choices };
}
