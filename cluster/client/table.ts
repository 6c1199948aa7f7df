// The client API of a table: reads, writes, scans, aggregates and the change feed.
// The document type is not verified at run time; the cluster checks only structure and limits.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { FaultError, notRepeatable } from "../platform/fault-error.js";
import type { GroupOf } from "./aggregate-types.js";
import { type Call, type Fields, newRequestId, withoutUndefined } from "./call.js";
import { defaultDeadlineOf } from "./default-deadline.js";
import { deleteRange } from "./delete-range.js";
import { noteEmptyResult } from "./list-sample.js";
import { noteOperators } from "./operators.js";
import { checkChange, checkOptions, checkSteps, optionRules, pageLimit } from "./options.js";
import { completeAggregate, forIteration, requestPage } from "./partial-pages.js";
import { type CheckSchemaOptions, checkSchema, type RowCheck } from "./row-checks.js";
import { snapshot } from "./snapshot.js";
import { Steps } from "./steps.js";
import type {
  AggregateOptions,
  AggregateResult,
  AggregateSpec,
  BatchStep,
  Changes,
  DeleteRangeOptions,
  GetOptions,
  GroupSpec,
  Key,
  LongOperation,
  ModifyOptions,
  Page,
  PageOptions,
  Row,
  ScanOptions,
  ScanPlan,
  UpdateOptions,
  WatchOptions,
  WriteOptions,
} from "./table-types.js";
import { conflictTuning } from "./tuning.js";
import { type UpdateFirstOptions, updateFirst } from "./update-first.js";
import { type UpdateRangeOptions, type UpdateRangeResult, updateRange } from "./update-range.js";
import { Watch } from "./watch.js";

/**
 * A handle for one table. Invalid requests throw `BAD_KEY`, `BAD_DOCUMENT`, `UNKNOWN_TABLE` and similar codes; any call
 * may throw `OVERLOADED`, `UNAVAILABLE` or `DEADLINE_EXCEEDED`. Calls in one turn of the event loop are batched.
 */
export class Table<Doc extends object = Fields> {
  private readonly subject: string;
  private readonly getSubject: string;
  private readonly subjects: Record<string, string> = {};

  constructor(
    private readonly call: Call,
    readonly name: string,
  ) {
    this.subject = `foreshard.query.${name}.`;
    this.getSubject = this.subjectOf("get");
  }

  /** Returns the row, or null if it does not exist. */
  get(key: Key, options?: GetOptions): Promise<Row<Doc> | null> {
    // Adding a field to a spread object is several times slower in V8.
    const body = options ? Object.assign(withoutUndefined(options), { key }) : { key };
    return this.call(this.getSubject, body).then(rowIn<Doc>);
  }

  /** Returns up to 1,000 rows in the order of `keys`, with null for missing ones. The result is not a snapshot. */
  async getMany(keys: readonly Key[], options: GetOptions = {}): Promise<(Row<Doc> | null)[]> {
    const { rows } = await this.ask("getMany", { ...options, keys });
    return rows as (Row<Doc> | null)[];
  }

  /** Inserts or replaces a row. If `ifVersion` does not match, throws `CONFLICT` with the version in `detail.held`. */
  put(key: Key, doc: Doc, options?: WriteOptions): Promise<{ readonly version: number }> {
    return this.write("put", { key, doc }, options);
  }

  /** Inserts a row. Throws `EXISTS` if the key is taken. */
  insert(key: Key, doc: Doc, options: Omit<WriteOptions, "ifVersion"> = {}): Promise<{ readonly version: number }> {
    return this.write("insert", { key, doc }, options);
  }

  /**
   * Merges a patch into a row (RFC 7386: null removes a field). Throws `NOT_FOUND` if the row is missing. Patches have
   * no operators: `{ n: { $inc: 1 } }` stores that object; use `change(key, { n: { add: 1 } })` to add.
   */
  update(key: Key, patch: Fields, options: UpdateOptions = {}): Promise<{ readonly version: number }> {
    noteOperators(patch);
    return this.write("update", { key, patch }, options);
  }

