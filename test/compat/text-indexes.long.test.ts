// Opens a data folder in which release 0.3 indexed text under other keys; see `text-rows.ts`.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, type EmbeddedCluster, type ScanOptions, startCluster } from "../../cluster/index.js";
import { root, run } from "./releases/releases.js";
import { marked, textTables } from "./text-rows.js";

const exists = { code: "EXISTS" };
const tables = Object.keys(textTables);

describe("indexes on text that release 0.3 wrote", function () {
  this.timeout(120_000);
  let folder: string;
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-text-"));
    const archive = join(root, "test/compat/fixtures/0.3/text-indexes.tar.gz");
    await run("tar", ["-xzf", archive, "--no-same-owner"], { cwd: folder });
    cluster = await startCluster({ nodes: 1, dataDir: join(folder, "data") });
    db = await cluster.connect();
  });
  after(async () => {
    await cluster?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  async function keysOf(table: string, options: ScanOptions): Promise<string[]> {
    const keys: string[] = [];
    for await (const { key } of db.table(table).scan(options)) keys.push(String(key));
    return options.orderBy === undefined ? keys.sort() : keys;
  }

  async function checkRows(table: string): Promise<void> {
    const expected = [
      [{ name: { ieq: "yıldız" } }, ["dotless"]],
      [{ name: { ieq: "yildiz" } }, []],
      [{ name: { ieq: "RENÉ" } }, ["combining", "composed"]],
      [{ name: { ieq: "ZOË" } }, ["alone"]],
      [{ town: { iprefix: "kö" } }, ["alone"]],
      [{ town: { prefix: "Ko" } }, ["alone"]],
      [{ town: { ieq: "kir" } }, ["composed"]],
      [{ code: marked }, ["marked"]],
    ] as const;
    for (const [filter, keys] of expected) assert.deepEqual(await keysOf(table, { filter }), keys);
    const ordered = await keysOf(table, { orderBy: { field: "town", caseInsensitive: true } });
    assert.deepEqual(ordered.slice(0, 4), ["composed", "combining", "alone", "dotless"]);
    for (const doc of [{ name: "yıldız" }, { name: "ZOE\u0308" }, { name: "ılık" }, { code: marked }])
      await assert.rejects(db.table(table).put("new", doc), exists);
  }

  it("answer correctly and are enforced while they are rebuilt, and their duplicates are reported", async () => {
    const reported = async () => (await db.cluster.incidents()).filter(({ what }) => what === "indexDuplicates");
    const isRebuilding = async (table: string) => (await db.cluster.indexes(table)).some(({ why }) => why);
    for (const table of tables) {
      while ((await reported()).length < tables.length || (await isRebuilding(table))) await checkRows(table);
      await checkRows(table);
      for (const name of ["zoë", "josé"]) await assert.rejects(db.table(table).put("new", { name }), exists);
      await db.table(table).put("dotted", { name: "Yildiz", code: marked.slice(1) });
    }
    for (const { note } of await reported())
      assert.match(note, /by-name .*: rows "combining" and "composed" have the same name$/);
  });

  it("keep a duplicated value taken until its last row is gone", async () => {
    for (const table of tables) {
      const rows = db.table(table);
      for (const key of ["composed", "combining"]) {
        await rows.update(key, { age: 1 });
        await assert.rejects(rows.put("new", { name: "René" }), exists);
        await rows.delete(key);
      }
      await rows.put("new", { name: "René" });
    }
  });
});
