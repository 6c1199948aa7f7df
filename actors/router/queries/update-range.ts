// One step of a range update: changes the rows of a range in key order, in batches, each exactly once.
// - An update has a progress row in a hidden table, which holds the scan cursor before which all rows are done.
// - A batch is one transaction. It changes the rows up to the next cursor, and advances the progress row if that is
//   unchanged. So neither the caller nor the request window needs to know whether a batch was committed.
// - Every batch begins by reading the progress row. Any router can therefore continue, even alongside another one.
// - Batches start with one row, and grow as far as the time allows.
// - A batch that fails is halved until the row at fault is alone, so an update stops exactly before that row.

import { credentialOf } from "../../../src/api/tenant/credential.js";
import { batchGrowth, firstBatchRows, nextBatchRows } from "../../../src/base/kernel/batch-size.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { type Fault, fault, ok, retryOf } from "../../../src/base/kernel/fault.js";
import { mayHaveLostWrites } from "../../../src/base/kernel/lost-versions.js";
import { progressTableOf } from "../../../src/control/ledger/lookup.js";
import { digestOf } from "../../../src/data/fragment/request-digest.js";
import { newTransactionId } from "../../../src/data/query/phase.js";
import { rebound } from "../../../src/data/query/restored-progress.js";
import {
  notBegun,
  type Progress,
  progressIn,
  progressPosition,
  progressWrite,
  resumeHint,
} from "../../../src/data/query/update-progress.js";
import { decodeUpdateCursor, encodeUpdateCursor, type RangeUpdate } from "../../../src/data/query/update-range.js";
import type { Position } from "../../../src/data/table/table.js";
import { faultIn } from "../faults.js";
import { withLatestTable } from "../latest-table.js";
import type { Leaders } from "../leaders.js";
import type { Located } from "../locations.js";
import { memoryLimitReached, type PendingRequest } from "../request-tracker.js";
import { createMaintenance } from "../transactions/claims.js";
import type { Transactions } from "../transactions/coordinator.js";
import { type ReadRow, readRow } from "../transactions/read-rows.js";
import type { TransactionOutcome } from "../transactions/request.js";
import { isNoMatch, namedRow } from "../transactions/row-faults.js";
import { keysOnly, type ScannedPage, scanPage } from "../transactions/scan-page.js";
import { startDryRun } from "./check-rows.js";
import { updateTuning } from "./tuning.js";

export interface Updater {
  readonly transactions: Transactions;
  readonly leaders: Leaders;
}

const unknownUpdate = fault(
  "BAD_CURSOR",
  "this table has no progress for the cursor: the update finished long ago, or the table was recreated or restored",
);
const otherUpdate = fault(
  "BAD_REQUEST",
  "this requestId or cursor belongs to an update with another range, filter or change; repeat that one, or use a new requestId",
);
const lostBatches = fault(
  "NOT_POSSIBLE",
  "a recovery was forced after this update began, and its last batches may be incomplete, so continuing could change a row twice or not at all; use a new requestId, with a range or filter that excludes the rows that are done",
);

export function startUpdateRange(
  { transactions, leaders }: Updater,
  pending: PendingRequest,
  table: Located,
  update: RangeUpdate,
  context: Context,
): Effects {
  const { services } = transactions;
  const { tracker, locations } = services;
  tracker.setDeadline(pending, update.deadlineMs, context);
  if (update.isDryRun) return startDryRun(transactions, pending, table, update);
  const { cursor, requestId = services.requestId(context) } = update;
  const decoded = cursor === undefined ? ok(requestId) : decodeUpdateCursor(cursor);
  if (!decoded.ok) return tracker.reject(pending, decoded.fault);
  const id = decoded.value;
  if (!tracker.reserveBytes(pending, updateTuning.writeBytes + update.writeBytes))
    return tracker.reject(pending, memoryLimitReached);

  /** The first update of a table has its hidden table created. */
  function prepare(isCurrent: boolean, now: Context): Effects {
    const view = locations.views().find(({ partition }) => partition === table.partition);
    const name = view && progressTableOf(view, table.def.name)?.name;
    const hidden = name === undefined ? undefined : locations.table(name);
    if (hidden !== undefined) return new Step(transactions, pending, table, hidden, update, id).run(now);
    const again = (): Effects => withLatestTable(services, pending, table, (_, later) => prepare(true, later));
    if (!isCurrent || view === undefined) return again();
    if (cursor !== undefined) return tracker.reject(pending, unknownUpdate);
    const request = { kind: "createProgressTable", table: table.def.name } as const;
    return leaders.submit({ pending, partition: table.partition, request, changes: false, done: again }, now);
  }
  return prepare(false, context);
}

