import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { packCleared, unpackRedo } from "../../../../cluster/store/identity.js";
import { IoAccount, IoBudget } from "../../../../cluster/store/io.js";
import { StoreDigests } from "../../../../cluster/store/lmdb/digests.js";
import { Disk } from "../../../../cluster/store/lmdb/disk.js";
import { tuning } from "../../../../cluster/store/lmdb/tuning.js";
import { Writer } from "../../../../cluster/store/lmdb/writer.js";
import { Layer } from "../../../../cluster/store/overlay.js";
import { getIn, rangeIn } from "../../../../cluster/store/reads.js";
import type { StoreClear, StoreWrite } from "../../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { testHash } from "../../../hash.js";
import { SimStore } from "../../../sim/store.js";
import { asJob, contentsOf, keyOf, keyspace, rowsOf } from "../support.js";

describe("range deletions on LMDB", () => {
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
      get: (key) => getIn(disk.keys, [writer.cleared], key),
      range: (from, to, reverse) => rangeIn(disk.keys, [writer.cleared], from, to, reverse),
    });

  beforeEach(async () => {
    Object.assign(tuning, { clearSlice: 6 });
    dir = await mkdtemp(join(tmpdir(), "foreshard-deletion-"));
    disk = new Disk({ dir, io: new IoAccount(IoBudget.of()), onDamage: () => undefined });
    writer = openWriter();
  });
  afterEach(async () => {
    Object.assign(tuning, { clearSlice });
    await disk.close();
    await rm(dir, { recursive: true, force: true });
  });

  it("a large deletion takes one transaction, and hides its rows from jobs too", async () => {
    await flush(rowsOf(0x10, 100, 1), []);
    const lastId = (): unknown => Reflect.get(disk.db.getStats(), "lastTxnId");
    const transaction = Number(lastId());
    await flush(rowsOf(0x10, 1, 2), [keyspace(0x10)]);
    assert.equal(lastId(), transaction + 1);
    assert.equal(contents().length, 1);
    assert.deepEqual(await asJob(dir, contentsOf), contents());
    while (writer.needsSweep) await writer.sweep();
    assert.equal(disk.db.getCount(), 1);
  });

  it("equals a plain map under random batches, sweeps and crashes", async () => {
    const random = seededRandom(11);
    const model = new SimStore("model");
    const crash = new Error("crash");
    const { write } = disk;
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
      disk.write = async (changes) => {
        await write.call(disk, changes);
        assert.ok(random.next() > 0.2, crash);
      };
      await flush(writes, clears).catch((error: unknown) => {
        assert.equal(error, crash);
        disk.write = write;
        writer = openWriter();
        return writer.recover();
      });
      disk.write = write;
      if (!writer.cleared.empty) deferred++;
      if (random.next() < 0.3) await writer.sweep();
      assert.deepEqual(contents(), contentsOf(model), `round ${round}`);
    }
    assert.ok(deferred > 10);
  });

  it("detects a damaged record of cleared ranges", () => {
    const record = packCleared([{ from: "first", to: "last" }]);
    assert.equal(unpackRedo(record).clears.length, 1);
    record.write("p", record.indexOf("last"));
    assert.throws(() => unpackRedo(record), /damaged/);
  });
});
