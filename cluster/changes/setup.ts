// Prepares a new publication: where it starts, and whether the table's rows fit into its stream.

import type { Client } from "../client/index.js";
import { labels, type Metadata } from "./change-stream.js";
import { changeMessage } from "./messages.js";

export interface PublicationStart {
  readonly table: string;
  readonly past?: boolean;
  readonly before?: boolean;
  readonly cursor?: string | undefined;
}

/** JetStream's record header and the names of the message headers. */
const messageOverheadBytes = 100;
const sampleMs = 1000;

export async function cursorNow(source: Client, table: string): Promise<string> {
  for await (const { cursor } of source.table(table).watch().batches()) return cursor;
  throw new Error("the change feed ended");
}

/** The metadata of a new stream. Every change after this call will be published. */
export async function initialMetadata(source: Client, start: PublicationStart): Promise<Metadata> {
  const { table, past = false, before = false } = start;
  const cursor = start.cursor ?? (await cursorNow(source, table));
  const isComplete = before && start.cursor === undefined && (await wasEmpty(source, table, cursor));
  return {
    [labels.table]: table,
    [labels.before]: String(before),
    [labels.past]: past ? "wanted" : "",
    [labels.cursor]: cursor,
    [labels.upTo]: "0",
    ...(isComplete ? { [labels.completeFrom]: "1" } : {}),
  };
}

async function wasEmpty(source: Client, table: string, cursor: string): Promise<boolean> {
  const page = await source.table(table).page({ limit: 1 });
  if (page.rows.length > 0 || page.cursor !== null) return false;
  const { value: since } = await source.table(table).watch({ cursor, waitMs: 0 }).batches().next();
  return since?.changes.length === 0 && since.more !== true;
}

/** The stream space that all rows need. A large table is extrapolated from its first rows. */
export async function estimatePastBytes(source: Client, table: string): Promise<number> {
  const endMs = performance.now() + sampleMs;
  let rows = 0;
  let bytes = 0;
  for await (const row of source.table(table).scan()) {
    const { subject, id, body } = changeMessage(table, row, {}, Number.POSITIVE_INFINITY);
    rows++;
    bytes += messageOverheadBytes + subject.length + id.length + Buffer.byteLength(body);
    if (performance.now() < endMs) continue;
    // Extrapolate from the row count. If counting times out, the estimate is too low, but the publisher later reports
    // that the rows did not fit.
    const counted = await source
      .table(table)
      .aggregate({ aggregates: [{ fn: "count" }], deadlineMs: 2 * sampleMs })
      .catch(() => undefined);
    return Math.ceil((bytes / rows) * Math.max(rows, counted?.rowsSeen ?? 0));
  }
  return bytes;
}
