import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { readBackup, writeManifest } from "../../../cluster/backup/manifest.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { toBase64 } from "../../../src/data/query/base64.js";
import { simulate } from "./simulated.js";
import { backUp, restore, rowsOf } from "./support.js";

const isFull = async (folder: string) => (await readBackup(folder)).manifest.tables[0]?.full;

describe("an ordinary backup", () => {
  it("continues an idle table whose log a busy one has had trimmed, and copies the busy one again", () =>
    simulate(
      async (site) => {
        const { db, root } = site;
        for (const name of ["t", "busy"]) await db.admin.createTable({ name, fragments: 1 });
        await site.put("t", "a");
        const [idle, busy] = [await backUp(db, root, ["t"]), await backUp(db, root, ["busy"])];
        for (let n = 0; n < 600; n++)
          await db
            .table("busy")
            .put("k", { text: "x".repeat(2000) })
            .then(() => sleep(300));
        await site.put("t", "b");
        const again = await backUp(db, root, ["busy"], busy);
        assert.deepEqual([await isFull(again), await site.keysAt("busy", undefined, again)], [true, "k"]);
        const next = await backUp(db, root, ["t"], idle);
        assert.deepEqual([await isFull(next), await site.keysAt("t", undefined, next)], [false, "ab"]);
      },
      { logGroups: 1, logRetainBytes: 20_000, logTailKept: 10 },
    ));

  it("is restored at the end of a chain of more than a thousand", () =>
    simulate(async (site) => {
      const { db, root } = site;
      await db.admin.createTable({ name: "t", fragments: 1 });
      await site.put("t", "a");
      const { manifest } = await readBackup(await backUp(db, root, undefined, await backUp(db, root)));
      let { since } = manifest;
      for (let link = 1; link <= 1000; link++) {
        const id = `link${link}`;
        mkdirSync(join(root, id));
        // `writeManifest` would sync the disk two thousand times.
        const content = { ...manifest, id, since };
        const sha256 = createHash("sha256").update(JSON.stringify(content)).digest("hex");
        writeFileSync(join(root, id, "manifest.json"), JSON.stringify({ sha256, manifest: content }));
        since = { id, folder: id };
      }
      await site.put("t", "b");
      assert.equal(await site.keysAt("t", undefined, await backUp(db, root, undefined, join(root, "link1000"))), "ab");
    }));

  it("is restored although its split keys exceed the size of a request", () =>
    simulate(async (site) => {
      const { db, root } = site;
      await db.admin.createTable({ name: "t", partitioning: "range" });
      await site.put("t", "a");
      const { folder, manifest } = await readBackup(await backUp(db, root));
      const splitAt = toBase64(pack(Array.from({ length: 600 }, (_, n) => `${1000 + n}`.padEnd(1000, "k"))));
      await writeManifest(folder, { ...manifest, tables: manifest.tables.map((table) => ({ ...table, splitAt })) });
      await restore(db, folder, { t: "copy" });
      assert.deepEqual(await rowsOf(db, "copy"), await rowsOf(db, "t"));
    }));
});
