// Copies the tables of an ordinary backup in steps, between which its progress is stored.
// Checkpoints keep arriving between two steps, but a table's state lists only those that a step has ended with.

import type { FileWorkers } from "../bulk/files/workers.js";
import { unlessAborted } from "../bulk/retry.js";
import type { Client } from "../client/index.js";
import { copyCheckpoints } from "./checkpoints/copy.js";
import { locatorOf, partsOf } from "./contents.js";
import { copyRows } from "./copy-rows.js";
import type { Backup, Checkpoint, FileEntry } from "./manifest.js";
import type { RateLimiter } from "./rate-limit.js";
import type { FileNumbers } from "./record-file.js";
import type { TableBackup } from "./table-backup.js";

export interface StepOptions {
  readonly client: Client;
  readonly workers: FileWorkers;
  readonly folder: string;
  readonly numbers: FileNumbers;
  readonly pace: RateLimiter;
  readonly stepBytes: number;
  /** The backups on which this one is based. */
  readonly before: readonly Backup[];
  onProgress(rows: number): void;
  onWarning?(text: string): void;
}

interface Fetch {
  readonly arrived: Checkpoint[];
  readonly ended: Promise<true>;
  onArrival(): void;
}

export class CopySteps {
  private readonly fetches = new Map<TableBackup, Fetch>();

  constructor(
    private readonly tables: readonly TableBackup[],
    private readonly options: StepOptions,
  ) {}

  /** Returns true if all tables are complete. */
  async next(signal: AbortSignal): Promise<boolean> {
    const { options } = this;
    let maxBytes = options.stepBytes;
    for (const table of this.tables) {
      const { state } = table;
      if (state.copy.cursor === undefined && !(await this.takeCheckpoints(table, signal))) return false;
      const from = state.copy;
      state.copy = await copyRows(options.client, state.table, { ...options, signal, from, maxBytes }, options.pace);
      maxBytes -= bytesOf(state.copy.files) - bytesOf(from.files);
      if (maxBytes <= 0) return false;
    }
    return true;
  }

  /** Call after the workers' signal has been aborted. */
  async close(): Promise<void> {
    await Promise.allSettled([...this.fetches.values()].map(({ ended }) => ended));
  }

  /** Waits for the next checkpoint of the table. Returns true if no more will follow. */
  private async takeCheckpoints(table: TableBackup, signal: AbortSignal): Promise<boolean> {
    const fetch = this.fetches.get(table) ?? this.begin(table);
    const arrival = new Promise<false>((resolve) => {
      fetch.onArrival = () => resolve(false);
      if (fetch.arrived.length > 0) resolve(false);
    });
    const hasEnded = await unlessAborted(Promise.race([fetch.ended, arrival]), signal);
    const checkpoints = [...(table.state.copy.checkpoints ?? []), ...fetch.arrived.splice(0)];
    if (checkpoints.length > 0) table.state.copy = { ...table.state.copy, checkpoints };
    return hasEnded;
  }

  private begin(backup: TableBackup): Fetch {
    const { folder, numbers, before, onProgress, onWarning } = this.options;
    const { table, copy } = backup.state;
    const ended = copyCheckpoints({
      ...this.options,
      table,
      done: copy.checkpoints ?? [],
      earlier: earlierCheckpoints(before, table),
      pathOf: locatorOf(before, folder),
      newName: () => `${table}.files.${String(numbers.next(`${table}.files`)).padStart(5, "0")}.bin`,
      onCopied(checkpoint) {
        fetch.arrived.push(checkpoint);
        onProgress(checkpoint.rows);
        fetch.onArrival();
      },
      warn: (text) => onWarning?.(text),
    }).then(() => true as const);
    ended.catch(() => undefined);
    const fetch: Fetch = { arrived: [], ended, onArrival: () => undefined };
    this.fetches.set(backup, fetch);
    return fetch;
  }
}

/** The checkpoints of the table's last full copy, with the backup that holds each part. */
function earlierCheckpoints(chain: readonly Backup[], table: string): Checkpoint[] {
  const [full] = partsOf(chain, table);
  const id = chain.find(({ folder }) => folder === full?.folder)?.manifest.id;
  return (full?.entry.checkpoints ?? []).map((checkpoint) => ({
    ...checkpoint,
    files: checkpoint.files.map((file) => ({
      ...file,
      parts: file.parts.map((part) => ({ ...part, backup: part.backup ?? id })),
    })),
  }));
}

function bytesOf(files: readonly FileEntry[]): number {
  return files.reduce((sum, { bytes }) => sum + bytes, 0);
}
