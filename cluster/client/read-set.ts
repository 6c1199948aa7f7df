// The reads of one attempt of a transaction function, and the check that they all held at one moment.
//
// Everything is read a second time, and the moment lies between the two passes. A row with the same version in both
// was unchanged. A row missing from both may still have existed in between and then been deleted, updated or expired.
// The write that created such a phantom is in the log, after positions that are taken before the first pass. Strong
// reads wait for locks, so this includes transactions that were committed but not yet applied.

import { phantomsOp } from "../../actors/router/queries/phantoms.js";
import { subjects } from "../../src/names/subjects.js";
import { type Call, type Fields, withoutUndefined } from "./call.js";
import { keyText } from "./key-text.js";
import { checkOptions, optionRules } from "./options.js";
import { snapshot } from "./snapshot.js";
import { Table } from "./table.js";
import type { Key, Row, ScanOptions } from "./table-types.js";

export interface RowRead {
  readonly table: string;
  readonly key: Key;
  /** 0 if there was no row. */
  readonly version: number;
}

interface RangeRead {
  readonly table: string;
  readonly range: ScanOptions;
  /** Stores only versions and keys, because the transaction function may sort or modify the rows. */
  readonly stamps: readonly string[];
  readonly hasNoPhantoms: () => Promise<boolean>;
}

/** A projection that leaves the documents out. */
const keysOnly = ["_"];

export class ReadSet {
  readonly rows: RowRead[] = [];
  readonly ranges: RangeRead[] = [];
  private readonly gets = new Map<string, Promise<Row<Fields> | null>>();
  private readonly started: Promise<unknown>[] = [];

  constructor(
    private readonly call: Call,
    private readonly leftMs: () => number,
  ) {}

  get(table: string, key: Key): Promise<Row<Fields> | null> {
    const name = `${table} ${keyText(key)}`;
    const row = this.gets.get(name) ?? this.track(this.readRow(table, snapshot(key)));
    this.gets.set(name, row);
    return row;
  }

  scan(table: string, range: ScanOptions): Promise<readonly Row<Fields>[]> {
    return this.track(this.readRange(table, range));
  }

  /**
   * Returns the row versions that the commit must validate. Throws if a get failed, even if the transaction function
   * caught the error.
   */
  async versions(): Promise<readonly RowRead[]> {
    await Promise.all([...this.gets.values(), ...this.started]);
    return this.rows;
  }

  /** Whether the successful reads form a consistent snapshot. A read of a single row always does. */
  async isConsistent(): Promise<boolean> {
    await Promise.all(this.started);
    return (this.ranges.length === 0 && this.rows.length < 2) || this.isCurrent();
  }

  /** Whether the successful reads all held at one moment during this call. */
  async isCurrent(): Promise<boolean> {
    const absent = this.rows.filter(({ version }) => version === 0);
    const present = this.rows.filter(({ version }) => version !== 0);
    // Absent rows are read twice here, after the log positions are recorded, so that `get` need not record them. A
    // single absent row needs no phantom check: the time at which it is reread serves as the snapshot time.
    const watched = absent.length > 1 ? absent : [];
    const phantomChecks = await Promise.all(
      [...new Set(watched.map(({ table }) => table))].map((table) =>
        this.watch(table, { keys: watched.filter((row) => row.table === table).map(({ key }) => key) }),
      ),
    );
    if (!(await all(absent.map((row) => this.isSameRow(row))))) return false;
    const rows = [...present, ...watched].map((row) => this.isSameRow(row));
    if (!(await all([...rows, ...this.ranges.map((range) => this.isSameRange(range))]))) return false;
    return all(phantomChecks.map((check) => check()));
  }

  private track<T>(read: Promise<T>): Promise<T> {
    this.started.push(read.catch(() => undefined));
    return read;
  }

  private async readRow(table: string, key: Key): Promise<Row<Fields> | null> {
    const row = await new Table(this.call, table).get(key, { deadlineMs: this.leftMs() });
    this.rows.push({ table, key, version: row?.version ?? 0 });
    return row;
  }

  private async readRange(table: string, options: ScanOptions): Promise<readonly Row<Fields>[]> {
    // Always a strong read: a follower could return the same stale rows twice.
    const { level: _level, maxStaleMs: _stale, ...range } = snapshot(checkOptions("scan", options, optionRules.scan));
    const { partition, from, to, prefix, filter } = range;
    const hasNoPhantoms = await this.watch(table, withoutUndefined({ partition, from, to, prefix, filter }));
    const rows: Row<Fields>[] = [];
    for await (const row of new Table(this.call, table).scan({ ...range, deadlineMs: this.leftMs() })) rows.push(row);
    this.ranges.push({ table, range, stamps: rows.map(stampOf), hasNoPhantoms });
    return rows;
  }

  /** Records the current log positions. Returns a function that checks that no matching row has appeared since. */
  private async watch(table: string, where: Fields): Promise<() => Promise<boolean>> {
    const ask = (more: Fields): Promise<Fields> =>
      this.call(subjects.query(table, phantomsOp), { ...where, ...more, deadlineMs: this.leftMs() });
    const { marks } = await ask({});
    return async () => (await ask({ since: marks })).changed === false;
  }

  private async isSameRow({ table, key, version }: RowRead): Promise<boolean> {
    const row = await new Table(this.call, table).get(key, { fields: keysOnly, deadlineMs: this.leftMs() });
    return (row?.version ?? 0) === version;
  }

  private async isSameRange({ table, range, stamps, hasNoPhantoms }: RangeRead): Promise<boolean> {
    const rows = new Table(this.call, table).scan({ ...range, fields: keysOnly, deadlineMs: this.leftMs() });
    let count = 0;
    for await (const row of rows) if (stampOf(row) !== stamps[count++]) return false;
    return count === stamps.length && hasNoPhantoms();
  }
}

function stampOf({ version, key }: Row<Fields>): string {
  return `${version} ${keyText(key)}`;
}

async function all(checks: readonly Promise<boolean>[]): Promise<boolean> {
  return (await Promise.all(checks)).every(Boolean);
}
