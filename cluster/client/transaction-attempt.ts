// One run of a transaction function: its reads, its buffered writes, and its commit.
// A read that may involve the function's own writes is answered by a router (`router/transactions/preview.ts`), which
// knows the table's key types and order.

import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { subjects } from "../../src/base/names/subjects.js";
import { uncommittedVersion } from "../../src/data/fragment/step.js";
import { FaultError, notRepeatable } from "../platform/fault-error.js";
import { type Call, type Fields, newRequestId, withoutUndefined } from "./call.js";
import { keyText, looseKeyText } from "./key-text.js";
import { noteOperators } from "./operators.js";
import { checkOptions, checkSteps, optionRules, pageLimit } from "./options.js";
import { nameOf, type Priority, type Wanted } from "./priority.js";
import { type Conflict, type RangeRead, ReadSet, type RowVersion, rangeOf } from "./read-set.js";
import { snapshot } from "./snapshot.js";
import { Table } from "./table.js";
import type { BatchStep, Key, Page, PageOptions, Row, StepTerms } from "./table-types.js";

interface Write {
  readonly table: string;
  readonly step: BatchStep<object>;
  /** The table and `looseKeyText`. */
  readonly row: string;
}

export class Attempt {
  private readonly reads: ReadSet;
  private readonly buffered: Write[] = [];
  private readonly gets = new Map<string, Promise<Row<Fields> | null>>();
  private readonly started: Promise<unknown>[] = [];
  private readonly deferred: (() => Promise<unknown> | undefined)[] = [];
  /** The error from an invalid write. It is thrown at commit, because callers need not await their writes. */
  private invalid: unknown;
  private isClosed = false;

  constructor(
    private readonly call: Call,
    private readonly leftMs: () => number,
    private readonly priority: Priority | undefined,
  ) {
    this.reads = new ReadSet(call, leftMs);
  }

  get(table: string, given: Key): Promise<Row<Fields> | null> {
    const key = snapshot(given);
    const writes = this.writesOf(table, key);
    if (writes.length > 0) return this.track(this.readWritten(table, key, writes));
    const name = `${table} ${keyText(key)}`;
    const row = this.gets.get(name) ?? this.track(this.readRow(table, key));
    this.gets.set(name, row);
    // Each caller gets its own copy, which it may modify.
    return this.track(row.then(snapshot));
  }

  /** The pages show the writes that were made before this call, so a loop never meets the rows that it adds. */
  pages(name: string, table: string, given: PageOptions): () => AsyncGenerator<Page<Fields>, void, undefined> {
    const writes = this.buffered.filter((write) => write.table === table);
    const options = snapshot(given);
    return () => this.readPages(table, checkOptions(name, options, optionRules.scan), writes);
  }

  /** Completes a read that the function may return without having awaited it. */
  beforeCommit(read: () => Promise<unknown> | undefined): void {
    this.deferred.push(read);
  }

  write(table: string, given: BatchStep<object>, terms: StepTerms): void {
    this.checkOpen();
    try {
      const { ifVersion, ...rest } = checkOptions(given.op, terms, optionRules.step);
      // Nobody else can change a row after the function has written it.
      const isOwn = ifVersion === uncommittedVersion && this.writesOf(table, given.key).length > 0;
      const step = snapshot({ ...given, ...rest, ...(ifVersion !== undefined && !isOwn && { ifVersion }) });
      this.buffered.push({ table, step, row: `${table} ${looseKeyText(step.key)}` });
    } catch (error) {
      this.invalid ??= error;
    }
  }

  get writes(): boolean {
    return this.buffered.length > 0;
  }

  /** Maps the name of each accessed row and range to whether it is written. */
  get accesses(): ReadonlyMap<string, boolean> {
    const written = this.buffered.map(({ table, step: { key } }) => ({ table, key, exclusive: true }));
    return new Map([...this.wanted, ...written].map((one) => [nameOf(one), one.exclusive]));
  }

  /** What the next run should reserve, if it behaves like this one. */
  get wanted(): readonly Wanted[] {
    const rows = new Set(this.buffered.map(({ row }) => row));
    const written = new Set(this.buffered.map(({ table }) => table));
    return [
      ...this.reads.ranges.map(({ table, query }) => ({ table, range: rangeOf(query), exclusive: written.has(table) })),
      ...this.reads.rows.map(({ table, key }) => {
        return { table, key, exclusive: rows.has(`${table} ${looseKeyText(key)}`) };
      }),
    ];
  }

  /** Called after the function threw. Returns a conflict if inconsistent reads may have caused the error. */
  async abort(error: unknown): Promise<Conflict | undefined> {
    try {
      await Promise.all(this.started);
      return await this.reads.findInconsistency();
    } catch (failure) {
      // The application's error may stem from inconsistent reads, so it is not thrown unless they were validated.
      throw error instanceof FaultError ? error : failure;
    }
  }

