// A table together with the rows that it must contain.
// Invariant: a write is repeated with its request id until its outcome is known, and no row has two writers at a time,
// so the expected rows are exact.

import { randomUUID } from "node:crypto";
import type { Client, CreateIndexOptions, CreateTableOptions, Key, Table } from "../../../cluster/client/index.js";
import { type Contents, canonical, contentsOfSize, type Doc, documentOf, excerpt, noContents } from "./documents.js";
import { allEnded, chunksOf, times } from "./sequences.js";
import { type Context, deadline, type Testbed } from "./testbed.js";
import { ignoring, type StoredRow } from "./verdicts.js";

export type Layout = Partial<CreateTableOptions>;
export type Rows = ReadonlyMap<string, StoredRow>;
export type Send<T> = (
  table: Table,
  options: { readonly requestId: string; readonly deadlineMs: number },
) => Promise<T>;

/** A position in the change feed, and the rows at that position. */
export interface FeedPosition {
  readonly cursor: string;
  readonly rows: Rows;
}

export class TrackedTable {
  /** By the canonical form of their keys. */
  rows = new Map<string, StoredRow>();
  /** Where the next check of the change feed starts. */
  position: FeedPosition = { cursor: "", rows: new Map() };
  readonly bed: Testbed;

  private constructor(
    private readonly context: Context,
    readonly name: string,
  ) {
    this.bed = context.bed;
  }

  static async create(context: Context, prefix: string, layout: Layout = {}): Promise<TrackedTable> {
    const { bed } = context;
    const fragments = layout.partitioning === "range" ? {} : { fragments: 2 };
    const definition = { name: bed.newName(prefix), ...fragments, ...layout, ifAbsent: true };
    await bed.until(async () => {
      if (await bed.db.admin.createTable(definition).catch(ignoring("UNKNOWN_OUTCOME"))) return undefined;
      const listed = (await bed.db.cluster.tables()).find(({ name }) => name === definition.name);
      return `${listed?.serving ?? "no"} fragments of the new table ${definition.name} are available`;
    });
    const table = new TrackedTable(context, definition.name);
    await table.markFeed();
    return table;
  }

  /** Moves `position` to the present. No write may be in progress. */
  async markFeed(): Promise<void> {
    this.position = { cursor: (await this.changesAfter(undefined)).cursor, rows: new Map(this.rows) };
  }

  changesAfter(cursor: string | undefined) {
    return this.read(async (table) => {
      for await (const batch of table.watch(cursor === undefined ? {} : { cursor, waitMs: 0 }).batches()) return batch;
      throw new Error("the watch has ended");
    });
  }

  /** A row for this table, by default with a new key of a fixed length. */
  row(contents: Contents = noContents, fields: Doc = {}, key: Key = this.context.random.hex(8)): StoredRow {
    return { key, doc: { ...documentOf(this.name, key, contents), ...fields } };
  }

  rowOfSize(bytes: number, fields: Doc = {}): StoredRow {
    return this.row(contentsOfSize(this.context.random, bytes), fields);
  }

  read<T>(work: (table: Table) => Promise<T>, client?: Client): Promise<T> {
    return this.bed.retry(() => work((client ?? this.bed.db).table(this.name)));
  }

  /** Sends a write that results in `rows` if it is accepted. */
  async write<T>(rows: readonly StoredRow[], send: Send<T>, client?: Client): Promise<T> {
    const options = { ...deadline, requestId: randomUUID() };
    const reply = await this.read((table) => send(table, options), client);
    for (const row of rows) this.rows.set(canonical(row.key), row);
    return reply;
  }

  async put(row: StoredRow, client?: Client): Promise<void> {
    await this.write([row], (table, options) => table.put(row.key, row.doc, options), client);
  }

  async putAll(rows: readonly StoredRow[]): Promise<void> {
    for (const chunk of chunksOf(rows, 500)) await allEnded(chunk.map((row) => this.put(row)));
  }

  /** Adds rows one after the other, so that each has its own log record. */
  async grow(count: number): Promise<void> {
    for (const row of times(count, () => this.rowOfSize(100))) await this.put(row);
  }

  async createIndex(index: Omit<CreateIndexOptions, "table">): Promise<void> {
    const { bed, name: table } = this;
    await bed.until(async () => {
      const found = (await bed.db.cluster.indexes(table)).find(({ name }) => name === index.name);
      if (found?.state === "ready") return undefined;
      if (found?.state === "refused") throw new Error(`index ${index.name} was refused: ${found.why}`);
      if (found !== undefined)
        return `the index on ${excerpt(index.fields)} is building (${found.rows} of ${found.totalRows} rows)`;
      await bed.request("foreshard.query._cluster.createIndex", { table, ...index, ...deadline });
      return `index ${index.name} is not listed`;
    });
  }
}

export async function scanAll(bed: Testbed, table: string, client: Client = bed.db): Promise<StoredRow[]> {
  const rows: StoredRow[] = [];
  let cursor: string | null = null;
  do {
    const options = { cursor, ...deadline };
    const page: { rows: readonly StoredRow[]; cursor: string | null } = await bed.retry(() =>
      client.table(table).page(options),
    );
    rows.push(...page.rows);
    cursor = page.cursor;
  } while (cursor !== null);
  return rows;
}

export async function dropTable(bed: Testbed, table: string): Promise<void> {
  await bed.retry(() => bed.db.admin.dropTable(table)).catch(ignoring("UNKNOWN_TABLE"));
}
