// Loads the pages ahead of a worker thread's scan, many at a time and within the node's background I/O budget.

import { readSync } from "node:fs";
import { afterBytes, type Bytes } from "../../../src/base/kernel/bytes.js";
import { advise } from "../../platform/page-cache.js";
import type { IoBudget } from "../../store/io.js";
import type { Run } from "../../store/lmdb-page.js";
import type { PageFile } from "../../store/page-file.js";
import { tuning } from "../../store/tuning.js";

const step = { reverse: false, maxEntries: 4096, maxBytes: 512 * 1024 };

export class ReadAhead {
  private readonly buffer = Buffer.allocUnsafeSlow(tuning.load.maxRunBytes);

  /** `stop` is non-zero when the job must stop. `onStep` is called before each load, and may throw. */
  constructor(
    private readonly file: PageFile,
    private readonly budget: IoBudget,
    private readonly stop: Int32Array,
    private readonly onStep: () => void,
  ) {}

  /** Loads the first entries of a scan. Returns a function to call for each entry that it passes. */
  begin(from: Bytes, to: Bytes): (key: Bytes, keyLength: number, valueBytes: number) => void {
    let [entries, bytes] = [0, 0];
    this.load(from, to);
    return (key, keyLength, valueBytes) => {
      bytes += valueBytes;
      if (++entries < step.maxEntries && bytes < step.maxBytes) return;
      [entries, bytes] = [0, 0];
      this.load(afterBytes(key.subarray(0, keyLength)), to);
    };
  }

  private load(from: Bytes, to: Bytes): void {
    this.onStep();
    for (let round = 0; round < tuning.load.maxRounds; round++) {
      const runs = this.file.missing({ ...step, from, to }, {});
      if (runs.length === 0) return;
      this.read(runs);
    }
  }

  private read(runs: readonly Run[]): void {
    const { fd, meta } = this.file;
    const { pageBytes } = meta;
    for (const { first, count } of runs) {
      const delayMs = this.budget.reserve(count * pageBytes);
      if (delayMs >= 1) Atomics.wait(this.stop, 0, 0, delayMs);
      advise(fd, "willNeed", first * pageBytes, count * pageBytes);
    }
    for (const run of runs) {
      readSync(fd, this.buffer, 0, run.count * pageBytes, run.first * pageBytes);
      this.file.loaded(run, this.buffer, meta);
    }
  }
}
