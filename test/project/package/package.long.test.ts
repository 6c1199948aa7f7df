import assert from "node:assert/strict";
import { cp, readdir, readFile, rm, symlink } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { startCluster } from "../../../cluster/index.js";
import { packageVersion } from "../../../cluster/platform/version.js";
import { Project, root } from "./project.js";

const typed = `
import { connect, type Client, type EmbeddedCluster, FaultError, type Row, startCluster } from "foreshard";
interface User { readonly name: string }
export async function ask(): Promise<string> {
  const cluster: EmbeddedCluster = await startCluster({ nodes: 3, users: [{ user: "a", pass: "12345678", publish: [] }] });
  const db: Client = await connect({ servers: cluster.url });
  const row: Row<User> | null = await db.table<User>("users").get(["ann", 1], { level: "bounded", maxStaleMs: 50 });
  try { await db.table<User>("users").put("a", { name: "b" }); } catch (error) {
    if (error instanceof FaultError && error.code === "OVERLOADED") return error.retry;
  }
  // @ts-expect-error a document must have the type of its table
  await db.table<User>("users").put("a", { nam: "b" });
  // @ts-expect-error there is no such option
  await startCluster({ nodez: 3 });
  await cluster[Symbol.asyncDispose]();
  return row?.doc.name ?? db.cluster.constructor.name;
}
`;

const common = `
const { connect, FaultError, startCluster } = require("foreshard");
const { execFileSync } = require("node:child_process");
async function main() {
  const cluster = await startCluster({ onNotice: console.error });
  const db = await connect(cluster.url);
  await db.admin.createTable({ name: "users", fragments: 2 });
  await db.table("users").put("ada", { born: 1815 });
  const env = { ...process.env, FORESHARD_URL: cluster.url };
  process.stdout.write(execFileSync(process.execPath, ["node_modules/foreshard/dist/scripts/foreshard.js", "get", "users", "ada"], { env }));
  const other = await startCluster({ dataDir: cluster.dataDir }).catch((error) => error);
  console.log(other instanceof FaultError, other.code);
  console.log(require("node:fs").readdirSync(cluster.dataDir + "/nodes/n1/store").join());
  await db.close();
  await cluster.stop();
}
main();
`;

const clientOnly = `
import { connect } from "foreshard/client";
connect(process.argv[2]).then(async (db) => {
  await db.admin.createTable({ name: "users", fragments: 1, ifAbsent: true });
  await db.table("users").put("ada", { born: 1815 });
  const addons = process.report.getReport().sharedObjects.filter((file) => file.endsWith(".node"));
  console.log((await db.table("users").get("ada")).doc.born, addons);
  await db.close();
});
`;

