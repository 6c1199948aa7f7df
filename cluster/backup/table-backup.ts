// The tables of a running backup, with the rows and changes that have been stored so far.

import type { Hash } from "../../src/base/kernel/hash.js";
import { packMessage } from "../../src/base/kernel/msgpack.js";
import { watchPlaceOf } from "../../src/data/query/cursor.js";
import type { WatchMark } from "../../src/data/query/query.js";
import { withRetries } from "../bulk/retry.js";
import type { Client } from "../client/index.js";
import type { TableCheckpoint } from "./backup-checkpoint.js";
import { keyId } from "./contents.js";
import type { JournalPosition } from "./continuous/catalog.js";
import { updateDecoder, writeDecoder } from "./continuous/change-writer.js";
import type { RowWrite } from "./continuous/commit-order.js";
import { identifyCluster } from "./continuous/journals.js";
import { refusal, tableReplaced } from "./faults.js";
import { JournalFollower } from "./journal-follower.js";
import type { Bookmark, Definition, FileEntry, Manifest, TableEntry } from "./manifest.js";
import { type BackupRecord, type FileNumbers, RecordWriter } from "./record-file.js";
import { readUpdates } from "./saved-updates.js";

export interface TableBackupOptions {
  readonly client: Client;
  readonly hash: Hash;
  readonly folder: string;
  readonly numbers: FileNumbers;
  readonly bufferBytes: number;
  readonly signal: AbortSignal;
  onWarning?(text: string): void;
}

export interface Progress {
  readonly tables: readonly TableCheckpoint[];
  readonly bookmark?: Bookmark | undefined;
  /** It is that of the previous backup, rather than of an interrupted run. */
  readonly isPrevious?: boolean;
}

export interface TableBackup {
  readonly state: Omit<TableCheckpoint, "changes">;
  readonly buffer: ChangeBuffer;
  recordOf(write: RowWrite): BackupRecord;
}

/** An incremental backup continues from the previous one as from a checkpoint that has no rows left to copy. */
export function progressAfter({ tables, bookmark }: Manifest): Progress {
  const copy = { files: [], cursor: null };
  return {
    tables: tables.map(({ name }) => ({ table: name, full: false, copy, changes: [] })),
    bookmark,
    isPrevious: true,
  };
}

export class TableBackups {
  readonly tables: TableBackup[] = [];
  private readonly bySource = new Map<number, TableBackup>();
  private follower: JournalFollower | undefined;

  constructor(private readonly options: TableBackupOptions) {}

  /** Continues each table from `saved` if it descends from that, and otherwise begins a full copy. */
  async open(names: readonly string[], saved: Progress): Promise<JournalFollower> {
    const { options, bySource } = this;
    const { tables, clusterCreatedMs } = await identifyCluster(options.client);
    const states = new Map(saved.tables.map((state) => [state.table, state]));
    const verifiable = saved.bookmark?.positions.filter((one) => names.includes(one.name) && this.hasHashes(one)) ?? [];
    // Table and fragment numbers repeat in another cluster.
    const isSameCluster = saved.bookmark?.clusterCreatedMs === clusterCreatedMs;
    const ids = new Map(tables.map(({ name, id }) => [name, id]));
    const positions = verifiable.filter(({ name, id }) => isSameCluster && ids.get(name) === id);
    for (const { name, source } of positions) bySource.set(source, await this.begin(name, states.get(name)));
    const from = { clusterCreatedMs, positions, pending: saved.bookmark?.pending };
    const follower = new JournalFollower({
      ...options,
      tables: names,
      from,
      mayRestart: saved.isPrevious === true,
      receive: (all) => this.receive(all),
    });
    const sources = await follower.open();
    for (const { name, source } of positions)
      if (sources.get(name) !== source) await bySource.get(source)?.buffer.close();
    for (const name of names) {
      const source = sources.get(name);
      const continued = source === undefined ? undefined : bySource.get(source);
      const table = continued ?? (await this.begin(name));
      if (source === undefined) throw tableReplaced(name);
      bySource.set(source, table);
      this.tables.push(table);
      if (continued !== undefined || !states.has(name)) continue;
      const why = verifiable.some((one) => one.name === name)
        ? "was replaced or rolled back after the previous backup"
        : "can be checked against a previous backup only if both are of cluster version 4";
      const trimmed = follower.trimmed.get(name);
      options.onWarning?.(
        trimmed === undefined
          ? `${name} ${why}, so it is copied in full`
          : `${name} is copied again, because ${trimmed}`,
      );
    }
    this.follower = follower;
    return follower;
  }

