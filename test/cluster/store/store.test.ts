import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { open } from "lmdb";
import { checkedValue, withChecksum } from "../../../cluster/store/checksum.js";
import { bookkeeping, packRedo } from "../../../cluster/store/identity.js";
import { Layer } from "../../../cluster/store/overlay.js";
import { type NodeStore, openStore } from "../../../cluster/store/store.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { walk } from "../../../src/data/fragment/store.js";
import { must } from "../../results.js";
import { eventually, openOnLmdb } from "./support.js";

const folders: string[] = [];
async function folder(): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), "foreshard-store-"));
  folders.push(dir);
  return dir;
}
const opened = (dir: string): Promise<NodeStore> => openOnLmdb(dir, "drawn");
/** The value of key 1 is corrupt, and that of key 2 is intact. */
async function folderWithCorruptRow(): Promise<string> {
  const dir = await folder();
  const store = await opened(dir);
  const text = Buffer.from("the words of a row");
  store.commit([{ key: key(1), value: text }], []);
  store.commit([{ key: key(2), value: Uint8Array.of(2) }], []);
  await store.close(true);
  const file = join(dir, "data.mdb");
  const bytes = await readFile(file);
  const found = bytes.indexOf(text);
  assert.ok(found > 0, "the row is not in the file");
  for (let at = found; at > 0; at = bytes.indexOf(text, at + 1)) bytes[at] = (bytes[at] ?? 0) ^ 4;
  await writeFile(file, bytes);
  return dir;
}
function flushed(store: NodeStore): Promise<Fault | undefined> {
  return new Promise((resolve) => store.commit([], [{ from: key(255, 1), to: key(255, 2) }], resolve, true));
}
/** Mounts a small disk at `dir`. Returns false without the required privileges. */
function mount(dir: string, sizeMiB: number): boolean {
  return spawnSync("mount", ["-t", "tmpfs", "-o", `size=${sizeMiB}m`, "tmpfs", dir]).status === 0;
}
const key = (...bytes: number[]): Uint8Array => Uint8Array.from([0x20, ...bytes]);
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const everything = (store: NodeStore, reverse = false): [string, string][] =>
  [...store.store.range(Uint8Array.of(0x20), Uint8Array.of(0x21), reverse)].map((entry) => [
    hex(entry.key),
    hex(entry.value),
  ]);

const removeFolders = () => Promise.all(folders.splice(0).map((dir) => rm(dir, { recursive: true, force: true })));

describe("a store on RocksDB, as on any engine", () => {
  onAnyEngine(async (dir) => must(await openStore(dir, () => "drawn")));
});

