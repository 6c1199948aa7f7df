// Interrupts backups, restores and exports on a simulated cluster, and continues them.

import assert from "node:assert/strict";
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { restoreBackup } from "../../../cluster/backup/restore.js";
import { takeBackup } from "../../../cluster/backup/take.js";
import type { Client } from "../../../cluster/client/index.js";
import { runExport } from "../../../scripts/cli/export-run.js";
import type { LongCommand } from "../../../scripts/cli/long-command.js";
import { simulate } from "./simulated.js";
import { backUp, restore, rowsOf } from "./support.js";

async function fill(db: Client, rows: number, docOf = (n: number): object => ({ n })): Promise<void> {
  await db.admin.createTable({ name: "t", partitioning: "range", key: "number", ifAbsent: true });
  const puts = Array.from({ length: rows }, (_, key) => ({ op: "put", key, doc: docOf(key) }) as const);
  while (puts.length > 0) await db.table<object>("t").batch(puts.splice(0, 50));
}

/** Counts the rows of the matching phases, and interrupts the command after `maxRows` of them. */
function observe(phase: RegExp, maxRows = Number.POSITIVE_INFINITY): LongCommand & { rows(): number } {
  const stop = new AbortController();
  const seen = { phase: "", rows: 0 };
  return {
    signal: stop.signal,
    rows: () => seen.rows,
    onPhase: (what) => void Object.assign(seen, { phase: what }),
    onProgress(rows) {
      if (phase.test(seen.phase)) seen.rows += rows;
      if (seen.rows >= maxRows) stop.abort(new Error("interrupted"));
    },
  };
}

const small = { tables: undefined, since: undefined, rateBytes: 4096, stepBytes: 500 };
const large = (n: number): object => ({ n, text: "x".repeat(4000) });

