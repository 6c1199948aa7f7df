// The built programs must treat text beyond ASCII as their source does.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { type Client, type EmbeddedCluster, startCluster } from "../../cluster/index.js";
import { programFile } from "../../cluster/platform/entry-file.js";

describe("the built programs", function () {
  this.timeout(120_000);
  let folder: string;
  let cluster: EmbeddedCluster;
  let db: Client;
  before(async () => {
    assert.match(programFile("cluster/host/host.js").href, /\.program$/);
    folder = await mkdtemp(join(tmpdir(), "foreshard-text-"));
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
  });
  after(async () => {
    await cluster?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  async function run(program: string, ...args: string[]): Promise<string> {
    const file = fileURLToPath(new URL(`../../scripts/${program}.js`, import.meta.url));
    const env = { ...process.env, MSGPACKR_NATIVE_ACCELERATION_DISABLED: "true" };
    return (await promisify(execFile)(process.execPath, [file, ...args], { cwd: folder, env })).stdout;
  }
  const command = (...args: string[]): Promise<string> => run("foreshard", ...args, "--url", cluster.url);

  for (const fragments of [1, 4])
    it(`fold case as the library does, with ${fragments} fragments`, async () => {
      const table = `names${fragments}`;
      await db.admin.createTable({ name: table, fragments });
      await db.admin.createIndex({ table, name: "i", fields: ["name"], unique: true, caseInsensitive: true });
      const rows = db.table(table);
      const names = ["Yıldız", "Yildiz", "rene\u0301", "rene"];
      for (const name of names) await rows.put(name, { name });
      for (const name of names) {
        const found: unknown[] = [];
        for await (const { key } of rows.scan({ filter: { name: { ieq: name.normalize() } } })) found.push(key);
        assert.deepEqual(found, [name]);
        await assert.rejects(rows.put("other", { name: name.toLowerCase().normalize() }), { code: "EXISTS" });
      }
    });

  it("import numbers with a typographic apostrophe", async () => {
    await db.admin.createTable({ name: "prices", fragments: 1 });
    await writeFile(join(folder, "prices.csv"), "id,gain,loss\na,1’234.5,2’000-\n");
    await command("import", "prices", "prices.csv", "--key", "id", "--types", "gain:number,loss:number");
    assert.deepEqual((await db.table("prices").get("a"))?.doc, { id: "a", gain: 1234.5, loss: -2000 });
  });

  it("read a range of dates with an en dash", async () => {
    const year = new Date().getUTCFullYear() + 1;
    const shown: string[] = [];
    for (const separator of ["–", "to"]) {
      await writeFile(join(folder, "days.txt"), `${year}-01-10 ${separator} ${year}-01-13,sale\n`);
      await command("calendar", "set", "days.txt");
      shown.push(await command("calendar", "show", "--json"));
    }
    assert.equal(shown[0], shown[1]);
  });

  it("read ∞ in a trace as a gap", async () => {
    const forecasts: string[] = [];
    for (const gap of ["∞", "nan"]) {
      const lines = Array.from(
        { length: 60 },
        (_, n) => `${new Date(1.7e12 + n * 60_000).toISOString()},${n % 3 === 1 ? gap : n}`,
      );
      await writeFile(join(folder, "trace.csv"), ["time,load", ...lines].join("\n"));
      forecasts.push(await run("foreshard", "forecast", "--trace", "trace.csv"));
    }
    assert.equal(forecasts[0], forecasts[1]);
  });

  it("read a range of nodes with an en dash or an ellipsis", async () => {
    const errorOf = (nodes: string): Promise<string> =>
      run("start", "--nodes", nodes).then(assert.fail, ({ stderr }) => stderr);
    const expected = await errorOf("6..2");
    assert.match(expected, /nodes/i);
    for (const nodes of ["6–2", "6…2"]) assert.equal(await errorOf(nodes), expected);
  });

  it("keep a leading U+FEFF through an update, a backup and an export", async () => {
    const text = `\uFEFF${"x".repeat(70)}`;
    const doc = { [text]: text, n: 1 };
    await db.admin.createTable({ name: "marks", fragments: 1 });
    const rows = db.table("marks");
    await rows.put(text, { [text]: text });
    await rows.update(text, { n: 1 });
    await command("backup", "--tables", "marks", "--out", "saved");
    await db.admin.dropTable("marks");
    await command("restore", "--from", "saved");
    for (const file of ["marks.ndjson", "marks.csv"]) {
      await command("export", "marks", file);
      await rows.delete(text);
      await command("import", "marks", file);
      assert.deepEqual((await rows.get(text))?.doc, doc, file);
    }
  });
});
