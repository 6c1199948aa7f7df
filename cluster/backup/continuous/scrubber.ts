// Verifies the files of a running backup in the background, so that damage is known before a restore needs them.
// It reads the catalog from disk, because only that one describes completed writes.

import { createHash } from "node:crypto";
import { pause } from "../../bulk/retry.js";
import { damaged } from "../faults.js";
import type { FilePart } from "../manifest.js";
import { storageOf } from "../storage/choice.js";
import { isInBucket, pathIn } from "../storage/location.js";
import { type Catalog, fileNames, readCatalog } from "./catalog.js";
import { checkSizes, recordFiles, useNewFolder } from "./folder.js";

/** Listing a bucket takes a paid request for every thousand objects. */
const sizesEveryMs = { folder: 10_000, bucket: 600_000 };
const checksumsEveryMs = 86_400_000;
/** No node paces these reads. This still verifies several terabytes a day. */
const maxBytesPerS = 64 * 1024 * 1024;

export class Scrubber {
  /** When the checksum of each file was last found correct. */
  private readonly verifiedMs = new Map<string, number>();

  constructor(
    private readonly folder: string,
    private readonly rateBytes: number,
    private readonly signal: AbortSignal,
  ) {}

  /** Calls `report` after each round, with the first damage that it found. */
  async run(report: (damage: string | undefined) => void): Promise<void> {
    while (await pause(isInBucket(this.folder) ? sizesEveryMs.bucket : sizesEveryMs.folder, this.signal)) {
      const catalog = await this.storedCatalog();
      if (catalog === undefined) continue;
      try {
        await this.verify(catalog);
        report(undefined);
      } catch (error) {
        const kept = fileNames((await this.storedCatalog()) ?? catalog);
        const wasPruned = [...fileNames(catalog)].some((name) => !kept.has(name));
        if (!wasPruned && !this.signal.aborted) report(error instanceof Error ? error.message : String(error));
      }
    }
  }

  /** The next checkpoint replaces a catalog that cannot be read. */
  private storedCatalog(): Promise<Catalog | undefined> {
    return readCatalog(this.folder).catch(() => undefined);
  }

  private async verify(catalog: Catalog): Promise<void> {
    await checkSizes(this.folder, catalog);
    for (const [name, atMs] of this.verifiedMs)
      if (performance.now() > atMs + checksumsEveryMs) this.verifiedMs.delete(name);
    for (const file of recordFiles(catalog)) if (!this.verifiedMs.has(file.name)) await this.verifyChecksum(file);
  }

  private async verifyChecksum({ name, bytes, sha256 }: FilePart): Promise<void> {
    const path = pathIn(this.folder, name);
    const hash = createHash("sha256");
    for await (const chunk of storageOf(path).read(path, bytes)) {
      hash.update(chunk);
      await pause((1000 * chunk.length) / Math.min(this.rateBytes, maxBytesPerS), this.signal);
      this.signal.throwIfAborted();
    }
    if (hash.digest("hex") !== sha256) throw damaged(path, "its SHA-256 does not match", useNewFolder);
    this.verifiedMs.set(name, performance.now());
  }
}
