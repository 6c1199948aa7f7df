import assert from "node:assert/strict";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { LogFields } from "../../../../cluster/platform/log.js";
import { type NodeStore, openStore } from "../../../../cluster/store/store.js";
import type { Fault } from "../../../../src/base/kernel/fault.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { indexKey, indexRange, rowKey, rowRange } from "../../../../src/data/fragment/layout.js";
import { SmallDisk } from "../../../../tools/lab/live/small-disk.js";
import { must } from "../../../results.js";
import { flip, instancesIn } from "../rocksdb/files.js";
import {
  advance,
  checkDigests,
  counterKey,
  durably,
  killVictim,
  open,
  openConverting,
  positionOf,
  prefixes,
  rangeOf,
  seeds,
  Workload,
} from "../rocksdb/workload.js";
import { eventually, openOnLmdb } from "../support.js";

describe("the conversion of a store from LMDB to RocksDB", function () {
  this.timeout(240_000);
  let root: string;
  let dir: string;
  let events: ({ readonly event: string } & LogFields)[];
  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "foreshard-conversion-"));
    dir = join(root, "store");
    events = [];
  });
  afterEach(() => {
    fs.rmSync(root, { recursive: true, force: true });
  });

  const logged = (name: string) => events.filter(({ event }) => event === name);
  const isFinished = (): boolean => logged("conversionFinished").length > 0;
  const staged = (...path: string[]): string => join(dir, "converting", "rocksdb", ...path);

  /** Makes commits in an LMDB store, without allowing the conversion. */
  async function onLmdb(workload: Workload, commits: number): Promise<Workload> {
    const store = await openOnLmdb(dir, "original");
    for (const { writes, clears } of Array.from({ length: commits }, () => workload.next()))
      store.commit(writes, clears);
    await store.close(true);
    return workload;
  }

  async function reopen(): Promise<NodeStore> {
    return openConverting(dir, (_level, event, fields) => events.push({ event, ...fields }));
  }

  async function convert(): Promise<NodeStore> {
    const store = await reopen();
    store.store.allowConversion?.();
    return store;
  }

  /** No conversion can finish until the entries of this index are deleted. */
  async function addUnknownEntry(): Promise<void> {
    const key = indexKey(prefixes[0], 0, Buffer.from("value"), positionOf(1));
    const earlier = must(await openStore(dir, () => "other"));
    await durably(earlier, { writes: [{ key, value: Buffer.of() }] });
    await earlier.close(true);
  }

  /** Leaves a copy that has some of the keys. */
  async function interrupt(): Promise<void> {
    const store = await convert();
    const records = (): number => Math.max(0, ...fs.readdirSync(staged("log")).map(Number));
    await eventually(() => logged("conversionStarted").length > 0 && records() > 100);
    await store.close(true);
    assert.equal(isFinished(), false);
    events = [];
  }

  async function assertConverted(store: NodeStore, workload: Workload): Promise<void> {
    await eventually(isFinished);
    workload.verify(store.store);
    assert.deepEqual(fs.readdirSync(dir), ["rocksdb"]);
    assert.equal(store.store.takesFiles?.(), true);
    await store.close(true);
    const reopened = await open(dir);
    assert.deepEqual([reopened.storeId, reopened.bootCount], ["original", store.bootCount + 1]);
    workload.verify(reopened.store);
    checkDigests(reopened.store);
    await reopened.close(true);
  }

  for (const seed of seeds) {
    it(`keeps all commits, before, during and after it (STORE_SEEDS=${seed}-${seed})`, async () => {
      const [workload, random] = [await onLmdb(new Workload(seed), 200), seededRandom(seed)];
      const store = await convert();
      let moves = 0;
      while (!isFinished() || moves === 0) {
        if (await advance(store, workload, random)) moves++;
        if (random.below(12) === 0) workload.verify(store.store);
      }
      assert.deepEqual(logged("conversionFailed"), []);
      await assertConverted(store, workload);
    });

    it(`continues after kills, without losing a durable commit (STORE_SEEDS=${seed}-${seed})`, async () => {
      const [workload, random] = [await onLmdb(new Workload(seed), 200), seededRandom(seed)];
      let killsDuring = 0;
      for (let commits = 20; fs.existsSync(join(dir, "data.mdb")); commits *= 2) {
        const durable = await killVictim(dir, seed, commits + random.below(commits));
        if (fs.existsSync(staged())) killsDuring++;
        const store = await reopen();
        const kept = Number(Buffer.from(store.store.get(counterKey) ?? []).toString());
        assert.ok(kept >= durable, `${kept} of ${durable} commits`);
        while (workload.commits < kept) workload.next();
        workload.verify(store.store);
        await store.close(false);
      }
      assert.ok(killsDuring > 0);
    });
  }

  it("writes large replicas straight into their own instances, and needs no correction", async () => {
    const workload = await onLmdb(new Workload(1), 200);
    const store = await convert();
    await eventually(isFinished);
    assert.equal(logged("conversionFinished")[0]?.corrections, 0);
    const large = workload.replicasOf(0).map(({ first, end }) => rowRange(prefixes[0], rangeOf(first, end)));
    assert.ok(instancesIn(dir).length > 2 && large.some((rows) => store.store.hasFiles?.(rows)));
    await assertConverted(store, workload);
  });

  it("leaves a store that an earlier release can read until it is allowed", async () => {
    const [workload, random] = [await onLmdb(new Workload(1), 50), seededRandom(1)];
    const store = await reopen();
    while (workload.commits < 100) await advance(store, workload, random);
    assert.deepEqual([store.store.takesFiles?.(), events], [false, []]);
    await store.close(true);
    assert.deepEqual(fs.readdirSync(dir).sort(), ["data.mdb", "lock.mdb"]);
  });

  it("deletes the copy of a compaction that an earlier release has not finished", async () => {
    const workload = await onLmdb(new Workload(1), 50);
    fs.cpSync(join(dir, "data.mdb"), join(dir, "compacting", "data.mdb"));
    await onLmdb(workload, 50);
    assert.deepEqual(fs.readdirSync(dir).sort(), ["data.mdb", "lock.mdb"]);
    await assertConverted(await convert(), workload);
  });

  it("corrects a copy that has missed commits", async () => {
    const workload = await onLmdb(new Workload(1), 200);
    await interrupt();
    fs.cpSync(join(dir, "converting"), join(root, "earlier"), { recursive: true });
    await onLmdb(workload, 100);
    fs.rmSync(join(dir, "converting"), { recursive: true });
    fs.renameSync(join(root, "earlier"), join(dir, "converting"));
    await assertConverted(await convert(), workload);
    assert.equal(logged("conversionStarted")[0]?.isResumed, true);
    assert.ok(Number(logged("conversionFinished")[0]?.corrections) > 0);
  });

  it("begins again if the copy is damaged", async () => {
    const workload = await onLmdb(new Workload(1), 200);
    await interrupt();
    flip(staged("instances", "0", "CURRENT"), 0);
    await assertConverted(await convert(), workload);
    assert.equal(logged("conversionFailed").length, 1);
  });

  it("begins again in the same process if the copy cannot be flushed", async () => {
    const workload = await onLmdb(new Workload(1), 200);
    const store = await convert();
    await eventually(() => logged("conversionStarted").length > 0);
    fs.renameSync(staged("instances", "0"), join(root, "lost"));
    await assertConverted(store, workload);
    assert.equal(logged("conversionFailed").length, 1);
  });

  it("deletes the LMDB file at the next start after a crash just behind the rename", async () => {
    const workload = await onLmdb(new Workload(1), 50);
    fs.cpSync(dir, join(root, "earlier"), { recursive: true });
    await assertConverted(await convert(), workload);
    fs.cpSync(join(root, "earlier"), dir, { recursive: true });
    fs.mkdirSync(join(dir, "converting"));
    await assertConverted(must(await openStore(dir, () => "other")), workload);
  });

  it("waits until the entries of an unknown index are deleted", async () => {
    const [workload, random] = [await onLmdb(new Workload(1), 20), seededRandom(1)];
    await addUnknownEntry();
    const store = await convert();
    await eventually(() => logged("conversionStarted").length > 0);
    while (workload.commits < 100) await advance(store, workload, random);
    assert.deepEqual([logged("conversionFailed"), isFinished()], [[], false]);
    await durably(store, { clears: [indexRange(prefixes[0], 0)] });
    await assertConverted(store, workload);
  });

  it("stops the node at a damaged row, instead of copying it", async () => {
    await onLmdb(new Workload(1), 20);
    const [earlier, value] = [must(await openStore(dir, () => "other")), Buffer.from("a row that will be damaged")];
    await durably(earlier, { writes: [{ key: rowKey(prefixes[1], positionOf(7)), value }] });
    await earlier.close(true);
    const file = join(dir, "data.mdb");
    flip(file, fs.readFileSync(file).indexOf(value));
    const store = await convert();
    const why = await new Promise<Fault>((resolve) => store.onFailure(resolve));
    assert.match(why.message, /data\.mdb is damaged/);
    await store.close(false);
    assert.equal(fs.existsSync(join(dir, "rocksdb")), false);
  });

  it("gives way to the store on a full disk, and succeeds once there is room", async () => {
    const disk = await SmallDisk.mount(root, 256);
    if (typeof disk === "string") assert.fail(disk);
    try {
      const [workload, random] = [await onLmdb(new Workload(1), 200), seededRandom(1)];
      // The conversion could otherwise finish before the disk is full.
      await addUnknownEntry();
      const store = await convert();
      await eventually(() => logged("conversionStarted").length > 0);
      await disk.fill();
      for (const { writes, clears } of Array.from({ length: 20 }, () => workload.next())) store.commit(writes, clears);
      await eventually(() => logged("conversionFailed").length > 0);
      assert.match(String(logged("conversionFailed")[0]?.why), /disk is (nearly )?full/);
      assert.deepEqual(
        store.store.takeIncidents?.().map(({ subtype }) => subtype),
        ["compactionFailed"],
      );
      store.commit([], [indexRange(prefixes[0], 0)]);
      workload.verify(store.store);
      await disk.free();
      while (!isFinished()) await advance(store, workload, random);
      await assertConverted(store, workload);
    } finally {
      await disk.unmount();
    }
  });
});
