// An external merge sort of rows by position. In that order, a store fills one page after another, whereas in random
// order each row of a large table costs a read and a write of its own page.
// - Rows with the same position keep the order of their numbers, so the last one still wins.
// - Memory holds one run while rows are added, and one block of each run while they are merged.
// - The temporary file has no name, so nothing is left behind if the process is killed.

import { randomUUID } from "node:crypto";
import { type FileHandle, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { compareBytes } from "../../src/base/kernel/bytes.js";
import { fault } from "../../src/base/kernel/fault.js";
import { packMessage, unpackInPlace } from "../../src/base/kernel/msgpack.js";
import { FaultError } from "../client/index.js";
import type { CheckedRow } from "./row-check.js";

export interface SortLimits {
  readonly runBytes: number;
  readonly blockBytes: number;
  /** How many runs are merged at once. */
  readonly maxRuns: number;
}

const defaultLimits: SortLimits = { runBytes: 64 * 1024 * 1024, blockBytes: 128 * 1024, maxRuns: 512 };
/** The approximate size of a row's objects on the heap. */
const rowOverheadBytes = 400;
/** Each block begins with its length and its CRC-32. */
const headerBytes = 8;

type Block = readonly CheckedRow[];
type Blocks = AsyncGenerator<Block>;

/** A range of the temporary file. */
interface Run {
  readonly start: number;
  readonly end: number;
}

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
  async *sorted(): Blocks {
    const { maxRuns, blockBytes } = this.limits;
    const takeRuns = (): Blocks[] => this.runs.splice(0, maxRuns).map((run) => this.readRun(run));
    while (this.runs.length > maxRuns) await this.writeRun(merge(takeRuns(), blockBytes));
    yield* merge([...takeRuns(), this.takeRows()], blockBytes);
  }

  async close(): Promise<void> {
    await this.file?.close();
  }

  private async *takeRows(): Blocks {
    const rows = this.rows.sort(compareRows);
    this.rows = [];
    this.bytes = 0;
    for (let start = 0, end = 0; start < rows.length; start = end) {
      for (let bytes = 0; end < rows.length && bytes < this.limits.blockBytes; )
        bytes += sizeOf(rows[end++] as CheckedRow);
      yield rows.slice(start, end);
    }
  }

  private async writeRun(blocks: Blocks): Promise<void> {
    const start = this.fileBytes;
    this.file ??= await openTemporary().catch(explain);
    for await (const block of blocks) {
      this.signal?.throwIfAborted();
      const content = packMessage(block);
      const bytes = Buffer.concat([Buffer.alloc(headerBytes), content]);
      bytes.writeUInt32BE(content.length);
      bytes.writeUInt32BE(crc32(content), 4);
      await this.file.appendFile(bytes).catch(explain);
      this.fileBytes += bytes.length;
    }
    this.runs.push({ start, end: this.fileBytes });
  }

  private async *readRun({ start, end }: Run): Blocks {
    for (let at = start; at < end; ) {
      const header = await this.read(at, headerBytes);
      const content = await this.read(at + headerBytes, Math.min(header.readUInt32BE(), end - at));
      const block = crc32(content) === header.readUInt32BE(4) ? unpackInPlace(content) : undefined;
      if (block?.ok !== true) explain(new Error("the temporary file is damaged"));
      at += headerBytes + content.length;
      yield block.value as Block;
    }
  }

  private async read(position: number, length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafe(length);
    await this.file?.read(bytes, 0, length, position).catch(explain);
    return bytes;
  }
}

export function compareRows(a: CheckedRow, b: CheckedRow): number {
  return compareBytes(a.position, b.position) || a.number - b.number;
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

/** The next row of one source. */
interface Head {
  readonly source: Blocks;
  readonly block: Block;
  readonly index: number;
  readonly row: CheckedRow;
}

async function* merge(sources: readonly Blocks[], blockBytes: number): Blocks {
  const heads: Head[] = [];
  for (const source of sources) insert(heads, await nextBlock(source));
  let merged: CheckedRow[] = [];
  let bytes = 0;
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const { source, block, index, row } = head;
    merged.push(row);
    bytes += sizeOf(row);
    insert(heads, headAt(source, block, index + 1) ?? (await nextBlock(source)));
    if (bytes < blockBytes && heads.length > 0) continue;
    yield merged;
    merged = [];
    bytes = 0;
  }
}

async function nextBlock(source: Blocks): Promise<Head | undefined> {
  const { done, value } = await source.next();
  return done === true ? undefined : headAt(source, value, 0);
}

function headAt(source: Blocks, block: Block, index: number): Head | undefined {
  const row = block[index];
  return row && { source, block, index, row };
}

/** Keeps `heads` in descending order. */
function insert(heads: Head[], head: Head | undefined): void {
  if (head === undefined) return;
  let low = 0;
  for (let high = heads.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (compareRows((heads[middle] as Head).row, head.row) > 0) low = middle + 1;
    else high = middle;
  }
  heads.splice(low, 0, head);
}
