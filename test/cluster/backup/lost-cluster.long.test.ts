// Follows the manual: a cluster backs itself up to S3, the systemd unit stands by, and a new cluster is restored.

import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Catalog } from "../../../cluster/backup/continuous/catalog.js";
import { Encryption } from "../../../cluster/backup/storage/encryption.js";
import { type Client, connect, type TenantLogin, type UserLogin } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { encodeRollup, rollUp } from "../../../src/prediction/load/rollup.js";
import { programs } from "../../e2e/kubernetes/container.js";
import { commandsIn } from "../../project/docs/commands.js";
import { pageText } from "../../project/docs/pages.js";
import { Bench } from "../nats-server/support.js";
import { moment } from "./continuous/support.js";
import { bucket, S3Server } from "./storage/s3-server.js";
import { rowsOf } from "./support.js";

const location = "s3://backups/shop";
const key = "0123456789abcdef0123456789abcdef";
const small = "--nodes 1 --control 1 --log-groups 2 --port 0 --page off --sample-interval 1s";
/** The long slot at that sample interval. */
const slotMs = 30_000;
const waitMs = 120_000;
/** Makes the fragments of the table `orders` large enough to be backed up and restored as files. */
const smallFiles = { FORESHARD_STORE_INSTANCE_BYTES: String(64 * 1024) };

/** Shell commands, with the two programs in place of `npx`. */
class Shell {
  output = "";
  readonly child: ChildProcess;
  readonly ended: Promise<unknown>;

  constructor(text: string, cwd: string, variables: NodeJS.ProcessEnv) {
    const script = text.replace(/npx (\S+)/g, (_, name: string) => `'${process.execPath}' '${programs[name]}'`);
    const inherited = Object.entries(process.env).filter(([name]) => !/^(AWS|FORESHARD)_/.test(name));
    this.child = spawn("bash", ["-e", "-c", script], { cwd, env: { ...Object.fromEntries(inherited), ...variables } });
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on("data", (text) => (this.output += text));
    this.ended = once(this.child, "close").then(([code]) => code);
  }

  async says(words: RegExp): Promise<void> {
    await until(() => words.test(this.output) || this.child.exitCode !== null, waitMs, 50);
    assert.match(this.output, words);
  }

  stop(signal: NodeJS.Signals = "SIGTERM"): Promise<unknown> {
    this.child.kill(signal);
    return this.ended;
  }
}

