// Types that check paths, filters, patches and changes against a table's document and key types.
// At run time a typed table is an ordinary `Table`.

import type { GroupOf } from "./aggregate-types.js";
import type { Element, Has, Inner, PathOf, Unwound, ValueAt } from "./field-paths.js";
import type { CheckSchemaOptions, RowCheck } from "./row-checks.js";
import type { Watch } from "./table.js";
import type {
  AggregateOptions,
  AggregateResult,
  AggregateSpec,
  Change,
  DeleteRangeOptions,
  GetOptions,
  GroupSpec,
  Key,
  LongOperation,
  ModifyOptions,
  OrderBy,
  PageOptions,
  Row,
  ScanOptions,
  ScanPlan,
  StepTerms,
  UpdateOptions,
  WatchOptions,
  WriteOptions,
} from "./table-types.js";
import type { UpdateFirstRange } from "./update-first.js";
import type { UpdateRangeResult, UpdateRangeSettings } from "./update-range.js";

export type { PathOf, ValueAt };

type Condition<Value> =
  | Value
  | {
      readonly eq?: Value;
      readonly ne?: Value;
      readonly lt?: Value;
      readonly le?: Value;
      readonly gt?: Value;
      readonly ge?: Value;
      readonly in?: readonly Value[];
      readonly exists?: boolean;
      readonly prefix?: Has<Value> extends string ? string : never;
      readonly ieq?: Has<Value> extends string ? string : never;
      readonly iprefix?: Has<Value> extends string ? string : never;
      readonly contains?: Has<Value> extends string ? string : Element<Value>;
      readonly icontains?: Has<Value> extends string | readonly string[] ? string : never;
      readonly some?: [Element<Value>] extends [never] ? never : ElementFilter<Element<Value>>;
      readonly every?: [Element<Value>] extends [never] ? never : ElementFilter<Element<Value>>;
    };

/** In a filter on the fields of an element, a field with the name of an operator is written like `$.in`. */
type ElementPath<Path extends string> = Path extends keyof Exclude<Condition<0>, 0> ? `$.${Path}` : Path;
type ElementFilter<One> =
  | ([Inner<One>] extends [never]
      ? Condition<One>
      : { readonly [Path in PathOf<Inner<One>> as ElementPath<Path>]?: Condition<ValueAt<Inner<One>, Path>> })
  | {
      readonly $?: Condition<One>;
      readonly $and?: readonly ElementFilter<One>[];
      readonly $or?: readonly ElementFilter<One>[];
      readonly $not?: ElementFilter<One>;
    };

export type FilterOf<Doc> = { readonly [Path in PathOf<Doc>]?: Condition<ValueAt<Doc, Path>> } & {
  readonly $and?: readonly FilterOf<Doc>[];
  readonly $or?: readonly FilterOf<Doc>[];
  readonly $not?: FilterOf<Doc>;
  /** Only the rows of this tenant. Allowed at the top level of a range's filter. */
  readonly $tenant?: string;
};

/** A merge patch. Null removes a field and is allowed only for optional fields. */
export type PatchOf<Doc> = {
  readonly [Name in keyof Doc]?:
    | ([Inner<Doc[Name]>] extends [never] ? Doc[Name] : PatchOf<Inner<Doc[Name]>>)
    | (undefined extends Doc[Name] ? null : never);
};

type FieldChangeOf<Value> =
  | (Has<Value> extends number ? { readonly add: number; readonly min?: number; readonly max?: number } : never)
  | { readonly set: Value }
  | { readonly setIfAbsent: Has<Value> }
  | { readonly least: Has<Value> }
  | { readonly greatest: Has<Value> }
  | (undefined extends Value ? { readonly unset: true } : never)
  | ([Element<Value>] extends [never]
      ? never
      :
          | {
              readonly append: Element<Value> | readonly Element<Value>[];
              readonly distinct?: boolean;
              readonly last?: number;
            }
          | { readonly remove: Element<Value> | readonly Element<Value>[] }
          | { readonly each: ElementChanges<Element<Value>>; readonly where?: ElementFilter<Element<Value>> }
          | { readonly removeWhere: ElementFilter<Element<Value>> });

type ElementChanges<One> =
  | ([Inner<One>] extends [never] ? never : ChangesOf<Inner<One>>)
  | { readonly $: FieldChangeOf<One> | { readonly unset: true } };

/** Only an optional field can be renamed, and only to a field that accepts its value. */
type RenameOf<Doc, Value> = undefined extends Value
  ? {
      readonly rename: {
        [To in PathOf<Doc>]: Exclude<Value, undefined> extends ValueAt<Doc, To> ? To : never;
      }[PathOf<Doc>];
    }
  : never;