  /** Copies the progress of range updates whole, because its journal is not continued from an earlier run or backup. */
  async copyUpdates(signal: AbortSignal): Promise<void> {
    for (const [source, owner] of this.follower?.updatedTables() ?? [])
      for await (const records of readUpdates(this.options.client, owner, signal))
        await this.bySource.get(source)?.buffer.add(records);
  }

  /** Stores the buffered changes. */
  checkpoint(): Promise<TableCheckpoint[]> {
    return Promise.all(this.tables.map(async ({ state, buffer }) => ({ ...state, changes: await buffer.flush() })));
  }

  /** The table's entry in the manifest, without its digest. Call it after the cut. */
  async entryOf({ state, buffer }: TableBackup, definition: Definition, { positions }: Bookmark): Promise<TableEntry> {
    const cursor = positions.find(({ name }) => name === state.table)?.cursor ?? "";
    const { checkpoints } = state.copy;
    const files = [...state.copy.files, ...(await buffer.flush())];
    return {
      ...definition,
      cursor,
      marks: [...this.marksIn(cursor)],
      full: state.full,
      files,
      ...(checkpoints && { checkpoints }),
      rows: 0,
      digest: "",
    };
  }

  async close(): Promise<void> {
    await Promise.all([...this.bySource.values()].map(({ buffer }) => buffer.close()));
  }

  private async begin(table: string, saved?: TableCheckpoint): Promise<TableBackup> {
    const { client, folder, numbers, bufferBytes, signal } = this.options;
    signal.throwIfAborted();
    const recordOf = writeDecoder((await withRetries(() => client.cluster.table(table))).table);
    const { full = true, copy = { files: [] }, changes = [] } = saved ?? {};
    const buffer = new ChangeBuffer(new RecordWriter(folder, table, "changes", [...changes], numbers), bufferBytes);
    return { state: { table, full, copy }, buffer, recordOf };
  }

  /** Ignores the writes of a table whose copy has not begun, because that will contain them. */
  private async receive(writes: readonly RowWrite[]): Promise<void> {
    const updated = [...((writes.length > 0 && this.follower?.updatedTables()) || [])];
    const adding = [...new Set(writes.map(({ source }) => source))].map((source) => {
      const [tableSource = source, owner] = updated.find(([, { updatesSource }]) => updatesSource === source) ?? [];
      const table = this.bySource.get(tableSource);
      const own = writes.filter((write) => write.source === source);
      return table?.buffer.add(own.map(owner === undefined ? table.recordOf : updateDecoder(owner)));
    });
    await Promise.all(adding);
  }

  private hasHashes({ cursor }: JournalPosition): boolean {
    return this.marksIn(cursor).every(({ hash }) => hash !== undefined);
  }

  private marksIn(cursor: string): readonly WatchMark[] {
    const place = watchPlaceOf(cursor, this.options.hash);
    if (!place.ok) throw refusal("this version cannot read the cluster's cursors: use the same version as the cluster");
    return place.value.marks;
  }
}

// Collects the latest change of each row during a backup, and writes them to a file whenever the buffer is full.

const blockRows = 1000;
/** The approximate size of a change's objects on the heap. */
const changeOverheadBytes = 200;

class ChangeBuffer {
  private readonly latest = new Map<string, BackupRecord>();
  private bytes = 0;
  private written: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly writer: RecordWriter,
    private readonly maxBytes: number,
  ) {}

  /** Takes the changes at once and in any order, and resolves when there is room for more. */
  async add(changes: readonly BackupRecord[]): Promise<void> {
    for (const change of changes) {
      const id = keyId(change.key);
      if (change.version >= (this.latest.get(id)?.version ?? 0)) this.latest.set(id, change);
    }
    this.bytes += packMessage(changes).length + changes.length * changeOverheadBytes;
    if (this.bytes >= this.maxBytes) await this.flush();
  }

  /** Resolves with the files that hold exactly the changes added before this call. Fails if an earlier write failed. */
  flush(): Promise<readonly FileEntry[]> {
    const changes = [...this.latest.values()];
    this.latest.clear();
    this.bytes = 0;
    const files = this.written.then(() => this.write(changes));
    this.written = files;
    return files;
  }

  /** Waits for the writes in progress, and discards the remaining changes. */
  async close(): Promise<void> {
    await this.written.catch(() => this.writer.finish()).catch(() => undefined);
  }

  private async write(changes: readonly BackupRecord[]): Promise<readonly FileEntry[]> {
    for (let at = 0; at < changes.length; at += blockRows) await this.writer.write(changes.slice(at, at + blockRows));
    await this.writer.finish();
    return [...this.writer.files];
  }
}
