// Reads and writes backup data files, which hold rows or changes as length-prefixed msgpack blocks.
// A file whose size, record count or SHA-256 differs from the manifest is rejected, and the error names the file.

import { createHash } from "node:crypto";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import type { Key } from "../client/index.js";
import { damaged } from "./faults.js";
import type { FileEntry } from "./manifest.js";
import { storageOf } from "./storage/choice.js";
import { pathIn } from "./storage/location.js";
import type { FileWriter } from "./storage/storage.js";

/** A row or its latest change. A null document means that the row was deleted. */
export interface BackupRecord {
  readonly key: Key;
  readonly version: number;
  readonly doc: object | null;
  /** Absent if the row never expires. */
  readonly expiresAt?: Date;
  /** The commit time of a change in a continuous backup. */
  readonly timeMs?: number;
}

export const fileBytes = 64 * 1024 * 1024;
/** Larger blocks are split, unless they hold a single document. */
const blockBytes = 4 * 1024 * 1024;
const lengthBytes = 4;

export function blocksOf(records: readonly BackupRecord[]): { readonly block: Buffer; readonly records: number }[] {
  if (records.length === 0) return [];
  const content = pack(records.map(wireOf));
  if (content.length > blockBytes && records.length > 1) {
    const half = records.length >> 1;
    return [...blocksOf(records.slice(0, half)), ...blocksOf(records.slice(half))];
  }
  const block = Buffer.alloc(lengthBytes + content.length);
  block.writeUInt32BE(content.length);
  block.set(content, lengthBytes);
  return [{ block, records: records.length }];
}

function wireOf({ key, version, doc, expiresAt, timeMs }: BackupRecord): readonly unknown[] {
  if (timeMs !== undefined) return [key, version, doc, expiresAt ?? null, timeMs];
  return expiresAt ? [key, version, doc, expiresAt] : [key, version, doc];
}

const filesPerRun = 1_000_000;

/** Numbers the files of an ordinary backup. No name is used twice, so a late request cannot hit a newer file. */
export class FileNumbers {
  private readonly counts = new Map<string, number>();

  /** `run` counts the attempts at this backup, from 1. */
  constructor(private readonly run: number) {}

  next(series: string): number {
    const count = (this.counts.get(series) ?? 0) + 1;
    this.counts.set(series, count);
    return (this.run - 1) * filesPerRun + count;
  }
}

/** Writes one table's rows or changes to a sequence of files. */
export class RecordWriter {
  private current: OpenFile | undefined;

  constructor(
    private readonly folder: string,
    private readonly table: string,
    private readonly kind: "rows" | "changes",
    /** The finished files, beginning with those of an earlier run. */
    readonly files: FileEntry[] = [],
    private readonly numbers?: FileNumbers,
  ) {}

  /** Returns the number of bytes written. */
  async write(records: readonly BackupRecord[]): Promise<number> {
    let bytes = 0;
    for (const { block, records: count } of blocksOf(records)) {
      await this.append(block, count);
      bytes += block.length;
    }
    return bytes;
  }

  private async append(block: Buffer, records: number): Promise<void> {
    this.current ??= this.openNext();
    const { current } = this;
    await current.writer.append(block);
    current.hash.update(block);
    current.records += records;
    current.bytes += block.length;
    if (current.bytes >= fileBytes) await this.finish();
  }

  async finish(): Promise<void> {
    if (this.current === undefined) return;
    const { name, writer, hash, records, bytes } = this.current;
    this.current = undefined;
    await writer.flush();
    this.files.push({ name, records, bytes, sha256: hash.digest("hex") });
  }

  private openNext(): OpenFile {
    const number = String(this.numbers?.next(`${this.table}.${this.kind}`) ?? this.files.length + 1).padStart(5, "0");
    const name = `${this.table}.${this.kind}.${number}.bin`;
    const writer = storageOf(this.folder).create(pathIn(this.folder, name));
    return { name, writer, hash: createHash("sha256"), records: 0, bytes: 0 };
  }
}

interface OpenFile {
  readonly name: string;
  readonly writer: FileWriter;
  readonly hash: ReturnType<typeof createHash>;
  records: number;
  bytes: number;
}

/**
 * Yields the file's blocks. The checksum is verified only at the end, so a caller that needs verified data must read
 * the file twice. With `mayBeLonger`, anything after the expected size is ignored.
 */
export async function* readRecords(
  folder: string,
  file: FileEntry,
  mayBeLonger = false,
): AsyncGenerator<readonly BackupRecord[]> {
  const path = pathIn(folder, file.name);
  const hash = createHash("sha256");
  let records = 0;
  let bytes = 0;
  let buffered: Buffer = Buffer.alloc(0);
  try {
    for await (const chunk of storageOf(path).read(path, mayBeLonger ? file.bytes : Number.POSITIVE_INFINITY)) {
      hash.update(chunk);
      bytes += chunk.length;
      buffered = buffered.length === 0 ? chunk : Buffer.concat([buffered, chunk]);
      while (buffered.length >= lengthBytes) {
        const size = buffered.readUInt32BE();
        if (size > 2 * blockBytes) throw damaged(path, "a block has an invalid length");
        if (buffered.length < lengthBytes + size) break;
        const block = recordsIn(buffered.subarray(lengthBytes, lengthBytes + size), path);
        buffered = buffered.subarray(lengthBytes + size);
        records += block.length;
        yield block;
      }
    }
  } catch (error) {
    if (error instanceof Error && "syscall" in error) throw damaged(path, `it cannot be read (${error.message})`);
    throw error;
  }
  if (bytes !== file.bytes || buffered.length > 0)
    throw damaged(path, `it has ${bytes} bytes instead of ${file.bytes}`);
  if (records !== file.records || hash.digest("hex") !== file.sha256) throw damaged(path, "its SHA-256 does not match");
}

function recordsIn(block: Uint8Array, path: string): readonly BackupRecord[] {
  const content = unpack(block);
  if (!content.ok || !Array.isArray(content.value)) throw damaged(path, "a block cannot be read");
  return content.value.map((record: unknown) => {
    const [key, version, doc, expiresAt, timeMs]: readonly unknown[] = Array.isArray(record) ? record : [];
    if (!isKey(key) || typeof version !== "number" || typeof doc !== "object")
      throw damaged(path, "a block contains an invalid row");
    const row = expiresAt instanceof Date ? { key, version, doc, expiresAt } : { key, version, doc };
    return typeof timeMs === "number" ? { ...row, timeMs } : row;
  });
}

/** Checks only the key's shape. The cluster validates it fully when the row is written. */
function isKey(key: unknown): key is Key {
  const isPart = typeof key === "string" || typeof key === "number" || key instanceof Date || key instanceof Uint8Array;
  return isPart || Array.isArray(key);
}
