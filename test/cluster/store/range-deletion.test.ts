import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { StoreDigests } from "../../../cluster/store/digests.js";
import { type Disk, openDisk } from "../../../cluster/store/disk.js";
import { releaseFreePages } from "../../../cluster/store/free-pages.js";
import { packCleared, unpackRedo } from "../../../cluster/store/identity.js";
import { IoAccount, IoBudget } from "../../../cluster/store/io.js";
import { Layer } from "../../../cluster/store/overlay.js";
import { getIn, rangeIn } from "../../../cluster/store/reads.js";
import { tuning } from "../../../cluster/store/tuning.js";
import { Writer } from "../../../cluster/store/writer.js";
import { loadZstd } from "../../../cluster/store/zstd.js";
import type { StoreClear, StoreWrite } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { testHash } from "../../hash.js";
import { SimStore } from "../../sim/store.js";
import { asJob, contentsOf, keyOf, keyspace, rowsOf } from "./compaction-support.js";

describe("range deletions and free pages", () => {
  const { clearSlice } = tuning;
  let dir: string;
  let disk: Disk;
  let writer: Writer;

  const openWriter = (): Writer => new Writer(disk, new StoreDigests(testHash));
  function flush(writes: readonly StoreWrite[], clears: readonly StoreClear[]): Promise<void> {
    const layer = new Layer();
    layer.add(writes, clears);
    return writer.flush(layer);
  }
  const contents = (): string[] =>
    contentsOf({
      get: (key) => getIn(disk, [writer.cleared], key),
      range: (from, to, reverse) => rangeIn(disk, [writer.cleared], from, to, reverse),
    });

  beforeEach(async () => {
    Object.assign(tuning, { clearSlice: 6 });
    dir = await mkdtemp(join(tmpdir(), "foreshard-deletion-"));
    disk = openDisk({ dir, io: new IoAccount(IoBudget.of()), zstd: await loadZstd(), onDamage: () => undefined });
    writer = openWriter();
  });
  afterEach(async () => {
    Object.assign(tuning, { clearSlice });
    await disk.close();
    await rm(dir, { recursive: true, force: true });
  });

  it("a large deletion takes one transaction, and hides its rows from jobs too", async () => {
    await flush(rowsOf(0x10, 100, 1), []);
    const { transaction } = disk.file.meta;
    await flush(rowsOf(0x10, 1, 2), [keyspace(0x10)]);
    assert.equal(disk.file.meta.transaction, transaction + 1);
    assert.equal(contents().length, 1);
    assert.deepEqual(await asJob(dir, contentsOf), contents());
    while (writer.needsSweep) await writer.sweep();
    assert.equal(disk.db.getCount(), 1);
  });

  it("equals a plain map under random batches, sweeps, crashes and released pages", async () => {
    const random = seededRandom(11);
    const model = new SimStore("model");
    const crash = new Error("crash");
    let deferred = 0;
    for (let round = 0; round < 120; round++) {
      const [first, from] = [random.below(100), random.below(100)];
      const writes = Array.from({ length: random.below(30) }, () => ({
        key: keyOf(0x10, first + random.below(40)),
        value: random.next() < 0.1 ? undefined : new Uint8Array(random.next() ** 6 * 20_000).fill(round),
      }));
      const clears = random.next() < 0.4 ? [{ from: keyOf(0x10, from), to: keyOf(0x10, from + random.below(60)) }] : [];
      model.commit(writes, clears, undefined);
      // A crash after any transaction of the batch.
      writer.mirror = { journal: () => undefined, follow: async () => assert.ok(random.next() > 0.2, crash) };
      await flush(writes, clears).catch((error: unknown) => {
        assert.equal(error, crash);
        writer = openWriter();
        return writer.recover();
      });
      writer.mirror = undefined;
      if (!writer.cleared.empty) deferred++;
      if (random.next() < 0.3) await writer.sweep();
      if (round % 4 === 0) await releaseFreePages(disk, 0);
      assert.deepEqual(contents(), contentsOf(model), `round ${round}`);
    }
    assert.ok(deferred > 10);
  });

  it("releases no page that an open reader can reach", async () => {
    await flush(rowsOf(0x10, 4, 500_000), []);
    const transaction = disk.db.useReadTransaction();
    const read = () => disk.db.get(Buffer.from(keyOf(0x10, 3)), { transaction });
    const expected = read() ?? assert.fail();
    for (let n = 0; n < 4; n++) await flush(rowsOf(0x10, 4, n), []);
    await releaseFreePages(disk, 0);
    assert.ok(read()?.equals(expected));
    transaction.done();
    await releaseFreePages(disk, 0);
    assert.ok(disk.file.allocatedBytes() < 500_000);
  });

  it("detects a damaged record of cleared ranges", () => {
    const record = packCleared([{ from: "first", to: "last" }]);
    assert.equal(unpackRedo(record).clears.length, 1);
    record.write("p", record.indexOf("last"));
    assert.throws(() => unpackRedo(record), /damaged/);
  });
});