class Step {
  private readonly position: Position;
  private readonly digest: string;
  private readonly maxRows: number;
  private batchRows = firstBatchRows;
  private batchBeganMs = 0;
  private hasFailed = false;
  /** Undefined until it has been read. */
  private progress: Progress | undefined;
  private batches = 0;
  private rows = 0;

  constructor(
    private readonly transactions: Transactions,
    private readonly pending: PendingRequest,
    private readonly table: Located,
    private readonly hidden: Located,
    private readonly update: RangeUpdate,
    private readonly id: string,
  ) {
    const tenant = credentialOf(pending.user)?.tenant;
    this.position = progressPosition(hidden.def, { id, tenant }, transactions.services.hash);
    this.digest = update.fingerprint + digestOf("", [{ ...update.write, position: emptyBytes }]);
    this.maxRows = Math.min(updateTuning.maxRows, Math.ceil(updateTuning.writeBytes / update.writeBytes));
    // A table that is recreated meanwhile has other rows.
    pending.restart = undefined;
    const amend = pending.amendReply ?? ((reply) => reply);
    pending.amendReply = (reply) => {
      const why = faultIn(reply);
      return amend(why === undefined ? reply : { fault: this.withProgress(why) });
    };
  }

  /** `failure` is reported unless another request has advanced the update, which may be its cause. */
  run(context: Context, failure?: Fault): Effects {
    const { transactions, pending, hidden, position, update } = this;
    const { hash } = transactions.services;
    const target = { table: this.table.def, hash };
    const onRow = (row: ReadRow | undefined, later: Context): Effects => {
      const progress = row === undefined ? notBegun(this.digest) : progressIn(rebound(row, update, target));
      if (row === undefined && update.cursor !== undefined) return this.fail(unknownUpdate);
      if (progress.digest !== this.digest) return this.fail(otherUpdate);
      if (failure !== undefined && progress.version === this.progress?.version) return this.fail(failure);
      this.progress = progress;
      return progress.isDone ? this.reply(progress) : this.scan(progress, later);
    };
    return readRow(transactions.services, pending, hidden, position, onRow, context);
  }

  private scan(progress: Progress, context: Context): Effects {
    const { transactions, pending, table, update } = this;
    if (mayHaveLostWrites(progress.epoch ?? this.epoch, this.epoch)) return this.fail(lostBatches);
    this.batchBeganMs = context.nowMs;
    const limit = Math.min(this.batchRows, update.limit - this.rows);
    const body = { ...update.range, cursor: progress.cursor, limit, fields: keysOnly };
    return scanPage(transactions, { pending, table, body, isOnly: true, mayBeShort: true }, context, (page, later) =>
      page.ok ? this.commit(progress, page.value, later) : this.fail(page.fault),
    );
  }

  private commit(before: Progress, page: ScannedPage, context: Context): Effects {
    const { transactions, pending, table, hidden, update } = this;
    const { rows, cursor } = page;
    const updated = before.updated + rows.length;
    const after = { ...before, cursor, isDone: cursor === null, updated, epoch: this.epoch };
    const steps = [
      ...rows.map(({ position }) => ({ table, step: { ...update.write, position } })),
      { table: hidden, step: progressWrite(this.position, after) },
    ];
    const requestId = transactions.services.requestId(context);
    const once = { requestId, digest: digestOf(requestId, []), writes: steps.length };
    // An age makes it a transaction even without rows. Nothing else may write to a hidden table.
    const age = newTransactionId(context.wallMs, (bytes) => context.random.hex(bytes));
    const done = (outcome: TransactionOutcome, later: Context): Effects =>
      "why" in outcome ? this.onFailed(before, page, outcome.why, later) : this.onCommitted(after, rows.length, later);
    const spec = { purpose: "steps", pending, steps, once, age, maintenance: createMaintenance() } as const;
    return transactions.execute(spec, done, context);
  }