  /**
   * Applies field operations atomically on the primary, without a prior read, and returns the new document. Throws
   * `CONFLICT` if a bound or condition fails, `NOT_POSSIBLE` if a field has the wrong type, and `NOT_FOUND` if the row
   * is missing.
   */
  async change(
    key: Key,
    change: Changes,
    options: UpdateOptions = {},
  ): Promise<{ readonly version: number; readonly doc: Doc; readonly expiresAt?: Date }> {
    checkChange(change);
    const answer = await this.ask("change", {
      requestId: newRequestId(),
      key,
      change,
      returnDoc: true,
      ...checkOptions("change", options, optionRules.write),
    });
    return answer as unknown as Row<Doc>;
  }

  /**
   * Optimistic read-modify-write. `decide` receives the document (undefined if missing) and returns the new one, null
   * to delete the row, or undefined to leave it unchanged. It is called again after a concurrent write. For counters
   * and lists, `change` needs only one request.
   */
  async modify(
    key: Key,
    decide: (doc: Doc | undefined) => Doc | null | undefined | Promise<Doc | null | undefined>,
    options: ModifyOptions = {},
  ): Promise<Row<Doc> | null> {
    const { deadlineMs = defaultDeadlineOf(this.call), ...terms } = snapshot(
      checkOptions("modify", options, optionRules.modify),
    );
    const rowKey = snapshot(key);
    const endMs = performance.now() + deadlineMs;
    const leftMs = (): number => Math.max(1, Math.round(endMs - performance.now()));
    for (let tries = 0; ; tries++) {
      const row = await this.get(rowKey, { deadlineMs: leftMs() });
      const doc = await decide(row?.doc);
      if (doc === undefined || (doc === null && row === null)) return row;
      const unchanged = { deadlineMs: leftMs(), ifVersion: row?.version ?? 0 };
      try {
        if (doc === null) {
          await this.delete(rowKey, unchanged);
          return null;
        }
        const isKept = row !== null && terms.ttlMs === undefined && terms.expiresAt === undefined;
        const ends = isKept ? { expiresAt: row.expiresAt ?? null } : terms;
        const { version } = await this.put(rowKey, doc, { ...ends, ...unchanged });
        return { key: rowKey, version, doc, ...(ends.expiresAt ? { expiresAt: ends.expiresAt } : {}) };
      } catch (error) {
        const waitMs = Math.random() * Math.min(conflictTuning.maxBackoffMs, 2 ** tries);
        const isConflict = error instanceof FaultError && error.code === "CONFLICT";
        if (!isConflict || performance.now() + waitMs >= endMs) throw notRepeatable(error);
        await pause(waitMs);
      }
    }
  }

  /**
   * Atomically updates the first matching row that no other transaction is writing, and returns it as updated. Returns
   * null if no row matches. Concurrent calls get different rows, as the workers of a job queue need.
   */
  updateFirst(options: UpdateFirstOptions): Promise<Row<Doc> | null> {
    return updateFirst(this.call, this.name, options);
  }

  /** Changes only a row's expiry: `{ttlMs}`, `{expiresAt}`, or `{expiresAt: null}` for never. */
  touch(key: Key, options: WriteOptions): Promise<{ readonly version: number }> {
    return this.write("change", { key, change: {} }, options);
  }

  /** Deletes a row. A missing row is not an error. */
  delete(key: Key, options: Omit<WriteOptions, "ttlMs" | "expiresAt"> = {}): Promise<{ readonly version: number }> {
    return this.write("delete", { key }, options);
  }

  /** Applies up to 1,000 writes atomically. A batch that spans fragments costs as much as a transaction. */
  async batch(
    ops: readonly BatchStep<Doc>[],
    options: Omit<WriteOptions, "ifVersion"> = {},
  ): Promise<{ readonly versions: readonly number[] }> {
    const steps = checkSteps("batch", ops);
    for (const step of ops) if (step.op === "update") noteOperators(step.patch);
    const { versions } = await this.ask("batch", {
      ops: steps,
      requestId: newRequestId(),
      ...checkOptions("batch", options, optionRules.batch),
    });
    return { versions: versions as number[] };
  }

