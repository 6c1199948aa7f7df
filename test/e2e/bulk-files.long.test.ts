// Imports, backups and restores that work with files, on real nodes.

import assert from "node:assert/strict";
import { cp, mkdir, readdir, readFile, rename, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { readCatalog } from "../../cluster/backup/continuous/catalog.js";
import { readBackup } from "../../cluster/backup/manifest.js";
import { rangeOf } from "../../cluster/bulk/files/fragments.js";
import { type Client, FaultError } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { compareBytes } from "../../src/base/kernel/bytes.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { Commands, moment } from "../cluster/backup/continuous/support.js";
import { S3Server } from "../cluster/backup/storage/s3-server.js";
import { rowsOf } from "../cluster/backup/support.js";
import { flip } from "../cluster/store/rocksdb/files.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const [rows, colours, balance] = [6000, 7, 100];
const environment = { FORESHARD_STORE_INSTANCE_BYTES: String(256 * 1024) };

type Account = { readonly balance: number };

describe("bulk work with files", function () {
  this.timeout(240_000);
  const [guarded, single] = [new GuardedCluster(), new GuardedCluster()];
  const random = seededRandom(1);
  let [root, file, scratch] = ["", "", ""];
  let commands: Commands;
  let db: Client;

  before(async () => {
    root = await guarded.folder();
    [file, scratch] = [join(root, "rows.ndjson"), join(root, "tmp")];
    await mkdir(scratch);
    Object.assign(process.env, environment);
    await guarded.begin({ nodes: 4, isolation: "processes" });
    [db, commands] = [guarded.client, new Commands(guarded.cluster.natsUrl)];
    await db.admin.setPolicy({ mode: "static" });
    const lines = Array.from({ length: rows }, (_, id) => {
      const row = { id, tenant: `t${id % 3}`, colour: id % colours, balance, text: random.hex(200) };
      return `${JSON.stringify(row)}\n`;
    });
    await writeFile(file, lines.join(""));
  });
  after(async () => {
    for (const name of Object.keys(environment)) delete process.env[name];
    commands.close();
    await Promise.all([guarded.close(), single.close()]);
  });

  async function run(...args: string[]): Promise<string> {
    const { code, out, errors } = await commands.start(args, ["env", `TMPDIR=${scratch}`]).ended;
    assert.equal(code, 0, out + errors);
    assert.deepEqual(await readdir(scratch), []);
    return out + errors;
  }

  async function refused(why: RegExp, ...args: string[]): Promise<void> {
    const { code, errors } = await commands.run(...args);
    assert.equal(code, 1, errors);
    assert.match(errors, why);
  }

  async function create(name: string, more: object = {}): Promise<void> {
    await db.admin.createTable({ name, key: "number", fragments: 4, ...more });
    await db.admin.createIndex({ table: name, name: "colour", fields: ["colour"] });
  }

  async function imported(name: string, more?: object): Promise<void> {
    await create(name, more);
    await run("import", name, file, "--key", "id");
  }

  /** The rows of one load share a version. Written ones have their own. */
  async function versionsIn(table: string, client = db): Promise<number> {
    const versions = new Set<number>();
    for await (const { version } of client.table(table).scan()) versions.add(version);
    return versions.size;
  }

  async function assertSound(table: string, client = db): Promise<void> {
    const count = async (filter = {}): Promise<number> => {
      let found = 0;
      for await (const _ of client.table(table).scan({ filter })) found++;
      return found;
    };
    assert.deepEqual([await count(), await count({ colour: 0 })], [rows, Math.ceil(rows / colours)]);
    if (client === db) await run("verify", table);
  }

  async function bytesIn(folder: string): Promise<number> {
    const sizes = (await readdir(folder)).map(async (name) => (await stat(join(folder, name))).size);
    return (await Promise.all(sizes)).reduce((sum, size) => sum + size, 0);
  }

  async function hasTable(name: string): Promise<boolean> {
    return (await db.cluster.tables()).some((table) => table.name === name);
  }

  /** Stops the command once `hasBegun` holds. */
  async function interrupted(args: string[], hasBegun: () => Promise<boolean>): Promise<void> {
    const { child, ended } = commands.start(args, ["env", `TMPDIR=${scratch}`]);
    await until(async () => child.exitCode !== null || (await hasBegun()), hangMs, 10);
    child.kill("SIGKILL");
    const { code, errors } = await ended;
    assert.equal(code, null, errors);
  }

  describe("an import", () => {
    it("builds an empty table with its indexes, which then takes writes and survives a restart", async () => {
      await imported("accounts");
      assert.ok((await versionsIn("accounts")) <= 4);
      await assertSound("accounts");
      const before = (await db.table<Account>("accounts").get(1)) ?? assert.fail();
      await db.table("accounts").put(1, before.doc, { ifVersion: before.version });
      await guarded.restart();
      [db, commands] = [guarded.client, new Commands(guarded.cluster.natsUrl)];
      await assertSound("accounts");
    });

    it("writes the rows of a table that has rows, a unique index or a watcher", async () => {
      await create("filled");
      await db.table("filled").put(0, {});
      await create("unique");
      await db.admin.createIndex({ table: "unique", name: "text", fields: ["text"], unique: true });
      await create("watched");
      const stop = new AbortController();
      const watch = db.table("watched").watch({ signal: stop.signal })[Symbol.asyncIterator]();
      const first = watch.next();
      assert.ok(await until(async () => (await obstacleOf("watched")) !== undefined, hangMs, 20));
      for (const name of ["watched", "filled", "unique"]) {
        await run("import", name, file, "--key", "id");
        assert.ok((await versionsIn(name)) > 100, name);
      }
      await first;
      for (let seen = 1; seen < rows; seen++) assert.equal((await watch.next()).done, false);
      stop.abort();
      for (const name of ["watched", "filled", "unique"]) await db.admin.dropTable(name, { force: true });
    });

    async function obstacleOf(table: string): Promise<unknown> {
      return Object(await db.admin.replicaFiles("describeFragment", { table, at: "" })).described.obstacle;
    }

    it("checks the schema before it loads anything, and applies the table's TTL", async () => {
      const schema = { type: "object", properties: { balance: { maximum: balance - 1 } } };
      await create("strict", { schema, ttlMs: 3_600_000 });
      await refused(/balance/, "import", "strict", file, "--key", "id");
      assert.equal(await versionsIn("strict"), 0);
      await db.admin.alterTable({ name: "strict", schema: null });
      await run("import", "strict", file, "--key", "id");
      assert.ok((await versionsIn("strict")) <= 4);
      assert.ok(Number((await db.table("strict").get(5))?.expiresAt) > Date.now());
      await db.admin.dropTable("strict", { force: true });
    });

    it("keeps the writes that arrive meanwhile", async () => {
      await create("busy");
      let isRunning = true;
      const importing = run("import", "busy", file, "--key", "id").finally(() => (isRunning = false));
      await until(async () => !isRunning || (await readdir(scratch)).length > 0, hangMs, 1);
      let written = 0;
      do await db.table("busy").put(rows + written++, { colour: -1 });
      while (isRunning);
      await importing;
      assert.equal((await rowsOf(db, "busy")).length, rows + written);
      await run("verify", "busy");
      await db.admin.dropTable("busy", { force: true });
    });

    it("continues after a kill, and removes the files of the killed run", async () => {
      await create("resumed", { fragments: 16 });
      const args = ["import", "resumed", file, "--key", "id", "--resume"];
      const saved = async (): Promise<boolean> => {
        const names = (await readdir(root)).filter((name) => name.startsWith("rows.ndjson."));
        const texts = await Promise.all(names.map((name) => readFile(join(root, name), "utf8").catch(String)));
        return texts.some((text) => text.includes('"from"'));
      };
      await interrupted(args, saved);
      await run(...args);
      await assertSound("resumed");
    });
  });

  describe("a backup", () => {
    const at = (name: string): string => join(root, name);
    const restoreAs = (name: string, from: string, ...more: string[]): string[] => {
      return ["restore", "--from", from, "--tables", "accounts", "--as", `accounts=${name}`, ...more];
    };
    async function checkpointsIn(folder: string) {
      return (await readBackup(folder)).manifest.tables.find(({ name }) => name === "accounts")?.checkpoints ?? [];
    }

    it("stores the checkpoints of followers, which restore under another name and on one node", async () => {
      await run("backup", "--out", at("full"), "--tables", "accounts");
      const checkpoints = (await checkpointsIn(at("full"))).toSorted((a, b) =>
        compareBytes(rangeOf(a).from, rangeOf(b).from),
      );
      assert.deepEqual(
        (await db.cluster.fragments("accounts")).map(({ primary }, index) =>
          [primary, undefined].includes(checkpoints[index]?.node),
        ),
        [false, false, false, false],
      );
      await run(...restoreAs("copy", at("full")));
      assert.ok((await versionsIn("copy")) <= 4);
      assert.deepEqual(await rowsOf(db, "copy"), await rowsOf(db, "accounts"));
      await assertSound("copy");
      await db.admin.dropTable("copy", { force: true });

      await single.begin({ nodes: 1 });
      await new Commands(single.cluster.natsUrl).json("restore", "--from", at("full"));
      assert.deepEqual(await rowsOf(single.client, "accounts"), await rowsOf(db, "accounts"));
      await assertSound("accounts", single.client);
      await single.close();
    });

    it("stores under 1 % of an unchanged table again", async () => {
      await run("backup", "--out", at("same"), "--tables", "accounts", "--incremental", "--since", at("full"));
      assert.ok((await bytesIn(at("same"))) < 0.01 * (await bytesIn(at("full"))));
    });

    it("is rejected with a missing, short, damaged or swapped file, without a cluster and before a table exists", async () => {
      const [one = "", other = ""] = (await checkpointsIn(at("full"))).map(({ files }) =>
        join(at("bad"), files.find(({ file: name }) => name.endsWith(".sst"))?.parts[0]?.name ?? ""),
      );
      const harms = [
        () => rm(one),
        () => truncate(one, 100),
        async () => flip(one, 1000),
        () => rename(one, at("aside")).then(() => rename(other, one).then(() => rename(at("aside"), other))),
      ];
      for (const harm of harms) {
        await rm(at("bad"), { recursive: true, force: true });
        await cp(at("full"), at("bad"), { recursive: true });
        await harm();
        const offline = await new Commands("nats://127.0.0.1:1").run("restore", "--from", at("bad"), "--files-only");
        assert.equal(offline.code, 1);
        assert.match(offline.errors, /accounts\.files\.\d+\.bin is damaged/);
        await refused(/accounts\.files\.\d+\.bin is damaged/, ...restoreAs("bad", at("bad")));
        assert.equal(await hasTable("bad"), false);
      }
      await new Commands("nats://127.0.0.1:1").json("restore", "--from", at("full"), "--files-only");
    });

    it("continues after a kill, as does its restore", async () => {
      const backup = ["backup", "--out", at("slow"), "--tables", "resumed"];
      const hasFiles = async (): Promise<boolean> =>
        (await readdir(at("slow")).catch(() => [])).some((name) => name.includes(".files."));
      await interrupted([...backup, "--rate", "1"], hasFiles);
      await run(...backup, "--resume");
      const restore = ["restore", "--from", at("slow"), "--as", "resumed=slow", "--checkpoint", at("progress")];
      const hasLoaded = async (): Promise<boolean> =>
        /"from"/.test(await readFile(at("progress"), "utf8").catch(String));
      await interrupted([...restore, "--rate", "1"], hasLoaded);
      await run(...restore);
      assert.deepEqual(await rowsOf(db, "slow"), await rowsOf(db, "resumed"));
      await assertSound("slow");
      await db.admin.dropTable("slow", { force: true });
    });

    it("restores one tenant, and a unique index", async () => {
      const key = { partition: "string", sort: "number" } as const;
      await db.admin.createTable({ name: "shops", key, tenantKey: "partition", partitioning: "range" });
      await run("import", "shops", file, "--key", "tenant,id");
      await db.admin.createIndex({ table: "shops", name: "text", fields: ["text"], unique: true });
      await run("backup", "--out", at("shops"), "--tables", "shops");
      const all = await rowsOf(db, "shops");
      await run("restore", "--from", at("shops"), "--as", "shops=one", "--tenant", "t1");
      assert.deepEqual(await rowsOf(db, "one"), all.slice(rows / 3, (2 * rows) / 3));
      await run("restore", "--from", at("shops"), "--as", "shops=all");
      assert.deepEqual(await rowsOf(db, "all"), all);
      const taken = (await db.table("all").get(["t0", 0]))?.doc ?? assert.fail();
      await assert.rejects(db.table("all").put(["t0", -1], taken), /allows one row/);
      for (const name of ["shops", "one", "all"]) await db.admin.dropTable(name, { force: true });
    });

    it("goes to S3 encrypted", async () => {
      await mkdir(at("s3"));
      const server = await S3Server.start(at("s3"));
      guarded.last(() => server.stop());
      const settings = Object.entries({ ...server.environment, FORESHARD_BACKUP_KEY: "k".repeat(32) });
      const wrapper = ["env", ...settings.map((pair) => pair.join("="))];
      const location = "s3://backups/files";
      for (const args of [["backup", "--out", location, "--tables", "accounts"], restoreAs("remote", location)]) {
        const { code, errors } = await commands.start(args, wrapper).ended;
        assert.equal(code, 0, errors);
      }
      const { Contents = [] } = await server.s3.listObjectsV2({ Bucket: "backups", Prefix: "files/accounts.files." });
      assert.ok(Contents.length >= 4);
      assert.deepEqual(await rowsOf(db, "remote"), await rowsOf(db, "accounts"));
      await db.admin.dropTable("remote", { force: true });
    });

    it("holds one moment, if full, incremental or continuous, under transfers, splits and moves", async () => {
      /** In the order of their commits. One caller makes them. */
      const transfers: (readonly [from: number, to: number])[] = [];
      let isRunning = true;
      const transferring = (async () => {
        while (isRunning) {
          const from = random.below(rows);
          const to = (from + 1 + random.below(rows - 1)) % rows;
          const change = (key: number, by: number) =>
            ({ table: "accounts", op: "change", key, change: { balance: { add: by } } }) as const;
          await db.transact([change(from, -1), change(to, 1)], { deadlineMs: hangMs });
          transfers.push([from, to]);
        }
      })();
      let reshapes = 0;
      const reshaping = (async () => {
        for (; isRunning; reshapes++) {
          const fragments = await db.cluster.fragments("accounts");
          const { id: fragment, replicas } = fragments[random.below(fragments.length)] ?? assert.fail();
          const nodes = replicas.map(({ node }) => node);
          const to = ["n1", "n2", "n3", "n4"].find((node) => !nodes.includes(node)) ?? "n1";
          const place = { table: "accounts", fragment };
          const step =
            fragments.length < 10 && reshapes % 2 === 0
              ? db.admin.split(place)
              : db.admin.move({ ...place, from: nodes[0] ?? "", to }).then((id) => {
                  const hasEnded = async () => (await db.cluster.moves(true)).some(({ move }) => move === id);
                  return until(hasEnded, hangMs, 50);
                });
          await step.catch((error: unknown) => assert.ok(error instanceof FaultError));
        }
      })();
      async function during(work: () => Promise<unknown>): Promise<readonly [number, number]> {
        const first = transfers.length;
        await work();
        return [first, transfers.length + 1];
      }
      const stop = await commands.backUp(at("history"), "--tables", "accounts");
      const backup = (name: string, ...more: string[]) =>
        during(() => commands.json("backup", "--out", at(name), "--tables", "accounts", ...more));
      const full = await backup("busy");
      const incremental = await backup("busier", "--incremental", "--since", at("busy"));
      let atMs = 0;
      const point = await during(async () => (atMs = await moment()));
      assert.ok(await until(() => reshapes >= 4 && transfers.length > point[1], hangMs, 20));
      isRunning = false;
      await Promise.all([transferring, reshaping]);
      assert.ok((await checkpointsIn(at("busy"))).length > 0);

      const cases = [
        [full, [at("busy")]],
        [incremental, [at("busier")]],
        [point, [at("history"), "--at", String(atMs)]],
      ] as const;
      for (const [[first, last], [from, ...more]] of cases) {
        await commands.json(...restoreAs("past", from, ...more));
        const left = new Map<unknown, number>();
        for await (const { key, doc } of db.table<Account>("past").scan()) left.set(key, doc.balance - balance);
        // Undoing the transfers up to some moment of the backup must leave the initial balances.
        const isInitial = transfers.slice(0, last).map(([payer, payee], index) => {
          left.set(payer, Number(left.get(payer)) + 1).set(payee, Number(left.get(payee)) - 1);
          return index + 1 >= first && [...left.values()].every((difference) => difference === 0);
        });
        assert.ok(isInitial.includes(true), from);
        await assertSound("past");
        await db.admin.dropTable("past", { force: true });
      }
      await stop();
    });

    it("that is continuous says that an import has left a gap, and copies the table again", async () => {
      await create("late");
      const stop = await commands.backUp(at("late"), "--tables", "late");
      assert.match(await run("import", "late", file, "--key", "id"), /it has a gap until it has been copied again/);
      const importedMs = Date.now();
      const isComplete = async (): Promise<boolean> => {
        const { out } = await commands.run("restore", "--from", at("late"), "--files-only", "--json");
        return out.includes(`"rows":${rows}`) || out.includes(`"rows": ${rows}`);
      };
      assert.ok(await until(isComplete, hangMs, 200));
      const report = async () => (await db.cluster.backups()).find(({ name }) => name.endsWith("late"));
      assert.ok(await until(async () => Number((await report())?.coveredUntilMs) > importedMs, hangMs, 200));
      assert.deepEqual((await report())?.gaps, []);
      assert.match((await stop()).errors, /has loaded files into it/);
      const loaded = (await readCatalog(at("late")))?.spans.findLast(({ wasLoaded }) => wasLoaded);
      const inGap = ["--files-only", "--at", String((loaded?.bases[0]?.fromMs ?? 0) - 1)];
      await refused(/an import or a restore of it has left a gap/, "restore", "--from", at("late"), ...inGap);
    });
  });

  it("leaves the cluster unharmed", () => guarded.assertUnharmed());
});
