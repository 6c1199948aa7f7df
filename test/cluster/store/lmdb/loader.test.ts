// Uncached reads of a store on LMDB, judged by the major page faults of the reading thread.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import { lmdbFileIn } from "../../../../cluster/store/folder.js";
import { tuning } from "../../../../cluster/store/lmdb/tuning.js";
import type { NodeStore } from "../../../../cluster/store/store.js";
import type { StoreRead } from "../../../../src/base/kernel/effect.js";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { spanOf } from "../../../../src/data/fragment/store.js";
import { evict } from "../../../../tools/lab/live/disk-usage.js";
import { durably, keyOf, openOnLmdb, rowsOf } from "../support.js";

const rows = 12_000;
const majorFaults = (): number => Number(readFileSync("/proc/thread-self/stat", "utf8").split(") ")[1]?.split(" ")[9]);

function randomRead(random: Random): StoreRead {
  const first = random.below(rows);
  const [from, to] = [keyOf(0x10, first), keyOf(0x10, first + 1 + random.below(60))];
  return random.next() < 0.4 ? from : spanOf({ from, to }, 100, undefined, random.next() < 0.5);
}

function perform({ store }: NodeStore, read: StoreRead): unknown {
  return read instanceof Uint8Array ? store.get(read) : [...store.range(read.from, read.to, read.reverse)];
}

describe("uncached reads of a large store on LMDB", () => {
  const { cachedStoreBytes } = tuning;
  let dir: string;
  before(async () => {
    // The system's temporary folder may be in memory.
    dir = await mkdtemp(fileURLToPath(new URL("./uncached-", import.meta.url)));
    const first = await openOnLmdb(dir);
    await durably(first, rowsOf(0x10, rows, 600));
    await first.close(true);
    await evict(lmdbFileIn(dir));
    Object.assign(tuning, { cachedStoreBytes: 0 });
  });
  after(async () => {
    Object.assign(tuning, { cachedStoreBytes });
    await rm(dir, { recursive: true, force: true });
  });

  it("wait for the disk only if they were not prefetched", async () => {
    const [store, random] = [await openOnLmdb(dir), seededRandom(3)];
    let faults = 0;
    for (const read of Array.from({ length: 150 }, () => randomRead(random))) {
      assert.equal(store.store.isCached?.(read), false);
      await new Promise<void>((done) => store.prefetch([read], false, done));
      const before = majorFaults();
      perform(store, read);
      faults += majorFaults() - before;
    }
    // The count includes the program's own pages, of which a few may be uncached.
    assert.ok(faults <= 3, `${faults} major faults`);
    const before = majorFaults();
    for (let n = 0; n < 50; n++) perform(store, randomRead(random));
    assert.ok(majorFaults() - before > 25);
    await store.close(false);
  });
});
