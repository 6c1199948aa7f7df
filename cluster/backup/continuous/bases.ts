// Copies tables in the background, one at a time, while their journals are being read.
// A copy reads strongly, so it waits for the locks that were taken before the journal was opened. It may contain
// anything written before it ended, and so serves only the times after all such writes.

import { withWorkers } from "../../bulk/files/workers.js";
import { type Client, FaultError } from "../../client/index.js";
import { copyCheckpoints } from "../checkpoints/copy.js";
import { copyRows } from "../copy-rows.js";
import type { Checkpoint, FileEntry } from "../manifest.js";
import type { RateLimiter } from "../rate-limit.js";
import { RecordWriter } from "../record-file.js";
import { type Owner, readUpdates } from "../saved-updates.js";
import { storageOf } from "../storage/choice.js";
import { pathIn } from "../storage/location.js";
import { type Catalog, newFileName, type Span } from "./catalog.js";
import type { ChangeWriter } from "./change-writer.js";
import { needsBase } from "./coverage.js";
import { removeFiles } from "./folder.js";

interface Copy {
  readonly span: Span;
  readonly folder: string;
  /** Set if range updates have progress to copy. */
  readonly owner: Owner | undefined;
  readonly hasUpdates: boolean;
  readonly files: readonly FileEntry[];
  readonly checkpoints: readonly Checkpoint[];
}

export class Bases {
  /** The last error of the cluster, until a copy succeeds. */
  problem: string | undefined;
  private running: Promise<void> | undefined;
  private finished: Copy[] = [];
  /** Spans with a copy that the catalog does not list yet. */
  private readonly copied = new Set<Span>();
  private failure: unknown;
  private current: Span | undefined;
  /** Ends the running copies. */
  private stop = new AbortController();

  constructor(
    private readonly client: Client,
    private readonly root: string,
    private readonly catalog: Catalog,
    private readonly changes: ChangeWriter,
    private readonly pace: RateLimiter,
    private readonly warn: (text: string) => void,
  ) {}

  /** Starts copying the tables that need it, unless they are stalled. No changes may be appended during the call. */
  start(stalled: ReadonlySet<number>, updated: ReadonlyMap<number, Owner>, hasUpdates: boolean): void {
    if (this.failure !== undefined) throw this.failure;
    const isLate = ({ source, lateFromMs }: Span): boolean => stalled.has(source) || lateFromMs !== undefined;
    // If the hidden table is older than the reading of its writes, as after an upgrade, only a copy has all its rows.
    const lacksUpdates = ({ source, bases }: Span): boolean => updated.has(source) && bases.at(-1)?.hasUpdates !== true;
    const due = this.catalog.spans.filter(
      (span) => !isLate(span) && !this.copied.has(span) && (needsBase(span, this.catalog) || lacksUpdates(span)),
    );
    const urgent = due.filter(({ bases }) => bases.length === 0);
    if (this.running !== undefined) {
      const isUseless = this.current !== undefined && (isLate(this.current) || this.current.end !== undefined);
      if (urgent.length > 0 && isUseless) this.stop.abort();
      return;
    }
    this.stop = new AbortController();
    const jobs = (urgent.length > 0 ? urgent : due.slice(0, 1)).map((span) => {
      this.changes.endFile(span);
      return { span, folder: newFileName(this.catalog, "rows"), owner: updated.get(span.source), hasUpdates };
    });
    if (jobs.length === 0) this.problem = undefined;
    this.running = this.copyAll(jobs)
      .catch((error: unknown) => {
        this.failure = error;
      })
      .finally(() => {
        this.running = undefined;
      });
  }

  /** Call before a pass. Returns a function that lists the finished copies, given the latest time after that pass. */
  prepare(): (latestMs: number, stalled: ReadonlySet<number>) => void {
    const ready = [...this.finished];
    return (latestMs, stalled) => {
      const listed = ready.filter(({ span }) => !stalled.has(span.source));
      this.finished = this.finished.filter((copy) => !listed.includes(copy));
      for (const { span, folder, files, checkpoints, hasUpdates } of listed) {
        const more = { ...(hasUpdates && { hasUpdates }), ...(checkpoints.length > 0 && { checkpoints }) };
        span.bases.push({ fromMs: latestMs + 1, folder, files: [...files], ...more });
        this.copied.delete(span);
      }
    };
  }

  async close(): Promise<void> {
    this.stop.abort();
    await this.running;
  }

  private async copyAll(jobs: readonly Omit<Copy, "files" | "checkpoints">[]): Promise<void> {
    const { signal } = this.stop;
    for (const job of jobs) {
      const { span, folder, owner } = job;
      if (span.end !== undefined) continue;
      const path = pathIn(this.root, folder);
      const onFault = ({ message }: Error): void => {
        if (span.end === undefined && !signal.aborted) this.problem = `${span.table} cannot be copied: ${message}`;
      };
      // The failure of an earlier copy is reported until one succeeds, but that of a page only until the next page.
      const earlier = this.problem;
      const onProgress = (): void => {
        this.problem = earlier;
      };
      this.current = span;
      const created = [folder];
      try {
        await storageOf(path).makeFolder(path);
        const checkpoints = await this.copyFiles(span, created, signal);
        const { files } = await copyRows(
          this.client,
          span.table,
          { folder: path, from: { files: [], checkpoints }, signal, onFault, onProgress },
          this.pace,
        );
        const writer = new RecordWriter(path, span.table, "rows", [...files]);
        if (owner !== undefined) await this.copyUpdates(owner, writer, signal);
        await storageOf(path).syncFolder(path);
        this.finished.push({ ...job, files: writer.files, checkpoints });
        this.copied.add(span);
        this.problem = undefined;
      } catch (error) {
        await removeFiles(this.root, created);
        if (signal.aborted) return;
        if (!(error instanceof FaultError)) throw error;
        onFault(error);
      }
    }
  }

  /** Adds the names of new files to `created`. Pruning keeps those of a table's last copy. */
  private async copyFiles(span: Span, created: string[], signal: AbortSignal): Promise<Checkpoint[]> {
    const { client, root: folder, catalog, pace, warn } = this;
    const checkpoints: Checkpoint[] = [];
    await withWorkers(signal, (workers) =>
      copyCheckpoints({
        ...{ client, workers, folder, pace, warn, table: span.table },
        done: [],
        earlier: span.bases.at(-1)?.checkpoints ?? [],
        pathOf: ({ name }) => pathIn(folder, name),
        newName: () => created[created.push(newFileName(catalog, "files")) - 1] as string,
        onCopied: (checkpoint) => checkpoints.push(checkpoint),
      }),
    );
    if (checkpoints.length > 0) await storageOf(folder).syncFolder(folder);
    return checkpoints;
  }

  private async copyUpdates(owner: Owner, writer: RecordWriter, signal: AbortSignal): Promise<void> {
    try {
      for await (const records of readUpdates(this.client, owner, signal)) await writer.write(records);
    } finally {
      await writer.finish();
    }
  }
}