export type ChangesOf<Doc> = {
  readonly [Path in PathOf<Doc>]?: FieldChangeOf<ValueAt<Doc, Path>> | RenameOf<Doc, ValueAt<Doc, Path>>;
};

/** A document projected to some of its fields. */
export type PartOf<Doc> = {
  readonly [Name in keyof Doc]?: [Inner<Doc[Name]>] extends [never] ? Doc[Name] : PartOf<Inner<Doc[Name]>>;
};

type Partition<K> = K extends readonly [infer First extends Key, Key] ? First : K;
/** With a sort key, a bound is either a sort key (used with `partition`) or a whole key. */
type Bound<K> = K extends readonly [Key, infer Sort extends Key] ? Sort | K : K;
type Named<Doc> = { readonly fields: readonly PathOf<Doc>[] };
type If<Doc> = { readonly if?: FilterOf<Doc> };
type Range<Options, Doc, K> = Omit<Options, "filter" | "fields" | "partition" | "from" | "to" | "prefix"> & {
  readonly filter?: FilterOf<Doc>;
  readonly partition?: Partition<K>;
  readonly from?: Bound<K>;
  readonly to?: Bound<K>;
  readonly prefix?: Bound<K>;
};
type Scanning<Options, Doc, K> = Range<Omit<Options, "orderBy">, Doc, K> & {
  readonly orderBy?: OrderByOf<Doc> | readonly OrderByOf<Doc>[];
};
type OrderByOf<Doc> = Omit<OrderBy, "field"> & { readonly field: PathOf<Doc> };
/** Paths into lists are allowed, because they refer to the element if a group has `each`. */
type GroupedPath<Doc> = PathOf<Doc> | PathOf<Unwound<Doc>>;
type AggregateSpecOf<Doc> = Omit<AggregateSpec, "field"> & { readonly field?: GroupedPath<Doc> };
type GroupTermOf<Doc> = GroupedPath<Doc> | GroupSpec<GroupedPath<Doc>>;
type Writing<Options, Doc> = Omit<Options, "if"> & If<Doc>;
type Terms<Doc> = Writing<StepTerms, Doc>;

export type TypedRow<Doc, K> = Row<Doc> & { readonly key: K };
export interface TypedPage<Doc, K> {
  readonly rows: readonly TypedRow<Doc, K>[];
  readonly cursor: string | null;
}
type Written = Promise<{ readonly version: number }>;

export type TypedStep<Doc, K> =
  | ({ readonly op: "put" | "insert"; readonly key: K; readonly doc: Doc } & Terms<Doc>)
  | ({ readonly op: "update"; readonly key: K; readonly patch: PatchOf<Doc>; readonly upsert?: boolean } & Terms<Doc>)
  | ({
      readonly op: "change";
      readonly key: K;
      readonly change: ChangesOf<Doc>;
      readonly upsert?: boolean;
    } & Terms<Doc>)
  | ({ readonly op: "delete"; readonly key: K; readonly ifVersion?: number } & If<Doc>);

