// Bulk writer that batches rows by fragment and sends batches concurrently.
// - `acknowledged` is the length of the acknowledged prefix of the rows, in the order in which they were added.
// - Buffered rows and requests in flight are bounded. Concurrency drops while the cluster is overloaded.
// - The last row with a given key wins: it is sent after the earlier one is acknowledged, or later in the same batch.
// - Retries reuse the request id and continue while the cluster responds, so an import of any size completes.
// - Expired rows are skipped, according to the cluster's clock rather than the local one.

import { randomUUID } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { firstBatchRows, nextBatchRows } from "../../src/base/kernel/batch-size.js";
import { fault } from "../../src/base/kernel/fault.js";
import { type BatchStep, FaultError, type Table } from "../client/index.js";
import type { FragmentMap } from "./fragment-map.js";
import type { CheckedRow } from "./row-check.js";

export interface RowWriter {
  /** Resolves when there is room for more rows. Rejects with the first fault. */
  add(row: CheckedRow): Promise<void>;
  /** Flushes the remaining rows and waits for their acknowledgement. */
  finish(): Promise<void>;
  /** Rejects pending calls with `why`, without waiting for requests in flight. */
  abort(why: Error): void;
  /** Length of the acknowledged prefix, including skipped rows. */
  readonly acknowledged: number;
  /** Rows skipped because they had expired. */
  readonly expired: number;
}

export interface RowWriterOptions {
  /** Maximum rows buffered or in flight. */
  readonly inFlightRows: number;
  /** Deadline of one attempt. */
  readonly deadlineMs: number;
  /** After this long without an acknowledgement, any fault other than `OVERLOADED` is fatal. */
  readonly stallTimeoutMs: number;
  /** Rows already written by an earlier run. */
  readonly skipped: number;
  /**
   * Write consecutive rows, one batch at a time. With a unique index, a row may need a value that any earlier row
   * releases. After a refusal, exactly the rows before the refused one are stored. Unique values are costly, so the
   * batches start small.
   */
  readonly isOrdered?: boolean;
}

/** Maximum concurrent requests; well below a router's per-user limit. */
const maxRequests = 512;
const minRequests = 2;
/** A partial batch is flushed once it lags by this multiple of `inFlightRows`, so that `acknowledged` advances. */
const longestOpen = 4;
const refreshEveryMs = 2000;
/** The part of its deadline that an ordered batch should take. */
const deadlineShare = 0.1;

interface QueuedRow extends CheckedRow {
  /** Counts the rows in the order in which they were added, which differs from `number` after a sort. */
  readonly ordinal: number;
  /** The position as a string. */
  readonly id: string;
}

interface Group {
  readonly rows: QueuedRow[];
  bytes: number;
}

