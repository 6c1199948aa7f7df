// Rows with many unique values, at the production limits.

import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { root, runCommand } from "../../compat/releases/releases.js";

const fields = ["a", "b", "c", "d", "e"];
const patient = { deadlineMs: 60_000 };
const valuesOf = (count: number): string[] => Array.from({ length: count }, (_, n) => String(n).padEnd(990, "v"));

describe("a row with many unique values", function () {
  this.timeout(180_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
  });
  after(() => cluster?.stop());

  async function create(table: string, count: number): Promise<void> {
    await db.admin.createTable({ name: table, fragments: 2 });
    await db.table(table).put("old", Object.fromEntries(fields.map((field) => [field, valuesOf(count)])));
    await Promise.all(fields.map((name) => db.admin.createIndex({ table, name, fields: [name], unique: true })));
  }

  async function backUpAndRestore(table: string): Promise<void> {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-unique-"));
    try {
      await runCommand(root, cluster.url, ["backup", "--tables", table, "--out", "saved"], folder);
      await db.admin.dropTable(table);
      await runCommand(root, cluster.url, ["restore", "--from", "saved"], folder);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  it("is refused before it is too large to delete or insert", async () => {
    await create("growing", 0);
    const rows = db.table("growing");
    const doc = { a: valuesOf(64), b: valuesOf(64), c: valuesOf(40) };
    for (const [field, values] of Object.entries(doc)) await rows.update("old", { [field]: values }, patient);
    const tooLarge = { code: "TOO_LARGE", message: /fewer or shorter unique values/ };
    await assert.rejects(rows.update("old", { d: valuesOf(2) }, patient), tooLarge);
    await rows.delete("old", patient);
    await assert.rejects(rows.insert("new", { ...doc, d: valuesOf(64) }, patient), tooLarge);
    await rows.insert("k".repeat(1000), doc, patient);
  });

  for (const count of [50, 52])
    it(`is restored and deleted with ${count * fields.length} values that are older than the indexes`, async () => {
      await create(`t${count}`, count);
      await backUpAndRestore(`t${count}`);
      const rows = db.table(`t${count}`);
      const last = Object.fromEntries(fields.map((field) => [field, valuesOf(count).slice(-1)]));
      await assert.rejects(rows.put("new", last, patient), { code: "EXISTS" });
      await rows.delete("old", patient);
      await rows.put("new", last, patient);
    });
});
