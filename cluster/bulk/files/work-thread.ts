// The functions of the threads on which a backup, restore or import reads and builds files.

import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { copyBytes } from "../../../src/base/kernel/bytes.js";
import { ownershipOf } from "../../../src/control/quota/ownership.js";
import type { Quota } from "../../../src/control/quota/quota.js";
import { expiryOf, withoutExpiry } from "../../../src/data/fragment/expiry.js";
import { documentStart, positionOfRowKey, rowKey } from "../../../src/data/fragment/layout.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import type { Position } from "../../../src/data/table/table.js";
import { loadHash } from "../../platform/hash.js";
import { behindRequests, lowerThreadPriority } from "../../platform/thread-priority.js";
import { readAllBlocks } from "../../store/rocksdb/instance.js";
import { type BuildJob, type Built, buildFiles } from "./build.js";
import { anyPrefix, expiryMsOf, latestOf, mergedRows, openCheckpoint, type RowSources } from "./merged-rows.js";

lowerThreadPriority(behindRequests);

const hashed = Buffer.allocUnsafeSlow(256 * 1024);
const blockBytes = 16 * 1024 * 1024;
const entryOverheadBytes = 200;

export const verify = readAllBlocks;

/** Succeeds if RocksDB can be loaded. */
export function ping(_: undefined): void {}

export async function build(job: BuildJob): Promise<Built> {
  const built = await buildFiles(job, await loadHash());
  readAllBlocks(job.folder);
  return built;
}

/** The SHA-256 of up to `bytes` of a file. */
export function checksum({ path, offset, bytes }: { path: string; offset: number; bytes: number }): string {
  const [hash, fd] = [createHash("sha256"), fs.openSync(path, "r")];
  try {
    for (let done = 0, read = 1; done < bytes && read > 0; done += read) {
      read = fs.readSync(fd, hashed, 0, Math.min(hashed.length, bytes - done), offset + done);
      hash.update(hashed.subarray(0, read));
    }
    return hash.digest("hex");
  } finally {
    fs.closeSync(fd);
  }
}

/** The first rows of the range, and the position of the next one. */
export function read(sources: RowSources): { readonly rows: StoreEntry[]; readonly next: Position | undefined } {
  const rows: StoreEntry[] = [];
  let bytes = 0;
  for (const row of mergedRows(sources)) {
    if (bytes >= blockBytes) return { rows, next: Uint8Array.from(positionOfRowKey(row.key)) };
    bytes += row.key.length + row.value.length + entryOverheadBytes;
    rows.push({ key: row.key, value: copyBytes(row.value) });
  }
  return { rows, next: undefined };
}

export interface Tally {
  rows: number;
  expired: number;
  /** For each of the job's `owners`: the rows and bytes by group. */
  readonly usage: Map<string, { rows: number; bytes: number }>[];
}

export interface Owners {
  readonly quotas: readonly Quota[];
  readonly name: string;
  readonly table: Parameters<typeof ownershipOf>[2];
}

/** Reads all rows. */
export function tally({
  sources,
  nowMs,
  owners,
}: {
  sources: RowSources;
  nowMs: number;
  owners: readonly Owners[];
}): Tally {
  const ownerships = owners.map(({ quotas, name, table }) => ownershipOf(quotas, name, table));
  const found: Tally = { rows: 0, expired: 0, usage: owners.map(() => new Map()) };
  for (const { key, value } of mergedRows(sources)) {
    found.rows++;
    if (expiryOf(value, documentStart) <= nowMs) found.expired++;
    else
      for (const [at, ownership] of ownerships.entries()) {
        const position = positionOfRowKey(key);
        const group = ownership?.of(position);
        if (group === undefined) continue;
        const { rows = 0, bytes = 0 } = found.usage[at]?.get(group) ?? {};
        const size = position.length + withoutExpiry(value.subarray(documentStart)).length;
        found.usage[at]?.set(group, { rows: rows + 1, bytes: bytes + size });
      }
  }
  return found;
}

/** What the sorted rows add to the count of at most one checkpoint. It reads only the rows that they replace. */
export function tallyChanges({ sources, nowMs }: { sources: RowSources; nowMs: number }): Tally {
  const [checkpoint] = sources.checkpoints;
  const instance = checkpoint && openCheckpoint(checkpoint.folder);
  const found: Tally = { rows: 0, expired: 0, usage: [] };
  try {
    for (const row of latestOf(sources)) {
      if (instance?.get(rowKey(anyPrefix, row.position)) !== undefined) found.rows--;
      if (row.doc.length === 0) continue;
      found.rows++;
      if (expiryMsOf(row, sources.defaultExpiryMs) <= nowMs) found.expired++;
    }
    return found;
  } finally {
    instance?.close();
  }
}