  private onCommitted(progress: Progress, rows: number, context: Context): Effects {
    this.progress = progress;
    this.batches++;
    this.rows += rows;
    if (rows > 0) this.resize(rows, this.batchRows * (this.hasFailed ? updateTuning.slowGrowth : batchGrowth), context);
    const isOver = progress.isDone || this.rows >= this.update.limit || this.isLate(context);
    return isOver ? this.reply(progress) : this.run(context);
  }

  private onFailed(before: Progress, page: ScannedPage, why: Fault, context: Context): Effects {
    const [first, second] = page.rows;
    if (this.pending.inDoubt || why.code === "FORBIDDEN" || why.code === "UNKNOWN_TABLE") return this.fail(why);
    if (why.detail?.table === this.hidden.def.name && why.code === "CONFLICT") return this.run(context);
    if (first === undefined) return this.fail(why);
    const mayNeedMore = why.code === "EXISTS" && !this.hasFailed && page.rows.length < updateTuning.jointRows;
    this.hasFailed = true;
    if (mayNeedMore) {
      this.resize(page.rows.length, updateTuning.jointRows, context);
      return this.run(context);
    }
    this.batchRows = Math.ceil(page.rows.length / 2);
    if (second !== undefined) return this.run(context);
    if (isNoMatch(why)) return this.commit(before, { ...page, rows: [] }, context);
    return this.run(context, this.atRow(first.position, why));
  }

  private resize(rows: number, wanted: number, { nowMs }: Context): void {
    this.batchRows = nextBatchRows(rows, nowMs - this.batchBeganMs, this.stepMs, Math.min(wanted, this.maxRows));
  }

  private isLate({ nowMs }: Context): boolean {
    return this.pending.deadlineMs - nowMs < this.pending.timeoutMs - this.stepMs;
  }

  private get stepMs(): number {
    return Math.min(updateTuning.maxStepMs, this.pending.timeoutMs * updateTuning.timeoutShare);
  }

  private get epoch(): number {
    return this.transactions.services.locations.fragmentAt(this.hidden, this.position)?.epoch ?? 0;
  }

  /** The row is named by `failedKey`, because a unique violation names the other row in `rowKey`. */
  private atRow(position: Position, { code, message, detail: { step: _step, ...detail } = {} }: Fault): Fault {
    const row = namedRow(this.table.def, position);
    const reason = message.replace(/^ops\[0\]: /, "").replace(` (${row.text})`, "");
    const failedKey = row.detail.rowKey ?? null;
    return fault(code, `${row.text} cannot be updated: ${reason}`, { ...detail, failedKey });
  }

  private reply({ updated, isDone }: Progress): Effects {
    const cursor = isDone ? null : encodeUpdateCursor(this.id);
    return this.transactions.services.tracker.reply(this.pending, { updated, cursor });
  }

  private fail(why: Fault): Effects {
    return this.transactions.services.tracker.reject(this.pending, why);
  }

  private withProgress(why: Fault): Fault {
    if (why === unknownUpdate || why === otherUpdate || why === lostBatches) return why;
    const { progress, update, id } = this;
    const hasBegun = this.batches > 0 || (progress?.version ?? 0) > 0 || update.cursor !== undefined;
    const [name, value] = hasBegun ? ["cursor", encodeUpdateCursor(id)] : ["requestId", id];
    // Such a code would claim that this request changed nothing.
    const code = this.batches > 0 && retryOf(why.code) === "yes" ? "UNKNOWN_OUTCOME" : why.code;
    const advice = this.batches === 0 ? " (if no row advances, allow a longer deadline)" : "";
    const cause = why.code === "UNKNOWN_OUTCOME" ? `the outcome of the last batch is unknown${advice}` : why.message;
    const count = progress === undefined ? "" : `; rows updated so far: ${progress.updated}`;
    const remedy = `${retryOf(code) === "no" ? "remove the cause, then " : ""}repeat the request with its ${name}`;
    const detail = { ...why.detail, ...(progress && { updated: progress.updated }), [name]: value };
    return fault(code, `${cause}${count}${resumeHint}${remedy}`, detail);
  }
}
