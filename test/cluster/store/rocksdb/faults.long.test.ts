// How the RocksDB binding behaves under faults; docs/internals/storage.md depends on each result. Run this before
// changing the binding's version. Mounting the small disk requires root.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  copyFileSync,
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { RocksDatabase } from "@harperfast/rocksdb-js";
import { until } from "../../../../cluster/nats-server/until.js";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { SmallDisk } from "../../../../tools/lab/live/small-disk.js";
import { hangMs } from "../../../hang.js";
import {
  commit,
  commitUpTo,
  hasGap,
  isAt,
  openInstance,
  positionOf,
  readers,
  verified,
  withInstance,
} from "./history.js";

const victim = fileURLToPath(new URL("./victim.js", import.meta.url));
const filesOf = (dir: string, name: RegExp): string[] =>
  readdirSync(dir)
    .filter((file) => name.test(file))
    .sort()
    .map((file) => join(dir, file));
const newestWal = (dir: string): string => filesOf(dir, /\.log$/).at(-1) ?? assert.fail("no WAL");
function edit(path: string, change: (bytes: Buffer) => void): void {
  const bytes = readFileSync(path);
  change(bytes);
  writeFileSync(path, bytes);
}

describe("the RocksDB binding", () => {
  let root: string;
  let dir: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "foreshard-rocksdb-"));
    dir = join(root, "db");
  });
  afterEach(() => rmSync(root, { recursive: true, force: true }));

  function copyOf(from: string, name: string): string {
    const to = join(root, name);
    rmSync(to, { recursive: true, force: true });
    cpSync(from, to, { recursive: true });
    return to;
  }
  function outcomeOf(scenario: string, { argument = "", exitCode = 0 } = {}) {
    const command = ["-c", 'ulimit -n 512 && exec "$@"', "sh", process.execPath, victim, scenario, root, argument];
    const { status, signal, stdout, stderr } = spawnSync("sh", command, { timeout: hangMs, killSignal: "SIGKILL" });
    assert.deepEqual({ status, signal }, { status: exitCode, signal: null }, String(stderr));
    return JSON.parse(String(stdout));
  }

  it("keeps every commit and checkpoint of a killed process, and no part of another", async () => {
    const random = seededRandom(1);
    for (let round = 0; round < 10; round++) {
      const child = spawn(process.execPath, [victim, "write", root], { stdio: ["ignore", "pipe", "inherit"] });
      const closed = once(child, "close");
      const checkpoints: { checkpoint: string; position: number }[] = [];
      let [committed, remaining] = [0, random.below(100)];
      for await (const line of createInterface(child.stdout)) {
        const facts = JSON.parse(line);
        if ("checkpoint" in facts) checkpoints.push(facts);
        else committed = facts.position;
        if (checkpoints.length > 0 && remaining-- === 0) child.kill("SIGKILL");
      }
      assert.equal((await closed)[1], "SIGKILL");
      for (const { checkpoint, position } of checkpoints.slice(-2))
        assert.ok((await withInstance(checkpoint, verified)) >= position);
      assert.ok((await withInstance(dir, verified)) >= committed);
    }
  });

  describe("after a power loss", () => {
    const [synced, last] = [50, 60];
    /** Returns the files as they are at commit `last`, and how much of the WAL is synced. */
    async function crashImage(db: RocksDatabase): Promise<{ image: string; syncedBytes: number }> {
      commitUpTo(db, synced);
      await db.syncWal();
      const syncedBytes = statSync(newestWal(dir)).size;
      commitUpTo(db, last);
      return { image: copyOf(dir, "image"), syncedBytes };
    }

    const losses: Record<string, (wal: string, at: number) => void> = {
      "is cut off": truncateSync,
      "ends in zeros": (wal, at) => edit(wal, (bytes) => bytes.fill(0, at)),
      "lacks one page": (wal, at) => edit(wal, (bytes) => bytes.fill(0, at, Math.min(bytes.length, at + 4_096))),
    };
    for (const [name, lose] of Object.entries(losses))
      it(`returns to a commit since the last sync if the WAL ${name}`, async () => {
        const { image, syncedBytes } = await withInstance(dir, crashImage);
        const unsyncedBytes = statSync(newestWal(image)).size - syncedBytes;
        const reached = new Set<number>();
        for (let part = 0; part < 20; part++) {
          const copy = copyOf(image, "copy");
          lose(newestWal(copy), syncedBytes + Math.floor((unsyncedBytes * part) / 20));
          reached.add(await withInstance(copy, verified));
        }
        assert.equal(Math.min(...reached), synced);
        assert.ok(reached.size > 3 && Math.max(...reached) < last);
      });

    it("skips the lost end of an older WAL without an error, which the markers reveal", async () => {
      const { image } = await withInstance(dir, async (db) => {
        const crashed = await crashImage(db);
        await db.flush();
        commitUpTo(db, last + 10);
        truncateSync(newestWal(crashed.image), crashed.syncedBytes);
        copyFileSync(newestWal(dir), join(crashed.image, basename(newestWal(dir))));
        return crashed;
      });
      const inspect = async (db: RocksDatabase) => ({
        position: positionOf(db),
        isRight: isAt(await readers.range(db), positionOf(db)),
        hasGap: hasGap(db),
      });
      const found = await withInstance(image, inspect, { readOnly: true });
      assert.deepEqual(found, { position: last + 10, isRight: false, hasGap: true });
      rmSync(newestWal(image));
      assert.equal(await withInstance(image, verified), synced);
    });
  });

  describe("with a damaged file", () => {
    const last = 90;
    /** Two table files, two blob files and a WAL. */
    const createImage = (): Promise<string> =>
      withInstance(dir, async (db) => {
        for (const position of [30, 60]) {
          commitUpTo(db, position);
          await db.flush();
        }
        commitUpTo(db, last);
        await db.syncWal();
        return copyOf(dir, "image");
      });

    type Outcome = "error" | "gap" | "intact" | "earlier" | "wrong";
    async function outcomesIn(folder: string): Promise<Outcome[]> {
      const readAll = async (db: RocksDatabase): Promise<Outcome[]> => {
        if (hasGap(db)) return ["gap"];
        const position = positionOf(db);
        const outcomes: Outcome[] = [];
        for (const read of Object.values(readers))
          try {
            outcomes.push(!isAt(await read(db), position) ? "wrong" : position === last ? "intact" : "earlier");
          } catch {
            outcomes.push("error");
          }
        return outcomes;
      };
      // Copies of a file share their cached blocks, which would hide the damage.
      return withInstance(folder, readAll, { noBlockCache: true }).catch(() => ["error"]);
    }

    const damages: Record<string, { tries: number; apply: (path: string, random: Random) => void }> = {
      "one flipped bit": {
        tries: 30,
        apply: (path, random) =>
          edit(path, (bytes) => {
            const at = random.below(bytes.length);
            bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.below(8)), at);
          }),
      },
      truncated: { tries: 30, apply: (path, random) => truncateSync(path, random.below(statSync(path).size)) },
      missing: { tries: 2, apply: (path) => rmSync(path) },
    };
    /** What must happen at least once, and what else may. */
    const kinds: Record<string, { name: RegExp; usual: Outcome; others: readonly Outcome[] }> = {
      "table file": { name: /\.sst$/, usual: "error", others: ["intact"] },
      "blob file": { name: /\.blob$/, usual: "error", others: ["intact"] },
      WAL: { name: /\.log$/, usual: "earlier", others: ["intact"] },
      manifest: { name: /^MANIFEST/, usual: "error", others: ["intact", "gap"] },
      CURRENT: { name: /^CURRENT/, usual: "error", others: [] },
    };
    for (const [kind, { name, usual, others }] of Object.entries(kinds))
      for (const [damage, { tries, apply }] of Object.entries(damages))
        it(`returns no wrong row: ${kind}, ${damage}`, async () => {
          const [image, random, seen] = [await createImage(), seededRandom(2), new Set<Outcome>()];
          for (let attempt = 0; attempt < tries; attempt++) {
            const files = filesOf(copyOf(image, "copy"), name);
            apply(files[attempt % files.length] ?? assert.fail(`no ${kind}`), random);
            for (const outcome of await outcomesIn(join(root, "copy"))) seen.add(outcome);
          }
          assert.deepEqual(
            [...seen].filter((outcome) => !others.includes(outcome)),
            [usual],
          );
        });
  });

  it("rejects whole commits on a full disk, serves reads meanwhile, and resumes when there is room", async () => {
    const disk = await SmallDisk.mount(root, 128);
    if (typeof disk === "string") assert.fail(disk);
    try {
      const db = openInstance(dir, { writeBufferSize: 2 ** 20 });
      db.on("error", () => undefined);
      for (const position of [30, 60, 90]) {
        commitUpTo(db, position);
        await db.flush();
      }
      await disk.fill();
      await assert.rejects(db.compact(), /No space left/);
      assert.throws(() => commitUpTo(db, 10_000), /No space left/);
      const position = await verified(db);
      assert.throws(() => commit(db, position + 1), /No space left/);
      await assert.rejects(db.createCheckpoint(join(root, "checkpoint")));
      await disk.free();
      const resumes = (): Promise<boolean> =>
        Promise.resolve()
          .then(() => db.resume())
          .then(
            () => true,
            () => false,
          );
      assert.ok(await until(resumes, hangMs, 20));
      commitUpTo(db, position + 30);
      await db.compact();
      db.close();
      assert.equal(await withInstance(dir, verified), position + 30);
    } finally {
      await disk.unmount();
    }
  });

  it("reports a write stall before a commit blocks, and serves reads and syncs during it", () => {
    const { stalledAt, position } = outcomeOf("stall");
    assert.ok(stalledAt > 0);
    assert.equal(position, stalledAt + 100);
  });

  for (const end of ["terminate", "exit", "throw"])
    it(`survives workers that end with open iterators and unfinished calls: ${end}`, () => {
      const { position, ownPosition } = outcomeOf("endWorkers", { argument: end });
      assert.equal(position, 200);
      assert.ok(ownPosition >= 10);
    });

  it("needs a new process after running out of file descriptors, and loses nothing", async () => {
    const { errors, severity, position } = outcomeOf("exhaustFiles", { exitCode: 1 });
    for (const error of errors) assert.match(error, /Too many open files/);
    assert.deepEqual([errors.length, severity, position], [3, "fatal", 20]);
    assert.equal(await withInstance(dir, verified), 20);
  });
});