export function createRowWriter(table: Table<object>, map: FragmentMap, options: RowWriterOptions): RowWriter {
  /** Unsent batches by fragment, oldest first. */
  const open = new Map<number, Group>();
  const keysInFlight = new Set<string>();
  /** Rows acknowledged out of order. */
  const ahead = new Set<number>();
  let pendingRows = 0;
  let requests = 0;
  let allowed = maxRequests;
  let failed: Error | undefined;
  let acknowledged = options.skipped;
  let added = options.skipped;
  let lastDoneMs = performance.now();
  let refreshedMs = performance.now();
  let groupsInFlight = 0;
  let expired = 0;
  /** The latest expiry time that the cluster has rejected for being in the past. */
  let pastMs = Number.NEGATIVE_INFINITY;
  // Keep batches well below the size limits, and small enough not to delay other writes.
  let groupRows = Math.ceil(limits.batchOps / 2);
  let pacedRows = options.isOrdered === true ? firstBatchRows : groupRows;
  const groupBytes = limits.batchBytes / 3;
  let wake: () => void = () => undefined;

  async function until(ready: () => boolean): Promise<void> {
    while (!ready()) {
      if (failed !== undefined) throw failed;
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
    if (failed !== undefined) throw failed;
  }

  async function send(fragment: number): Promise<void> {
    const group = open.get(fragment);
    if (group === undefined) return;
    open.delete(fragment);
    const ids = group.rows.map(({ id }) => id);
    for (const id of ids) keysInFlight.add(id);
    await until(() => (options.isOrdered === true ? groupsInFlight === 0 : requests < allowed));
    groupsInFlight++;
    deliver(group.rows)
      .catch((error: unknown) => {
        failed ??= error instanceof Error ? error : new Error(String(error));
      })
      .finally(() => {
        groupsInFlight--;
        pendingRows -= group.rows.length;
        for (const id of ids) keysInFlight.delete(id);
        wake();
      });
  }

  function acknowledge(rows: readonly QueuedRow[]): void {
    for (const { ordinal } of rows) ahead.add(ordinal);
    while (ahead.delete(acknowledged + 1)) acknowledged++;
  }

  /** Writes the rows in one batch, or in halves if the cluster refuses the batch. */
  async function deliver(all: readonly QueuedRow[]): Promise<void> {
    if (failed !== undefined) throw failed;
    const rows = all.filter((row) => expiryMs(row) > pastMs);
    expired += all.length - rows.length;
    acknowledge(all.filter((row) => expiryMs(row) <= pastMs));
    const [first] = rows;
    if (first === undefined) return;
    const startedMs = performance.now();
    const refusal = await attempt(rows);
    if (options.isOrdered === true)
      pacedRows = nextBatchRows(rows.length, performance.now() - startedMs, options.deadlineMs * deadlineShare);
    if (refusal === undefined) return acknowledge(rows);
    if (rows.length > 1) return deliverHalves(rows, refusal);
    if (!isPastExpiry(refusal) || first.expiresAt == null) throw named(refusal, rows);
    pastMs = Math.max(pastMs, expiryMs(first));
    return deliver(rows);
  }

  async function deliverHalves(rows: readonly QueuedRow[], refusal: FaultError): Promise<void> {
    const isTooBig = refusal.code === "SPANS_FRAGMENTS" || refusal.code === "TOO_LARGE";
    if (!isTooBig && !isPastExpiry(refusal) && options.isOrdered !== true) throw named(refusal, rows);
    const half = rows.length >> 1;
    if (refusal.code === "TOO_LARGE") groupRows = Math.min(groupRows, Math.max(half, groupRows >> 1));
    const keepsOrder = options.isOrdered === true || new Set(rows.map(({ id }) => id)).size < rows.length;
    if (isTooBig && !keepsOrder) {
      await Promise.all([deliver(rows.slice(0, half)), deliver(rows.slice(half))]);
      return;
    }
    // Latest expiry first: once a row is rejected as expired, all remaining rows can be skipped.
    const sorted = keepsOrder ? rows : rows.toSorted((a, b) => expiryMs(b) - expiryMs(a));
    await deliver(sorted.slice(0, half));
    await deliver(sorted.slice(half));
  }

  /** Retries with the same request id. Returns the fault if the rows are rejected permanently. */
  async function attempt(rows: readonly QueuedRow[]): Promise<FaultError | undefined> {
    const requestId = randomUUID();
    for (;;) {
      requests++;
      try {
        await write(table, rows, { deadlineMs: options.deadlineMs, requestId });
        allowed = Math.min(maxRequests, allowed + 1);
        lastDoneMs = performance.now();
        return undefined;
      } catch (error) {
        if (error instanceof FaultError && error.retry === "no") return error;
        await afterFault(error);
      } finally {
        requests--;
        wake();
      }
    }
  }

  /** Backs off before the next attempt, or throws if the error is fatal. */
  async function afterFault(error: unknown): Promise<void> {
    if (failed !== undefined || !(error instanceof FaultError)) throw error;
    allowed = Math.max(minRequests, allowed >> 1);
    if (error.code !== "OVERLOADED" && performance.now() - lastDoneMs > options.stallTimeoutMs) throw error;
    const { retryAfterMs } = error.detail;
    await pause(typeof retryAfterMs === "number" ? retryAfterMs : 100);
    if (failed !== undefined) throw failed;
  }

  /** Splits are not announced, and batches that span one are slower, so the map is refreshed periodically. */
  async function refreshMap(): Promise<void> {
    // Flush first: the new map could put two rows with the same key into different batches.
    await sendAll();
    // On failure keep the old map, which only costs time.
    await map.refresh().catch(() => undefined);
    refreshedMs = performance.now();
  }

  async function makeRoom(): Promise<void> {
    const [oldest] = open;
    if (oldest !== undefined && added - (oldest[1].rows[0]?.ordinal ?? 0) > longestOpen * options.inFlightRows)
      await send(oldest[0]);
    if (pendingRows < options.inFlightRows) return;
    await send(fullest(open));
    await until(() => pendingRows < options.inFlightRows);
  }

  async function sendAll(): Promise<void> {
    for (const fragment of [...open.keys()]) await send(fragment);
  }

  return {
    async add(row) {
      if (failed !== undefined) throw failed;
      if (performance.now() - refreshedMs >= refreshEveryMs) await refreshMap();
      const id = keyId(row);
      if (keysInFlight.has(id)) await until(() => !keysInFlight.has(id));
      const fragment = options.isOrdered === true ? 0 : map.at(row.position);
      const bytes = row.doc.length + row.position.length + 64;
      const before = open.get(fragment);
      const maxRows = Math.min(groupRows, pacedRows);
      if (before !== undefined && (before.rows.length >= maxRows || before.bytes + bytes > groupBytes))
        await send(fragment);
      // The batch that was just sent may contain the same key.
      if (keysInFlight.has(id)) await until(() => !keysInFlight.has(id));
      const group = open.get(fragment) ?? { rows: [], bytes: 0 };
      open.set(fragment, group);
      group.rows.push({ ordinal: ++added, id, ...row });
      group.bytes += bytes;
      pendingRows++;
      await makeRoom();
    },
    async finish() {
      await sendAll();
      await until(() => pendingRows === 0);
    },
    abort(why) {
      failed ??= why;
      wake();
    },
    get acknowledged() {
      return acknowledged;
    },
    get expired() {
      return expired;
    },
  };
}

function expiryMs({ expiresAt }: CheckedRow): number {
  return expiresAt?.getTime() ?? Number.MAX_SAFE_INTEGER;
}

function isPastExpiry(error: FaultError): boolean {
  return error.detail.expired === true;
}

/** Adds the input row number to an error that concerns a single row. */
function named(error: FaultError, rows: readonly QueuedRow[]): FaultError {
  const { step = 0, ...detail } = error.detail;
  const row = rows.length === 1 || error.detail.step !== undefined ? rows[Number(step)] : undefined;
  if (row === undefined) return error;
  const why = error.message.replace(/^step \d+ of \d+: /, "");
  return new FaultError(fault(error.code, `row ${row.number}: ${why}`, { ...detail, row: row.number }));
}

function fullest(open: ReadonlyMap<number, Group>): number {
  let best = -1;
  let max = -1;
  for (const [fragment, { rows }] of open) {
    if (rows.length <= max) continue;
    best = fragment;
    max = rows.length;
  }
  return best;
}

async function write(
  table: Table<object>,
  rows: readonly QueuedRow[],
  options: { readonly deadlineMs: number; readonly requestId: string },
): Promise<void> {
  const [only] = rows;
  if (only !== undefined && rows.length === 1) await table.put(only.key, only.doc, { ...options, ...expiryOf(only) });
  else
    await table.batch(
      rows.map((row): BatchStep<object> => ({ op: "put", key: row.key, doc: row.doc, ...expiryOf(row) })),
      options,
    );
}

function expiryOf({ expiresAt }: CheckedRow): Pick<CheckedRow, "expiresAt"> {
  return expiresAt === undefined ? {} : { expiresAt };
}

function keyId({ position }: CheckedRow): string {
  return Buffer.from(position.buffer, position.byteOffset, position.byteLength).toString("latin1");
}
