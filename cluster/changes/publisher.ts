// Copies the changes of one table into its stream, in order for each row.
//
// - All durable state is in the stream. After a start or an error, the publisher replays the feed from the checkpoint
//   and skips versions that the stream already has.
// - A stream with one copy is not synced before it acknowledges, so a killed server may lose its end. Checkpoints
//   therefore trail by a second, and lost messages are published again under new sequences.
// - Readers cannot slow the publisher down, and the cluster never waits for it.

import { setTimeout as sleep } from "node:timers/promises";
import { changeNote } from "../../src/api/protocol/change-subjects.js";
import { toJson } from "../../src/data/query/json.js";
import type { Change, Client } from "../client/index.js";
import { FaultError } from "../platform/fault-error.js";
import { type ChangeStream, labels, type Metadata, type StreamMessage } from "./change-stream.js";
import { type BeforeImage, changeMessage, lastPublished, noteMessage, type PublishedRow, rowName } from "./messages.js";
import { cursorNow } from "./setup.js";

export interface PublisherPorts {
  readonly source: Client;
  readonly stream: ChangeStream;
  /** Called once for an error that repeats. */
  onError?(why: string): void;
}

export interface PublisherStatus {
  /** How long the publisher has been behind the table; 0 if it is not. */
  readonly lagMs: number;
  /** The last error, until the publisher makes progress again. */
  readonly why?: string | undefined;
}

interface Checkpoint {
  readonly entries: Metadata;
  readonly atMs: number;
}

const batchDelayMs = 20;
const checkpointEveryMs = 1_000;
const firstRetryMs = 500;
const maxRetryMs = 8_000;
const pageRows = 500;
/** Limit on concurrent lookups. Their replies must fit into the 64 MiB that the server buffers for a connection. */
const maxLookups = 48;

/** Starts at once and retries after every error, until `stop`. */
export class Publisher {
  private readonly abort = new AbortController();
  private readonly done: Promise<void>;
  private metadata: Metadata = {};
  private maxBodyBytes = 0;
  /** The last acknowledged sequence. */
  private lastSeq = 0;
  /**
   * Sequence of the `begin` message of the last full scan. Earlier messages may be outdated, or belong to a dropped
   * table of the same name.
   */
  private beginSeq = 0;
  private isReplaying = true;
  private nextCheckpoint: Checkpoint | undefined;
  private behindSinceMs: number | undefined = performance.now();
  private why: string | undefined;

  constructor(
    private readonly table: string,
    private readonly ports: PublisherPorts,
  ) {
    this.done = this.run();
  }

  status(): PublisherStatus {
    const lagMs = this.behindSinceMs === undefined ? 0 : Math.ceil(performance.now() - this.behindSinceMs);
    return this.why === undefined ? { lagMs } : { lagMs, why: this.why };
  }

  stop(): Promise<void> {
    this.abort.abort();
    return this.done;
  }

  private async run(): Promise<void> {
    const { signal } = this.abort;
    let retryMs = firstRetryMs;
    while (!signal.aborted) {
      try {
        await this.follow(await this.recover());
      } catch (error) {
        if (signal.aborted) return;
        retryMs = this.why === undefined ? firstRetryMs : Math.min(maxRetryMs, 2 * retryMs);
        const why = error instanceof Error ? error.message : String(error);
        if (why !== this.why) this.ports.onError?.(why);
        this.why = why;
      }
      this.behindSinceMs ??= performance.now();
      await sleep(retryMs, undefined, { signal }).catch(() => undefined);
    }
  }

  /** Returns the cursor to continue from. */
  private async recover(): Promise<string> {
    const { stream } = this.ports;
    const { metadata, lastSeq, maxBodyBytes } = await stream.state();
    this.metadata = metadata;
    this.maxBodyBytes = maxBodyBytes;
    this.nextCheckpoint = undefined;
    this.isReplaying = true;
    const upTo = Number(metadata[labels.upTo] ?? lastSeq);
    if (lastSeq < upTo) await this.requestPast();
    this.lastSeq = Math.max(this.lastSeq, upTo, lastSeq);
    await this.fillLostSequences(lastSeq);
    if (this.metadata[labels.past] === "wanted") await this.publishPast();
    this.beginSeq = (await stream.last(changeNote(this.table, "begin")))?.seq ?? 0;
    return this.metadata[labels.cursor] ?? "";
  }

  private async follow(from: string): Promise<void> {
    const { signal } = this.abort;
    const table = this.ports.source.table(this.table);
    try {
      for (let cursor = from; ;) {
        const watch = table.watch({ cursor, signal, ...(this.isReplaying ? { waitMs: 0 } : {}) });
        const { value: batch } = await watch.batches().next();
        if (batch === undefined) return;
        this.behindSinceMs ??= performance.now();
        await this.publish(batch.changes);
        this.why = undefined;
        if (batch.more !== true) {
          this.isReplaying = false;
          this.behindSinceMs = undefined;
        }
        cursor = batch.cursor;
        await this.checkpoint(cursor);
        // Every poll goes to all fragments, so let changes accumulate.
        if (batch.changes.length > 0 && batch.more !== true) await sleep(batchDelayMs, undefined, { signal });
      }
    } catch (error) {
      if (!(error instanceof FaultError) || (error.code !== "TRIMMED" && error.code !== "BAD_CURSOR")) throw error;
      await this.requestPast();
    }
  }

