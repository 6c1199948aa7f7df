import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { withStoreSnapshot } from "../../../../cluster/runtime/workers/store-reader.js";
import { IoBudget } from "../../../../cluster/store/io.js";
import type { NodeStore } from "../../../../cluster/store/node-store.js";
import { Instance } from "../../../../cluster/store/rocksdb/instance.js";
import { withSnapshot } from "../../../../cluster/store/rocksdb/snapshot.js";
import { openStore } from "../../../../cluster/store/store.js";
import { byteText, emptyBytes } from "../../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../../src/base/kernel/effect.js";
import { type Fault, ok } from "../../../../src/base/kernel/fault.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { indexRange, rowKey, rowRange } from "../../../../src/data/fragment/layout.js";
import { type Store, spanOf } from "../../../../src/data/fragment/store.js";
import { SmallDisk } from "../../../../tools/lab/live/small-disk.js";
import { must } from "../../../results.js";
import { eventually } from "../support.js";
import { filesIn, flip, instancesIn, largestFileIn } from "./files.js";
import {
  advance,
  checkDigests,
  checkpoint,
  counterKey,
  durably,
  killVictim,
  open,
  positionOf,
  positions,
  prefixes,
  rangeOf,
  replicaWrite,
  rowsOf,
  seeds,
  tryOpen,
  Workload,
} from "./workload.js";

const [prefix, otherPrefix] = prefixes;

const countOf = (store: Store, { from, to }: { from: Uint8Array; to: Uint8Array }, rows?: ReturnType<typeof rangeOf>) =>
  [...store.range(from, to, false, rows)].length;

async function settled(store: NodeStore, dir: string, instances: number): Promise<void> {
  await eventually(() => instancesIn(dir).length === instances && store.store.diskSpace?.()?.isSettled === true);
}

