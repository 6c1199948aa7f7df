// Imports a large file into an empty table as files. The rows are sorted while they are checked, and so are read once.
// Whenever that is not possible, the import takes the ordinary write path.

import { statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { clusterTimeMs } from "../../cluster/backup/cluster-time.js";
import { type CurrentQuota, loadNotes, readPublications } from "../../cluster/backup/settings.js";
import { QuotaTally } from "../../cluster/backup/survey.js";
import { quotaError } from "../../cluster/backup/tenants/quota-check.js";
import { estimateRows, minFileBytes, type RangeText, rangeOf, rangeText } from "../../cluster/bulk/files/fragments.js";
import { TableLoader } from "../../cluster/bulk/files/loader.js";
import { keyAt, rowsIn, sortedSource } from "../../cluster/bulk/files/source.js";
import type { FileWorkers } from "../../cluster/bulk/files/workers.js";
import type { CheckedRow } from "../../cluster/bulk/row-check.js";
import type { RowSorter } from "../../cluster/bulk/row-sorter.js";
import type { Client, Key, TableInfo } from "../../cluster/client/index.js";
import type { PositionRange } from "../../src/data/table/table.js";
import type { LongCommand } from "./long-command.js";
import type { ImportMark, ImportProgress } from "./resume-file.js";

/** Text may grow this much when it is decompressed and encoded. */
const maxGrowth = 16;

/** Call before the table is described, so that a later change of its rules is noticed. */
export async function openLoader(
  client: Client,
  workers: FileWorkers,
  table: string,
  mark: ImportMark | undefined,
): Promise<TableLoader | undefined> {
  return mark !== undefined && mark.sizeBytes * maxGrowth >= minFileBytes()
    ? TableLoader.open(client, table, workers)
    : undefined;
}

export interface FileImportJob {
  readonly client: Client;
  readonly workers: FileWorkers;
  readonly loader: TableLoader;
  readonly sorter: RowSorter;
  readonly info: TableInfo;
  readonly quotas: readonly CurrentQuota[];
  readonly earlier: ImportProgress;
  readonly command: LongCommand;
}

export class FileImport {
  readonly notes: string[] = [];
  private readonly usage: QuotaTally;
  private readonly charge: (row: CheckedRow) => void;
  private bytes = 0;
  private hasFailed = false;

  private constructor(private readonly job: FileImportJob) {
    this.usage = new QuotaTally(job.quotas);
    this.charge = this.usage.counter(job.info.name, job.info);
  }

  /** Undefined if the table is not empty, or if someone follows its changes. */
  static async open(job: FileImportJob, fileBytes: number): Promise<FileImport | undefined> {
    const { client, loader, info, earlier } = job;
    if (earlier.loaded !== undefined) return new FileImport(job);
    if (earlier.rows > 0 || loader.first.obstacle !== undefined || (await estimateRows(client, [info.name])) !== 0)
      return undefined;
    if ((await readPublications(client))?.some(({ table }) => table === info.name)) return undefined;
    const files = new FileImport(job);
    const { bavail = 0, bsize = 0 } = await statfs(tmpdir()).catch(() => ({}) as Record<string, number>);
    if (bavail * bsize < fileBytes) files.giveUp(`${tmpdir()} has no room for the rows; set TMPDIR`);
    return files;
  }

  /** Takes the rows of the first pass. */
  async add(rows: readonly CheckedRow[]): Promise<void> {
    if (this.hasFailed) return;
    for (const row of rows) {
      this.charge(row);
      this.bytes += row.position.length + row.doc.length;
    }
    await this.job.sorter.add(rows).catch((error: Error) => this.giveUp(error.message));
  }

  /** Call after the first pass. Near a quota, only the nodes can tell which rows still fit. */
  async isWorthwhile(): Promise<boolean> {
    const { info, quotas, earlier, sorter } = this.job;
    const mayExceed = quotaError(quotas, { before: new QuotaTally(quotas), after: this.usage }, "") !== undefined;
    const isLarge = this.bytes >= info.fragments * minFileBytes();
    if (this.hasFailed || (earlier.loaded === undefined && (mayExceed || !isLarge))) return false;
    await sorter.finish().catch((error: Error) => this.giveUp(error.message));
    return !this.hasFailed;
  }

  /** Returns the rows that remain to be written, and how many of the loaded ones had expired. */
  async load(save: (loaded: readonly RangeText[]) => Promise<void>) {
    const { client, workers, loader, sorter, info, earlier, command } = this.job;
    const nowMs = await clusterTimeMs(client, info.name);
    const source = sortedSource(sorter, nowMs + (info.ttlMs ?? Number.POSITIVE_INFINITY));
    if (earlier.loaded === undefined) await loader.splitFor((range, pieces) => this.splitKeys(range, pieces), source);
    const result = await loader.load(source, {
      loaded: earlier.loaded?.map(rangeOf) ?? [],
      nowMs,
      onLoaded({ rows, expired }, all) {
        command.onProgress(rows + expired);
        return save(all.map(rangeText));
      },
    });
    this.notes.push(...(await loadNotes(client, info.name, result)));
    return { ...result, rest: rowsIn(workers, source, info, result.left) };
  }

  /** Keys that divide the rows of a range evenly. */
  private splitKeys(range: PositionRange, pieces: number): Key[] {
    const { sorter, info } = this.job;
    const samples = sorter.samplesIn(range);
    const isByPartition = info.partitioning === "hash" && info.key.sort !== undefined && info.partitionSplits !== true;
    return Array.from({ length: pieces - 1 }, (_, at) => {
      const key = keyAt(
        info,
        Buffer.from(samples[Math.floor((samples.length * (at + 1)) / pieces)]?.first ?? "", "latin1"),
      );
      return isByPartition ? ((key as readonly Key[]).slice(0, 1) as Key) : key;
    });
  }

  private giveUp(why: string): void {
    this.job.command.signal.throwIfAborted();
    this.hasFailed = true;
    this.notes.push(`the rows were written one by one, which is slower: ${why}`);
  }
}
