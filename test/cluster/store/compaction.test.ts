import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../../cluster/nats-server/until.js";
import { type NodeStore, openStore, type Snapshot } from "../../../cluster/store/store.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { hangMs } from "../../hang.js";
import { must } from "../../results.js";
import { SimStore } from "../../sim/store.js";
import {
  asJob,
  assertHolds,
  compacted,
  contentsOf,
  createSparseStore,
  durably,
  keyOf,
  openCompacting,
  rowsOf,
} from "./compaction-support.js";

describe("store compaction", () => {
  let dir: string;
  let store: NodeStore;

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "foreshard-compaction-"));
  });
  afterEach(async () => {
    await store.close(false);
    await rm(dir, { recursive: true, force: true });
  });

  it("shrinks the file and keeps every commit made meanwhile", async () => {
    const rows = 8000;
    const kept = [...rowsOf(0x10, rows, 40), ...rowsOf(0x77, 2, 300_000)];
    const model = new SimStore("model");
    model.commit(kept, [], undefined);
    await createSparseStore(dir, kept, 16);
    store = await openCompacting(dir);
    const random = seededRandom(7);
    let concurrent = 0;
    for (let round = 0; store.figures().compaction.completed === 0; round++) {
      assert.equal(store.figures().compaction.failed, 0);
      const writes = Array.from({ length: 30 }, () => ({
        key: keyOf(0x0f + random.below(3), random.below(rows)),
        value: random.next() < 0.3 ? undefined : Uint8Array.of(round),
      }));
      const from = random.below(rows);
      const clears = [{ from: keyOf(0x10, from), to: keyOf(0x10, from + 20) }];
      model.commit(writes, clears, undefined);
      await durably(store, writes, clears);
      if (store.figures().compaction.isRunning) concurrent++;
    }
    assert.ok(concurrent > 0);
    await compacted(store);
    const last = rowsOf(0x20, 1, 10);
    model.commit(last, [], undefined);
    await durably(store, last);
    assert.deepEqual(contentsOf(store.store), contentsOf(model));
    assert.ok((await stat(join(dir, "data.mdb"))).size < 4 * 2 ** 20);
    assert.ok(store.figures().compaction.reclaimedBytes > 12 * 2 ** 20);

    assert.deepEqual(await asJob(dir, contentsOf), contentsOf(model));

    await store.close(true);
    assert.deepEqual((await readdir(dir)).sort(), ["data.mdb", "lock.mdb"]);
    store = must(await openStore(dir, () => "other"));
    assert.deepEqual([store.storeId, store.bootCount, store.store.takeIncidents?.()], ["id", 3, []]);
    assert.deepEqual(contentsOf(store.store), contentsOf(model));
  });

  it("finishes while snapshots overlap without a break", async () => {
    const kept = rowsOf(0x10, 10, 100);
    await createSparseStore(dir, kept, 10);
    store = await openCompacting(dir);
    const snapshot = () => new Promise<Snapshot | Fault>((resolve) => store.snapshot(resolve));
    store.commit(rowsOf(0x20, 1, 1), []);
    let held = await snapshot();
    const isCompacted = async (): Promise<boolean> => {
      const previous = held;
      held = await snapshot();
      assert.ok("release" in previous);
      previous.release();
      return store.figures().compaction.completed > 0;
    };
    assert.ok(await until(isCompacted, hangMs, 1));
    assertHolds(store, kept);
  });

  it("keeps a damaged value detectable", async () => {
    const kept = rowsOf(0x10, 10, 100);
    const value = Buffer.from("a value that will be damaged");
    await createSparseStore(dir, [...kept, { key: keyOf(0x11, 0), value }], 10);
    const file = await readFile(join(dir, "data.mdb"));
    for (let at = file.indexOf(value); at >= 0; at = file.indexOf(value)) file[at] = 0;
    await writeFile(join(dir, "data.mdb"), file);
    store = await openCompacting(dir);
    await compacted(store);
    assertHolds(store, kept);
    assert.throws(() => store.store.get(keyOf(0x11, 0)), /checksum mismatch/);
  });
});
