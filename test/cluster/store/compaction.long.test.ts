// Compaction with real crashes, full disks and reader threads. Mounting the small disk requires root.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type ComputeOutcome, createCompute } from "../../../cluster/runtime/workers/pool.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import { digestJob } from "../../../src/data/fragment/digest.js";
import { rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import { emptyReplica, metadataWrite } from "../../../src/data/fragment/replica.js";
import { SmallDisk } from "../../../tools/lab/live/small-disk.js";
import { hangMs } from "../../hang.js";
import { must } from "../../results.js";
import {
  assertHolds,
  compacted,
  createSparseStore,
  durably,
  eventually,
  keyOf,
  keyspace,
  largeFrom,
  openCompacting,
  rowsOf,
} from "./compaction-support.js";

const MiB = 2 ** 20;
const victim = fileURLToPath(new URL("./compaction-victim.js", import.meta.url));

describe("store compaction under faults", () => {
  let dir: string;
  const cleanups: (() => Promise<unknown>)[] = [];
  const closedLater = (store: NodeStore): NodeStore => {
    cleanups.push(() => store.close(false));
    return store;
  };
  const kept = rowsOf(0x10, 20_000, 500);
  largeFrom(32 * MiB);

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "foreshard-compaction-"));
    cleanups.push(() => rm(dir, { recursive: true, force: true }));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  async function smallDisk(test: Mocha.Context, sizeMiB: number): Promise<SmallDisk> {
    const disk = await SmallDisk.mount(dir, sizeMiB);
    if (typeof disk === "string") {
      process.stdout.write(`\n  skipped: ${disk}\n`);
      return test.skip();
    }
    cleanups.push(() => disk.unmount());
    return disk;
  }

  for (const step of [
    "while copying",
    "before renaming the data file",
    "after renaming the data file",
    "after renaming the lock file",
    "after a write to the new file",
  ])
    it(`a process killed ${step} loses nothing`, async () => {
      await createSparseStore(dir, kept, 20);
      const { signal, stdout, stderr } = spawnSync(process.execPath, [victim, dir, step], { timeout: hangMs });
      assert.equal(signal, "SIGKILL", String(stderr));
      const commits = Number(String(stdout).trim().split("\n").at(-1));
      assert.ok(commits >= 3);
      const written = [0x05, 0x50].flatMap((space) => rowsOf(space, commits, 1));
      const store = closedLater(must(await openStore(dir, () => "other")));
      assertHolds(store, [...kept, ...written]);
      assert.deepEqual([store.storeId, store.bootCount], ["id", 3]);
      assert.deepEqual(
        store.store.takeIncidents?.().map(({ subtype }) => subtype),
        step === "after a write to the new file" ? [] : ["compactionInterrupted"],
      );
      assert.deepEqual((await readdir(dir)).sort(), ["data.mdb", "lock.mdb"]);
    });

  it("a range deletion of many transactions reaches the copy", async () => {
    await createSparseStore(dir, [...rowsOf(0x08, 6000, 10), ...kept], 20);
    const store = closedLater(await openCompacting(dir));
    await eventually(() => store.figures().compaction.isRunning);
    const added = [{ key: keyOf(0x08, 5), value: Uint8Array.of(1) }];
    await durably(store, added, [keyspace(0x08)]);
    await compacted(store);
    assertHolds(store, [...kept, ...added]);
    assert.equal([...store.store.range(keyspace(0x08).from, keyspace(0x08).to, false)].length, 1);
    assert.equal(store.figures().compaction.failed, 0);
  });

  it("continues the copy of a process that was killed", async () => {
    await createSparseStore(dir, kept, 20);
    const { stdout } = spawnSync(process.execPath, [victim, dir, "before renaming the data file"], { timeout: hangMs });
    const commits = Number(String(stdout).trim().split("\n").at(-1));
    const store = closedLater(await openCompacting(dir));
    await compacted(store);
    assertHolds(store, [...kept, ...rowsOf(0x05, commits, 1), ...rowsOf(0x50, commits, 1)]);
    assert.deepEqual(store.store.takeIncidents?.(), []);
  });

  it("a disk that fills during the copy gives one incident, and a later attempt succeeds", async function () {
    const disk = await smallDisk(this, 128);
    await createSparseStore(dir, kept, 20);
    const store = closedLater(await openCompacting(dir));
    await eventually(() => store.figures().compaction.isRunning);
    // Synchronous, so that the copy cannot finish first.
    spawnSync("dd", ["if=/dev/zero", `of=${join(dir, "ballast")}`, "bs=1M"]);
    const added = rowsOf(0x20, 100, 500);
    const durable = durably(store, added);
    await eventually(() => store.figures().compaction.failed > 0);
    assertHolds(store, [...kept, ...added]);
    await disk.free();
    await durable;
    await compacted(store);
    assertHolds(store, [...kept, ...added]);
    const incidents = store.store.takeIncidents?.() ?? [];
    assert.deepEqual(
      incidents.map(({ subtype }) => subtype),
      ["compactionFailed"],
    );
    assert.match(incidents[0]?.note ?? "", /disk is (nearly )?full.* intact/);
  });

  it("releases scattered free pages in place on a nearly full disk, and reuses them", async function () {
    const disk = await smallDisk(this, 128);
    const rows = rowsOf(0x10, 40_000, 1000);
    const isKept = (_row: unknown, n: number): boolean => n % 100 < 40;
    const first = must(await openStore(dir, () => "id"));
    await durably(first, rows);
    const deletions = rows.filter((row, n) => !isKept(row, n)).map(({ key }) => ({ key, value: undefined }));
    for (let at = 0; at < deletions.length; at += 1000) await durably(first, deletions.slice(at, at + 1000));
    await first.close(true);
    await writeFile(join(dir, "ballast"), Buffer.alloc((await disk.freeBytes()) - 12 * MiB));
    const store = closedLater(await openCompacting(dir));
    assert.equal(store.store.space?.(), "full");
    await compacted(store);
    const { fileBytes, usedBytes, freePages } = store.figures();
    assert.ok(fileBytes < usedBytes + MiB && freePages > 5000, JSON.stringify(store.figures()));
    await eventually(() => store.store.space?.() === "ok");
    await durably(store, rowsOf(0x20, 5000, 1000));
    assertHolds(store, [...rows.filter(isKept), ...rowsOf(0x20, 5000, 1000)]);
    assert.deepEqual(store.store.takeIncidents?.(), []);
  });

  it("abandons a conversion that does not fit, and tries again only with room for a full copy", async function () {
    const disk = await smallDisk(this, 192);
    const rows = Array.from({ length: 400 }, (_, n) => ({ key: rowKey(1, keyOf(1, n)), value: randomBytes(100_000) }));
    const events: string[] = [];
    const store = closedLater(await openCompacting(dir, (event) => events.push(event)));
    await durably(store, rows);
    await writeFile(join(dir, "ballast"), Buffer.alloc((await disk.freeBytes()) - 40 * MiB));
    store.store.allowCompression?.();
    await eventually(() => events.includes("compactionFailed"));
    for (let n = 0; n < 20; n++) await durably(store, rowsOf(0x20, 1, n));
    assert.deepEqual(events, ["compactionStarted", "compactionFailed"]);
    await disk.free();
    await compacted(store);
    assertHolds(store, rows);
  });

  it("reader threads get the same digest across swaps, and release the old files", async function () {
    const disk = await smallDisk(this, 256);
    const [fragment, shelf, rows] = [16, 1, 30_000];
    const replica = { ...emptyReplica(fragment, shelf, { from: new Uint8Array(0), to: undefined }), lsn: 1, rows };
    const store = closedLater(await openCompacting(dir));
    const row = (n: number) => ({ key: rowKey(shelf, keyOf(1, n)), value: rowValue(1, new Uint8Array(100)) });
    await durably(store, [metadataWrite(replica), ...Array.from({ length: rows }, (_, n) => row(n))]);
    const compute = createCompute();
    cleanups.push(() => compute.close());
    const digest = (): Promise<ComputeOutcome> =>
      new Promise((resolve) =>
        store.snapshot((snapshot) =>
          "code" in snapshot
            ? resolve({ ok: false, fault: snapshot })
            : compute.runOn(snapshot, digestJob, { fragment, lsn: 1 }, resolve),
        ),
      );
    const expected = await digest();
    assert.ok(expected.ok);
    let isWriting = true;
    const readers = [0, 1].map(async () => {
      while (isWriting) assert.deepEqual(await digest(), expected);
    });
    for (let round = 0; round < 6; round++) {
      await durably(store, rowsOf(0xf0, 30, MiB));
      const { completed } = store.figures().compaction;
      await durably(store, [], [keyspace(0xf0)]);
      await eventually(() => store.figures().compaction.completed > completed);
    }
    isWriting = false;
    await Promise.all(readers);
    await eventually(async () => (await disk.freeBytes()) > 235 * MiB);
  });
});