describe("the backup and recovery procedures", function () {
  this.timeout(300_000);
  const [startLine = "", ...checkLines] = commandsIn("docs/operate/backup.md", "Run it as a service");
  const [restoreLine = "", ...verifyLines] = commandsIn("docs/operate/recovery.md", "Restore a lost cluster");
  const bench = new Bench();
  let [old, fresh] = ["", ""];
  let [cluster, unit]: Shell[] = [];
  let server: S3Server;
  let db: Client;
  let logins: { readonly user: UserLogin; readonly kept: TenantLogin; readonly revoked: TenantLogin };

  function shell(text: string, cwd = old, more: NodeJS.ProcessEnv = {}): Shell {
    const started = new Shell(text, cwd, { ...server.environment, ...smallFiles, FORESHARD_BACKUP_KEY: key, ...more });
    bench.last(() => started.stop());
    return started;
  }
  async function run(text: string, cwd = old, code = 0, more: NodeJS.ProcessEnv = {}): Promise<string> {
    const command = shell(text, cwd, more);
    assert.equal(await command.ended, code, command.output);
    return command.output;
  }
  async function urlOf(folder: string): Promise<string> {
    return JSON.parse(await readFile(join(folder, "data/connection.json"), "utf8")).natsUrl;
  }
  async function clientOf(folder: string, login?: UserLogin | TenantLogin): Promise<Client> {
    const client = await connect({
      servers: await urlOf(folder),
      ...(login && { user: login.user, pass: login.pass }),
    });
    bench.last(() => client.close());
    return client;
  }
  /** The unit's command, with the addresses and paths adapted. */
  async function startUnit(): Promise<Shell> {
    const [, line = ""] =
      /^ExecStart=\S+\/(foreshard .*)$/m.exec(pageText("docs/deploy/foreshard-backup.service")) ?? [];
    const adapted = line.replace(/--out=\S+/, `--out=${location}`).replace(/ --creds=\S+/, "");
    return shell(`exec npx ${adapted}`, old, { FORESHARD_URL: await urlOf(old) });
  }
  /** The child of the first cluster's process that runs its backup. */
  function backupPid(): number {
    const pid = cluster?.child.pid;
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim().split(" ");
    return Number(
      children.find((one) => readFileSync(`/proc/${one}/cmdline`, "utf8").includes("--standby")) ?? assert.fail(),
    );
  }
  /** This process's own connection to S3 may belong to another test's server. */
  async function stored(name = "continuous.json") {
    const { Body } = await server.s3.getObject({ Bucket: bucket, Key: `shop/${name}` });
    const bytes = Buffer.from((await Body?.transformToByteArray()) ?? []);
    return JSON.parse(new Encryption(key).decrypt(name, bytes).toString()).manifest;
  }
  async function write(tenant: string): Promise<void> {
    await db.table("users").put([tenant, "row"], { tenant });
  }

  before(async function () {
    if (spawnSync("weed", ["version"]).error !== undefined) {
      console.warn("\nSkipping the S3 tests: weed (SeaweedFS) is not on the PATH");
      this.skip();
    }
    server = await S3Server.start(await bench.folder());
    bench.last(() => server.stop());
    [old, fresh] = [await bench.folder(), await bench.folder()];
    cluster = shell(`exec ${startLine} ${small} --forecasters 0`);
    await cluster.says(/backup: running/);
    db = await clientOf(old);
  });
  after(() => bench.close());

  it("rejects wrong backup options before it starts", async () => {
    const noKey = { FORESHARD_BACKUP_KEY: undefined };
    const start = (options: string, more = {}) => run(`npx foreshard-start ${options}`, fresh, 1, more);
    assert.match(await start("--backup gs://backups/shop", noKey), /^CONFIG: --backup /);
    assert.match(await start("--backup history"), /only backups to S3 are encrypted/);
    assert.match(await start(`--backup ${location}`, { FORESHARD_BACKUP_KEY: "short" }), /at least 32 characters/);
    assert.deepEqual(await readdir(fresh), []);
  });

  it("counts neither kind of backup as load", async () => {
    // The dropped table makes the fragment ids differ from those of a restore.
    await db.admin.createTable({ name: "dropped", fragments: 3 });
    const types = { partition: "string", sort: "string" } as const;
    await db.admin.createTable({ name: "users", fragments: 2, replicas: 1, key: types, tenantKey: "partition" });
    await db.admin.dropTable("dropped", { force: true });
    await write("acme");
    await run(`npx foreshard backup --out ${location}-once`);
    const shapes = (await db.cluster.queries()).queries.map(({ shape }) => shape);
    assert.deepEqual(
      shapes.filter((shape) => !/put/.test(shape)),
      [],
    );
    assert.equal(shapes.length, 1);
    assert.ok(await until(async () => (await db.cluster.health()).nodes.every(({ qps }) => qps === 0), waitMs, 200));
  });

  it("refuses a second writer, and fails over when the first is killed or stopped", async () => {
    unit = await startUnit();
    assert.match(await run(`npx foreshard backup --continuous --out ${location}`, old, 1), /another backup is writing/);
    await unit.says(/standing by/);

    process.kill(backupPid(), "SIGKILL");
    await write("during the failover");
    const writers = () => [/ended.*backup: running/s.test(cluster?.output ?? ""), /running:/.test(unit?.output ?? "")];
    assert.ok(await until(() => writers().includes(true), waitMs, 50), cluster?.output);
    const [isCluster] = writers();
    await (isCluster ? unit.says(/standing by/) : cluster?.says(/standing by/));
    assert.equal(writers().filter(Boolean).length, 1);
    assert.equal(await unit.stop(), 0, unit.output);
    await cluster?.says(/ended.*backup: running/s);
    assert.match(await run(checkLines.join("\n")), /users-check +2 /);
    assert.deepEqual(
      (await db.cluster.backups()).map(({ name, gaps }) => [name, gaps]),
      [[location, []]],
    );
  });

  it("restores the whole cluster as of the time that it reports", async () => {
    const { admin } = db;
    await admin.createTable({ name: "orders", key: "number", fragments: 2, replicas: 1 });
    const random = seededRandom(1);
    const orders = Array.from({ length: 1000 }, (_, id) => JSON.stringify({ id, text: random.hex(200) }));
    await writeFile(join(old, "orders.ndjson"), orders.join("\n"));
    await run("npx foreshard import orders orders.ndjson --key id");
    const hasCheckpoints = async (): Promise<boolean> => {
      const { spans } = (await stored()) as Catalog;
      return spans.findLast(({ table }) => table === "orders")?.bases.at(-1)?.checkpoints?.length === 2;
    };
    assert.ok(await until(hasCheckpoints, waitMs, 200));
    await db.table("orders").delete(0);
    await db.table("orders").put(1, { text: "changed" });
    const [first, second] = await db.cluster.fragments("users");
    const counts = new Map([
      [`${first?.id}/app`, 3000],
      [`${second?.id}/app`, 600],
    ]);
    const rollups = Array.from({ length: 60 }, (_, hour) => {
      const start = 12 * (Math.floor(Date.now() / slotMs / 12) - 60 + hour);
      const slots = Array.from({ length: 12 }, (_, at) => ({
        slot: start + at,
        heardMs: new Map([["n", slotMs]]),
        counts,
      }));
      return Buffer.from(encodeRollup(rollUp(slotMs, start, slots, { created: "", seq: 0 }))).toString("base64");
    });
    await admin.planning("importLoadHistory", { rollups });
    await admin.setPolicy({ mode: "reactive", coolDownMs: 123_000 });
    await admin.setCalendar({ days: ["2030-12-25", { from: "2030-11-29", kind: "sale" }], timeZone: "Europe/Oslo" });
    const tables = [{ table: "users", keys: ["acme"] }];
    const times = { schedule: "0 2 * * *", duration: "1h", expires: "2099-01-01" };
    await admin.putProfile({ name: "nightly", group: "app", tables, rates: { get: 5 }, ...times });
    const credential = () => admin.addTenantCredential({ tenant: "acme" });
    logins = {
      user: await admin.addUser({ user: "app", role: "reader" }),
      kept: await credential(),
      revoked: await credential(),
    };
    const isCopied = async (): Promise<boolean> => {
      const { planning, loadHistory } = (await stored()).cluster;
      return atob((await stored(planning)).content).includes("nightly") && loadHistory.position.seq >= rollups.length;
    };
    assert.ok(await until(() => isCopied().catch(() => false), waitMs, 200));
    const target = shell(`exec npx foreshard-start ${small} --backup ${location}`, fresh);
    await target.says(/backup: .*backup of another cluster/);

    await admin.revokeTenantCredentials({ tenant: "acme", id: logins.revoked.id });
    await write("last");
    const lastMs = await moment();
    const expected = {
      rows: await rowsOf(db, "users"),
      orders: await rowsOf(db, "orders"),
      calendar: await db.cluster.calendar(),
      profiles: await db.cluster.profiles(),
    };
    assert.ok(await until(async () => (await stored()).coveredMs > lastMs, waitMs, 20));
    // The backup gets no chance to catch up.
    process.kill(backupPid(), "SIGKILL");
    assert.equal(await cluster?.stop(), 0, cluster?.output);
    await rm(old, { recursive: true });

    assert.match(await run("npx foreshard doctor", fresh, 1), /WARN +backup .* cannot start .*another cluster/);
    await target.stop();
    await shell(`exec npx foreshard-start ${small} --backup ${location}-new`, fresh).says(/backup: running/);
    const restored = await clientOf(fresh);
    const output = await run(restoreLine, fresh);
    assert.match(
      output,
      /users: 1; revocations: 1; policy: restored; special days: 2; profiles: 1; hours of load history: 6\d/,
    );
    assert.ok(Date.parse(/as of (\S+)\n$/.exec(output)?.[1] ?? "") > lastMs, output);
    const [calendar, profiles] = [await restored.cluster.calendar(), await restored.cluster.profiles()];
    const rows = await rowsOf(await clientOf(fresh, logins.user), "users");
    assert.deepEqual({ rows, orders: await rowsOf(restored, "orders"), calendar, profiles }, expected);
    assert.notEqual(await (await clientOf(fresh, logins.kept)).table("users").get(["acme", "row"]), null);
    await assert.rejects(clientOf(fresh, logins.revoked), { code: "FORBIDDEN" });
    const [{ policy } = assert.fail()] = await restored.cluster.plan();
    assert.deepEqual([policy.mode, policy.coolDownMs], ["reactive", 123_000]);
    const learned = async (): Promise<boolean> => {
      const { series } = await restored.cluster.forecast({ table: "users", group: "app", horizon: "long" });
      return series.filter(({ record }) => record.observed > 100).length === 2;
    };
    assert.ok(await until(() => learned().catch(() => false), waitMs, 200));
    const slots = async () => (await restored.cluster.loadHistory())?.loads.filter((load) => load === 120).length ?? 0;
    assert.ok(await until(async () => (await slots()) >= 700, waitMs, 200));
    assert.match(await run(verifyLines.join("\n"), fresh), /^app /m);
    assert.match(await run(restoreLine, fresh, 1), /needs a cluster without tables/);
  });

  it("restores the settings from an ordinary backup in a folder, and names a file that is damaged", async () => {
    const plain = { FORESHARD_BACKUP_KEY: undefined };
    const restored = await clientOf(fresh);
    await run("npx foreshard backup --out all; npx foreshard backup --out some --tables users", fresh, 0, plain);
    await restored.admin.clearCalendar();
    assert.match(await run("npx foreshard restore --from all --settings-only", fresh, 0, plain), /special days: 2/);
    assert.equal((await restored.cluster.calendar())?.days.length, 2);
    assert.match(await run("npx foreshard restore --from some --cluster", fresh, 1, plain), /holds only tables/);
    const names = (await readdir(join(fresh, "all"))).filter((name) => name.endsWith(".cluster"));
    assert.equal(names.length, 3);
    for (const name of names) {
      const text = atob(JSON.parse(await readFile(join(fresh, "all", name), "utf8")).manifest.content);
      assert.ok(!text.includes(logins.user.pass) && !text.includes(logins.kept.pass), name);
    }
    await writeFile(join(fresh, "all", names[0] ?? ""), "{}");
    assert.match(await run("npx foreshard restore --from all --files-only", fresh, 1, plain), /\.cluster is damaged/);
  });
});