  /**
   * Returns one page of a range, in key order or by `orderBy`: up to `limit` rows (default 1,000, at most 10,000) and
   * about 2 MiB. A page of large rows may be shorter; only a null `cursor` marks the end.
   */
  async page(options: PageOptions = {}): Promise<Page<Doc>> {
    const { rows, cursor } = await this.readPage(options);
    return { rows: rows as Row<Doc>[], cursor: cursor as string | null };
  }

  /** Reads a page as `page` does, and returns the indexes that were used and the rows that each fragment examined. */
  async explain(options: PageOptions = {}): Promise<ScanPlan> {
    const { plan } = await this.ask("scan", { ...scanRequest("explain", options), explain: true });
    return plan as ScanPlan;
  }

  /**
   * Iterates over a range of any size, in key order or by `orderBy`, prefetching the next page. `maxRows` ends it early.
   * `deadlineMs` applies to each page.
   */
  scan(options: ScanOptions & LongOperation = {}): AsyncGenerator<Row<Doc>, void, undefined> {
    const { signal, onProgress, ...query } = checkOptions("scan", options, optionRules.iteration);
    return this.rowsOf(forIteration(snapshot(query)), new Steps({ signal, onProgress }));
  }

  private async *rowsOf(options: ScanOptions, steps: Steps): AsyncGenerator<Row<Doc>, void, undefined> {
    let { maxRows } = options;
    let examined = 0;
    let mayRepeat = options.deadlineMs === undefined;
    const read = (page: PageOptions): Promise<Fields> =>
      steps.read(
        () => this.readPage(page),
        () => mayRepeat,
      );
    try {
      for (let next: Promise<Fields> | undefined = read(options); next !== undefined;) {
        const reply: Fields = await next;
        const { rows, cursor } = reply as unknown as Page<Doc>;
        if (maxRows !== undefined) maxRows -= rows.length;
        const rest: PageOptions = { ...options, cursor, ...(maxRows !== undefined && { maxRows }) };
        next = cursor === null || maxRows === 0 ? undefined : read(rest);
        // A prefetched page that is never read must not cause an unhandled rejection.
        next?.catch(() => undefined);
        examined += Number(reply.rowsExamined ?? rows.length);
        if (next !== undefined) steps.report({ rows: examined });
        for (const row of rows) {
          steps.signal?.throwIfAborted();
          yield row;
        }
      }
    } finally {
      mayRepeat = false;
    }
  }

  private async readPage(options: PageOptions): Promise<Fields> {
    const request = scanRequest("page", options);
    const page = await requestPage((body) => this.ask("scan", body), request);
    if (page.cursor === null && request.cursor == null && Array.isArray(page.rows) && page.rows.length === 0)
      noteEmptyResult(this.call, this.subjectOf("scan"), request);
    return page;
  }

  /**
   * Deletes the matching rows of a range in steps, which appear in the audit log. Not atomic: a row written during the call
   * may be deleted or kept, but no key is deleted twice. After an error, repeat the call to delete the rest.
   * `deadlineMs` applies to each step. `{}` deletes all rows; an undefined or unknown option is rejected.
   */
  deleteRange(range: DeleteRangeOptions): Promise<{ readonly deleted: number }> {
    return deleteRange(this.call, this.name, range);
  }

  /**
   * Updates each matching row of a range exactly once, in audited steps that are not atomic together. After an error
   * or a crash, repeat the call with the same `requestId` to continue. `deadlineMs` applies to each step.
   */
  updateRange(options: UpdateRangeOptions): Promise<UpdateRangeResult> {
    return updateRange(this.call, this.name, options);
  }

