// One table of a running backup: its change feed, and the rows copied so far.

import type { Client } from "../../cluster/client/index.js";
import { withRetries } from "../rows/retry.js";
import { removeFilesExcept, type TableCheckpoint } from "./backup-checkpoint.js";
import { ChangeBuffer } from "./change-buffer.js";
import { type Discontinuity, Feed, type Receiver } from "./feed.js";
import type { Definition, TableEntry } from "./manifest.js";
import { RecordWriter } from "./record-file.js";

export interface TableBackupOptions {
  readonly client: Client;
  readonly folder: string;
  readonly bufferBytes: number;
  readonly signal?: AbortSignal | undefined;
  onWarning?(text: string): void;
}

type TableState = Omit<TableCheckpoint, "cursor" | "changes">;

const discontinuities: Readonly<Record<Discontinuity, string>> = {
  otherHistory: "was replaced or rolled back after the previous backup",
  unverifiable: "can be checked against a previous backup only if both are of cluster version 4",
};

/** An incremental backup continues from the previous one as from a checkpoint that has no rows left to copy. */
export function checkpointAfter({ name, clusterCreatedMs, cursor }: TableEntry): TableCheckpoint {
  return { table: name, clusterCreatedMs, full: false, copy: { files: [], cursor: null }, cursor, changes: [] };
}

export class TableBackup {
  private constructor(
    readonly state: TableState,
    readonly feed: Feed,
    private readonly buffer: ChangeBuffer,
  ) {}

  /** Continues from `saved` if the table descends from it, and otherwise begins a full copy. */
  static async open(
    table: string,
    saved: TableCheckpoint | undefined,
    options: TableBackupOptions,
  ): Promise<TableBackup> {
    const { client, folder, bufferBytes, signal } = options;
    const answer = await withRetries(() => client.cluster.table(table));
    const clusterCreatedMs = "clusterCreatedMs" in answer ? Number(answer.clusterCreatedMs) : undefined;
    const { full = true, copy = { files: [] }, changes = [] } = saved ?? {};
    await removeFilesExcept(folder, [...copy.files, ...changes], table);
    const buffer = new ChangeBuffer(new RecordWriter(folder, table, "changes", [...changes]), bufferBytes);
    const receive: Receiver = (batch) => buffer.add(batch).then(() => signal?.throwIfAborted());
    const state = { table, clusterCreatedMs, full, copy };
    if (saved === undefined) return new TableBackup(state, await Feed.open(client, table, receive), buffer);
    // Table and fragment numbers repeat in another cluster.
    const isSameCluster =
      clusterCreatedMs === undefined || (saved.clusterCreatedMs ?? clusterCreatedMs) === clusterCreatedMs;
    const feed = isSameCluster ? await Feed.resume(client, table, receive, saved.cursor) : "otherHistory";
    if (feed instanceof Feed) return new TableBackup(state, feed, buffer);
    await buffer.close();
    options.onWarning?.(`${table} ${discontinuities[feed]}, so it is copied in full`);
    return TableBackup.open(table, undefined, options);
  }

  /** The state at the time of the call. */
  async checkpoint(): Promise<TableCheckpoint> {
    return { ...this.state, cursor: this.feed.cursor, changes: await this.buffer.flush() };
  }

  /** Ends the backup at this moment, if the returned function is called. The entry lacks its digest. */
  cut(definition: Definition): () => Promise<TableEntry> {
    const { clusterCreatedMs, full, copy } = this.state;
    const position = { clusterCreatedMs, cursor: this.feed.cursor, marks: [...this.feed.marks], full };
    const changes = this.buffer.flush();
    return async () => ({
      ...definition,
      ...position,
      files: [...copy.files, ...(await changes)],
      rows: 0,
      digest: "",
    });
  }

  close(): Promise<void> {
    this.feed.close();
    return this.buffer.close();
  }
}