describe("an interrupted", function () {
  this.timeout(60_000);

  it("backup continues from its checkpoint, with more changes than its buffer holds", () =>
    simulate(async ({ db, folder }) => {
      await fill(db, 300);
      const options = { ...small, folder, resumes: true };
      await assert.rejects(takeBackup(db, { ...options, ...observe(/copied/, 200) }), /interrupted/);
      writeFileSync(join(folder, "t.changes.00001.bin"), "torn");
      for (const other of [{ resumes: false }, { tables: ["t"] }])
        await assert.rejects(
          takeBackup(db, { ...options, ...observe(/copied/), ...other }),
          /holds an unfinished backup/,
        );
      await db.table("t").delete(1);
      const writing = (async () => {
        for (let n = 0; n < 20; n++)
          await db.table("t").put(2 + (n % 5) * 70, { changed: n, text: "x".repeat(40_000) });
      })();
      await assert.rejects(takeBackup(db, { ...options, ...observe(/verified/, 1) }), /interrupted/);
      await writing;
      const last = observe(/copied/);
      const names = (await takeBackup(db, { ...options, ...last })).tables.flatMap(({ files }) =>
        files.map(({ name }) => name),
      );
      assert.equal(last.rows(), 0);
      assert.ok(names.filter((name) => name.includes(".changes.")).length > 3, String(names));
      const others = readdirSync(folder).filter((name) => !name.endsWith(".cluster"));
      assert.deepEqual(others.sort(), ["manifest.json", ...names.sort()]);
      await restore(db, folder, { t: "copy" });
      assert.deepEqual(await rowsOf(db, "copy"), await rowsOf(db, "t"));
    }));

  for (const isReplaced of [false, true])
    it(`backup copies ${isReplaced ? "a replaced table again" : "only the remaining rows"}`, () =>
      simulate(async ({ db, folder }) => {
        await fill(db, 300);
        await assert.rejects(takeBackup(db, { ...small, folder, ...observe(/copied/, 200) }), /interrupted/);
        if (isReplaced) await db.admin.dropTable("t").then(() => fill(db, 300, () => ({})));
        const again = observe(/copied/);
        const { tables } = await takeBackup(db, { ...small, folder, resumes: true, ...again });
        assert.deepEqual([tables[0]?.rows, again.rows() === 300], [300, isReplaced]);
      }));

  it("incremental backup reuses a folder that already holds some changes", () =>
    simulate(async ({ db, root, folder }) => {
      await fill(db, 1);
      const options = { ...small, folder, since: await backUp(db, root), ...observe(/copied/) };
      await fill(db, 50);
      const signal = Object.assign(new AbortController().signal, {
        throwIfAborted: () => assert.ok(!existsSync(join(folder, "t.changes.00001.bin")), "interrupted"),
      });
      await assert.rejects(takeBackup(db, { ...options, signal }), /interrupted/);
      assert.equal((await takeBackup(db, { ...options, resumes: true })).tables[0]?.rows, 50);
    }));

  it("restore continues its own table from the same backup, and no other", () =>
    simulate(async ({ db, root }) => {
      await fill(db, 200, large);
      const base = await backUp(db, root);
      for (const key of [9, 150, 3]) await db.table("t").put(key, {});
      const checkpoint = join(root, "progress");
      const folder = await backUp(db, root, undefined, base);
      const options = { folder, tables: undefined, names: new Map([["t", "copy"]]), checkpoint, rateBytes: 2 ** 20 };
      await assert.rejects(restoreBackup(db, { ...options, ...observe(/written/, 100) }), /interrupted/);
      const recorded = readFileSync(checkpoint);
      await assert.rejects(restoreBackup(db, { ...options, folder: base }), /a restore of other rows/);
      const again = observe(/written/);
      await restoreBackup(db, { ...options, ...again });
      assert.ok(again.rows() > 0 && again.rows() < 200, `${again.rows()} rows`);
      assert.deepEqual(await rowsOf(db, "copy"), await rowsOf(db, "t"));
      assert.equal(existsSync(checkpoint), false);

      writeFileSync(checkpoint, recorded);
      await db.admin.dropTable("copy");
      await db.admin.createTable({ name: "copy", fragments: 1 });
      await assert.rejects(restoreBackup(db, options), { code: "TABLE_EXISTS" });
    }));

  it("restore of a continuous backup keeps the time with which it began", () =>
    simulate(async (site) => {
      const { db, folder, root } = site;
      await fill(db, 20);
      await site.startBackup(["t"]);
      const options = {
        folder,
        tables: undefined,
        names: new Map([["t", "copy"]]),
        checkpoint: join(root, "progress"),
      };
      await assert.rejects(restoreBackup(db, { ...options, ...observe(/written/, 1) }), /interrupted/);
      await fill(db, 30);
      await site.stopBackup();
      await assert.rejects(restoreBackup(db, { ...options, atMs: site.nowMs() - 500 }), /omit --at to continue/);
      await restoreBackup(db, options);
      assert.equal((await rowsOf(db, "copy")).length, 20);
    }));

  it("export becomes the same file as an uninterrupted one", () =>
    simulate(async ({ db, root }) => {
      await fill(db, 2100, (n) => (n === 1500 ? { late: n } : { n }));
      const { table } = await db.cluster.table("t");
      for (const form of ["csv", "json"] as const) {
        const [whole, file] = [join(root, "whole"), join(root, "continued")];
        const job = { table, form, file, options: {}, fields: undefined, resumes: true, stepChars: 1, onWarning() {} };
        if (form === "csv") {
          await assert.rejects(runExport(db, { ...job, ...observe(/rows/, 2101), file: whole }), /interrupted/);
          assert.equal(existsSync(whole), false, "the first pass lacks a column");
        }
        await runExport(db, { ...job, ...observe(/rows/), file: whole });
        await assert.rejects(runExport(db, { ...job, ...observe(/rows/, 1500) }), /interrupted/);
        appendFileSync(`${file}.part`, "torn");
        for (const other of [{ form: "tsv" }, { clusterCreatedMs: 1 }] as const)
          await assert.rejects(runExport(db, { ...job, ...observe(/rows/), ...other }), /began with another/);
        assert.deepEqual(await runExport(db, { ...job, ...observe(/rows/) }), { rows: 2100, left: [] });
        assert.equal(readFileSync(file, "utf8"), readFileSync(whole, "utf8"));
        assert.deepEqual(readdirSync(root).sort(), ["continued", "whole"]);
      }
    }));
});
