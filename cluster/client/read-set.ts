// The reads of one attempt of a transaction function. A commit checks them as conditions. For a function that writes
// nothing, they are checked here, without delaying any writer.
//
// Everything is read a second time, and the moment lies between the two passes. A row with the same version in both
// was unchanged. A row missing from both may still have existed in between and then been deleted, updated or expired.
// The write that created such a phantom is in the log, after positions that are taken before the first pass. Strong
// reads wait for locks, so this includes transactions that were committed but not yet applied.

import { phantomsOp } from "../../actors/router/queries/phantoms.js";
import { limits } from "../../src/base/config/limits.js";
import { subjects } from "../../src/base/names/subjects.js";
import { RowsDigest, stampOf } from "../../src/data/fragment/rows-digest.js";
import { checkRangeOp } from "../../src/data/query/range-check.js";
import { type Call, type Fields, withoutUndefined } from "./call.js";
import { keyText } from "./key-text.js";
import { Table } from "./table.js";
import type { Key, PageOptions } from "./table-types.js";
import { conflictTuning } from "./tuning.js";

export interface RowVersion {
  readonly key: Key;
  /** 0 if there was no row. */
  readonly version: number;
}

export interface RowRead extends RowVersion {
  readonly table: string;
}

/** What another writer has changed. The key may be unknown. */
export interface Conflict {
  readonly table: string;
  readonly key?: Key | undefined;
  /** No write was found, but a log could not be checked to its end, as after it was trimmed or replaced. */
  readonly isUnverified?: boolean;
}

type Check = Promise<Conflict | undefined>;
/** `until`: the cursor after the last row that was read, if the scan has more rows. */
type PhantomCheck = (until?: string | null) => Check;

/** The part of a scan that the function has received so far. */
export class RangeRead {
  /** By `stampOf`, in the order of the scan. Pages may overlap. */
  readonly rows = new Map<string, RowVersion>();
  hasMore = true;

  constructor(
    readonly table: string,
    /** The options that select and order the rows. */
    readonly query: PageOptions,
    readonly findPhantom: PhantomCheck,
  ) {}

  add(rows: readonly RowVersion[], hasMore: boolean): void {
    for (const { key, version } of rows) this.rows.set(stampOf({ key, version }), { key, version });
    this.hasMore = hasMore;
  }
}

/** A projection that leaves the documents out. */
const keysOnly = ["_"];

export class ReadSet {
  readonly ranges: RangeRead[] = [];
  private readonly byName = new Map<string, RowRead>();

  constructor(
    private readonly call: Call,
    private readonly leftMs: () => number,
  ) {}

  /** A row that was read at two versions appears twice, and so fails every check. */
  get rows(): readonly RowRead[] {
    return [...this.byName.values()];
  }

  addRow(row: RowRead): void {
    this.byName.set(`${row.table} ${row.version} ${keyText(row.key)}`, row);
  }

  /** Call before the first page is read, and add the result to `ranges` afterwards. */
  async openRange(table: string, options: PageOptions): Promise<RangeRead> {
    const { reverse, orderBy, cursor } = options;
    const query = { ...rangeOf(options), ...withoutUndefined({ reverse, orderBy, cursor }) };
    return new RangeRead(table, query, await this.watch(table, query));
  }

  /** The operations with which a commit checks the reads. */
  conditions(): readonly Fields[] {
    const isListed = this.ranges.reduce((sum, { rows }) => sum + rows.size, 0) <= conflictTuning.maxListedRows;
    const ranges = this.ranges.map(({ table, query, rows, hasMore }) => {
      const seen = [...rows.values()];
      const expected = isListed ? { rows: seen } : { digest: new RowsDigest().add(seen).text };
      return { table, op: checkRangeOp, ...query, ...expected, more: hasMore };
    });
    const unscanned = this.rows.filter((row) => !this.isScanned(row));
    return [
      ...ranges,
      ...unscanned.map(({ table, key, version }) => ({ table, op: "check", key, ifVersion: version })),
    ];
  }

  /** Whether the condition of a range already requires this version of the row. */
  private isScanned(row: RowRead): boolean {
    return this.ranges.some(({ table, rows }) => table === row.table && rows.has(stampOf(row)));
  }

  /** Undefined if the reads form a consistent snapshot. A read of a single row always does. */
  async findInconsistency(): Check {
    return this.ranges.length === 0 && this.byName.size < 2 ? undefined : this.findChange();
  }

  /** Undefined if the reads all held at one moment during this call. */
  async findChange(): Check {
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
    const reread = (rows: readonly RowRead[]): Check[] => rows.map((row) => this.rereadRow(row));
    return (
      (await firstOf(reread(absent))) ??
      (await firstOf([...reread([...present, ...watched]), ...this.ranges.map((range) => this.rereadRange(range))])) ??
      firstOf(phantomChecks.map((check) => check()))
    );
  }

  /** Records the current log positions. Returns a function that finds a matching row that was written since. */
  private async watch(table: string, where: object): Promise<PhantomCheck> {
    const ask = (more: Fields): Promise<Fields> =>
      this.call(subjects.query(table, phantomsOp), { ...where, ...more, deadlineMs: this.leftMs() });
    const { marks } = await ask({});
    return async (until) => {
      const { changed, key } = await ask({ since: marks, ...(until && { until }) });
      return changed === false ? undefined : { table, key: key as Key | undefined, isUnverified: key === undefined };
    };
  }

  private async rereadRow({ table, key, version }: RowRead): Check {
    const row = await new Table(this.call, table).get(key, { fields: keysOnly, deadlineMs: this.leftMs() });
    return (row?.version ?? 0) === version ? undefined : { table, key };
  }

  private async rereadRange({ table, query, rows, hasMore, findPhantom }: RangeRead): Check {
    const missing = new Map(rows);
    let maxRows = rows.size + (hasMore ? 0 : 1);
    let { cursor = null } = query;
    let added: Key | undefined;
    while (maxRows > 0) {
      const options = { cursor, maxRows, limit: limits.scanLimit, fields: keysOnly, deadlineMs: this.leftMs() };
      const page = await new Table(this.call, table).page({ ...query, ...options });
      for (const row of page.rows) if (!missing.delete(stampOf(row))) added ??= row.key;
      cursor = page.cursor;
      maxRows = cursor === null ? 0 : maxRows - page.rows.length;
    }
    const [removed] = missing.values();
    const key = removed?.key ?? added;
    return key === undefined ? findPhantom(cursor) : { table, key };
  }
}

/** The options that select rows. */
export function rangeOf({ partition, from, to, prefix, filter }: PageOptions): PageOptions {
  return withoutUndefined({ partition, from, to, prefix, filter });
}

async function firstOf(checks: readonly Check[]): Check {
  return (await Promise.all(checks)).find(Boolean);
}
