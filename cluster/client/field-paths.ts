// Types for the field paths of a document, and for the values at them.

type Scalar = string | number | bigint | boolean | null | undefined | Date | Uint8Array;
export type Has<Value> = Exclude<Value, null | undefined>;
export type Inner<Value> = Has<Value> extends Scalar | readonly unknown[] ? never : Has<Value>;
/** Depth counter for `PathOf`; deeper paths are rejected. */
type Deeper = [never, 0, 1, 2, 3];

/** The field paths of a document, such as `name` and `address.city`. */
export type PathOf<Doc, Depth extends number = 4> = [Depth] extends [never]
  ? never
  : {
      [Name in keyof Doc & string]:
        | Name
        | ([Inner<Doc[Name]>] extends [never] ? never : `${Name}.${PathOf<Inner<Doc[Name]>, Deeper[Depth]>}`);
    }[keyof Doc & string];

export type Element<Value> = Has<Value> extends readonly (infer One)[] ? One : never;

/** A document with each list replaced by one of its elements, as a group with `each` sees it. */
export type Unwound<Value> = Value extends Scalar
  ? Value
  : Value extends readonly (infer One)[]
    ? Unwound<One>
    : { [Name in keyof Value]: Unwound<Value[Name]> };

/** The type of the value at a path. */
export type ValueAt<Doc, Path extends string> = Path extends keyof Doc
  ? Doc[Path]
  : Path extends `${infer Name}.${infer Rest}`
    ? Name extends keyof Doc
      ? ValueAt<Has<Doc[Name]>, Rest>
      : never
    : never;