  /** Schedules a new scan of the whole table, which readers need after changes were missed. */
  private async requestPast(): Promise<void> {
    await this.save({ [labels.past]: "wanted", [labels.cursor]: await cursorNow(this.ports.source, this.table) });
  }

  /**
   * Fills the sequence numbers that the server lost, so that they are not reused. A reader that saw a lost message
   * would skip a new one with the same number.
   */
  private async fillLostSequences(storedSeq: number): Promise<void> {
    for (let seq = storedSeq; seq < this.lastSeq; seq += pageRows) {
      const length = Math.min(pageRows, this.lastSeq - seq);
      await this.ports.stream.append(
        Array.from({ length }, (_, at) => noteMessage(this.table, "lost", seq + at)),
        seq,
      );
    }
  }

  private async publishPast(): Promise<void> {
    const { source, stream } = this.ports;
    const table = source.table(this.table);
    let page = await table.page({ limit: pageRows });
    await this.append([noteMessage(this.table, "begin", this.lastSeq)]);
    const beginSeq = this.lastSeq;
    for (;;) {
      await this.append(page.rows.map((row) => changeMessage(this.table, row, {}, this.maxBodyBytes)));
      this.why = undefined;
      if (page.cursor === null) break;
      page = await table.page({ limit: pageRows, cursor: page.cursor });
    }
    const truncated = (await stream.state()).firstSeq > beginSeq;
    await this.append([noteMessage(this.table, "ready", this.lastSeq, truncated ? { truncated } : {})]);
    await this.save({
      [labels.past]: "scanned",
      [labels.upTo]: String(this.lastSeq),
      [labels.completeFrom]: String(beginSeq),
      [labels.truncatedAt]: truncated ? String(this.lastSeq) : "",
    });
  }

  private async publish(changes: readonly Change<object>[]): Promise<void> {
    const wantsBefore = this.metadata[labels.before] === "true";
    if (!wantsBefore && !this.isReplaying)
      return this.append(changes.map((change) => changeMessage(this.table, change, {}, this.maxBodyBytes)));
    for (let at = 0; at < changes.length; at += maxLookups)
      await this.append(await this.compareWithStream(changes.slice(at, at + maxLookups), wantsBefore));
  }

  /** The messages for those changes that the stream does not have yet. */
  private async compareWithStream(changes: readonly Change<object>[], wantsBefore: boolean): Promise<StreamMessage[]> {
    const { table } = this;
    const stored = await Promise.all(
      changes.map(({ key }) => lastPublished(this.ports.stream, table, key, this.beginSeq)),
    );
    const isComplete = wantsBefore && stored.includes("absent") && (await this.hasAllRows());
    const latest = new Map<string, PublishedRow>();
    return changes.flatMap((change, at) => {
      const name = rowName(table, change.key);
      const previous = latest.get(name) ?? stored[at];
      const row = typeof previous === "object" ? previous : undefined;
      if (row !== undefined && row.version >= change.version) return [];
      latest.set(name, { version: change.version, doc: toJson(change.doc) });
      const isInsert = previous === "absent" && isComplete && change.doc !== null;
      const image: BeforeImage = row?.doc === undefined ? { beforeUnknown: true } : { before: row.doc };
      return [changeMessage(table, change, wantsBefore && !isInsert ? image : {}, this.maxBodyBytes)];
    });
  }

  /** Whether the stream covers every row of the table, so that a row without a message is known not to have existed. */
  private async hasAllRows(): Promise<boolean> {
    const completeFrom = this.metadata[labels.completeFrom];
    // A row that was deleted during the scan has no message either.
    if (completeFrom === undefined || this.isReplayingScan()) return false;
    return (await this.ports.stream.state()).firstSeq <= Number(completeFrom);
  }

  private isReplayingScan(): boolean {
    return this.isReplaying && this.metadata[labels.past] === "scanned";
  }

  private async append(messages: readonly StreamMessage[]): Promise<void> {
    this.abort.signal.throwIfAborted();
    if (messages.length === 0) return;
    await this.ports.stream.append(messages, this.lastSeq);
    this.lastSeq += messages.length;
  }

  /** Saves the position of the previous interval, whose messages are on disk by now. */
  private async checkpoint(cursor: string): Promise<void> {
    const due = this.nextCheckpoint;
    const atMs = performance.now();
    if (due !== undefined && atMs - due.atMs < checkpointEveryMs) return;
    const past = this.isReplayingScan() ? "scanned" : "";
    this.nextCheckpoint = {
      atMs,
      entries: { [labels.cursor]: cursor, [labels.upTo]: String(this.lastSeq), [labels.past]: past },
    };
    if (due === undefined) return;
    if ((await this.ports.stream.state()).lastSeq < this.lastSeq)
      throw new Error("the NATS server lost the end of the stream; publishing it again");
    if (Object.entries(due.entries).some(([label, value]) => this.metadata[label] !== value))
      await this.save(due.entries);
  }

  private async save(entries: Metadata): Promise<void> {
    this.abort.signal.throwIfAborted();
    await this.ports.stream.updateMetadata(entries);
    this.metadata = { ...this.metadata, ...entries };
  }
}