describe("a store on RocksDB", function () {
  this.timeout(240_000);
  let root: string;
  let dir: string;
  beforeEach(() => {
    root = fs.mkdtempSync(join(tmpdir(), "foreshard-rocksdb-store-"));
    dir = join(root, "store");
  });
  afterEach(() => fs.rmSync(root, { recursive: true, force: true }));

  /** One replica with all positions, in an instance of its own. */
  async function withReplica(hexBytes?: number): Promise<NodeStore> {
    const store = await open(dir);
    await durably(store, {
      writes: [...rowsOf(0, positions, hexBytes), replicaWrite(1, prefix, rangeOf(0, positions), 1e5)],
    });
    await settled(store, dir, 2);
    return store;
  }

  for (const seed of seeds) {
    it(`equals a plain map while instances are made, replaced and dropped (STORE_SEEDS=${seed}-${seed})`, async () => {
      const [workload, random] = [new Workload(seed), seededRandom(seed)];
      let store = await open(dir);
      const seen = { instances: new Set<string>(), moves: 0, buckets: 0 };
      while (workload.commits < 600 || seen.instances.size < 10 || seen.moves === 0 || seen.buckets === 0) {
        if (await advance(store, workload, random)) seen.moves++;
        for (const id of instancesIn(dir)) seen.instances.add(id);
        if (random.below(12) === 0) workload.verify(store.store);
        if (random.below(150) > 0) continue;
        await store.close(true);
        store = await open(dir);
        workload.verify(store.store);
        seen.buckets += checkDigests(store.store);
      }
      await store.close(true);
    });

    it(`keeps a whole number of commits, and all durable ones, when it is killed (STORE_SEEDS=${seed}-${seed})`, async () => {
      const [workload, random] = [new Workload(seed), seededRandom(seed)];
      for (let round = 0; round < 4; round++) {
        const durable = await killVictim(dir, seed, 20 + random.below(120));
        const store = await open(dir);
        const kept = Number(Buffer.from(store.store.get(counterKey) ?? []).toString());
        assert.ok(kept >= durable, `${kept} of ${durable} commits`);
        while (workload.commits < kept) workload.next();
        workload.verify(store.store);
        checkDigests(store.store);
        await store.close(false);
      }
    });
  }

  it("gives each piece of a split its own instance, without its siblings' rows and entries", async () => {
    const store = await withReplica();
    const pieces = [0, 100, 200, 300].map((first) => rangeOf(first, first + 100));
    await durably(store, { writes: pieces.map((range, at) => replicaWrite(1 + at, prefix, range, 40_000)) });
    await settled(store, dir, 5);
    assert.deepEqual(instancesIn(dir), ["0", "2", "3", "4", "5"]);
    for (const range of pieces) assert.equal(countOf(store.store, indexRange(prefix, 1), range), 100);
    assert.equal(countOf(store.store, indexRange(prefix, 1)), positions);
    await store.close(true);
  });

  it("completes a rewrite under a bulk load, although background work gets no time", async () => {
    const sizing = { ownInstanceBytes: 8000, sliceKeys: 40 };
    const store = must(await openStore(dir, () => "id", { bufferBytes: 2 ** 24, backgroundBytesPerSecond: 1, sizing }));
    store.store.declareIndex?.(prefix, 1, 1);
    await durably(store, { writes: rowsOf(0, positions) });
    await durably(store, { writes: [replicaWrite(1, prefix, rangeOf(0, positions), 1e5)] });
    for (let first = 0; first < positions; first += 50) await durably(store, { writes: rowsOf(first, first + 50) });
    assert.equal(store.store.hasFiles?.(rowRange(prefix, rangeOf(0, positions))), true);
    await store.close(true);
  });

  it("deletes a replica's files with the commit that clears its rows", async () => {
    const store = await withReplica();
    const rows = rowRange(prefix, rangeOf(0, positions));
    await durably(store, { clears: [rows], writes: [replicaWrite(1, prefix, rangeOf(0, positions), 0)] });
    assert.deepEqual(instancesIn(dir), ["0"]);
    assert.equal(countOf(store.store, rows) + countOf(store.store, indexRange(prefix, 1)), 0);
    await store.close(true);
  });

  it("returns a replica that has become small to the shared instance", async () => {
    const store = await open(dir);
    await durably(store, { writes: [...rowsOf(0, 2, 10), replicaWrite(1, prefix, rangeOf(0, positions), 1e5)] });
    await settled(store, dir, 2);
    await store.close(true);
    const reopened = await open(dir, { ownInstanceBytes: 1e6 });
    await settled(reopened, dir, 1);
    assert.equal(countOf(reopened.store, rowRange(prefix, rangeOf(0, positions))), 2);
    await reopened.close(true);
  });

  it("returns the space of large values that are deleted or replaced, also after a restart", async () => {
    const sizing = { writeBufferBytes: 2 ** 22 };
    const [count, hexBytes] = [300, 50_000];
    const first = await open(dir, sizing);
    for (let at = 0; at < count; at += 30) await durably(first, { writes: rowsOf(at, at + 30, hexBytes) });
    const usedBytes = count * 2 * hexBytes;
    await durably(first, { clears: [rowRange(prefix, rangeOf(0, 80))] });
    await first.close(true);
    const store = await open(dir, sizing);
    await durably(store, { clears: [rowRange(prefix, rangeOf(80, 150))] });
    await eventually(() => store.figures().usedBytes < 0.6 * usedBytes);
    const random = seededRandom(1);
    const replace = (at: number) => durably(store, { writes: rowsOf(at, at + 10, hexBytes) });
    for (let round = 0; round < 100; round++) await replace(150 + random.below(140));
    await eventually(() => replace(150).then(() => store.figures().usedBytes < usedBytes));
    await store.close(true);
  });

  it("opens no more instances than its limit, and serves the other replicas from the shared one", async () => {
    const store = await open(dir, { ownInstanceBytes: 1000, maxInstances: 3 });
    const replicas = [0, 100, 200, 300].map((first) =>
      replicaWrite(first, prefix, rangeOf(first, first + 100), 40_000),
    );
    await durably(store, { writes: [...rowsOf(0, positions), ...replicas] });
    await settled(store, dir, 3);
    assert.equal(countOf(store.store, rowRange(prefix, rangeOf(0, positions))), positions);
    await store.close(true);
  });

  it("takes a checkpoint as the rows of another table, with their digests, in place of all that it had there", async () => {
    const source = await withReplica();
    source.store.digests?.align(rowRange(prefix, rangeOf(0, positions)));
    await eventually(() => checkDigests(source.store) === 1);
    must((await checkpoint(source, rowRange(prefix, rangeOf(0, positions)), "sent")) ?? assert.fail());
    await durably(source, { writes: rowsOf(0, 10, 5) });
    const store = await open(join(root, "other"));
    fs.cpSync(join(source.files?.transfersDir ?? "", "sent"), join(store.files?.transfersDir ?? "", "got"), {
      recursive: true,
    });
    await source.close(true);
    const rows = rowRange(otherPrefix, rangeOf(0, positions));
    await durably(store, { writes: rowsOf(300, 600, 20, otherPrefix) });
    store.commit([], [indexRange(otherPrefix, 1)]);
    store.store.digests?.align(rows);
    await durably(store, { clears: [rows] }, { name: "got", rows });
    assert.equal(checkDigests(store.store), 1);
    const stored = [7, 0x10].flatMap((space) => [
      ...store.store.range(Uint8Array.of(space), Uint8Array.of(space + 1), false),
    ]);
    const texts = (writes: readonly StoreWrite[]) =>
      writes.map(({ key, value = emptyBytes }) => byteText(key) + byteText(value));
    assert.deepEqual(texts(stored), texts(rowsOf(0, positions, 200, otherPrefix)).sort());
    await store.close(true);
  });

  it("makes no checkpoint of rows that share their instance", async () => {
    const store = await withReplica();
    assert.equal((await checkpoint(store, rowRange(prefix, rangeOf(0, 100)), "part"))?.ok, false);
    assert.equal((await checkpoint(store, rowRange(otherPrefix, rangeOf(0, positions)), "small"))?.ok, false);
    await store.close(true);
  });

  it("shows a job the rows of its snapshot, whatever is committed afterwards", async () => {
    const store = await withReplica();
    const { from, to } = rowRange(prefix, rangeOf(0, positions));
    const lengths = withSnapshot(dir, { fragment: 1, isCompared: false }, (keys) => {
      const other = new Instance(join(dir, "rocksdb", "instances", "1"), byteText(from).slice(1, 5));
      other.write([rowKey(prefix, positionOf(7))], [null]);
      other.close();
      return [...keys.range({ start: Buffer.from(from), end: Buffer.from(to) })].map(({ value }) => value.length);
    });
    assert.deepEqual(lengths, Array(positions).fill(400));
    await durably(store, { clears: [rowRange(prefix, rangeOf(0, 30))], writes: rowsOf(50, 60, 3) });
    const flag = new Int32Array(new SharedArrayBuffer(4));
    const toRead = { dir, budget: IoBudget.of().cells, port: new MessageChannel().port1, stop: flag, activity: flag };
    assert.deepEqual(await withStoreSnapshot(toRead, 1, (rows) => ok(countOf(rows, { from, to })), "compare"), ok(370));
    await store.close(true);
  });

  it("tells uncached keys of a large store from cached ones, and loads keys and ranges", async () => {
    const filled = await open(dir, {});
    for (let first = 0; first < 40_000; first += 10_000)
      await durably(filled, { writes: rowsOf(first, first + 10_000, 500) });
    await filled.close(true);
    const store = await open(dir, {});
    const keyOf = (n: number): Uint8Array => rowKey(prefix, positionOf(n));
    // The open reads the first block of each file, so avoid the first rows of a commit.
    const span = spanOf({ from: keyOf(21_000), to: keyOf(30_000) }, 100);
    const cached = (): unknown[] => [5000, 21_000, 21_099, 21_200].map((n) => store.store.isCached?.(keyOf(n)));
    assert.deepEqual(cached(), [false, false, false, false]);
    await new Promise<void>((done) => store.prefetch([keyOf(5000), span], false, done));
    assert.deepEqual(cached(), [true, true, true, false]);
    await store.close(true);
  });

  it("names the remedy if it runs out of file descriptors, and loses nothing", async () => {
    const victim = fileURLToPath(new URL("./descriptor-victim.js", import.meta.url));
    const { stdout } = spawnSync("prlimit", ["--nofile=128", process.execPath, victim, dir], { encoding: "utf8" });
    assert.match(stdout, /Too many open files.*raise its limit of open files/i);
    const store = await open(dir);
    assert.equal(countOf(store.store, rowRange(prefix, rangeOf(0, positions))), positions);
    await store.close(true);
  });

  it("starts empty in the same process after its close has failed and its folder was removed", async () => {
    const first = await withReplica();
    await durably(first, { writes: rowsOf(0, 10) });
    fs.rmSync(dir, { recursive: true });
    await first.close(false);
    const second = await open(dir);
    assert.equal(second.bootCount, 1);
    await second.close(true);
  });

  it("opens again in the same process after it was closed on a full disk", async () => {
    const disk = await SmallDisk.mount(root, 96);
    if (typeof disk === "string") assert.fail(disk);
    try {
      const first = await withReplica();
      await durably(first, { writes: rowsOf(positions, positions + 50) });
      await disk.fill();
      await first.close(false);
      await disk.free();
      // A crash during an earlier attempt has left one instance under its temporary name.
      fs.renameSync(join(dir, "rocksdb", "instances", "1"), join(dir, "rocksdb", "instances", "1.kept"));
      const second = await open(dir);
      assert.equal(countOf(second.store, rowRange(prefix, rangeOf(0, positions))), positions + 50);
      await second.close(true);
    } finally {
      await disk.unmount();
    }
  });

  it("keeps its commits in memory while the disk is full, and flushes them once there is room", async () => {
    const disk = await SmallDisk.mount(root, 96);
    if (typeof disk === "string") assert.fail(disk);
    try {
      const [workload, random] = [new Workload(1), seededRandom(1)];
      let store = await open(dir);
      while (workload.commits < 100) await advance(store, workload, random);
      await disk.fill();
      let isDurable = false;
      for (const { writes, clears } of Array.from({ length: 100 }, () => workload.next())) store.commit(writes, clears);
      const flushed = durably(store, {}).then(() => (isDurable = true));
      await eventually(() => store.store.space?.() === "full");
      await new Promise((resolve) => store.snapshot(resolve));
      workload.verify(store.store);
      assert.equal(isDurable, false);
      await disk.free();
      await flushed;
      while (workload.commits < 300) await advance(store, workload, random);
      await store.close(true);
      store = await open(dir);
      workload.verify(store.store);
      await store.close(true);
    } finally {
      await disk.unmount();
    }
  });

  describe("with damaged files", () => {
    const instance = (id: number): string => join(dir, "rocksdb", "instances", String(id));
    const lastSegment = (): string => {
      const log = join(dir, "rocksdb", "log");
      return join(log, String(Math.max(...fs.readdirSync(log).map(Number))));
    };

    async function assertRefused(why: RegExp): Promise<void> {
      for (let attempt = 0; attempt < 2; attempt++) {
        const opened = await tryOpen(dir);
        assert.ok(!opened.ok);
        assert.equal(opened.fault.code, "DATA_DIR");
        assert.match(opened.fault.message, /is damaged.*rebuilt from the other replicas/);
        assert.match(opened.fault.message, why);
      }
    }

    for (const [ending, hexBytes] of [
      [".sst", 200],
      [".blob", 1500],
    ] as const)
      it(`returns no wrong row from a ${ending} file, stops, and refuses to reopen`, async () => {
        await (await withReplica(hexBytes)).close(true);
        const largest = largestFileIn(instance(1), ending);
        flip(largest, fs.statSync(largest).size >> 1);
        const store = await open(dir);
        // If a compaction meets the damage, the last close fails, and the binding then fails this process at its exit.
        const lastHandle = new Instance(instance(1), "");
        const failures: Fault[] = [];
        store.onFailure((why) => failures.push(why));
        assert.throws(() => countOf(store.store, rowRange(prefix, rangeOf(0, positions))), /Corruption/);
        assert.deepEqual(
          failures.map(({ code }) => code),
          ["DATA_DIR"],
        );
        await store.close(false);
        await assertRefused(/checksum|CRC/i);
        lastHandle.db.destroy();
      });

    it("refuses a store that lacks a table file", async () => {
      await (await withReplica()).close(true);
      fs.rmSync(filesIn(instance(1), ".sst")[0] ?? "");
      await assertRefused(/\.sst/);
    });

    it("refuses a store that lacks an instance", async () => {
      await (await withReplica()).close(true);
      fs.rmSync(instance(1), { recursive: true });
      await assertRefused(/instance 1 is missing/);
    });

    it("refuses an instance that has returned to an earlier state", async () => {
      await (await withReplica()).close(true);
      fs.cpSync(instance(1), join(root, "earlier"), { recursive: true });
      const store = await open(dir);
      await durably(store, { writes: rowsOf(0, 5) });
      for (let round = 0; round < 10; round++) await durably(store, { writes: rowsOf(0, 200, 200, otherPrefix) });
      await store.close(true);
      fs.rmSync(instance(1), { recursive: true });
      fs.renameSync(join(root, "earlier"), instance(1));
      await assertRefused(/instance 1 ends before/);
    });

    it("refuses a store whose rewritten rows were lost, although its write log is complete", async () => {
      const store = await open(dir, { ownInstanceBytes: 8000 });
      await durably(store, { writes: [...rowsOf(0, positions), replicaWrite(1, prefix, rangeOf(0, positions), 1e5)] });
      await settled(store, dir, 2);
      await store.close(true);
      fs.rmSync(instance(0), { recursive: true });
      await assertRefused(/instance 0 lacks record/);
    });

    it("ignores a torn record at the end of the write log", async () => {
      await (await withReplica()).close(true);
      fs.appendFileSync(lastSegment(), fs.readFileSync(lastSegment()).subarray(0, 30));
      for (let boots = 2; boots <= 3; boots++) {
        const store = await open(dir);
        assert.equal(store.bootCount, boots);
        assert.equal(countOf(store.store, rowRange(prefix, rangeOf(0, positions))), positions);
        await store.close(true);
      }
    });

    for (const [part, at] of [
      ["length", 2],
      ["payload", 20],
    ] as const)
      it(`refuses a write log with a wrong ${part} before its last record`, async () => {
        const store = await open(dir, {});
        await durably(store, { writes: rowsOf(0, 5) });
        await store.close(true);
        flip(lastSegment(), at);
        await assertRefused(/record 1 of the write log/);
      });

    it("refuses a write log that ends before the flushed records", async () => {
      await (await withReplica()).close(true);
      fs.truncateSync(lastSegment(), fs.statSync(lastSegment()).size - 1);
      await assertRefused(/end of the write log is missing/);
    });
  });
});
