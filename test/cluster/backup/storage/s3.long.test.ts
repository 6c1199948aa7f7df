// Backups to S3, through the command line, from a real cluster and to a real server.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";
import { bucketStorage, minSegmentBytes } from "../../../../cluster/backup/storage/bucket.js";
import type { Client } from "../../../../cluster/client/index.js";
import { until } from "../../../../cluster/nats-server/until.js";
import { forEachOf } from "../../../../tools/lab/live/loops.js";
import { GuardedCluster } from "../../../e2e/guarded-cluster.js";
import { Commands, moment } from "../continuous/support.js";
import { backUp } from "../support.js";
import { bucket, type S3Fault, S3Server } from "./s3-server.js";

const key = "FORESHARD_BACKUP_KEY=0123456789abcdef0123456789abcdef";
const urlOf = (prefix: string): string => `s3://${bucket}/${prefix}`;
const docsOf = async (db: Client, table: string) => (await db.table(table).page()).rows.map(({ doc }) => doc);

describe("backups in S3", function () {
  this.timeout(300_000);
  const [source, target] = [new GuardedCluster(), new GuardedCluster()];
  const environment = { ...process.env };
  let server: S3Server;
  let db: Client;
  let commands: Commands;

  before(async function () {
    if (spawnSync("weed", ["version"]).error !== undefined) {
      console.warn("\nSkipping the S3 tests: weed (SeaweedFS) is not on the PATH");
      this.skip();
    }
    for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
    const starting = S3Server.start(await source.folder()).then((started) => {
      server = started;
    });
    await Promise.all([starting, ...[source, target].map((one) => one.begin({ nodes: 1, forecasters: 0 }))]);
    Object.assign(process.env, server.environment);
    db = source.client;
    commands = new Commands(source.cluster.natsUrl);
  });
  afterEach(() => {
    commands?.close();
    if (server !== undefined) server.faultOf = () => undefined;
  });
  after(async () => {
    await server?.stop();
    await Promise.all([source.close(), target.close()]);
    for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
    Object.assign(process.env, environment);
  });

  const start = (line: string, ...variables: string[]) => commands.start(line.split(" "), ["env", ...variables]);
  async function succeeds(line: string, ...variables: string[]): Promise<void> {
    const { code, errors } = await start(line, ...variables).ended;
    assert.equal(code, 0, errors);
  }
  async function fails(why: RegExp, line: string, ...variables: string[]): Promise<void> {
    const { code, errors } = await start(line, ...variables).ended;
    assert.notEqual(code, 0);
    assert.match(errors, why);
  }
  let copies = 0;
  /** Restores a table into the other cluster. */
  async function restored(table: string, options: string, ...variables: string[]) {
    const copy = `copy${++copies}`;
    const url = `--url ${target.cluster.natsUrl}`;
    await succeeds(`restore ${options} --tables ${table} --as ${table}=${copy} ${url}`, ...variables);
    return docsOf(target.client, copy);
  }

  it("restores an encrypted chain, although requests are throttled or interrupted and replies are lost", async () => {
    const faults: Record<string, S3Fault[]> = {
      PUT: ["throttled", "throttled", "throttled", "conflict", "brokenRequest", "lostReply"],
      GET: ["shortReply", "throttled"],
    };
    server.faultOf = (method, url) => (url.includes(".rows.") ? faults[method]?.shift() : undefined);
    await db.table("kept").put("first", { text: "confidential" });
    await succeeds(`backup --out ${urlOf("chain/full")}`, key);
    assert.deepEqual(faults, { PUT: [], GET: [] });
    await db.table("kept").put("second", { text: "confidential too" });
    await succeeds(`backup --out ${urlOf("chain/next/")} --incremental --since ${urlOf("chain/full")}`, key);
    assert.deepEqual(await restored("kept", `--from ${urlOf("chain/next")}`, key), await docsOf(db, "kept"));
    const objects = await server.objects("chain");
    assert.equal(objects.size, 8);
    for (const [name, bytes] of objects) assert.doesNotMatch(bytes.toString("latin1"), /confidential|kept/, name);

    const check = `restore --from ${urlOf("chain/next")} --files-only`;
    await fails(/is encrypted: set FORESHARD_BACKUP_KEY/, check);
    await fails(/encrypted with another key/, check, `${key}0`);
    await fails(/is not empty/, `backup --out ${urlOf("chain/full")}`, key);
    assert.deepEqual(await server.objects("chain"), objects);
  });

  it("restores an uploaded folder, and names an object that is damaged or missing", async () => {
    const folder = await backUp(db, await source.folder(), ["kept"]);
    for (const name of await readdir(folder)) await server.put(`uploaded/${name}`, await readFile(join(folder, name)));
    assert.deepEqual(await restored("kept", `--from ${urlOf("uploaded")}`), await docsOf(db, "kept"));
    const [name, check] = ["kept.rows.00001.bin", `restore --from ${urlOf("uploaded")} --files-only`];
    await server.put(`uploaded/${name}`, (await readFile(join(folder, name))).subarray(0, -1));
    await fails(/uploaded\/kept.rows.00001.bin is damaged/, check);
    await server.s3.deleteObject({ Bucket: bucket, Key: `uploaded/${name}` });
    await fails(/kept.rows.00001.bin is damaged: it is missing/, check);
  });

  it("explains wrong credentials and a missing bucket", async () => {
    await fails(/check AWS_ACCESS_KEY_ID/, `backup --out ${urlOf("denied")}`, "AWS_SECRET_ACCESS_KEY=wrong");
    await fails(/check AWS_ACCESS_KEY_ID/, `backup --continuous --out ${urlOf("denied")}`, "AWS_ACCESS_KEY_ID=wrong");
    await fails(/create the bucket/, "backup --continuous --out s3://absent/history");
    assert.equal((await server.objects("denied")).size, 0);
  });

  it("resumes an ordinary backup that was killed during an upload", async () => {
    const line = `backup --out ${urlOf("killed")}`;
    const { child, ended } = start(line);
    server.faultOf = (method, url) => {
      if (method !== "PUT" || !url.includes(".rows.")) return undefined;
      child.kill("SIGKILL");
      return "lostReply";
    };
    await ended;
    server.faultOf = () => undefined;
    await fails(/not a complete backup/, `restore --from ${urlOf("killed")} --files-only`);
    await succeeds(`${line} --resume`);
    assert.deepEqual(await restored("kept", `--from ${urlOf("killed")}`), await docsOf(db, "kept"));
  });

  it("continues a continuous backup whose process has frozen, and excludes all other writers", async () => {
    const url = urlOf("history");
    const line = `backup --continuous --out ${url}`;
    const covers = async (atMs: number): Promise<boolean> =>
      JSON.parse((await bucketStorage.readText(`${url}/continuous.json`)) ?? "{}").manifest?.coveredMs > atMs;
    async function write(n: number): Promise<{ readonly at: string; readonly docs: unknown }> {
      await db.table("events").put("last", { n, text: randomBytes(minSegmentBytes / 3).toString("hex") });
      const atMs = await moment();
      assert.ok(await until(() => covers(atMs), 120_000, 200));
      return { at: new Date(atMs).toISOString(), docs: await docsOf(db, "events") };
    }
    await db.admin.createTable({ name: "events", fragments: 2 });
    const first = start(line);
    await Promise.race([first.ended, new Promise((resolve) => first.child.stdout?.once("data", resolve))]);
    const times = [await write(1), await write(2), await write(3)];
    assert.ok([...(await server.objects("history")).keys()].some((name) => /\.changes\.at\d+$/.test(name)));

    first.child.kill("SIGSTOP");
    const second = start(line);
    times.push(await write(4));
    first.child.kill("SIGCONT");
    assert.match((await first.ended).errors, /another backup is writing/);
    times.push(await write(5));
    second.child.kill("SIGINT");
    assert.equal((await second.ended).code, 0);
    for (const { at, docs } of times.filter((_, index) => index % 2 === 0))
      assert.deepEqual(await restored("events", `--from ${url} --at ${at}`), docs);
    assert.deepEqual(
      (await db.cluster.backups()).map(({ name, gaps }) => [name, gaps]),
      [[url, []]],
    );

    const objects = await server.objects("history");
    await fails(/backup of another cluster/, `${line} --url ${target.cluster.natsUrl}`);
    await fails(/is not encrypted/, line, key);
    assert.deepEqual(await server.objects("history"), objects);
    const lost = [...objects.keys()].find((name) => name.endsWith(".changes"));
    await server.s3.deleteObject({ Bucket: bucket, Key: lost });
    await fails(/changes is damaged.* missing/, `restore --from ${url} --files-only`);
    await fails(/changes is damaged: it is (missing|truncated)/, line);
  });

  it("lists more objects than one reply holds, and removes none with a similar name", async () => {
    const names = Array.from({ length: 1010 }, (_, at) => String(at).padStart(4, "0"));
    await forEachOf(names.length, 16, async (at) => void (await server.put(`many/${names[at]}`, Buffer.from("x"))));
    assert.deepEqual(await bucketStorage.list(urlOf("many")), names);
    for (const name of ["a/1/x", "a/1.at5", "a/10"]) await server.put(name, Buffer.from("x"));
    await bucketStorage.remove(urlOf("a/1"));
    assert.deepEqual([...(await server.objects("a")).keys()], ["a/10"]);
  });
});
