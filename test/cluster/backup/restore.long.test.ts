// Backup and restore together with TTL, indexes, quotas, publications and reshaping, on a real cluster.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { runContinuousBackup } from "../../../cluster/backup/continuous/run.js";
import { readBackup, writeManifest } from "../../../cluster/backup/manifest.js";
import { checkRestore } from "../../../cluster/backup/restore.js";
import { type Client, type EmbeddedCluster, startCluster } from "../../../cluster/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { limits } from "../../../src/base/config/limits.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { backUp, restore, rowsOf, untilExpired } from "./support.js";

const cli = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
const dayMs = 86_400_000;

describe("restore", function () {
  this.timeout(120_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  let root: string;
  before(async () => {
    root = await mkdtemp(join(tmpdir(), "foreshard-restore-"));
    cluster = await startCluster({ nodes: 1 });
    db = await cluster.connect();
  });
  after(async () => {
    await cluster?.stop();
    await rm(root, { recursive: true, force: true });
  });

  async function filled(name: string, rows: number, client = db): Promise<void> {
    await client.admin.createTable({ name, fragments: 2, replicas: 1 });
    await Promise.all(Array.from({ length: rows }, (_, n) => client.table(name).put(`k${n}`, { mail: `m${n}` })));
  }
  const byMail = (table: string) => ({ table, name: "by-mail", fields: ["mail"], unique: true });
  const quotaOf = async (name: string) => (await db.cluster.quotas()).find(({ group }) => group === name);

  it("copies a table in full if the previous backup comes from another cluster", async () => {
    await using other = await startCluster({ nodes: 1 });
    const elsewhere = await other.connect();
    // As the first table of each cluster, both have the same table and fragment numbers.
    await filled("first", 0, elsewhere);
    await elsewhere.table("first").put("k0", { mail: "other" });
    await filled("first", 20);
    const full = await backUp(elsewhere, root);
    await restore(db, await backUp(db, root, ["first"], full), { first: "first2" });
    assert.deepEqual(await rowsOf(db, "first2"), await rowsOf(db, "first"));
  });

  it("restores rows of the maximum size with a TTL from every kind of backup", async () => {
    await db.admin.createTable({ name: "large", fragments: 2, replicas: 1, ttlMs: dayMs });
    await db.admin.createIndex(byMail("large"));
    async function put(letters: string): Promise<void> {
      for (const mail of letters) {
        const excess = pack({ mail, text: "x".repeat(limits.documentBytes) }).length - limits.documentBytes;
        await db
          .table("large")
          .put(mail.repeat(limits.keyBytes - 2), { mail, text: "x".repeat(limits.documentBytes - excess) });
      }
    }
    await put("abcde");
    const full = await backUp(db, root, ["large"]);
    const stop = new AbortController();
    const options = { folder: join(root, "large"), tables: ["large"], retentionMs: dayMs, rateBytes: 2 ** 30 };
    let writing: Promise<void> | undefined;
    const onCovered = (): void => {
      writing ??= put("efghi").finally(() => stop.abort());
    };
    await runContinuousBackup(db, { ...options, signal: stop.signal, onCovered });
    await writing;
    for (const [at, folder] of [await backUp(db, root, ["large"], full), options.folder].entries()) {
      await restore(db, folder, { large: `large${at}` });
      assert.deepEqual(await rowsOf(db, `large${at}`), await rowsOf(db, "large"));
    }
  });

  it("gives restored rows versions that the original never had", async () => {
    await filled("versioned", 0);
    const { version } = await db.table("versioned").put("k", {});
    await restore(db, await backUp(db, root, ["versioned"]), { versioned: "versioned2" });
    await assert.rejects(db.table("versioned2").put("k", {}, { ifVersion: version }), { code: "CONFLICT" });
  });

  it("skips expired rows, also those whose unique value a live row has taken", async () => {
    await filled("brief", 50);
    await db.admin.createIndex(byMail("brief"));
    await db.table("brief").put("old", { mail: "x" }, { ttlMs: 3000 });
    const full = await backUp(db, root, ["brief"]);
    assert.equal((await readBackup(full)).manifest.tables[0]?.rows, 51);
    await untilExpired(db, "brief", "old");
    const lasting = await rowsOf(db, "brief");
    await db.table("brief").put("heir", { mail: "x" });
    assert.equal(await restore(db, await backUp(db, root, ["brief"], full), { brief: "brief2" }), "");
    assert.deepEqual(await rowsOf(db, "brief2"), await rowsOf(db, "brief"));
    await assert.rejects(db.table("brief2").put("twin", { mail: "x" }), { code: "EXISTS" });
    await restore(db, full, { brief: "brief3" });
    assert.deepEqual(await rowsOf(db, "brief3"), lasting);
  });

  it("keeps each row's expiry, or its lack of one, in a table with a default TTL", async () => {
    for (const days of [1, 30]) {
      const name = `ttl${days}`;
      await db.admin.createTable({ name, fragments: 1, ttlMs: days * dayMs });
      await db.table(name).put("never", {}, { expiresAt: null });
      await db.table(name).put("default", {});
      await restore(db, await backUp(db, root, [name]), { [name]: `${name}b` });
      assert.deepEqual(await rowsOf(db, `${name}b`), await rowsOf(db, name));
    }
  });

  it("leaves out a unique index that the rows violate, and says so", async () => {
    await filled("clash", 3);
    await db.table("clash").put("twin", { mail: "m0" });
    const abandon = (): never => assert.fail("abandoned");
    await assert.rejects(db.admin.createIndex(byMail("clash"), abandon));
    assert.ok(await until(async () => (await db.cluster.indexes("clash"))[0]?.state !== "building", 60_000));
    const folder = await backUp(db, root, ["clash"]);
    const { manifest } = await readBackup(folder);
    assert.equal(manifest.tables[0]?.indexes, undefined);
    // As recorded by version 0.2, or while the index is being built.
    const indexes = [{ name: "by-mail", fields: ["mail"], unique: "table" as const }];
    await writeManifest(folder, { ...manifest, tables: manifest.tables.map((table) => ({ ...table, indexes })) });
    assert.match(await restore(db, folder, { clash: "clash2" }), /by-mail of clash2.* left out/);
    assert.deepEqual(await rowsOf(db, "clash2"), await rowsOf(db, "clash"));
  });

  it("recreates range tables that are split at a sort key or a tuple", async () => {
    const key = { partition: "number", sort: "string" } as const;
    await db.admin.createTable({ name: "sorted", partitioning: "range", key, splitAt: [1, [2, "m"]] });
    await db.admin.createTable({ name: "tuples", partitioning: "range", key: "tuple", splitAt: [[["a", 1]]] });
    await restore(db, await backUp(db, root, ["sorted", "tuples"]), { sorted: "sorted2", tuples: "tuples2" });
    const bounds = async (table: string) => (await db.cluster.fragments(table)).map(({ from }) => from);
    for (const table of ["sorted", "tuples"]) assert.deepEqual(await bounds(`${table}2`), await bounds(table));
  });

  it("brings back quotas and publications of the chosen tables, under their new names", async () => {
    await Promise.all([filled("paid", 5), filled("unchosen", 0)]);
    await db.admin.setQuota({ group: "acme", perSecond: 500, rows: 3, keys: ["paid:k*", "unchosen"] });
    await db.admin.publishChanges({ table: "paid", before: true, maxBytes: 2 ** 21 });
    const folder = await backUp(db, root, ["paid", "unchosen"]);
    await db.admin.removeQuota("acme");
    await restore(db, folder, { paid: "paid2" }, { tables: ["paid"] });
    const quota = await quotaOf("acme");
    assert.deepEqual([quota?.keys, quota?.rows.limit, quota?.perSecond.limit], [["paid2:k*"], 3, 500]);
    const { manifest } = await readBackup(await backUp(db, root, ["paid2"]));
    assert.deepEqual(manifest.publications, [{ table: "paid2", before: true, maxBytes: 2 ** 21 }]);
  });

  /** A client that runs `change` once, just before its first call of an administrative method. */
  async function interruptedAt(method: "createTable" | "setQuota", change: () => Promise<unknown>): Promise<Client> {
    const client = await cluster.connect();
    const original = client.admin[method].bind(client.admin);
    let changed: Promise<unknown> | undefined;
    client.admin[method] = (async (request: never) => {
      changed ??= change();
      await changed;
      return original(request);
    }) as never;
    return client;
  }

  /** Backs up a table with a quota of the same name, and drops the table. */
  async function droppedWithQuota(name: string, rows: number): Promise<string> {
    await filled(name, 3);
    await db.admin.setQuota({ group: name, rows, keys: name });
    const folder = await backUp(db, root, [name]);
    await db.admin.dropTable(name);
    return folder;
  }

  it("extends a quota whose other table is dropped concurrently", async () => {
    const folder = await droppedWithQuota("left", 100);
    await filled("right", 0);
    await db.admin.setQuota({ group: "left", keys: "right" });
    await restore(await interruptedAt("setQuota", () => db.admin.dropTable("right")), folder);
    assert.deepEqual((await quotaOf("left"))?.keys, ["right", "left"]);
  });

  it("keeps a quota that is created concurrently", async () => {
    const folder = await droppedWithQuota("newer", 100);
    await db.admin.removeQuota("newer");
    const create = () => filled("added", 0).then(() => db.admin.setQuota({ group: "newer", rows: 50, keys: "added" }));
    await restore(await interruptedAt("createTable", create), folder);
    const quota = await quotaOf("newer");
    assert.deepEqual([quota?.rows.limit, quota?.keys], [50, ["added", "newer"]]);
  });

  it("keeps a limit that is set concurrently on a suspended quota", async () => {
    const folder = await droppedWithQuota("raised", 2);
    await restore(await interruptedAt("createTable", () => db.admin.setQuota({ group: "raised", rows: 500 })), folder);
    assert.equal((await quotaOf("raised"))?.rows.limit, 500);
  });

  it("restores more rows than a quota in force allows, and leaves that quota as it was", async () => {
    await filled("over", 30);
    await db.admin.createIndex(byMail("over"));
    await db.admin.setQuota({ group: "globex", rows: 10, keys: "over" });
    const folder = await backUp(db, root, ["over"]);
    await db.admin.dropTable("over");
    await restore(db, folder);
    assert.equal((await rowsOf(db, "over")).length, 30);
    assert.equal((await quotaOf("globex"))?.rows.limit, 10);
  });

  it("has the indexes before the first row, and drops a table that it cannot finish", async () => {
    await Promise.all([filled("done", 0), filled("half", 10)]);
    await db.admin.createIndex(byMail("half"));
    const folder = await backUp(db, root, ["done", "half"]);
    const notes: string[] = [];
    let during: ReturnType<Client["cluster"]["table"]> | undefined;
    const onPhase = (what: string): void => {
      if (what !== "rows of half2 written") return;
      during = db.cluster.table("half2");
      throw new Error("stopped");
    };
    const onWarning = (text: string): void => void notes.push(text);
    await assert.rejects(restore(db, folder, { done: "done2", half: "half2" }, { onPhase, onWarning }), /stopped/);
    assert.equal((await during)?.table.indexes?.length, 1);
    await assert.rejects(db.cluster.table("half2"), { code: "UNKNOWN_TABLE" });
    assert.match(notes.join(), /so far: done2;.* --tables half/);
  });

  it("checks names and existing tables, and says whether it saw a cluster", async () => {
    await filled("there", 1);
    await db.admin.createIndex(byMail("there"));
    const folder = await backUp(db, root, ["there"]);
    const check = (as: string) => checkRestore(db, { folder, tables: undefined, names: new Map([["there", as]]) });
    await assert.rejects(check("there"), { code: "TABLE_EXISTS" });
    await assert.rejects(check("there--by-mail"), { code: "TABLE_EXISTS" });
    await assert.rejects(check("no name"), { code: "BAD_NAME" });
    const run = async (...args: string[]): Promise<string> =>
      (await promisify(execFile)(process.execPath, [cli, "restore", "--from", folder, "--check", ...args])).stdout;
    assert.match(await run("--url", cluster.url, "--as", "there=free"), /checked.* files.* cluster/);
    assert.match(await run("--url", cluster.url, "--files-only"), /checked the files only/);
    assert.match(await run("--data-dir", root), /checked the files only/);
  });

  it("continues a chain of incremental backups over a table that was dropped and recreated", async () => {
    await filled("again", 5);
    const full = await backUp(db, root, ["again"]);
    await db.admin.dropTable("again");
    await filled("again", 2);
    await restore(db, await backUp(db, root, ["again"], full), { again: "again2" });
    assert.deepEqual(await rowsOf(db, "again2"), await rowsOf(db, "again"));
  });

  it("continues a chain of incremental backups across merges and splits", async () => {
    const table = "shaped";
    await db.admin.createTable({ name: table, partitioning: "range", splitAt: ["m"], replicas: 1 });
    const ids = async (): Promise<number[]> => (await db.cluster.fragments(table)).map(({ id }) => id);
    const split = async () => db.admin.split({ table, fragment: (await ids())[0] ?? 0, at: "m" });
    const merge = async (): Promise<void> => {
      const [left = 0, right = 0] = await ids();
      await db.admin.merge({ table, left, right });
    };
    let last = await backUp(db, root, [table]);
    let n = 0;
    for (const steps of [[merge], [split, merge, split]]) {
      for (const step of steps) {
        for (const key of ["a", "z", `z${++n}`]) await db.table(table).put(key, { n });
        await step();
      }
      await db.table(table).delete("z");
      last = await backUp(db, root, [table], last);
      assert.equal((await readBackup(last)).manifest.tables[0]?.full, false);
      await restore(db, last, { shaped: `shaped${n}` });
      assert.deepEqual(await rowsOf(db, `shaped${n}`), await rowsOf(db, table));
    }
  });
});
