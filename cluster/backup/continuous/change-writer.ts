// Appends the changes of each table to its current file. A new process never appends to the files of an earlier one,
// which may end with data that the catalog does not list.

import { createHash, type Hash } from "node:crypto";
import { changeOf } from "../../../actors/router/rows.js";
import type { Definition } from "../manifest.js";
import { type BackupRecord, blocksOf, fileBytes } from "../record-file.js";
import { type Owner, updateRecord } from "../saved-updates.js";
import { storageOf } from "../storage/choice.js";
import { pathIn } from "../storage/location.js";
import type { FileWriter } from "../storage/storage.js";
import { type Catalog, type ChangeFile, newFileName, type Span } from "./catalog.js";
import type { RowWrite, TimedWrite } from "./commit-order.js";

export type Decoder = (write: RowWrite) => BackupRecord;

const blockRows = 1000;

export class ChangeWriter {
  private readonly current = new WeakMap<
    Span,
    { readonly file: ChangeFile; readonly hash: Hash; readonly writer: FileWriter }
  >();

  constructor(
    private readonly folder: string,
    private readonly catalog: Catalog,
  ) {}

  /** Makes the next changes go to a new file. */
  endFile(span: Span): void {
    this.current.delete(span);
  }

  /** Resolves once the writes are on disk. */
  async append(
    span: Span,
    writes: readonly TimedWrite[],
    recordOf = writeDecoder(span.definitions[0]?.definition),
  ): Promise<void> {
    const { file, hash, writer } = this.current.get(span) ?? this.beginFile(span);
    // The writes of a late table are older than the last checkpoint.
    for (const { timeMs } of writes) file.fromMs = Math.min(file.fromMs, timeMs);
    try {
      for (let at = 0; at < writes.length; at += blockRows)
        for (const { block, records } of blocksOf(recordsOf(writes.slice(at, at + blockRows), recordOf))) {
          await writer.append(block);
          hash.update(block);
          file.records += records;
          file.bytes += block.length;
        }
    } finally {
      await writer.flush();
    }
    file.sha256 = hash.copy().digest("hex");
    if (file.bytes >= fileBytes) this.endFile(span);
  }

  private beginFile(span: Span) {
    const name = newFileName(this.catalog, "changes");
    const file = { name, fromMs: this.catalog.coveredMs, records: 0, bytes: 0, sha256: "" };
    const begun = {
      file,
      hash: createHash("sha256"),
      writer: storageOf(this.folder).create(pathIn(this.folder, name)),
    };
    span.changes.push(file);
    this.current.set(span, begun);
    return begun;
  }
}

function recordsOf(writes: readonly TimedWrite[], recordOf: Decoder): BackupRecord[] {
  return writes.map((write) => ({ ...recordOf(write), timeMs: write.timeMs }));
}

/** For the writes of the hidden table in which the range updates of `owner` record their progress. */
export function updateDecoder(owner: Owner): Decoder {
  const recordOf = writeDecoder();
  return (write) => updateRecord(owner, recordOf(write));
}

export function writeDecoder(shape?: Pick<Definition, "partitioning" | "key">): Decoder {
  // Decoding a key does not depend on its declared types.
  const key = { partition: "any" as const, ...(shape?.key.sort && { sort: "any" as const }) };
  const table = { id: 0, name: "", partitioning: shape?.partitioning ?? "hash", key, replicas: 0 };
  return ({ position, version, document }) =>
    changeOf(table, { lsn: 0, position, version, document: document ?? undefined });
}
