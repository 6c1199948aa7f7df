// The type of an unvalidated object from external input.

export type Fields = Readonly<Record<string, unknown>>;

export function isFields(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Returns an empty object for any other type of value. */
export function fieldsOf(value: unknown): Fields {
  return isFields(value) ? value : {};
}