describe("a store on LMDB", () => {
  onAnyEngine(opened);

  it("reports a full disk, acknowledges nothing, and keeps existing data", async function () {
    const dir = await folder();
    if (!mount(dir, 4)) return this.skip();
    const complaints: unknown[] = [];
    const complain = (why: unknown): void => void complaints.push(why);
    // The library prints each failed transaction.
    const { error } = console;
    Object.assign(console, { error: () => undefined });
    process.on("unhandledRejection", complain);
    try {
      const store = await opened(dir);
      store.commit([{ key: key(1), value: Uint8Array.of(1) }], []);
      assert.equal(await flushed(store), undefined);
      let failed: Fault | undefined;
      store.onFailure((why) => {
        failed = why;
      });
      let durable = 0;
      for (let n = 0; n < 60; n++)
        store.commit([{ key: key(7, n), value: new Uint8Array(100_000) }], [], () => durable++);
      const snapshot = await new Promise<object>((resolve) => store.snapshot(resolve));
      const seen = [store.store.space?.(), store.store.get(key(7, 59))?.length];
      await store.close(true);
      assert.ok("code" in snapshot);
      assert.deepEqual([seen, durable, failed], [["full", 100_000], 0, undefined]);
      await new Promise((resolve) => setImmediate(resolve));
      assert.deepEqual(complaints, []);
      const again = await opened(dir);
      assert.deepEqual([...(again.store.get(key(1)) ?? [])], [1]);
      await again.close(true);
    } finally {
      Object.assign(console, { error });
      process.off("unhandledRejection", complain);
      spawnSync("umount", [dir]);
    }
  });

  it("recovers a large clear that a crash interrupted, atomically", async () => {
    const dir = await folder();
    const db = open<Buffer, Buffer>({ path: dir, keyEncoding: "binary", encoding: "binary" });
    const layer = new Layer();
    layer.add([{ key: key(9), value: Uint8Array.of(5) }], [{ from: key(1), to: key(2) }]);
    await db.batch(() => {
      // After a crash, the store holds the redo record and the rows that were not cleared yet.
      const put = (name: Uint8Array, value: number) =>
        db.put(Buffer.from(name), withChecksum(name, Uint8Array.of(value)));
      for (let n = 0; n < 4000; n++) put(key(1, n >> 8, n & 255), 1);
      put(key(8), 4);
      db.put(bookkeeping.redo, packRedo(layer));
    });
    await db.close();
    for (let opens = 0; opens < 2; opens++) {
      const store = await opened(dir);
      assert.deepEqual(everything(store), [
        [hex(key(8)), "04"],
        [hex(key(9)), "05"],
      ]);
      // Two rows, the format, the id and the boot count.
      await eventually(() => store.figures().entries === 5);
      await store.close(true);
    }
  });

  it("detects every flipped bit, and a value stored under the wrong key", async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ minLength: 1, maxLength: 40 }),
        fc.uint8Array({ maxLength: 60 }),
        fc.nat(),
        (name, value, at) => {
          const sealed = withChecksum(name, value);
          const inside = checkedValue(name, sealed);
          assert.ok(inside !== undefined && Buffer.compare(inside, value) === 0);
          assert.equal(checkedValue(Buffer.concat([name, Uint8Array.of(0)]), sealed), undefined);
          const byte = at % sealed.length;
          sealed[byte] = (sealed[byte] ?? 0) ^ (1 << (at & 7));
          assert.equal(checkedValue(name, sealed), undefined);
        },
      ),
    );
    assert.equal(checkedValue(key(1), Buffer.from([1, 2])), undefined);
  });

  it("never returns a corrupt value, and refuses to reopen after finding one", async () => {
    const dir = await folderWithCorruptRow();
    const hurt = await opened(dir);
    const told: Fault[] = [];
    hurt.onFailure((why) => told.push(why));
    assert.deepEqual([...(hurt.store.get(key(2)) ?? [])], [2]);
    assert.throws(() => hurt.store.get(key(1)), /data\.mdb is damaged: checksum.* key 2001.*Move.* folder/);
    assert.throws(() => everything(hurt), /is damaged/);
    assert.throws(() => walk(hurt.store, key(0), key(9), () => true), /is damaged/);
    assert.deepEqual(
      told.map(({ code }) => code),
      ["DATA_DIR"],
    );
    assert.equal((await flushed(hurt))?.code, "DATA_DIR");
    await hurt.close(true);
    const refused = await openStore(dir, () => "drawn");
    assert.equal(refused.ok ? "opened" : refused.fault.code, "DATA_DIR");
    assert.match(refused.ok ? "" : refused.fault.message, /key 2001.*Move.* folder/);
  });

  for (const [how, writes, clears, expected] of [
    ["overwrites", [{ key: key(1), value: Uint8Array.of(1) }], [], [1, 2]],
    ["clears", [], [{ from: key(0), to: key(2) }], [2]],
  ] as const)
    it(`reads past a corrupt value that a buffered commit ${how}`, async () => {
      const hurt = await opened(await folderWithCorruptRow());
      hurt.commit(writes, clears);
      const firstBytes = (reverse: boolean) =>
        [...hurt.store.range(key(0), key(9), reverse)].map(({ value }) => value[0]);
      const walked: unknown[] = [];
      walk(hurt.store, key(0), key(9), (entry, keyLength) => walked.push(entry[keyLength]) > 0);
      assert.deepEqual([firstBytes(false), firstBytes(true).reverse(), walked], [expected, expected, expected]);
      await hurt.close(false);
    });

  it("rejects a non-LMDB or truncated file with a fault", async () => {
    const strange = await folder();
    await writeFile(join(strange, "data.mdb"), Buffer.alloc(20_000, 7));
    const refused = await openStore(strange, () => "drawn");
    assert.equal(refused.ok ? "opened" : refused.fault.code, "DATA_DIR");

    const cut = await folder();
    const store = await opened(cut);
    for (let n = 0; n < 400; n++) store.commit([{ key: key(n >> 8, n & 255), value: new Uint8Array(4000) }], []);
    await store.close(true);
    await truncate(join(cut, "data.mdb"), 64 * 1024);
    const short = await openStore(cut, () => "drawn");
    assert.equal(short.ok ? "opened" : short.fault.code, "DATA_DIR");
  });
});

