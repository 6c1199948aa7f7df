// The rows of a table in a backup, as a source for worker threads: its checkpoints, and its other rows in sorted runs.

import { compareBytes } from "../../../src/base/kernel/bytes.js";
import { covers, intersect, withoutRange } from "../../../src/data/fragment/range.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { allPositions, rangeOf } from "../../bulk/files/fragments.js";
import type { RowSources } from "../../bulk/files/merged-rows.js";
import type { LoadSource } from "../../bulk/files/source.js";
import { explainFullDisk, type FileWorkers, removeFolder } from "../../bulk/files/workers.js";
import type { RowSorter } from "../../bulk/row-sorter.js";
import { FaultError } from "../../client/index.js";
import { damaged, refusal } from "../faults.js";
import type { Checkpoint } from "../manifest.js";
import { type PartLocator, provideFile } from "./stored-files.js";

export interface Checkpoints {
  readonly list: readonly Checkpoint[];
  readonly pathOf: PartLocator;
}

export interface Piece {
  readonly range: PositionRange;
  /** Absent between checkpoints. */
  readonly checkpoint?: Checkpoint;
}

interface Held extends Required<Piece> {
  folder: Promise<string> | undefined;
  /** What has not been released. */
  needed: readonly PositionRange[];
}

export class BackupSource implements LoadSource {
  private readonly held: readonly Held[];

  /** `sorter` must be finished. With `verifies`, each file's checksum is compared before it is used. */
  constructor(
    private readonly workers: FileWorkers,
    private readonly sorter: RowSorter,
    private readonly checkpoints: Checkpoints | undefined,
    private readonly verifies: boolean,
  ) {
    this.held = (checkpoints?.list ?? [])
      .map((checkpoint) => ({
        checkpoint,
        range: rangeOf(checkpoint),
        folder: undefined,
        needed: [rangeOf(checkpoint)],
      }))
      .sort((a, b) => compareBytes(a.range.from, b.range.from));
  }

  /** The checkpoints and the ranges between them, in order. */
  pieces(): Piece[] {
    const gaps = this.held.reduce<readonly PositionRange[]>(
      (left, { range }) => withoutRange(left, range),
      [allPositions],
    );
    return [...this.held, ...gaps.map((range) => ({ range }))].sort((a, b) => compareBytes(a.range.from, b.range.from));
  }

  hasSortedRowsIn(range: PositionRange): boolean {
    return this.sorter.within(range).runs.length > 0;
  }

  /** Assumes that a range has half of a checkpoint that it does not cover. */
  bytesIn(range: PositionRange): number {
    const shares = this.overlapping(range).map((one) => one.checkpoint.rowBytes / (covers(range, one.range) ? 1 : 2));
    return shares.reduce((sum, bytes) => sum + bytes, this.sorter.bytesIn(range));
  }

  async use<T>(range: PositionRange, work: (sources: RowSources) => Promise<T>): Promise<T> {
    const { workers } = this;
    const checkpoints: RowSources["checkpoints"][number][] = [];
    try {
      for (const one of this.overlapping(range)) {
        one.folder ??= this.provide(one.checkpoint);
        checkpoints.push({ folder: await one.folder, range: one.range });
      }
      return await work({
        range,
        checkpoints,
        sorted: this.sorter.within(range),
        defaultExpiryMs: Number.POSITIVE_INFINITY,
      });
    } catch (error) {
      workers.signal?.throwIfAborted();
      if (!(await workers.areAvailable()))
        throw refusal(
          "this backup holds files of RocksDB, which cannot be loaded here: use Linux with glibc 2.34 or newer",
        );
      const explained = explainFullDisk(error);
      const [first] = this.overlapping(range)[0]?.checkpoint.files.flatMap(({ parts }) => parts) ?? [];
      if (explained instanceof FaultError || !(explained instanceof Error) || first === undefined) throw explained;
      throw damaged(`the checkpoint with ${this.checkpoints?.pathOf(first)}`, explained.message);
    }
  }

  async release(range: PositionRange): Promise<void> {
    for (const one of this.overlapping(range)) {
      one.needed = withoutRange(one.needed, range);
      if (one.needed.length > 0) continue;
      const { folder } = one;
      one.folder = undefined;
      await folder?.then(removeFolder);
    }
  }

  private overlapping(range: PositionRange): Held[] {
    return this.held.filter((one) => intersect(one.range, range) !== undefined);
  }

  private async provide({ files }: Checkpoint): Promise<string> {
    const { workers, checkpoints, verifies } = this;
    const folder = await workers.newFolder();
    for (const file of files) await provideFile(workers, file, checkpoints?.pathOf ?? String, folder, verifies);
    return folder;
  }
}
