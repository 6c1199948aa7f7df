// Recognizes spans that continue each other, as the slices of a long scan do, and has the kernel's cache filled ahead of
// them. Each span has an iterator of its own, so RocksDB's read-ahead would start again from a few kilobytes.
// Only some spans read ahead. If all did, each would read just the few blocks by which it has advanced.

import type { KeyRange } from "../overlay.js";
import { tuning } from "./tuning.js";

/** What a span has read. */
export interface Loaded {
  readonly bytes: number;
  readonly lastKey: string;
}

interface Span extends KeyRange {
  readonly folder: string;
  readonly reverse: boolean;
}

export interface Scan {
  /** What the span should read ahead in each file, or 0. */
  readonly aheadBytes: number;
  /** The bytes of the earlier spans, and those at which the scan next reads ahead. */
  readonly bytes: number;
  readonly dueBytes: number;
}

const { afterBytes, maxBytes, maxScans } = tuning.longScans;

export class ReadAhead {
  /** The last span of each scan, with the keys at which the next may start. The newest is last. */
  private readonly recent: (Scan & Span)[] = [];

  begin({ folder, from, reverse }: Span): Scan {
    const isContinued = (last: Span): boolean => last.folder === folder && last.from < from && from <= last.to;
    const at = reverse ? -1 : this.recent.findLastIndex(isContinued);
    const { bytes = 0, dueBytes = afterBytes } = (at < 0 ? undefined : this.recent.splice(at, 1)[0]) ?? {};
    if (bytes < dueBytes) return { aheadBytes: 0, bytes, dueBytes };
    const aheadBytes = Math.min(2 * bytes, maxBytes);
    return { aheadBytes, bytes, dueBytes: bytes + aheadBytes / 2 };
  }

  end(span: Span, scan: Scan, { bytes, lastKey }: Loaded): void {
    if (span.reverse || bytes === 0) return;
    this.recent.push({ ...span, ...scan, to: `${lastKey}\0`, bytes: scan.bytes + bytes });
    if (this.recent.length > maxScans) this.recent.shift();
  }
}