  /** Reads all rows in steps, and reports those that violate the schema. Throws `NOT_POSSIBLE` if there is none. */
  checkSchema(options: CheckSchemaOptions = {}): Promise<RowCheck> {
    return checkSchema(this.call, this.name, options);
  }

  /** Counts the rows of a range that match the filter, as `aggregate` does. Without options, counts all rows. */
  async count(options: Omit<AggregateOptions, "aggregates" | "groupBy"> = {}): Promise<number> {
    const range = checkOptions("count", options, optionRules.count);
    const [total] = (await this.aggregate({ ...range, aggregates: [{ fn: "count" }] })).groups;
    if (!total?.count) noteEmptyResult(this.call, this.subjectOf("scan"), range);
    return total?.count ?? 0;
  }

  /**
   * Aggregates a range of any size, counting each row once. Each entry of `groups` has the `groupBy` values in `group`,
   * and each result under its `as` name (by default like `sum_amount`).
   */
  async aggregate<const Spec extends AggregateSpec, const Term extends string | GroupSpec = never>(
    options: AggregateOptions<Spec, Term>,
  ): Promise<AggregateResult<GroupOf<Doc, Key, Spec, Term>>> {
    const { signal, onProgress, ...query } = checkOptions("aggregate", options, optionRules.aggregate);
    const steps = new Steps({ signal, onProgress });
    const { groups, rowsSeen } = await completeAggregate((body) => this.ask("aggregate", body), snapshot(query), steps);
    return { groups: groups as GroupOf<Doc, Key, Spec, Term>[], rowsSeen: Number(rowsSeen) };
  }

  /**
   * Opens the change feed: `for await (const change of table.watch())`. Use its `cursor` to resume later. Throws
   * `TRIMMED` if the changes after the cursor are no longer retained.
   */
  watch(options: WatchOptions = {}): Watch<Doc> {
    const { signal, ...rest } = checkOptions("watch", options, optionRules.watch);
    return new Watch<Doc>((body) => this.poll(body), { ...snapshot(rest), ...(signal ? { signal } : {}) });
  }

  /** Polls with retries: a cursor from another client may be newer than this client's cached cluster metadata. */
  private async poll(body: object): Promise<Fields> {
    const endMs = performance.now() + limits.defaultDeadlineMs;
    for (;;) {
      try {
        return await this.ask("watch", body);
      } catch (error) {
        const waitMs = error instanceof FaultError && error.code === "UNAVAILABLE" && error.detail.retryAfterMs;
        if (typeof waitMs !== "number" || performance.now() + waitMs >= endMs) throw error;
        await pause(waitMs);
      }
    }
  }

  /** Not `async`, because rethrowing at an `await` would multiply the cost of a shed request. */
  private write(
    op: string,
    body: Record<string, unknown>,
    options: WriteOptions | undefined,
  ): Promise<{ readonly version: number }> {
    try {
      if (options !== undefined) Object.assign(body, checkOptions(op, options, optionRules.write));
    } catch (error) {
      return Promise.reject(error);
    }
    if (body.requestId === undefined) body.requestId = newRequestId();
    return this.call(this.subjectOf(op), body).then(versionIn);
  }

  private ask(op: string, fields: object): Promise<Fields> {
    return this.call(this.subjectOf(op), withoutUndefined(fields));
  }

  /** Caches the subject string, which the router would otherwise flatten and hash for every request. */
  private subjectOf(op: string): string {
    this.subjects[op] ??= this.subject + op;
    return this.subjects[op];
  }
}

function scanRequest(call: string, options: PageOptions): Fields {
  const { maxRows, limit, ...request } = checkOptions(call, options, optionRules.scanOutsideTransaction);
  return { ...request, limit: pageLimit(limit, maxRows) };
}

function versionIn({ version }: Fields): { readonly version: number } {
  return { version: Number(version) };
}

function rowIn<Doc>({ row }: Fields): Row<Doc> | null {
  return row as Row<Doc> | null;
}

export { Watch };
