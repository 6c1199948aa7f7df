// What the manual promises of imports, range updates and new passwords, on a real cluster.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { open, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { connect, type UserLogin } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { collect } from "../../tools/lab/workload/run.js";
import { hangMs } from "../hang.js";
import { GuardedCluster } from "./guarded-cluster.js";

const program = fileURLToPath(new URL("../../scripts/foreshard.js", import.meta.url));
const guarded = new GuardedCluster();
let cwd = "";

/** Resolves to all output, preceded by the exit code unless that is 0. */
async function run(words: readonly string[], input = "", stdout: number | "pipe" = "pipe"): Promise<string> {
  const args = [program, ...words, "--url", guarded.cluster.natsUrl];
  const child = spawn(process.execPath, args, { cwd, stdio: ["pipe", stdout, "pipe"] });
  child.stdin?.on("error", () => undefined).end(input);
  const outputs = [child.stdout, child.stderr].map((stream) => (stream === null ? "" : text(stream)));
  const [code] = await once(child, "close");
  return `${code === 0 ? "" : `exit ${code}: `}${(await Promise.all(outputs)).join("")}`;
}

async function importFile(table: string, name: string, content?: string, ...flags: string[]): Promise<string> {
  if (content !== undefined) await writeFile(join(cwd, name), content);
  return run(["import", table, name, "--key", "id", ...flags]);
}

const lines = (length: number, line: (n: number) => string): string =>
  Array.from({ length }, (_, n) => `${line(n + 1)}\n`).join("");
const rowsOf = (name: string) => collect(guarded.client.table(name).scan());