  /** Commits the writes. Returns a conflict, having written nothing, if anything that was read has changed. */
  async commit(): Promise<Conflict | undefined> {
    await Promise.allSettled(this.deferred.map((read) => read()));
    // A failed get prevents a commit, even if the function caught its error.
    await Promise.all([...(this.writes ? this.gets.values() : []), ...this.started]);
    this.isClosed = true;
    if (this.invalid !== undefined) {
      const conflict = await this.abort(this.invalid);
      if (conflict === undefined) throw this.invalid;
      return conflict;
    }
    if (!this.writes) return this.reads.findInconsistency();
    const conditions = this.reads.conditions();
    try {
      await this.send(conditions);
      return undefined;
    } catch (error) {
      if (!mayFollowFromReads(error)) throw notRepeatable(error);
      const failed = error.code === "CONFLICT" ? conditions[Number(error.detail.step)] : undefined;
      const named = failed && { table: String(failed.table), key: (error.detail.rowKey ?? failed.key) as Key };
      const conflict = named?.key === undefined ? ((await this.reads.findChange()) ?? named) : named;
      if (conflict === undefined) throw error;
      return conflict;
    }
  }

  private async send(conditions: readonly Fields[]): Promise<void> {
    const steps = this.buffered.map(({ table, step }) => ({ table, ...step }));
    for (const step of steps) if (step.op === "update") noteOperators(step.patch);
    await this.call(subjects.cluster("transact"), {
      ...{ ops: checkSteps("transact", [...conditions, ...steps]), requestId: newRequestId() },
      ...(this.priority?.isGranted && { reservation: this.priority.reservation }),
      deadlineMs: this.leftMs(),
    });
  }

  private checkOpen(): void {
    if (this.isClosed)
      throw new FaultError(fault("NOT_POSSIBLE", "this transaction has ended; await all work inside its function"));
  }

  /** A reply after the commit began would not be validated, and could show the function's writes applied twice. */
  private async query(table: string, op: "scan" | "preview", body: Fields): Promise<Fields> {
    this.checkOpen();
    const reply = await this.call(subjects.query(table, op), { ...body, deadlineMs: this.leftMs() });
    this.checkOpen();
    return reply;
  }

  private writesOf(table: string, key: Key): readonly Write[] {
    if (this.buffered.length === 0) return [];
    const row = `${table} ${looseKeyText(key)}`;
    return this.buffered.filter((write) => write.row === row);
  }

  private track<T>(read: Promise<T>): Promise<T> {
    this.started.push(read.catch(() => undefined));
    return read;
  }

  private async readRow(table: string, key: Key): Promise<Row<Fields> | null> {
    if (this.priority !== undefined) await this.priority.reserve([{ table, key, exclusive: false }]);
    const row = await new Table(this.call, table).get(key, { deadlineMs: this.leftMs() });
    this.reads.addRow({ table, key, version: row?.version ?? 0 });
    return row;
  }

  private async readWritten(table: string, key: Key, writes: readonly Write[]): Promise<Row<Fields> | null> {
    const { row } = await this.preview(table, writes, { key });
    return row as Row<Fields> | null;
  }

  private async *readPages(
    table: string,
    // Always a strong read: a follower could return the same stale rows twice.
    { level: _level, maxStaleMs: _stale, maxRows, ...options }: PageOptions,
    writes: readonly Write[],
  ): AsyncGenerator<Page<Fields>, void, undefined> {
    this.checkOpen();
    await this.priority?.reserve([{ table, range: rangeOf(options), exclusive: false }]);
    const range = await this.track(this.reads.openRange(table, options));
    for (let { cursor } = options, rowsLeft = maxRows; ;) {
      const scan = withoutUndefined({ ...options, cursor, limit: pageLimit(options.limit, rowsLeft) });
      const page = await this.track(this.readPage(range, scan, writes));
      cursor = page.cursor;
      if (rowsLeft !== undefined) rowsLeft -= page.rows.length;
      yield page;
      if (cursor === null || rowsLeft === 0) return;
    }
  }

  private async readPage(range: RangeRead, scan: Fields, writes: readonly Write[]): Promise<Page<Fields>> {
    const { table } = range;
    const reply =
      writes.length === 0 ? await this.query(table, "scan", scan) : await this.preview(table, writes, { scan });
    const { rows, cursor, scanned = rows, more = cursor !== null } = reply;
    range.add(snapshot((scanned as RowVersion[]).map(({ key, version }) => ({ key, version }))), more === true);
    if (!this.reads.ranges.includes(range)) this.reads.ranges.push(range);
    return { rows, cursor } as Page<Fields>;
  }

  /** Throws the error that one of the writes would cause at commit. */
  private async preview(table: string, writes: readonly Write[], read: Fields): Promise<Fields> {
    const ops = checkSteps(
      "transact",
      writes.map(({ step }) => step),
    );
    const reply = await this.query(table, "preview", { ops, ...read });
    for (const row of reply.read as readonly RowVersion[]) this.reads.addRow({ table, ...row });
    if (reply.error !== undefined) throw new FaultError(reply.error as Fault);
    // The router runs in this process, so the reply may share objects with the buffered writes.
    return snapshot(reply);
  }
}

/** Whether the error is a definite rejection of the writes that stale or inconsistent reads may have caused. */
function mayFollowFromReads(error: unknown): error is FaultError {
  const unrelated = ["FORBIDDEN", "UNKNOWN_TABLE", "UNDECODABLE"];
  return error instanceof FaultError && error.retry === "no" && !unrelated.includes(error.code);
}
