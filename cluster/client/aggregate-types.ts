// Derives the type of an aggregate's result from its options. Names that are not literals have the type `unknown`.

import type { Unwound, ValueAt } from "./field-paths.js";
import type { Key } from "./table-types.js";

type Literal<Name> = Name extends string ? (string extends Name ? never : Name) : never;
type FieldValue<Doc, Path> = Path extends string
  ? [ValueAt<Doc, Path>] extends [never]
    ? unknown
    : Exclude<ValueAt<Doc, Path>, undefined>
  : unknown;

type ResultName<Spec> = Spec extends { readonly as: infer Name }
  ? Literal<Name>
  : Spec extends { readonly fn: infer Fn extends string; readonly field: infer Path }
    ? `${Fn}_${Literal<Path>}`
    : Spec extends { readonly fn: "count" }
      ? "count"
      : never;

type ResultValue<Doc, Spec> = Spec extends { readonly fn: "count" | "sum" }
  ? number
  : Spec extends { readonly fn: "avg" }
    ? number | null
    : Spec extends { readonly fn: "min" | "max"; readonly field: infer Path }
      ? FieldValue<Doc, Path> | null
      : unknown;

type TermName<Term> = Term extends { readonly as: infer Name }
  ? Literal<Name>
  : Term extends { readonly field: infer Path }
    ? Literal<Path>
    : Term extends { readonly key: infer Part }
      ? Part
      : Literal<Term>;

type TermValue<Doc, K, Term> = Term extends { readonly bucket: string }
  ? Date
  : Term extends { readonly key: infer Part }
    ? KeyPart<K, Part>
    : FieldValue<
        Term extends { readonly each: true } ? Unwound<Doc> : Doc,
        Term extends { readonly field: infer Path } ? Path : Term
      >;

type KeyPart<K, Part> = Part extends "tenant"
  ? string
  : K extends readonly [infer Partition, infer Sort]
    ? Part extends "sort"
      ? Sort
      : Partition
    : K extends readonly unknown[]
      ? Key
      : K;

/** One entry of `groups`. A name is absent from `group` for the rows that have no value for it. */
export type GroupOf<Doc, K, Spec, Term> = {
  readonly group: { readonly [One in Term as TermName<One> & string]?: TermValue<Doc, K, One> } & Unknown;
} & { readonly [One in Spec as ResultName<One>]: ResultValue<Doc, One> } & Unknown;

type Unknown = Readonly<Record<string, unknown>>;