function onAnyEngine(opened: (dir: string) => Promise<NodeStore>): void {
  after(removeFolders);

  it("shows a commit at once, keeps it over a reopen, counts boots and keeps its id", async () => {
    const dir = await folder();
    const first = await opened(dir);
    assert.equal(first.bootCount, 1);
    assert.equal(first.storeId, "drawn");
    first.commit([{ key: key(1), value: Uint8Array.of(7) }], []);
    assert.deepEqual([...(first.store.get(key(1)) ?? [])], [7]);
    await first.close(true);
    const second = await opened(dir);
    assert.equal(second.bootCount, 2);
    assert.deepEqual([...(second.store.get(key(1)) ?? [])], [7]);
    await second.close(true);
  });

  it("acknowledges an empty commit once all earlier ones are durable, without further writes", async () => {
    const store = await opened(await folder());
    const nothing = (): Promise<Fault | undefined> => new Promise((resolve) => store.commit([], [], resolve));
    assert.equal(await nothing(), undefined);
    const told: string[] = [];
    const written = new Promise<void>((resolve) => {
      store.commit([{ key: key(1), value: new Uint8Array(3 * 1024 * 1024) }], [], () => {
        told.push("row");
        resolve();
      });
    });
    // Once at the same moment, and once while the row is on its way to the disk.
    const atOnce = nothing().then(() => told.push("nothing"));
    await new Promise((resolve) => setTimeout(resolve, 3));
    const onTheWay = nothing().then(() => told.push("nothing"));
    await Promise.all([written, atOnce, onTheWay]);
    assert.deepEqual(told, ["row", "nothing", "nothing"]);
    await store.close(true);
  });

  it("acknowledges durable commits in order", async () => {
    const store = await opened(await folder());
    const told: number[] = [];
    for (let n = 0; n < 50; n++) store.commit([{ key: key(n), value: Uint8Array.of(n) }], [], () => told.push(n));
    assert.equal(told.length, 0);
    assert.equal(await flushed(store), undefined);
    assert.deepEqual(
      told,
      Array.from({ length: 50 }, (_, n) => n),
    );
    assert.equal(store.waitingBytes(), 0);
    await store.close(true);
  });

  it("atomically clears a range that is too large for one transaction, with the writes of the same commit", async () => {
    const dir = await folder();
    const store = await opened(dir);
    const rows = Array.from({ length: 5000 }, (_, n) => ({ key: key(1, n >> 8, n & 255), value: Uint8Array.of(1) }));
    store.commit(rows, []);
    await flushed(store);
    store.commit([{ key: key(1, 3), value: Uint8Array.of(9) }], [{ from: key(1), to: key(2) }]);
    assert.deepEqual(everything(store), [[hex(key(1, 3)), "09"]]);
    await flushed(store);
    assert.deepEqual(everything(store), [[hex(key(1, 3)), "09"]]);
    await store.close(true);
    const again = await opened(dir);
    assert.deepEqual(everything(again), [[hex(key(1, 3)), "09"]]);
    await again.close(true);
  });

  it("equals a plain map under random commits, clears, flushes and ranges in both directions", async () => {
    const keys = fc.array(fc.integer({ min: 0, max: 3 }), { minLength: 1, maxLength: 3 });
    const write = fc.tuple(keys, fc.option(fc.integer({ min: 0, max: 255 }), { nil: undefined }));
    const clear = fc.tuple(keys, keys);
    const step = fc.oneof(
      {
        weight: 6,
        arbitrary: fc.record({ writes: fc.array(write, { maxLength: 6 }), clears: fc.array(clear, { maxLength: 1 }) }),
      },
      { weight: 1, arbitrary: fc.constant("flush" as const) },
      { weight: 1, arbitrary: fc.constant("turn" as const) },
      { weight: 2, arbitrary: clear },
    );
    const store = await opened(await folder());
    await fc.assert(
      fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), async (steps) => {
        store.commit([], [{ from: Uint8Array.of(0x20), to: Uint8Array.of(0x21) }]);
        const model = new Map<string, string>();
        const inOrder = (from: string, to: string): [string, string][] =>
          [...model].filter(([at]) => from <= at && at < to).sort(([a], [b]) => (a < b ? -1 : 1));
        for (const now of steps) {
          if (now === "flush") await flushed(store);
          else if (now === "turn") await new Promise((resolve) => setTimeout(resolve, 11));
          else if (Array.isArray(now)) {
            const [from, to] = [key(...now[0]), key(...now[1])];
            const want = inOrder(hex(from), hex(to));
            const read = (reverse: boolean): [string, string][] =>
              [...store.store.range(from, to, reverse)].map((entry) => [hex(entry.key), hex(entry.value)]);
            assert.deepEqual(read(false), want);
            assert.deepEqual(read(true), want.reverse());
          } else {
            for (const [from, to] of now.clears)
              for (const [at] of inOrder(hex(key(...from)), hex(key(...to)))) model.delete(at);
            for (const [at, value] of now.writes) {
              if (value === undefined) model.delete(hex(key(...at)));
              else model.set(hex(key(...at)), hex(Uint8Array.of(value)));
            }
            store.commit(
              now.writes.map(([at, value]) => ({
                key: key(...at),
                value: value === undefined ? undefined : Uint8Array.of(value),
              })),
              now.clears.map(([from, to]) => ({ from: key(...from), to: key(...to) })),
            );
            for (const [at] of now.writes) {
              const got = store.store.get(key(...at));
              assert.equal(got === undefined ? undefined : hex(got), model.get(hex(key(...at))));
            }
          }
        }
        const want = inOrder("20", "21");
        assert.deepEqual(everything(store), want);
        await flushed(store);
        assert.deepEqual(everything(store), want);
        assert.deepEqual(everything(store, true), want.reverse());
      }),
      { numRuns: 15 },
    );
    await store.close(true);
  });

  it("loses no acknowledged commit and applies none partially in a crash", async () => {
    const dir = await folder();
    const store = await opened(dir);
    let safe = 0;
    let tell: () => void = () => undefined;
    for (let n = 1; n <= 200; n++) {
      const value = Uint8Array.of(n);
      const writes = [key(1), key(2), key(3, n)].map((at) => ({ key: at, value }));
      store.commit(writes, [], (why) => {
        if (why === undefined) safe = n;
        tell();
      });
      // The crash happens during the following commits.
      if (n % 40 === 0 && n < 200)
        await new Promise<void>((resolve) => {
          tell = resolve;
        });
    }
    await store.close(false);
    const again = await opened(dir);
    const last = again.store.get(key(1))?.[0] ?? 0;
    assert.ok(safe > 0 && last >= safe, `${last} on disk, ${safe} said to be`);
    assert.equal(again.store.get(key(2))?.[0], last);
    assert.equal([...again.store.range(key(3), key(4), false)].length, last);
    await again.close(true);
  });

  it("walks the same entries as a range read, from disk and memory, despite nested reads", async () => {
    const store = await opened(await folder());
    const [from, to] = [key(0), key(255)];
    const sizes = [0, 1, 100, 4096, 5000, 70_000, 3, 200_000, 2];
    const filledWith = (n: number): Uint8Array => new Uint8Array(sizes[n] ?? 0).fill(n);
    store.commit(
      sizes.map((_, n) => ({ key: key(n), value: filledWith(n) })),
      [],
    );
    const walked = (most: number): [string, string][] => {
      const seen: [string, string][] = [];
      walk(store.store, from, to, (entry, keyLength) => {
        assert.deepEqual(Buffer.from(store.store.get(key(1)) ?? []), Buffer.from([1]), "another read");
        seen.push([hex(entry.subarray(0, keyLength)), hex(entry.subarray(keyLength))]);
        return seen.length < most;
      });
      return seen;
    };
    const over = everything(store);
    assert.equal(over.length, sizes.length);
    assert.deepEqual(walked(100), over);
    await flushed(store);
    assert.deepEqual(everything(store), over);
    assert.deepEqual(walked(100), over);
    assert.deepEqual(walked(4), over.slice(0, 4));
    store.commit([{ key: key(2), value: undefined }], []);
    assert.deepEqual(walked(100), everything(store));
    assert.equal(walked(100).length, sizes.length - 1);
    await store.close(true);
  });
}
