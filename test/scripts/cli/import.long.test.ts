// The import and export commands together with unique indexes, TTL and roles, on a real cluster.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { gzipSync } from "node:zlib";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { resumePath } from "../../../scripts/cli/resume-file.js";
import { rowsOf } from "../../cluster/backup/support.js";
import { hangMs } from "../../hang.js";

const cli = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));

describe("the import command", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  let cwd: string;
  before(async () => {
    cwd = await mkdtemp(join(tmpdir(), "foreshard-import-"));
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
  });
  after(async () => {
    await cluster?.stop();
    await rm(cwd, { recursive: true, force: true });
  });

  const run = (...args: string[]) =>
    promisify(execFile)(process.execPath, [cli, ...args, "--url", cluster.url], { cwd });
  const lines = (length: number, line: (n: number) => string): string =>
    Array.from({ length }, (_, n) => line(n + 1)).join("\n");
  async function importMails(table: string, text: string, ...flags: string[]): Promise<void> {
    await db.admin.createTable({ name: table, fragments: 4, ifAbsent: true });
    await db.admin.createIndex({ table, name: "by-mail", fields: "mail", unique: true });
    await writeFile(join(cwd, "mails.csv"), `id,mail\n${text}\n`);
    await run("import", table, "mails.csv", "--key", "id", ...flags);
  }

  it("hands unique values from row to row in the order of the file", async () => {
    await importMails(
      "heirs",
      lines(300, (n) => `u${n},m${n}`),
    );
    await importMails("heirs", `${lines(300, (n) => `u${n},new${n}\nheir${n},m${n}`)}\na,x\na,y\nb,x`);
    assert.equal((await rowsOf(db, "heirs")).length, 602);
  });

  it("finds a duplicate within the file before it writes anything", async () => {
    const text = lines(3000, (n) => `u${n},m${n === 1701 ? 41 : n}`);
    await assert.rejects(importMails("twins", text), /row 1701: row 41 .*same mail/);
    assert.deepEqual(await rowsOf(db, "twins"), []);
  });

  it("stores exactly the rows before one that clashes with the table, and resumes there", async () => {
    await importMails("taken", "old,m41");
    await assert.rejects(
      importMails(
        "taken",
        lines(700, (n) => `u${n},m${n}`),
      ),
      /up to row 40 are stored/,
    );
    assert.equal((await rowsOf(db, "taken")).length, 41);
    await db.table("taken").delete("old");
    await run("import", "taken", "mails.csv", "--key", "id", "--resume");
    assert.equal((await rowsOf(db, "taken")).length, 700);
  });

  it("sorts a file, keeps the last row of each key, and resumes only in the same order", async () => {
    await db.admin.createTable({ name: "sorted", partitioning: "range" });
    const file = join(cwd, "sorted.csv");
    await writeFile(file, `id,n\n${lines(4000, (n) => `k${(n * 7) % 2000},${n}`)}\n`);
    const args = ["import", "sorted", file, "--key", "id"];
    const interrupted = run(...args, "--sort", "--in-flight", "2");
    assert.ok(await until(async () => (await rowsOf(db, "sorted")).length > 20, hangMs));
    interrupted.child.kill("SIGINT");
    await assert.rejects(interrupted, /with --resume.*some rows may be stored/s);
    const checkpoint = await readFile(resumePath(file), "utf8");
    await writeFile(resumePath(file), JSON.stringify({ ...JSON.parse(checkpoint), order: 1 }));
    await assert.rejects(run(...args, "--resume"), /import of another/);
    await writeFile(resumePath(file), checkpoint);
    assert.match((await run(...args, "--resume")).stdout, /of an earlier import/);
    const { rows } = await db.table<{ n: number }>("sorted").page({ limit: 4000 });
    assert.equal(rows.filter(({ doc }) => doc.n > 2000).length, 2000);
  });

  it("is open to a writer", async () => {
    const { user, pass } = await db.admin.addUser({ user: "loader", role: "writer" });
    await writeFile(join(cwd, "creds.json"), JSON.stringify({ user, pass }));
    await importMails("loaded", "a,x\nb,y", "--creds", "creds.json");
    assert.equal((await rowsOf(db, "loaded")).length, 2);
  });

  it("skips expired rows, and keeps the expiry of all others through an export", async () => {
    await db.admin.createTable({ name: "source", partitioning: "range" });
    const row = (key: string, expiresAt?: string): string => JSON.stringify({ key, doc: { n: 1 }, expiresAt });
    const text = [lines(1001, (n) => row(`k${n}`)), row("y", "2001-01-01"), row("z", "2999-01-01")].join("\n");
    await writeFile(join(cwd, "in.ndjson"), text);
    assert.match((await run("import", "source", "in.ndjson")).stderr, /skipped 1 row that had expired/);
    for (const name of ["csv", "ndjson"]) {
      await db.admin.createTable({ name, partitioning: "range", ttlMs: 3_600_000 });
      await run("export", "source", `out.${name}`, "--columns", "n");
      await run("import", name, `out.${name}`);
      assert.deepEqual(await rowsOf(db, name), await rowsOf(db, "source"));
    }
  });

  it("reads mongoexport, and the concatenated gzip files of a DynamoDB export", async () => {
    await db.admin.createTable({ name: "moved", partitioning: "range" });
    const parts = ["a", "b"].map((id) => gzipSync(`{"Item":{"id":{"S":"${id}"},"n":{"N":"17"}}}\n`));
    await writeFile(join(cwd, "dynamo.json.gz"), Buffer.concat([gzipSync(""), ...parts]));
    await run("import", "moved", "dynamo.json.gz", "--key", "id");
    await writeFile(join(cwd, "mongo.json"), '{"_id":{"$oid":"c0"},"at":{"$date":{"$numberLong":"-5"}}}\n');
    await run("import", "moved", "mongo.json");
    assert.deepEqual(await rowsOf(db, "moved"), [
      ["a", { id: "a", n: 17 }, undefined],
      ["b", { id: "b", n: 17 }, undefined],
      ["c0", { _id: "c0", at: new Date(-5) }, undefined],
    ]);
  });
});