/** A `Table` with type-checked keys, paths, filters, patches and changes: `db.table<User, string>("users")`. */
export interface TypedTable<Doc extends object, K extends Key> {
  readonly name: string;
  get(key: K, options: Omit<GetOptions, "fields"> & Named<Doc>): Promise<TypedRow<PartOf<Doc>, K> | null>;
  get(key: K, options?: Omit<GetOptions, "fields">): Promise<TypedRow<Doc, K> | null>;
  getMany(
    keys: readonly K[],
    options: Omit<GetOptions, "fields"> & Named<Doc>,
  ): Promise<(TypedRow<PartOf<Doc>, K> | null)[]>;
  getMany(keys: readonly K[], options?: Omit<GetOptions, "fields">): Promise<(TypedRow<Doc, K> | null)[]>;
  put(key: K, doc: Doc, options?: Writing<WriteOptions, Doc>): Written;
  insert(key: K, doc: Doc, options?: Writing<Omit<WriteOptions, "ifVersion">, Doc>): Written;
  update(key: K, patch: PatchOf<Doc>, options?: Writing<UpdateOptions, Doc>): Written;
  change(key: K, change: ChangesOf<Doc>, options?: Writing<UpdateOptions, Doc>): Promise<Omit<TypedRow<Doc, K>, "key">>;
  modify(
    key: K,
    decide: (doc: Doc | undefined) => Doc | null | undefined | Promise<Doc | null | undefined>,
    options?: ModifyOptions,
  ): Promise<TypedRow<Doc, K> | null>;
  updateFirst(
    options: Scanning<UpdateFirstRange, Doc, K> &
      ({ readonly patch: PatchOf<Doc> } | { readonly change: ChangesOf<Doc> }),
  ): Promise<TypedRow<Doc, K> | null>;
  touch(key: K, options: Writing<WriteOptions, Doc>): Written;
  delete(key: K, options?: Writing<Omit<WriteOptions, "ttlMs" | "expiresAt">, Doc>): Written;
  batch(
    ops: readonly TypedStep<Doc, K>[],
    options?: Writing<Omit<WriteOptions, "ifVersion">, Doc>,
  ): Promise<{ readonly versions: readonly number[] }>;
  page(options: Scanning<PageOptions, Doc, K> & Named<Doc>): Promise<TypedPage<PartOf<Doc>, K>>;
  page(options?: Scanning<PageOptions, Doc, K>): Promise<TypedPage<Doc, K>>;
  explain(options?: Scanning<PageOptions, Doc, K> & Partial<Named<Doc>>): Promise<ScanPlan>;
  scan(
    options: Scanning<ScanOptions & LongOperation, Doc, K> & Named<Doc>,
  ): AsyncGenerator<TypedRow<PartOf<Doc>, K>, void, undefined>;
  scan(options?: Scanning<ScanOptions & LongOperation, Doc, K>): AsyncGenerator<TypedRow<Doc, K>, void, undefined>;
  deleteRange(range: Range<DeleteRangeOptions, Doc, K>): Promise<{ readonly deleted: number }>;
  updateRange(
    options: Range<UpdateRangeSettings, Doc, K> &
      ({ readonly patch: PatchOf<Doc> } | { readonly change: ChangesOf<Doc> }),
  ): Promise<UpdateRangeResult>;
  checkSchema(options?: CheckSchemaOptions): Promise<RowCheck>;
  count(options?: Range<Omit<AggregateOptions, "aggregates" | "groupBy">, Doc, K>): Promise<number>;
  aggregate<const Spec extends AggregateSpecOf<Doc>, const Term extends GroupTermOf<Doc> = never>(
    options: Range<Omit<AggregateOptions, "aggregates" | "groupBy">, Doc, K> & {
      readonly aggregates: readonly Spec[];
      readonly groupBy?: readonly Term[];
    },
  ): Promise<AggregateResult<GroupOf<Doc, K, Spec, Term>>>;
  watch(
    options?: Omit<WatchOptions, "filter"> & { readonly filter?: FilterOf<Doc> },
  ): Watch<Doc> & AsyncIterable<Change<Doc> & { readonly key: K }>;
}

/** An operation of `transact`, to be checked with `satisfies TypedTransactionStep<User, string>`. */
export type TypedTransactionStep<Doc, K> = { readonly table: string } & (
  | TypedStep<Doc, K>
  | ({ readonly op: "check"; readonly key: K; readonly ifVersion?: number } & If<Doc>)
);

/** Await it for all rows, or iterate with `for await` to read only the pages that are needed. */
export type TypedTransactionScan<Doc, K> = Promise<readonly TypedRow<Doc, K>[]> & AsyncIterable<TypedRow<Doc, K>>;

/** A `TransactionTable` that is checked like a `TypedTable`: `tx.table<User, string>("users")`. */
export interface TypedTransactionTable<Doc extends object, K extends Key> {
  readonly name: string;
  get(key: K): Promise<TypedRow<Doc, K> | null>;
  getMany(keys: readonly K[]): Promise<(TypedRow<Doc, K> | null)[]>;
  scan(range: Scanning<ScanOptions, Doc, K> & Named<Doc>): TypedTransactionScan<PartOf<Doc>, K>;
  scan(range?: Scanning<ScanOptions, Doc, K>): TypedTransactionScan<Doc, K>;
  page: TypedTable<Doc, K>["page"];
  put(key: K, doc: Doc, terms?: Terms<Doc>): Promise<void>;
  insert(key: K, doc: Doc, terms?: Terms<Doc>): Promise<void>;
  update(key: K, patch: PatchOf<Doc>, terms?: Terms<Doc> & { readonly upsert?: boolean }): Promise<void>;
  change(key: K, change: ChangesOf<Doc>, terms?: Terms<Doc> & { readonly upsert?: boolean }): Promise<void>;
  delete(key: K, terms?: Pick<Terms<Doc>, "ifVersion" | "if">): Promise<void>;
}
