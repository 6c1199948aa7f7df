// An external merge sort of rows by position.
// - Rows with the same position keep the order of their numbers, so the last one still wins.
// - Memory holds one run while rows are added, and one block of each run while they are merged.
// - The temporary file has no name, so nothing is left behind if the process is killed. Other threads read it
//   through its descriptor.

import { randomUUID } from "node:crypto";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { byteText } from "../../src/base/kernel/bytes.js";
import { fault } from "../../src/base/kernel/fault.js";
import { countLeading } from "../../src/data/fragment/range.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { FaultError } from "../platform/fault-error.js";
import type { CheckedRow } from "./row-check.js";
import { compareRows, encodeBlock, mergeRuns, type Run, type SortedRuns, type StoredBlock } from "./sorted-runs.js";

export interface SortLimits {
  readonly runBytes: number;
  readonly blockBytes: number;
  /** How many runs are merged at once. */
  readonly maxRuns: number;
}

const defaultLimits: SortLimits = { runBytes: 64 * 1024 * 1024, blockBytes: 128 * 1024, maxRuns: 512 };
/** The approximate size of a row's objects on the heap. */
const rowOverheadBytes = 400;
const writeBytes = 4 * 1024 * 1024;

type Block = readonly CheckedRow[];

export class RowSorter {
  private rows: CheckedRow[] = [];
  private bytes = 0;
  private readonly runs: Run[] = [];
  private file: FileHandle | undefined;
  private fileBytes = 0;

  constructor(
    private readonly signal?: AbortSignal,
    private readonly limits = defaultLimits,
  ) {}

  async add(rows: Block): Promise<void> {
    for (const row of rows) {
      this.rows.push(row);
      this.bytes += sizeOf(row);
    }
    if (this.bytes >= this.limits.runBytes) await this.writeRun(this.takeRows());
  }

  /** Call once, after the last `add`. */
  async *sorted(): AsyncGenerator<Block> {
    if (this.runs.length === 0) return yield* this.blocksOf(this.takeRows());
    await this.finish();
    yield* this.blocksOf(mergeRuns(this.within()));
  }

  /** Call after the last `add`, and before the functions below. */
  async finish(): Promise<void> {
    const { runs, limits } = this;
    if (this.rows.length > 0) await this.writeRun(this.takeRows());
    while (runs.length > limits.maxRuns)
      await this.writeRun(mergeRuns({ fd: this.file?.fd ?? -1, runs: runs.splice(0, limits.maxRuns) }));
  }

  /** The blocks that may hold rows of the range. */
  within({ from, to }: PositionRange = { from: new Uint8Array(), to: undefined }): SortedRuns {
    const [low, high] = [byteText(from), to && byteText(to)];
    const runs = this.runs.map((run) =>
      run.slice(
        countLeading(run, ({ last }) => last < low),
        high === undefined ? run.length : countLeading(run, ({ first }) => first < high),
      ),
    );
    return { fd: this.file?.fd ?? -1, runs: runs.filter(({ length }) => length > 0) };
  }

  /** The blocks that begin in the range, in order. They show how its bytes are distributed. */
  samplesIn(range: PositionRange): StoredBlock[] {
    const low = byteText(range.from);
    const blocks = this.within(range).runs.flatMap((run) => run.filter(({ first }) => first >= low));
    return blocks.sort((a, b) => (a.first < b.first ? -1 : 1));
  }

  /** An estimate. */
  bytesIn(range: PositionRange): number {
    return this.samplesIn(range).reduce((sum, { bytes }) => sum + bytes, 0);
  }

  async close(): Promise<void> {
    await this.file?.close();
  }

  private takeRows(): Block {
    const rows = this.rows.sort(compareRows);
    this.rows = [];
    this.bytes = 0;
    return rows;
  }

  private *blocksOf(rows: Iterable<CheckedRow>): Generator<Block> {
    let [block, bytes] = [[] as CheckedRow[], 0];
    for (const row of rows) {
      block.push(row);
      bytes += sizeOf(row);
      if (bytes < this.limits.blockBytes) continue;
      yield block;
      [block, bytes] = [[], 0];
    }
    if (block.length > 0) yield block;
  }

  private async writeRun(rows: Iterable<CheckedRow>): Promise<void> {
    this.file ??= await openTemporary().catch(explain);
    const run: StoredBlock[] = [];
    let unwritten: Uint8Array[] = [];
    const flush = async (): Promise<void> => {
      await this.file?.appendFile(Buffer.concat(unwritten)).catch(explain);
      unwritten = [];
    };
    for (const block of this.blocksOf(rows)) {
      this.signal?.throwIfAborted();
      const { content, stored } = encodeBlock(block, this.fileBytes);
      run.push(stored);
      this.fileBytes += content.length;
      if (unwritten.push(content) * this.limits.blockBytes >= writeBytes) await flush();
    }
    await flush();
    this.runs.push(run);
  }
}

function sizeOf({ doc, position }: CheckedRow): number {
  return doc.length + 2 * position.length + rowOverheadBytes;
}

async function openTemporary(): Promise<FileHandle> {
  const path = join(tmpdir(), `foreshard-sort-${process.pid}-${randomUUID()}`);
  const file = await open(path, "ax+", 0o600);
  await rm(path);
  return file;
}

function explain({ message }: Error): never {
  const remedy = "set TMPDIR to a folder with room for a copy of them";
  throw new FaultError(fault("NOT_POSSIBLE", `the rows cannot be sorted in ${tmpdir()} (${message}); ${remedy}`));
}