describe("bulk writers and passwords", function () {
  this.timeout(240_000);
  before(async () => {
    await guarded.begin({ nodes: 1 });
    cwd = await guarded.folder();
  });
  after(() => guarded.close());

  describe("an import", () => {
    it("leaves the table unchanged if its last row breaks any rule of the table", async () => {
      const { admin } = guarded.client;
      await admin.createTable({ name: "ruled", fragments: 2, schema: { properties: { price: { minimum: 0 } } } });
      await admin.createIndex({ table: "ruled", name: "by-code", fields: "code", unique: true });
      await guarded.client.table("ruled").put("k1", { price: 7 });
      const before = await rowsOf("ruled");
      const valid = lines(900, (n) => JSON.stringify({ id: `k${n}`, price: n, pad: "x".repeat(100) }));
      for (const [last, why] of [
        [{ price: -3 }, /price must be >= 0/],
        [{ code: "x".repeat(5000) }, /TOO_LARGE/],
      ] as const) {
        const content = valid + JSON.stringify({ id: "last", ...last });
        const fromFile = await importFile("ruled", "ruled.ndjson", content);
        for (const output of [fromFile, await run(["import", "ruled", "-", "--key", "id"], content)]) {
          assert.match(output, /^exit 1: .*row 901: /);
          assert.match(output, why);
        }
        assert.deepEqual(await rowsOf("ruled"), before);
      }
    });

    it("is refused in advance by a quota, in which replaced rows count once", async () => {
      const { admin, cluster } = guarded.client;
      await admin.createTable({ name: "limited" });
      await admin.setQuota({ group: "small", rows: 1000, keys: ["limited"] });
      const load = (rows: number, n: number) =>
        importFile("limited", "n.csv", `id,n\n${lines(rows, (at) => `k${at},${n}`)}`);
      assert.match(await load(600, 1), /^600 rows/);
      assert.ok(await until(async () => (await cluster.quotas())[0]?.rows.used === 600, hangMs));
      assert.match(await load(1001, 2), /^exit 1: .*allows 1000 rows.* needs 1001/);
      assert.deepEqual(new Set((await rowsOf("limited")).map(({ doc }) => doc.n)), new Set([1]));
      assert.match(await load(700, 3), /^700 rows/);
    });

    it("is not resumed with other options, or in a table that was created again", async () => {
      const { admin } = guarded.client;
      await admin.createTable({ name: "again", fragments: 1 });
      await admin.createIndex({ table: "again", name: "by-n", fields: "n", unique: true });
      await guarded.client.table("again").put("taken", { n: 20 });
      assert.match(await importFile("again", "again.csv", `id,n\n${lines(30, (n) => `k${n},${n}`)}`), /after 19 rows/);
      assert.match(await importFile("again", "again.csv", undefined, "--resume", "--drop-key"), /other options/);
      await admin.dropTable("again");
      await admin.createTable({ name: "again", fragments: 2 });
      assert.match(await importFile("again", "again.csv", undefined, "--resume"), /^exit 2: .*created again/);
    });

    it("warns of a column with a dot, which --nest makes reachable", async () => {
      await guarded.client.admin.createTable({ name: "people" });
      const found = () => collect(guarded.client.table("people").scan({ filter: { "address.city": "Oslo" } }));
      const literal = await importFile("people", "people.csv", "id,address.city\na,Oslo\n");
      assert.match(literal, /"address.city".* quoted paths.*--nest/);
      assert.equal((await found()).length, 0);
      assert.doesNotMatch(await importFile("people", "people.csv", undefined, "--nest"), /warning|^exit/);
      assert.equal((await found()).length, 1);
    });
  });

  describe("a range update", () => {
    it("warns of a path into a list, with a filter that excludes every such element", async () => {
      await guarded.client.admin.createTable({ name: "jobs" });
      const jobs = guarded.client.table("jobs");
      await jobs.put("mixed", { subtasks: [{ status: "pending" }, { status: "done" }] });
      await jobs.put("done", { subtasks: [{ status: "done" }] });
      const words = ["update-range", "jobs", "--where", "subtasks.status != pending", "--patch", '{"closed": true}'];
      const [, form = ""] = /warning: subtasks is a list.*; write (.*)/.exec(await run([...words, "--dry-run"])) ?? [];
      assert.deepEqual(
        (await collect(jobs.scan({ filter: JSON.parse(form) }))).map(({ key }) => key),
        ["done"],
      );
    });

    it("reports each step of a limited rate, is cancelled between steps, and continues", async () => {
      await guarded.client.admin.createTable({ name: "paced" });
      const table = guarded.client.table("paced");
      await table.batch(Array.from({ length: 30 }, (_, n) => ({ op: "put" as const, key: `k${n}`, doc: { n: 0 } })));
      const update = { change: { n: { add: 1 } }, requestId: "paced" };
      const stop = new AbortController();
      const onProgress = (progress: object): void => stop.abort(progress);
      const first = await table
        .updateRange({ ...update, rowsPerSecond: 4, signal: stop.signal, onProgress })
        .catch(Object);
      assert.deepEqual(first, { rows: 1, requestId: "paced" });
      assert.deepEqual(await table.updateRange(update), { updated: 30 });
      assert.deepEqual(new Set((await rowsOf("paced")).map(({ doc }) => doc.n)), new Set([1]));
    });
  });

  describe("a new password", () => {
    async function assertWorks({ user, pass }: UserLogin): Promise<void> {
      await (await connect({ servers: new URL(guarded.cluster.natsUrl).host, user, pass })).close();
    }

    it("is not issued by any command if its file cannot be written", async () => {
      const old = await guarded.client.admin.addUser({ user: "app", role: "reader" });
      for (const words of ["user rotate app", "user add other --role reader", "tenant grant acme"])
        assert.match(await run([...words.split(" "), "--out", "absent/app.json"]), /^exit 2: .*nothing was changed/);
      await assertWorks(old);
      assert.equal((await guarded.client.cluster.users()).length, 1);
    });

    it("reaches the target of a link, and appears nowhere else", async () => {
      await symlink("real.json", join(cwd, "link.json"));
      const output = await run(["user", "add", "linked", "--role", "reader", "--out", "link.json"]);
      const login = JSON.parse(await readFile(join(cwd, "real.json"), "utf8"));
      await assertWorks(login);
      assert.ok(!(output + JSON.stringify(await guarded.client.cluster.audit())).includes(login.pass));
    });

    it("is shown on standard error if standard output fails", async () => {
      await guarded.client.admin.addUser({ user: "piped", role: "reader" });
      await writeFile(join(cwd, "output"), "");
      const readOnly = await open(join(cwd, "output"), "r");
      const output = await run(["user", "rotate", "piped"], "", readOnly.fd).finally(() => readOnly.close());
      await assertWorks(JSON.parse(/^exit 1: .*save these credentials: (.*)/.exec(output)?.[1] ?? output));
    });

    it("is the one that the caller has drawn", async () => {
      const pass = "a".repeat(24);
      await guarded.client.admin.addUser({ user: "drawn", role: "reader" });
      await assertWorks({ ...(await guarded.client.admin.rotateUser("drawn", { pass })), pass });
      await assert.rejects(guarded.client.admin.rotateUser("drawn", { pass: "short" }), /18 random bytes/);
    });
  });
});
