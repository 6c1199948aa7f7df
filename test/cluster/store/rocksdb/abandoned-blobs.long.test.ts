// A flush or compaction that does not finish gives its disk space back. Mounting the small disk requires root.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { until } from "../../../../cluster/nats-server/until.js";
import { deleteAbandonedBlobs } from "../../../../cluster/store/rocksdb/abandoned-blobs.js";
import { shared } from "../../../../cluster/store/rocksdb/extents.js";
import { instanceFolder } from "../../../../cluster/store/rocksdb/instance.js";
import { Instances } from "../../../../cluster/store/rocksdb/instances.js";
import { sizingFor } from "../../../../cluster/store/rocksdb/tuning.js";
import { SmallDisk } from "../../../../tools/lab/live/small-disk.js";
import { hangMs } from "../../../hang.js";

describe("the files of large values", () => {
  const sizing = sizingFor(2 ** 26);
  const value = randomBytes(100_000);
  const keysOf = (file: number) => Array.from({ length: 100 }, (_, n) => Uint8Array.of(0x10, n, file));
  const cleanups: (() => unknown)[] = [];
  let root: string;

  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "foreshard-blobs-"));
    cleanups.push(() => rmSync(root, { recursive: true }));
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  const blobFiles = (): string[] =>
    readdirSync(instanceFolder(root, shared))
      .filter((name) => name.endsWith(".blob"))
      .map((name) => join(instanceFolder(root, shared), name));

  async function open(): Promise<Instances> {
    const instances = new Instances(root, sizing);
    await instances.recover(() => new Map());
    return instances;
  }

  /** Writes files of 10 MB each. */
  async function filled(files: number): Promise<Instances> {
    const instances = await open();
    for (let file = 0; file < files; file++) {
      instances.get(shared).write(keysOf(file), Array(100).fill(value));
      await instances.get(shared).flush();
    }
    return instances;
  }

  function checkValues(instances: Instances, file: number): void {
    for (const key of keysOf(file)) assert.ok(value.equals(instances.get(shared).get(key) ?? Buffer.of()));
  }

  for (const bytes of [0, 2 ** 20])
    it(`are deleted at the next start if a crash cut them off after ${bytes} bytes`, async () => {
      await (await filled(1)).close("keep");
      const complete = blobFiles();
      const start = readFileSync(complete[0] ?? assert.fail()).subarray(0, bytes);
      writeFileSync(join(instanceFolder(root, shared), "000099.blob"), start);
      const instances = await open();
      cleanups.push(() => instances.close("destroy"));
      assert.deepEqual(blobFiles(), complete);
      checkValues(instances, 0);
    });

  it("are kept if they are cut off but in use", async () => {
    await (await filled(1)).close("keep");
    const damaged = blobFiles()[0] ?? assert.fail();
    truncateSync(damaged, 2 ** 20);
    const instances = new Instances(root, sizing);
    cleanups.push(() => instances.close("destroy"));
    await assert.rejects(
      instances.recover(() => new Map()),
      /Corruption/,
    );
    assert.ok(existsSync(damaged));
  });

  it("are kept while a compaction writes them", async () => {
    const instances = await filled(3);
    cleanups.push(() => instances.close("destroy"));
    const { db } = instances.get(shared);
    const before = blobFiles();
    const compact = (): Promise<void> => db.compact({ bottommost: true });
    let isCompacted = false;
    const compacted = compact()
      .then(compact)
      .finally(() => (isCompacted = true));
    for (; !isCompacted; await nextTurn()) void deleteAbandonedBlobs(db);
    await compacted;
    assert.notDeepEqual(blobFiles(), before);
    for (const file of [0, 1, 2]) checkValues(instances, file);
  });

  it("are deleted at once if their compaction has filled the disk", async () => {
    const disk = await SmallDisk.mount(root, 50);
    if (typeof disk === "string") assert.fail(disk);
    cleanups.push(() => disk.unmount());
    const instances = await filled(3);
    cleanups.push(() => instances.close("destroy"));
    const compact = (): Promise<void> => instances.get(shared).db.compact({ bottommost: true });
    // An automatic compaction may overtake the first, which then rewrites no values.
    await assert.rejects(compact().then(compact), /No space left/);
    assert.ok(await until(async () => (await disk.freeBytes()) > 15e6, hangMs, 20));
    for (const file of [0, 1, 2]) checkValues(instances, file);
  });
});
