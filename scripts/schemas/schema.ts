// Constructors for JSON Schemas (draft 2020-12).

export type Schema = Readonly<Record<string, unknown>>;
export type Schemas = Readonly<Record<string, Schema>>;

export const text: Schema = { type: "string" };
export const number: Schema = { type: "number" };
export const count: Schema = { type: "integer", minimum: 0 };
export const flag: Schema = { type: "boolean" };
export const yes: Schema = { const: true };

export function ref(name: string): Schema {
  return { $ref: `#/$defs/${name}` };
}

export function listOf(items: Schema): Schema {
  return { type: "array", items };
}

export function anyOf(...choices: readonly Schema[]): Schema {
  return { anyOf: choices };
}

export function orNull(schema: Schema): Schema {
  return anyOf(schema, { type: "null" });
}

/** An object that may have further fields, as replies of later releases may. */
export function openObject(required: Schemas, optional: Schemas = {}): Schema {
  return { type: "object", properties: { ...required, ...optional }, required: Object.keys(required) };
}

export function closedObject(required: Schemas, optional: Schemas = {}): Schema {
  return { ...openObject(required, optional), additionalProperties: false };
}