describe("package", function () {
  this.timeout(90_000);
  let project: Project;
  before(async () => {
    project = await Project.make();
  });
  after(() => project?.remove());

  it("declares its licence and version, and has no install scripts", async () => {
    const { license, version, scripts } = await project.manifest();
    assert.equal(license, "Apache-2.0");
    assert.equal(packageVersion(), version);
    assert.match(await readFile(join(project.installed, "LICENSE"), "utf8"), /Apache License\s+Version 2\.0/);
    assert.match(version, /^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$/);
    assert.match(
      await readFile(join(project.installed, "CHANGELOG.md"), "utf8"),
      /^## \[Unreleased\]|^## \[\d+\.\d+\.\d+\]/m,
    );
    // (npm runs `prepare` in a clone only.)
    for (const name of ["preinstall", "install", "postinstall"]) assert.ok(!(name in scripts), name);
  });

  it("names the packages to install if tracing is enabled without OpenTelemetry", async () => {
    const start = ["node_modules/foreshard/dist/scripts/start.js", "--traces", "http://127.0.0.1:4318"];
    await assert.rejects(
      project.run(process.execPath, start),
      /CONFIG: tracing requires .* npm install @opentelemetry\//,
    );
  });

  it("contains no tests, development tools or sources", async () => {
    const names = await readdir(project.installed, { recursive: true });
    assert.ok(names.length > 300, "files to judge");
    const strangers = names.filter((name) =>
      /(^|\/)(test|bench|chaos|live|check)(\/|\.)|\.map$|(?<!\.d)\.ts$/.test(name),
    );
    assert.deepEqual(strangers, []);
  });

  it("runs the manual's example from ES modules", async () => {
    const page = await readFile(join(root, "docs", "develop", "client.md"), "utf8");
    const [, example] = /^```js\n(\/\/ orders\.test\.mjs\n[\s\S]*?)^```$/m.exec(page) ?? [];
    assert.ok(example !== undefined, "the page shows an embedded cluster");
    await project.write("orders.test.mjs", example);
    assert.match(
      await project.run(process.execPath, ["--test", "--test-reporter=tap", "orders.test.mjs"]),
      /^# pass 1$/m,
    );
  });

  it("is built in a clone by the script that npm runs for a git URL", async function () {
    this.timeout(300_000);
    const clone = join(project.folder, "clone");
    await project.run("git", ["clone", "--quiet", "--depth", "1", `file://${root}`, clone]);
    await symlink(join(root, "node_modules"), join(clone, "node_modules"));
    const { scripts } = await project.manifest();
    await project.run("sh", ["-c", `cd clone && ${scripts.prepare}`], {}, 280_000);
    const packed = JSON.parse(
      await project.run("sh", ["-c", "cd clone && npm pack --ignore-scripts --dry-run --json --silent"]),
    );
    const files = packed[0].files.map(({ path }: { path: string }) => path);
    for (const file of ["dist/cluster/index.js", "dist/cluster/index.d.ts", "dist/scripts/start.js"])
      assert.ok(files.includes(file), file);
  });

  it("is required from CommonJS", async () => {
    await project.write("common.cjs", common);
    const said = await project.run(process.execPath, ["common.cjs"]);
    assert.match(said, /^ada\t\d+\t\{"born":1815\}\ntrue ALREADY_RUNNING\nrocksdb$/m);
    assert.doesNotMatch(said, /Warning/);
  });

  it("stays on LMDB where RocksDB's binary is missing", async () => {
    // This copy of the binding takes precedence over the linked one, and cannot find the repository's binary.
    const copies = join(project.installed, "node_modules");
    for (const name of ["@harperfast/rocksdb-js", "@harperfast/extended-iterable", "ordered-binary"])
      await cp(join(root, "node_modules", name), join(copies, name), { recursive: true });
    await project.write("common.cjs", common);
    const said = await project.run(process.execPath, ["common.cjs"]).finally(() => rm(copies, { recursive: true }));
    assert.match(said, /\{"born":1815\}\ntrue ALREADY_RUNNING\ndata\.mdb,lock\.mdb$/m);
  });

  it("has a client that loads no native module, and bundles into one file of either format", async () => {
    await project.write("client.mjs", clientOnly);
    const entryPoints = [join(project.folder, "client.mjs")];
    const bundles = { cjs: join(project.folder, "bundled.cjs"), esm: join(project.folder, "bundled.mjs") };
    for (const format of ["cjs", "esm"] as const) {
      const { warnings } = await build({
        entryPoints,
        outfile: bundles[format],
        format,
        bundle: true,
        platform: "node",
      });
      assert.deepEqual(warnings, []);
    }
    const cluster = await startCluster({});
    try {
      for (const file of [...entryPoints, ...Object.values(bundles)])
        assert.equal((await project.run(process.execPath, [file, cluster.url])).trim(), "1815 []", file);
    } finally {
      await cluster.stop();
    }
  });

  it("provides types for ES modules and CommonJS", async () => {
    await project.write("typed.mts", typed);
    await project.write("typed.cts", typed);
    const strict = ["--strict", "--noEmit", "--exactOptionalPropertyTypes", "--skipLibCheck", "false"];
    const how = [...strict, "--target", "es2022", "--module", "nodenext", "--types", "node", "typed.mts", "typed.cts"];
    await project.run(process.execPath, [join(root, "node_modules", "typescript", "bin", "tsc"), ...how]);
  });
});
