// Encodes objects with a fixed field order: as lists where field names would outweigh the values, and as maps where
// equal objects must have equal bytes.

import * as z from "zod";

export interface Listed<S extends z.ZodRawShape> {
  /** Decodes the list. Missing trailing elements are undefined; a longer list is rejected. */
  readonly schema: z.ZodType<z.output<z.ZodObject<S>>>;
  /** Encodes an object as an array of its field values, with null for undefined. */
  cells(value: Readonly<Record<keyof S, unknown>>): unknown[];
}

/** The order of `fields` determines their positions in the encoded array. */
export function listed<S extends z.ZodRawShape>(fields: S): Listed<S> {
  const names = Object.keys(fields);
  return {
    schema: z
      .array(z.unknown())
      .max(names.length)
      .transform((cells) => Object.fromEntries(names.map((name, at) => [name, cells[at]])))
      .pipe(z.object(fields)),
    cells: (value) => names.map((name) => value[name] ?? null),
  };
}

/** Returns the fields of `schema` in schema order, omitting undefined ones. */
export function inOrder<S extends z.ZodRawShape>({
  shape,
}: z.ZodObject<S>): (value: { readonly [K in keyof S]?: unknown }) => object {
  const names = Object.keys(shape);
  return (value) =>
    Object.fromEntries(names.flatMap((name) => (value[name] === undefined ? [] : [[name, value[name]]])));
}

/** Treats null as absent. */
export function maybe<T extends z.ZodType>(schema: T) {
  return schema.nullish().transform((value) => value ?? undefined);
}
