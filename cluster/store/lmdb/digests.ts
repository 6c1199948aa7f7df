// Maintains the range digests of a store's file (`fragment/digest-buckets.ts`) for its writer.
// Rows are counted when they are flushed: their pages are loaded then anyway, and a hot row counts once per batch.

import { setImmediate as turnPassed } from "node:timers/promises";
import { afterBytes, type Bytes, byteText, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import { allRows, type BucketScan, type BucketSize, DigestBuckets } from "../../../src/data/fragment/digest-buckets.js";
import { rowKeyspace } from "../../../src/data/fragment/layout.js";
import { bucketRange } from "../../../src/data/fragment/range-digests.js";
import { type DigestControl, spanOf } from "../../../src/data/fragment/store.js";
import { bufferOf, withChecksum } from "../checksum.js";
import { type KeyRange, keyBytes, keyRangeOf, type Layer, unclearedParts } from "../overlay.js";
import type { Disk } from "./disk.js";
import { tuning } from "./tuning.js";

interface File {
  readonly disk: Disk;
  /** Deleted ranges whose keys are still in the file. */
  readonly cleared: Layer;
}

/** Except for `control` and `prepareScan`, methods require exclusive use of the writer. */
export class StoreDigests {
  readonly buckets: DigestBuckets;
  /** False while the buckets in memory may differ from those in the file. */
  private isCurrent = false;

  constructor(hash: Hash, size?: BucketSize) {
    this.buckets = new DigestBuckets(hash, size);
  }

  /** The interface for actors. `onRequest` should start the background scans. */
  control(onRequest: () => void): DigestControl {
    const { buckets } = this;
    return {
      align(rows) {
        buckets.align(rows);
        onRequest();
      },
      rebuild(rows) {
        buckets.rebuild(rows);
        onRequest();
      },
    };
  }

  /** Reads the stored buckets, unless the last transaction is known to have succeeded. */
  async load({ disk }: File): Promise<void> {
    if (this.isCurrent) return;
    const keys = bucketRange(allRows);
    await disk.loader.load([spanOf(keys, Number.POSITIVE_INFINITY)], {});
    this.buckets.load(disk.salvage([], keys.from, keys.to));
    this.isCurrent = true;
  }

  /** Call once the result of `update` or `scan` is durable. */
  committed(): void {
    this.isCurrent = true;
  }

  /** The writes to add to the last transaction of a batch. The rows that it replaces should be cached. */
  async update(file: File, { writes, clears }: Layer): Promise<StoreWrite[]> {
    const { buckets } = this;
    await this.load(file);
    this.isCurrent = false;
    buckets.applyRequests();
    if (!buckets.isActive) return [];
    for (const { from, to } of clears) buckets.clear({ from: keyBytes(from), to: keyBytes(to) });
    const deleted = [...file.cleared.clears, ...clears];
    const turn = new Turn();
    const readOld = (key: Bytes): Bytes | undefined => turn.count(readRow(file.disk, deleted, key));
    for (let entry = 0; entry < writes.size; entry++) {
      if (writes.firstByte(entry) !== rowKeyspace) continue;
      buckets.write(writes.key(entry), turn.count(writes.value(entry)), readOld);
      if (turn.ends()) await turnPassed();
    }
    return this.takeWrites();
  }

  /** Loads the rows of the next `scan` within the I/O budget. */
  async prepareScan(file: File): Promise<void> {
    await loadRows(file, this.buckets.nextScan(), true);
  }

  /** Computes one bucket, and returns the writes that store it. */
  async scan(file: File): Promise<StoreWrite[]> {
    await this.load(file);
    this.isCurrent = false;
    const scan = this.buckets.nextScan();
    await loadRows(file, scan, false);
    if (scan !== undefined) {
      for (let from = readSlice(file, scan, scan.span.from); from !== undefined; from = readSlice(file, scan, from))
        await turnPassed();
      scan.end();
    }
    this.buckets.applyRequests();
    return this.takeWrites();
  }

  private takeWrites(): StoreWrite[] {
    return this.buckets.takeWrites().map(({ key, value }) => ({ key, value: value && withChecksum(key, value) }));
  }
}

/** A damaged value is empty. It must not stop the node, because a repair overwrites it. */
function readRow(disk: Disk, deleted: readonly KeyRange[], key: Bytes): Bytes | undefined {
  const text = deleted.length === 0 ? "" : byteText(key);
  if (deleted.some(({ from, to }) => from <= text && text < to)) return undefined;
  const stored = disk.db.get(bufferOf(key));
  return stored && (disk.decode(key, stored) ?? emptyBytes);
}

async function loadRows({ disk, cleared }: File, scan: BucketScan | undefined, background: boolean): Promise<void> {
  if (scan === undefined) return;
  const parts = unclearedParts([cleared], keyRangeOf(scan.span));
  const spans = parts.map(({ from, to }) => ({ ...scan.span, from: keyBytes(from), to: keyBytes(to) }));
  await disk.loader.load(spans, { background });
}

/** Returns the key at which the scan continues, if it does. */
function readSlice({ disk, cleared }: File, scan: BucketScan, from: Bytes): Bytes | undefined {
  const turn = new Turn();
  for (const row of disk.salvage([cleared], from, scan.span.to)) {
    if (!scan.visit(row)) break;
    turn.count(row.value);
    if (turn.ends()) return afterBytes(row.key);
  }
  return undefined;
}

/** Measures the work between two turns of the event loop. */
class Turn {
  private entries = 0;
  private bytes = 0;

  count(value: Bytes | undefined): Bytes | undefined {
    this.entries++;
    this.bytes += value?.length ?? 0;
    return value;
  }

  /** If this returns true, a new turn begins. */
  ends(): boolean {
    if (this.entries < tuning.turn.entries && this.bytes < tuning.turn.bytes) return false;
    this.entries = 0;
    this.bytes = 0;
    return true;
  }
}
