// Continuous backup and the tenant commands, through the command line on a real cluster.

import assert from "node:assert/strict";
import { appendFile, cp, readdir, readFile, rm, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { readCatalog, writeCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { contentsAt } from "../../../../cluster/backup/continuous/point.js";
import type { Client } from "../../../../cluster/client/index.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { loadHash } from "../../../../cluster/platform/hash.js";
import { decodeJournalPage } from "../../../../src/data/fragment/journal.js";
import { encodeWatchCursor, fingerprintOf, watchPlaceOf } from "../../../../src/data/query/cursor.js";
import { GuardedCluster } from "../../../e2e/guarded-cluster.js";
import { must } from "../../../results.js";
import { backUp, restore, rowsOf } from "../support.js";
import { Commands, moment } from "./support.js";

describe("continuous backup and tenants", function () {
  this.timeout(180_000);
  const siege = new GuardedCluster();
  let db: Client;
  let commands: Commands;
  let root: string;
  before(async () => {
    await siege.begin({ nodes: 1, forecasters: 0 });
    db = siege.client;
    commands = new Commands(siege.cluster.natsUrl);
    root = await siege.folder();
  });
  afterEach(() => commands?.close());
  after(() => siege.close());

  const create = (name: string, more = {}) => db.admin.createTable({ name, fragments: 2, ...more });
  const docsOf = async (table: string) => (await db.table(table).page()).rows.map(({ doc }) => doc);
  let copies = 0;
  async function docsAt(folder: string, table: string, atMs: number) {
    const copy = `copy${++copies}`;
    await restore(db, folder, { [table]: copy }, { atMs, tables: [table] });
    return docsOf(copy).finally(() => db.admin.dropTable(copy));
  }
  async function covering(folder: string, atMs: number): Promise<void> {
    assert.ok(await until(async () => ((await readCatalog(folder))?.coveredMs ?? 0) >= atMs, 60_000, 50));
  }
  async function fails(why: RegExp, ...args: string[]): Promise<void> {
    const { code, errors } = await commands.run(...args);
    assert.notEqual(code, 0);
    assert.match(errors, why);
  }

  it("reads a backlog from all fragments in each poll of the journal", async () => {
    await create("wide", { fragments: 32 });
    const { id = 0 } = (await db.admin.journalTables()).tables.find(({ name }) => name === "wide") ?? {};
    const poll = (from: string) => db.admin.journal({ table: "wide", id, detail: "rows", from });
    const { cursor } = await poll("now");
    const text = "x".repeat(2000);
    for (let row = 0; row < 1000; row++) await db.table("wide").put(`k${row}`, { text });
    const pagesOf = ({ pages }: { readonly pages: readonly Uint8Array[] }) =>
      pages.map((page) => must(decodeJournalPage(page))).filter(({ entries }) => entries.length > 0);
    let reply = await poll(cursor);
    const pages = pagesOf(reply);
    assert.equal(new Set(pages.map(({ fragment }) => fragment)).size, 32);
    while (reply.more) {
      reply = await poll(reply.cursor);
      pages.push(...pagesOf(reply));
    }
    assert.equal(pages.flatMap(({ entries }) => entries.flatMap(({ events }) => events)).length, 1000);
    await db.admin.dropTable("wide");
  });

  it("follows tables that are created, altered, dropped and recreated, also while it is stopped", async () => {
    const folder = join(root, "tables");
    const stop = await commands.backUp(folder);
    await fails(/another backup is writing/, "backup", "--continuous", "--out", folder);
    const beforeCreation = await moment();
    await create("notes");
    await db.table("notes").put("k", { n: 1 });
    const first = await moment();
    await db.admin.alterTable({ name: "notes", ttlMs: 3_600_000 });
    await db.admin.createIndex({ table: "notes", name: "by-s", fields: ["s"], unique: true, caseInsensitive: true });
    await db.table("notes").put("k", { n: 2 });
    assert.equal((await stop()).code, 0);
    const { at } = await commands.json("restore", "--from", folder, "--tables", "notes", "--as", "notes=latest");
    assert.deepEqual(await rowsOf(db, "latest"), await rowsOf(db, "notes"));
    const { ttlMs, indexes } = (await db.cluster.table("latest")).table;
    assert.deepEqual([ttlMs, indexes?.[0]?.caseInsensitive], [3_600_000, true]);

    const unseen = await moment();
    await db.admin.dropTable("notes");
    await create("notes", { partitioning: "range", fragments: 1, key: { partition: "date", sort: "number" } });
    assert.deepEqual(await docsOf("notes"), []);
    await db.table("notes").put([new Date(5), 1], { n: 3 });
    const recreated = await moment();
    await db.table("notes").delete([new Date(5), 1]);
    await commands.backUp(folder);
    assert.deepEqual(await docsAt(folder, "notes", first), [{ n: 1 }]);
    assert.deepEqual(await docsAt(folder, "notes", Date.parse(at)), [{ n: 2 }]);
    assert.deepEqual(await docsAt(folder, "notes", recreated), [{ n: 3 }]);
    assert.deepEqual(await docsAt(folder, "notes", await moment()), []);
    await assert.rejects(docsAt(folder, "notes", unseen), /was dropped.* ends at/);
    await assert.rejects(docsAt(folder, "notes", beforeCreation), /no table notes/);
    await assert.rejects(docsAt(folder, "notes", Date.now() + 3_600_000), /after the end/);
    await Promise.all(["notes", "latest"].map((name) => db.admin.dropTable(name)));
  });

  it("prunes, copies again after a gap, and reports both to doctor", async () => {
    const folder = join(root, "gaps");
    await create("events");
    const stop = await commands.backUp(folder, "--tables", "events", "--retention", "2s");
    const early = await moment();
    const isPruned = async (): Promise<boolean> => {
      await db.table("events").change("k", { n: { add: 1 } }, { upsert: true });
      return (await readdir(folder)).filter((name) => firstFiles.includes(name) && name.endsWith(".rows")).length === 0;
    };
    const firstFiles = await readdir(folder);
    assert.ok(await until(isPruned, 60_000, 100));
    const [kept, docs] = [await moment(), await docsOf("events")];
    await stop();
    await assert.rejects(docsAt(folder, "events", early), /retention period of 2 s/);

    // A position beyond the end of the log stands for records that the log has lost.
    const [catalog, hash] = [await readCatalog(folder), await loadHash()];
    const position = catalog?.positions.find(({ name }) => name === "events");
    const place = watchPlaceOf(position?.cursor, hash);
    assert.ok(catalog && position && place.ok);
    const marks = place.value.marks.map((mark) => ({ ...mark, lsn: mark.lsn + 1000 }));
    const table = { ...position, partitioning: "hash", key: { partition: "string" }, replicas: 1 } as const;
    position.cursor = encodeWatchCursor(fingerprintOf(table, "journal", hash), { ...place.value, marks }, hash);
    await writeCatalog(folder, catalog);
    const inGap = await moment();
    await db.table("events").put("k", { n: -1 });
    const stopAgain = await commands.backUp(folder, "--tables", "events", "--retention", "1h");
    assert.deepEqual(await docsAt(folder, "events", kept), docs);
    await assert.rejects(docsAt(folder, "events", inGap), /has a gap from/);
    assert.deepEqual(await docsAt(folder, "events", await moment()), [{ n: -1 }]);
    assert.match((await stopAgain()).errors, /events has a gap.* copied again/);
    const { out } = await commands.run("doctor");
    assert.match(out, /WARN +backup .*gaps is behind .*stopped/);
    assert.match(out, /WARN +backup .*gaps has a gap/);
    await commands.json("backup", "--forget", folder);
    assert.ok((await db.cluster.backups()).every(({ name }) => name !== catalog.name));
  });

  it("survives a failed write, and refuses a damaged or foreign folder", async () => {
    const folder = join(root, "damage");
    const args = ["backup", "--continuous", "--out", folder, "--tables", "files"];
    await create("files");
    await db.table("files").put("old", { n: 0 });
    // A limit on file sizes makes a write fail halfway, as on a full disk.
    const { ended } = commands.start(args, ["sh", "-c", 'ulimit -f 200; exec "$@"', "sh"]);
    await until(async () => (await readCatalog(folder))?.spans[0]?.bases.length === 1, 60_000, 50);
    for (const key of ["a", "b", "c"]) await db.table("files").put(key, { n: 1 });
    await covering(folder, await moment());
    await db.table("files").put("big", { text: "x".repeat(220_000) });
    assert.match((await ended).errors, /cannot be written.*is intact/);
    await (await commands.backUp(folder, "--tables", "files"))();
    const { spans: [span] = [], coveredMs = 0 } = (await readCatalog(folder)) ?? {};
    assert.deepEqual(await docsAt(folder, "files", coveredMs), await docsOf("files"));
    assert.ok(span?.bases[0] && span.changes[0]);
    const keys: unknown[] = [];
    for await (const rows of contentsAt(folder, span, span.bases[0], coveredMs, await loadHash(), 1))
      keys.push(...rows.map(({ key }) => key));
    assert.deepEqual(keys.sort(), ["a", "b", "big", "c", "old"]);

    const copy = join(root, "copy");
    const damages = [
      (path: string) => rm(path),
      (path: string) => truncate(path, 10),
      async (path: string) => writeFile(path, (await readFile(path)).fill(1, 8, 9)),
      () => appendFile(join(copy, "continuous.json"), "}"),
    ];
    for (const damage of damages) {
      await cp(folder, copy, { recursive: true });
      await damage(join(copy, span.changes[0].name));
      await assert.rejects(docsAt(copy, "files", coveredMs), /is damaged/);
    }
    await fails(/is damaged/, "backup", "--continuous", "--out", copy);
    await fails(/neither empty nor/, "backup", "--continuous", "--out", root);
    assert.ok((await db.cluster.tables()).every(({ name }) => !name.startsWith("copy")));
  });

  it("lists, exports, deletes and restores a tenant without touching another", async () => {
    const folder = join(root, "tenants");
    await create("users", { tenantKey: "prefix:/", ttlMs: 3_600_000 });
    await create("tickets", { tenantKey: "partition", key: { partition: "string", sort: "number" } });
    await db.admin.createIndex({ table: "users", name: "by-mail", fields: ["mail"], unique: true });
    const users = db.table("users");
    for (const tenant of ["acme", "acme2"]) {
      for (const n of [1, 2]) await users.put(`${tenant}/${n}`, { mail: `${n}@${tenant}` }, { expiresAt: null });
      await db.table("tickets").put([tenant, 1], { at: new Date(7) }, { ttlMs: 600_000 });
    }
    const everything = async () => [await rowsOf(db, "users"), await rowsOf(db, "tickets")];
    const original = await everything();
    const ordinary = await backUp(db, root, ["users", "tickets"]);
    await commands.backUp(folder);
    const listed = { rows: 3, tables: ["tickets", "users"] };
    assert.deepEqual((await commands.json("tenant", "list")).tenants, [
      { tenant: "acme", ...listed },
      { tenant: "acme2", ...listed },
    ]);
    const usage = await commands.json("tenant", "usage", "acme");
    assert.ok(usage.rows === 3 && usage.bytes > 0);
    const exported = (await commands.run("tenant", "export", "acme")).out.trim().split("\n");
    assert.deepEqual(
      exported.map((line) => JSON.parse(line).table),
      ["tickets", "users", "users"],
    );

    await commands.json("tenant", "export", "acme", "--out", join(root, "acme"));
    assert.deepEqual((await readdir(join(root, "acme"))).map((name) => name.split(".")[0]).sort(), [
      "tickets",
      "users",
    ]);

    const at = new Date(await moment()).toISOString();
    await fails(/--yes/, "tenant", "delete", "acme");
    await db.admin.setQuota({ group: "acme", rows: 100, keys: "users:acme/*" });
    assert.equal((await commands.json("tenant", "delete", "acme", "--yes")).deleted, 3);
    assert.deepEqual(
      (await db.cluster.quotas()).map(({ group }) => group),
      ["acme"],
    );
    const undo = ["tenant", "restore", "acme", "--from", folder, "--at", at];
    await fails(/no rows of tenant acme/, ...undo.slice(0, -1), "now");
    await users.put("other/1", { mail: "1@acme" });
    const deleted = await everything();
    await fails(/"other\/1" of users.* same mail/, ...undo);
    await db.admin.setQuota({ group: "acme", rows: 1, keys: "users:acme/*" });
    assert.deepEqual(await everything(), deleted);
    await users.delete("other/1");
    await fails(/allows 1 rows.* needs 2/, ...undo);
    await db.admin.setQuota({ group: "acme", rows: 3 });
    const { version } = await users.touch("acme2/1", { expiresAt: null });
    await commands.json(...undo);
    assert.deepEqual(await everything(), original);

    await users.batch([1, 2].map((n) => ({ op: "update", key: `acme/${n}`, patch: { mail: `${3 - n}@acme` } })));
    await users.put("acme/3", {});
    const fromOrdinary = ["tenant", "restore", "acme", "--from", ordinary];
    await fails(/replaces 2 and deletes 1/, ...fromOrdinary);
    const changed = await everything();
    await db.table("tickets").delete(["acme", 1]);
    const incomplete = await everything();
    await commands.json(...fromOrdinary, "--check");
    assert.deepEqual(await everything(), incomplete);
    await commands.json(...fromOrdinary, "--missing-only");
    assert.deepEqual(await everything(), changed);
    await commands.json(...fromOrdinary, "--yes");
    assert.deepEqual(await everything(), original);
    assert.equal((await users.get("acme2/1"))?.version, version);
    const misspelt = { tables: ["users"], tenant: "acne" };
    await assert.rejects(restore(db, folder, { users: "one" }, misspelt), /no rows of tenant acne/);
    await restore(db, folder, { users: "one" }, { tables: ["users"], tenant: "acme2", atMs: Date.parse(at) });
    assert.deepEqual((await docsOf("one")).map(({ mail }) => mail).sort(), ["1@acme2", "2@acme2"]);
  });

  it("does not claim to have revoked something that is no credential id", async () => {
    await fails(/--id must be/, "tenant", "revoke", "acme", "--id", "acme.json");
    const { id } = await db.admin.addTenantCredential({ tenant: "acme" });
    assert.equal((await commands.json("tenant", "revoke", "acme", "--id", id)).revoked, id);
  });

  it("reports files that were damaged while it was stopped or running", async () => {
    await create("archive");
    await db.table("archive").put("k", { text: "never changed again" });
    const start = (name: string) => commands.backUp(join(root, name), "--tables", "archive");
    async function copyIn(name: string): Promise<string> {
      const base = (await readCatalog(join(root, name)))?.spans[0]?.bases[0];
      assert.ok(base?.folder && base.files[0]);
      return join(root, name, base.folder, base.files[0].name);
    }
    const [stop] = await Promise.all([start("overwritten"), start("removed")]);
    await rm(await copyIn("removed"));
    await stop();
    const path = await copyIn("overwritten");
    await writeFile(path, (await readFile(path)).fill(33, 20, 21));
    await start("overwritten");
    const reports = async () => (await db.cluster.backups()).filter(({ problem }) => problem?.includes("is damaged"));
    assert.ok(await until(async () => (await reports()).length === 2, 60_000, 200));
  });
});
