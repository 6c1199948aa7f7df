// The interface that a transaction function uses.

import type { Fields } from "./call.js";
import { badRequest, checkTableName } from "./options.js";
import { typeName } from "./snapshot.js";
import type { Changes, Key, Page, PageOptions, Row, ScanOptions, StepTerms, WriteOptions } from "./table-types.js";
import type { Attempt } from "./transaction-attempt.js";
import type { TypedTransactionTable } from "./typed-table.js";

/** Passed to the function of `transact`. Reads are validated, and writes applied, when the function returns. */
export class Transaction {
  constructor(private readonly attempt: Attempt) {}

  /** Returns a handle for a table within this transaction. */
  table<Doc extends object = Fields>(name: string): TransactionTable<Doc>;
  /** Returns a handle whose keys, paths, filters, patches and changes are checked by the compiler. */
  table<Doc extends object, K extends Key>(name: string): TypedTransactionTable<Doc, K>;
  /** @hidden Repeated, because `ReturnType` sees only the last signature. */
  table<Doc extends object = Fields>(name: string): TransactionTable<Doc>;
  table(name: string): unknown {
    checkTableName(name);
    return new TransactionTable(this.attempt, name);
  }
}

/** Await it for all rows, or iterate with `for await` to read only the pages that are needed. */
export type TransactionScan<Doc> = Promise<readonly Row<Doc>[]> & AsyncIterable<Row<Doc>>;

/**
 * A table within a transaction. Writes are buffered until the function returns; awaiting them is optional. Reads show
 * the function's earlier writes, with a placeholder as their version, and throw if one of those would fail.
 */
export class TransactionTable<Doc extends object = Fields> {
  constructor(
    private readonly attempt: Attempt,
    readonly name: string,
  ) {}

  /** Returns the row, or null if it does not exist. The commit checks that this is still current. */
  get(key: Key): Promise<Row<Doc> | null> {
    return this.attempt.get(this.name, key) as Promise<Row<Doc> | null>;
  }

  /** Returns the rows in the order of `keys`, with null for missing ones. */
  async getMany(keys: readonly Key[]): Promise<(Row<Doc> | null)[]> {
    if (!Array.isArray(keys)) throw badRequest(`getMany needs an array of keys, not ${typeName(keys)}`);
    return Promise.all(keys.map((key) => this.get(key)));
  }

  /** Reads a range. The commit checks that no row was added, changed or removed in the part that was read. */
  scan(range: ScanOptions = {}): TransactionScan<Doc> {
    const scan = new LazyScan(this.attempt.pages("scan", this.name, range) as () => AsyncIterable<Page<Doc>>);
    this.attempt.beforeCommit(() => scan.complete());
    return scan;
  }

  /** Reads one page of a range. The commit checks that the page is still the same. */
  async page(options: PageOptions = {}): Promise<Page<Doc>> {
    const first = this.attempt.pages("page", this.name, options)().next();
    this.attempt.beforeCommit(() => first);
    return (await first).value as Page<Doc>;
  }

  /** Inserts or replaces a row. */
  async put(key: Key, doc: Doc, terms: StepTerms = {}): Promise<void> {
    this.attempt.write(this.name, { op: "put", key, doc }, terms);
  }

  /** Inserts a row that must not exist yet. */
  async insert(key: Key, doc: Doc, terms: StepTerms = {}): Promise<void> {
    this.attempt.write(this.name, { op: "insert", key, doc }, terms);
  }

  /** Merges a patch into a row. */
  async update(key: Key, patch: Fields, terms: StepTerms & { readonly upsert?: boolean } = {}): Promise<void> {
    this.attempt.write(this.name, { op: "update", key, patch }, terms);
  }

  /** Applies field operations to a row. */
  async change(key: Key, change: Changes, terms: StepTerms & { readonly upsert?: boolean } = {}): Promise<void> {
    this.attempt.write(this.name, { op: "change", key, change }, terms);
  }

  /** Deletes a row. A missing row is not an error. */
  async delete(key: Key, terms: Pick<WriteOptions, "ifVersion" | "if"> = {}): Promise<void> {
    this.attempt.write(this.name, { op: "delete", key }, terms);
  }
}

/** Reads nothing until it is awaited or iterated, because only then is it known how much is needed. */
class LazyScan<Doc> implements TransactionScan<Doc> {
  readonly [Symbol.toStringTag] = "Promise";
  private all: Promise<readonly Row<Doc>[]> | undefined;
  private isIterated = false;

  constructor(private readonly pages: () => AsyncIterable<Page<Doc>>) {}

  async *[Symbol.asyncIterator](): AsyncGenerator<Row<Doc>, void, undefined> {
    this.isIterated = true;
    for await (const { rows } of this.pages()) yield* rows;
  }

  /** Reads all rows, as a promise would have, unless the scan was only iterated. */
  complete(): Promise<unknown> | undefined {
    return this.isIterated ? this.all : this.rows();
  }

  // biome-ignore lint/suspicious/noThenProperty: the scan is meant to be awaited.
  readonly then: TransactionScan<Doc>["then"] = (onRows, onError) => this.rows().then(onRows, onError);
  readonly catch: TransactionScan<Doc>["catch"] = (onError) => this.rows().catch(onError);
  readonly finally: TransactionScan<Doc>["finally"] = (onEnd) => this.rows().finally(onEnd);

  private rows(): Promise<readonly Row<Doc>[]> {
    this.all ??= this.readAll();
    return this.all;
  }

  private async readAll(): Promise<readonly Row<Doc>[]> {
    const all: Row<Doc>[] = [];
    for await (const { rows } of this.pages()) all.push(...rows);
    return all;
  }
}
